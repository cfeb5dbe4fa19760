import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.BiConsumer;
import java.util.function.Consumer;

/** A small Raft: Figure 2 of the paper, with the blank entry of section 8. It knows nothing of the checker. */
final class Raft {
    enum Role { FOLLOWER, CANDIDATE, LEADER }

    /** The command of a blank entry is null. */
    record Entry(int term, String command) {}

    record Position(int term, int index) {
        boolean isAsUpToDateAs(Position other) {
            return term > other.term || term == other.term && index >= other.index;
        }
    }

    /** What survives a crash. The vote for nobody is 0. */
    record Stable(int term, int votedFor, List<Entry> log) {}

    sealed interface Message {
        int term();
    }

    record RequestVote(int term, Position last) implements Message {}

    record Vote(int term) implements Message {}

    record Append(int term, Position prev, List<Entry> entries, int commit) implements Message {}

    record Ack(int term, int index) implements Message {}

    record No(int term, int index) implements Message {}

    record Stale(int term) implements Message {}

    private final int me;
    private final List<Integer> peers;
    private final int majority;
    private final Consumer<Stable> save;
    private final BiConsumer<Integer, Message> send;
    private final Consumer<String> apply;

    int term;
    int votedFor;
    final List<Entry> log; // The entry at index i is log.get(i - 1).
    int commit;
    int applied;
    Role role = Role.FOLLOWER;
    final Set<Integer> votes = new TreeSet<>();
    final Map<Integer, Integer> next = new TreeMap<>();
    final Map<Integer, Integer> match = new TreeMap<>();

    /** Starts a server from its disk. */
    Raft(int me, List<Integer> servers, Stable disk,
            Consumer<Stable> save, BiConsumer<Integer, Message> send, Consumer<String> apply) {
        this.me = me;
        this.save = save;
        this.send = send;
        this.apply = apply;
        peers = servers.stream().filter(server -> server != me).toList();
        majority = servers.size() / 2 + 1;
        term = disk.term();
        votedFor = disk.votedFor();
        log = new ArrayList<>(disk.log());
    }

    private void become(Role role) {
        this.role = role;
        votes.clear();
        next.clear();
        match.clear();
    }

    private void store() {
        save.accept(new Stable(term, votedFor, List.copyOf(log)));
    }

    private Position at(int index) {
        return new Position(index == 0 ? 0 : log.get(index - 1).term(), index);
    }

    void receive(int sender, Message message) {
        if (message.term() > term) {
            term = message.term();
            votedFor = 0;
            store();
            become(Role.FOLLOWER);
        }
        if (message.term() < term) {
            if (message instanceof RequestVote || message instanceof Append) {
                send.accept(sender, new Stale(term));
            }
        } else if (message instanceof RequestVote request) {
            considerVote(sender, request.last());
        } else if (message instanceof Vote && role == Role.CANDIDATE) {
            countVote(sender);
        } else if (message instanceof Append append) {
            follow(sender, append);
        } else if (message instanceof Ack ack && role == Role.LEADER) {
            acknowledged(sender, ack.index());
        } else if (message instanceof No no && role == Role.LEADER) {
            refused(sender, no.index());
        }
    }

    // Elections (section 5.2)

    void electionTimeout() {
        term++;
        votedFor = me;
        store();
        become(Role.CANDIDATE);
        for (int peer : peers) {
            send.accept(peer, new RequestVote(term, at(log.size())));
        }
        countVote(me);
    }

    private void considerVote(int candidate, Position last) {
        if ((votedFor == 0 || votedFor == candidate) && last.isAsUpToDateAs(at(log.size()))) {
            votedFor = candidate;
            store(); // before the vote leaves
            send.accept(candidate, new Vote(term));
        }
    }

    private void countVote(int voter) {
        votes.add(voter);
        if (votes.size() >= majority) {
            become(Role.LEADER);
            for (int peer : peers) {
                next.put(peer, log.size() + 1);
                match.put(peer, 0);
            }
            propose(null);
        }
    }

    // Replication (section 5.3)

    void propose(String command) {
        if (role == Role.LEADER) {
            log.add(new Entry(term, command));
            store();
            advanceCommit();
            heartbeat();
        }
    }

    void heartbeat() {
        next.keySet().forEach(this::replicate);
    }

    private void replicate(int peer) {
        int index = next.get(peer) - 1;
        send.accept(peer, new Append(term, at(index), List.copyOf(log.subList(index, log.size())), commit));
    }

    private void follow(int leader, Append append) {
        become(Role.FOLLOWER);
        int index = append.prev().index();
        if (index > log.size() || !at(index).equals(append.prev())) {
            send.accept(leader, new No(term, index));
            return;
        }
        for (Entry entry : append.entries()) {
            index++;
            if (index > log.size() || at(index).term() != entry.term()) {
                log.subList(index - 1, log.size()).clear();
                log.add(entry);
            }
        }
        store(); // before the acknowledgement leaves
        commitUpTo(Math.min(append.commit(), index));
        send.accept(leader, new Ack(term, index));
    }

    private void acknowledged(int peer, int index) {
        if (index > match.get(peer)) {
            match.put(peer, index);
            next.put(peer, index + 1);
            advanceCommit();
        }
    }

    private void refused(int peer, int index) {
        if (match.get(peer) < index && index == next.get(peer) - 1) {
            next.put(peer, index);
            replicate(peer);
        }
    }

    private void advanceCommit() {
        List<Integer> indexes = new ArrayList<>(match.values());
        indexes.add(log.size());
        indexes.sort(Collections.reverseOrder());
        int index = indexes.get(majority - 1);
        if (at(index).term() == term) { // Figure 8
            commitUpTo(index);
        }
    }

    private void commitUpTo(int index) {
        commit = Math.max(commit, index);
        for (Entry entry : log.subList(applied, commit)) {
            if (entry.command() != null) {
                apply.accept(entry.command());
            }
        }
        applied = commit;
    }
}
