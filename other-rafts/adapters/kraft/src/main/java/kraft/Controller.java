package kraft;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.TreeSet;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.message.BeginQuorumEpochRequestData;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.raft.EpochState;
import org.apache.kafka.raft.FollowerState;
import org.apache.kafka.raft.Internals;
import org.apache.kafka.raft.KafkaRaftClient;
import org.apache.kafka.raft.LeaderState;
import org.apache.kafka.raft.QuorumState;
import org.apache.kafka.raft.RaftRequest;
import org.apache.kafka.raft.RaftUtil;
import org.apache.kafka.raft.RequestManager;
import org.apache.kafka.raft.VoterSet;
import org.apache.kafka.raft.internals.KRaftControlRecordStateMachine;
import org.apache.kafka.raft.internals.StringSerde;
import org.apache.kafka.server.common.KRaftVersion;
import org.apache.kafka.snapshot.RecordsSnapshotWriter;
import org.apache.kafka.snapshot.Snapshots;
import raftdriver.Host;
import raftdriver.Reflect;
import raftdriver.Server;
import raftdriver.View;

/** A server of KRaft, and what each input of the checker means for it. */
final class Controller implements Server, Channel.Caller {
    /** A resigned or prospective server needs two timeouts to ask for pre-votes: the first only ends its state. */
    private static final int TIMEOUTS_TO_CAMPAIGN = 2;

    /** Chance decides only timeouts, and which bootstrap server is asked first. Without it, no state is hidden. */
    private static final Random NO_CHANCE = new Random() {
        private static final long serialVersionUID = 1;

        @Override
        protected int next(int bits) {
            return 0;
        }
    };

    private final Host host;
    private final Options options;
    private final Timers timers = new Timers();
    private final Inbox inbox = new Inbox();
    private final StateMachine machine = new StateMachine();
    private final MemoryLog log;
    private final Channel channel;
    private final KafkaRaftClient<String> client;
    private final QuorumState quorum;
    private final RequestManager requests;
    private final Responder responder;
    private boolean isFirstStart;

    /** The fetch whose refusal is being handled, or null. */
    private RaftRequest.Outbound refused;

    Controller(Host host, Options options) {
        this.host = host;
        this.options = options;
        isFirstStart = host.disk().keys().isEmpty();
        log = new MemoryLog(host.disk(), this::sortVotes);
        if (isFirstStart && options.has(Options.DYNAMIC_VOTERS)) {
            format(Addresses.initialVoters(host.servers()));
        }
        channel = new Channel(host, this);
        client = Internals.newClient(
                Addresses.voter(host.id()), Addresses.VERSIONS, Addresses.bootstrapServers(host.id(), host.servers()),
                options.config(),
                new Internals.Surroundings(channel, inbox, log, new SmallBuffers(), timers, timers, NO_CHANCE));
        client.register(machine);
        client.initialize(
                options.has(Options.DYNAMIC_VOTERS) ? Map.of() : Addresses.staticVoters(host.servers()),
                new VoteStore(host.disk()), new Metrics(timers), ignoresStaticVoters -> {});
        quorum = Internals.quorum(client);
        requests = Reflect.get(client, "requestManager");
        responder = new Responder(host, options, client);
        run();
        isFirstStart = false;
    }

    /** Writes the first voters, as {@code kafka-storage format} does. */
    private void format(VoterSet voters) {
        try (RecordsSnapshotWriter<String> writer = new RecordsSnapshotWriter.Builder()
                .setTime(timers)
                .setMemoryPool(new SmallBuffers())
                .setRawSnapshotWriter(log.createNewSnapshotUnchecked(Snapshots.BOOTSTRAP_SNAPSHOT_ID).orElseThrow())
                .setKraftVersion(KRaftVersion.KRAFT_VERSION_1)
                .setVoterSet(Optional.of(voters))
                .build(new StringSerde())) {
            writer.freeze();
        }
    }

    /** A leader's first record lists its votes in the order of a {@code Set.copyOf}, which differs between JVMs. */
    private void sortVotes() {
        LeaderState<?> leader = Internals.quorum(client).leaderStateOrThrow();
        Reflect.set(leader, "grantingVoters", new TreeSet<>(leader.grantingVoters()));
    }

    /** Polls until a poll handles no message, and changes neither the state, the log nor the state machine. */
    private void run() {
        boolean isBusy = true;
        while (isBusy) {
            boolean hasMessage = !inbox.isEmpty();
            EpochState state = state();
            long end = log.end();
            long applied = machine.present().index();
            client.poll();
            isBusy = hasMessage || state != state() || end != log.end() || applied != machine.present().index();
        }
        channel.closeAbandonedCalls(requests);
        if (options.has(Options.CHECK_VOTERS) && !host.replaying()) {
            checkVoters();
        }
    }

    /** Names one cause for all that follows from wrong voters: elections, commits, snapshots and stalls. */
    private void checkVoters() {
        KRaftControlRecordStateMachine controlRecords = Reflect.get(client, "partitionState");
        List<Integer> used = controlRecords.lastVoterSet().voterIds().stream().sorted().toList();
        Entry.latestVoters(log.batches())
                .or(() -> log.base().flatMap(snapshot -> Entry.latestVoters(snapshot.records().batches())))
                .filter(latest -> !latest.equals(used))
                .ifPresent(latest -> host.broken("stale-voters",
                        "n" + host.id() + " uses the voters " + used + ". Its log has " + latest + "."));
    }

    private EpochState state() {
        return Reflect.get(quorum, "state");
    }

    /** Lets the timer of the present state run out. The next state sends nothing before the next poll. */
    private void timeOut() {
        Timers.expire(state());
        client.poll();
    }

    /** Lets a server fetch again, as it does when its request has failed and its backoff is over. */
    private void retryFetch() {
        if (quorum.isFollower() || quorum.isUnattached()) {
            channel.callees().forEach(requests::reset);
        }
    }

    /**
     * Loses the fetch of a first start, which must be silent, and a refused fetch that comes again. KRaft repeats that
     * without a backoff, and the ping-pong would fill each run. Only a follower's return to its leader gets through.
     */
    @Override
    public boolean loses(RaftRequest.Outbound request) {
        if (refused == null || !refused.data().equals(request.data())) {
            return isFirstStart;
        }
        return !quorum.isFollower() || Addresses.server(refused.destination()) == quorum.leaderIdOrSentinel();
    }

    @Override
    public void resume(RaftRequest.Outbound request, ApiMessage reply) {
        refused = Words.errorOfFetch(reply) == Errors.NONE ? null : request;
        run();
        Node callee = request.destination();
        if (requests.isBackingOff(callee, Timers.NOW)) {
            // Meanwhile KRaft has done what it does during a backoff, such as asking another server for the leader.
            requests.reset(callee);
            run();
        }
        refused = null;
    }

    @Override
    public void receive(int from, String message) {
        ApiMessage request = Wire.request(message);
        EpochState before = state();
        responder.take(from, message, request);
        run();
        boolean isIgnored = state() == before && quorum.leaderIdOrSentinel() == from;
        if (request instanceof BeginQuorumEpochRequestData && isIgnored) {
            // A leader repeats this request when a voter has been silent for long. KRaft then relies on the voter's
            // own timeouts. A recovery lets none run out while somebody leads, so they run out here.
            if (quorum.isProspective()) {
                timeOut();
            }
            retryFetch();
            run();
        }
    }

    @Override
    public void electionTimeout() {
        for (int i = 0; i < TIMEOUTS_TO_CAMPAIGN && !quorum.isLeader(); i++) {
            timeOut();
            if (quorum.isProspective() || quorum.isObserver()) {
                break;
            }
        }
        retryFetch();
        run();
    }

    /** A follower grants pre-votes again only after a round as a prospective server. Here that round sends nothing. */
    @Override
    public void leaderSilent() {
        if (state() instanceof FollowerState follower && Views.hasFetched(follower) && !quorum.isOnlyVoter()) {
            timeOut();
        }
        if (quorum.isProspective()) {
            timeOut();
        }
        retryFetch();
        run();
    }

    /** Followers pull, so a heartbeat is the empty reply to a parked fetch. The other voters get BeginQuorumEpoch. */
    @Override
    public void heartbeat() {
        quorum.maybeLeaderState().ifPresent(leader -> {
            Timers.expireBeginQuorumEpoch(leader, voter -> !responder.owesReplyTo(voter));
            timers.expireParkedFetches();
            run();
        });
    }

    @Override
    public void checkQuorum() {
        quorum.maybeLeaderState().ifPresent(leader -> {
            Timers.checkQuorum(leader);
            Timers.expireChange(leader);
            run();
        });
    }

    @Override
    public void propose(String command) {
        if (quorum.isLeader()) {
            client.prepareAppend(quorum.epoch(), List.of(command));
            client.schedulePreparedAppend();
            run();
        }
    }

    @Override
    public void snapshot() {
        StateMachine.Image image = options.has(Options.EARLIER_SNAPSHOTS) ? machine.previous() : machine.present();
        // After a restart, the state machine may load a snapshot that is ahead of the high watermark.
        if (image.index() <= log.startOffset() || image.index() > log.highWatermark().offset()) {
            return;
        }
        client.createSnapshot(image.last(), Timers.NOW).ifPresent(writer -> {
            try (writer) {
                if (!image.commands().isEmpty()) {
                    writer.append(image.commands());
                }
                writer.freeze();
            }
        });
        log.deleteBeforeSnapshot(image.last());
        run();
    }

    /** Asks for one step towards these voters. KRaft has no learners in its log: whoever does not vote may observe. */
    @Override
    public void changeMembers(List<Integer> voters, List<Integer> learners) {
        if (!options.has(Options.DYNAMIC_VOTERS) || !quorum.isLeader() || !learners.isEmpty()) {
            return;
        }
        Set<Integer> present = Internals.voters(quorum.leaderStateOrThrow()).keySet();
        Optional<ApiMessage> addition = voters.stream().filter(it -> !present.contains(it)).findFirst()
                .map(Addresses::voter)
                .map(it -> RaftUtil.addVoterRequest(
                        Internals.CLUSTER, Integer.MAX_VALUE, it.voterKey(), it.listeners(), true));
        Optional<ApiMessage> removal = present.stream().filter(it -> !voters.contains(it)).sorted().findFirst()
                .map(it -> RaftUtil.removeVoterRequest(Internals.CLUSTER, Addresses.voter(it).voterKey()));
        addition.or(() -> removal).map(Responder::inbound).ifPresent(client::handle);
        run();
    }

    @Override
    public View view() {
        return Views.of(host.id(), state(), log, machine.present())
                .more("lost call", channel.hasLostCall())
                .more("parked", responder.unanswered());
    }
}
