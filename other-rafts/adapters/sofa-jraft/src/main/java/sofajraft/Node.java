package sofajraft;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.alipay.sofa.jraft.Iterator;
import com.alipay.sofa.jraft.NodeManager;
import com.alipay.sofa.jraft.Status;
import com.alipay.sofa.jraft.closure.ReadIndexClosure;
import com.alipay.sofa.jraft.conf.Configuration;
import com.alipay.sofa.jraft.core.NodeImpl;
import com.alipay.sofa.jraft.core.StateMachineAdapter;
import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.entity.Task;
import com.alipay.sofa.jraft.error.RaftError;
import com.alipay.sofa.jraft.error.RaftException;
import com.alipay.sofa.jraft.option.NodeOptions;
import com.alipay.sofa.jraft.util.LogThreadPoolExecutor;
import com.alipay.sofa.jraft.util.ThreadId;
import com.alipay.sofa.jraft.util.ThreadPoolsFactory;
import com.alipay.sofa.jraft.util.Utils;
import com.lmax.disruptor.dsl.Disruptor;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import raftdriver.Host;
import raftdriver.RealThreads;
import raftdriver.Reflect;
import raftdriver.Server;
import raftdriver.View;
import sofajraft.Timers.Kind;

/** One sofa-jraft server on its own threads, from a start to the next crash. */
final class Node implements Server {
    private static final String GROUP = "g";
    private static final int QUEUE_SLOTS = 64;
    private static final List<String> DISRUPTORS = List.of(
            "applyDisruptor", "logManager.disruptor", "fsmCaller.disruptor", "readOnlyService.readIndexDisruptor");

    static {
        // The default pool adds a thread whenever all are busy, and each thread makes every wait longer.
        ThreadPoolsFactory.registerThreadPool(
                GROUP, new LogThreadPoolExecutor(1, 1, 0, TimeUnit.SECONDS, new LinkedBlockingQueue<>(), GROUP));
    }

    private final Host host;
    private final boolean changesMembers;
    private final RealThreads threads = new RealThreads();
    private final Timers timers = new Timers(threads);
    private final List<String> commands = new CopyOnWriteArrayList<>();
    private final Network network;
    private final Store store;
    private final NodeImpl node;

    Node(Host host, boolean changesMembers, boolean forgetsVote) {
        this.host = host;
        this.changesMembers = changesMembers;
        network = new Network(host, threads);
        store = new Store(host, threads, forgetsVote);
        Network.Factory.current = network;
        Timers.Factory.current = timers;
        PeerId self = Peers.of(host.id());
        NodeManager.getInstance().clear();
        NodeManager.getInstance().addAddress(self.getEndpoint());
        node = new NodeImpl(GROUP, self);
        if (!node.init(options())) {
            throw new IllegalStateException("the node does not start");
        }
        threads.rest();
    }

    private NodeOptions options() {
        NodeOptions options = new NodeOptions();
        options.setInitialConf(Peers.configuration(host.isJoiner() ? List.of() : host.servers(), List.of()));
        options.setServiceFactory(store);
        options.setFsm(new Machine());
        options.setElectionTimeoutMs(Timers.ELECTION_TIMEOUT_MS);
        // These two would wake threads by the real clock.
        options.getRaftOptions().setMaxElectionDelayMs(Timers.ELECTION_TIMEOUT_MS);
        options.getRaftOptions().setDisruptorPublishEventWaitTimeoutSecs(Timers.ELECTION_TIMEOUT_MS / 1000);
        // Each start fills four queues with empty events, 16,384 each by default.
        options.getRaftOptions().setDisruptorBufferSize(QUEUE_SLOTS);
        return options;
    }

    private final class Machine extends StateMachineAdapter {
        @Override
        public void onApply(Iterator entries) {
            for (; entries.hasNext(); entries.next()) {
                commands.add(Views.command(entries.getData()));
                if (entries.done() != null) {
                    entries.done().run(Status.OK());
                }
            }
        }

        @Override
        public void onError(RaftException error) {
            if (!store.hasFailed()) {
                host.panic(new IllegalStateException("the node stops: " + error.getStatus()));
            }
        }
    }

    @Override
    public void receive(int from, String message) {
        network.serve(node, from, message);
        threads.rest();
    }

    @Override
    public void electionTimeout() throws Exception {
        leaderSilent();
        timers.fire(Kind.ELECTION);
    }

    @Override
    public void leaderSilent() {
        Reflect.set(node, "lastLeaderTimestamp", longAgo());
    }

    @Override
    public void heartbeat() throws Exception {
        timers.fire(Kind.HEARTBEAT);
    }

    /** Fires the timers that ask which followers answer. Afterwards, none has answered for a long time. */
    @Override
    public void checkQuorum() throws Exception {
        timers.fire(Kind.CATCH_UP);
        timers.fire(Kind.QUORUM);
        for (ThreadId replicator : Reflect.<Map<?, ThreadId>>get(node, "replicatorGroup.replicatorMap").values()) {
            Reflect.set(replicator.getData(), "lastRpcSendTimestamp", longAgo());
        }
    }

    private static long longAgo() {
        return Utils.monotonicMs() - 2L * Timers.ELECTION_TIMEOUT_MS;
    }

    @Override
    public void propose(String command) {
        node.apply(new Task(ByteBuffer.wrap(command.getBytes(UTF_8)), status -> {
            if (status.isOk()) {
                host.done(command);
            } else if (status.getRaftError() == RaftError.EBUSY) {
                host.refused(command);
            } else {
                host.unknown(command);
            }
        }));
        threads.rest();
    }

    @Override
    public void read(long id) {
        node.readIndex(new byte[0], new ReadIndexClosure(-1) { // It has no timeout.
            @Override
            public void run(Status status, long index, byte[] context) {
                long applied = Views.applied(node);
                threads.post(status.isOk() ? () -> host.answerRead(id, applied) : () -> host.refuseRead(id));
            }
        });
        threads.rest();
    }

    @Override
    public void transfer(int to) {
        node.transferLeadershipTo(Peers.of(to));
        threads.rest();
    }

    @Override
    public void endTransfer() throws Exception {
        timers.fire(Kind.TRANSFER);
    }

    /** sofa-jraft can neither promote a learner nor demote a voter, so such a server is removed. */
    @Override
    public void changeMembers(List<Integer> voters, List<Integer> learners) {
        Configuration present = node.getCurrentConf();
        Configuration next = Peers.configuration(
                voters.stream().filter(id -> !present.getLearners().contains(Peers.of(id))).toList(),
                learners.stream().filter(id -> !present.contains(Peers.of(id))).toList());
        if (changesMembers && !next.isEmpty()) {
            node.changePeers(next, status -> {});
            threads.rest();
        }
    }

    @Override
    public View view() {
        return Views.of(node).commands(commands);
    }

    /** Ends the node's threads. Its own shutdown would step down first, and takes longer. */
    @Override
    public void stop() {
        for (String path : DISRUPTORS) {
            Reflect.<Disruptor<?>>get(node, path).halt();
        }
        Reflect.<ExecutorService>get(node, "readOnlyService.scheduledExecutorService").shutdownNow();
        node.getRpcService().shutdown();
    }
}
