import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import raftdriver.Codec;
import raftdriver.Host;
import raftdriver.RaftDriver;
import raftdriver.Server;
import raftdriver.View;

/** Connects Raft.java to the checker. Put your Raft in its place; {@link Server} has the other inputs. */
public final class Driver implements Server {
    private final Host host;
    private final List<String> commands = new ArrayList<>();
    private final Raft raft;

    /** Starts a server from the host's disk, also after a crash. */
    private Driver(Host host) {
        this.host = host;
        Raft.Stable disk = host.disk().load("raft", new Raft.Stable(0, 0, List.of()));
        raft = new Raft(host.id(), host.servers(), disk, this::save, this::send, commands::add);
    }

    /** Answers the checker. */
    public static void main(String[] arguments) throws IOException {
        new RaftDriver("a small Raft in Java").serve(Driver::new);
    }

    private void save(Raft.Stable state) {
        host.disk().store("raft", state);
    }

    private void send(int to, Raft.Message message) {
        host.send(to, message).term(message.term()).text(() -> words(message));
    }

    @Override
    public void receive(int from, String message) {
        raft.receive(from, Codec.decode(message));
    }

    @Override
    public void electionTimeout() {
        raft.electionTimeout();
    }

    @Override
    public void heartbeat() {
        raft.heartbeat();
    }

    @Override
    public void propose(String command) {
        raft.propose(command);
    }

    @Override
    public View view() {
        View view = new View().term(raft.term).votedFor(raft.votedFor).role(raft.role)
                .commit(raft.commit).applied(raft.applied).commands(commands);
        raft.log.forEach(entry -> view.entry(entry.term(), entry.command()));
        raft.next.forEach((peer, next) -> view.follower(peer, raft.match.get(peer), next));
        // Only a check needs the rest of the state. view.fieldsOf(raft) finds it by itself.
        return view.more("votes", raft.votes);
    }

    /** Returns a message as tables show it. A driver works without this. */
    private static String words(Raft.Message message) {
        String term = " t" + message.term();
        if (message instanceof Raft.RequestVote request) {
            return "vote?" + term + " log " + words(request.last());
        } else if (message instanceof Raft.Append append) {
            String entries = append.entries().stream()
                    .map(entry -> (entry.command() == null ? "-" : entry.command()) + entry.term())
                    .collect(Collectors.joining(" "));
            return "append" + term + " " + words(append.prev()) + "+[" + entries + "] c" + append.commit();
        } else if (message instanceof Raft.Ack ack) {
            return "ack " + ack.index() + term;
        } else if (message instanceof Raft.No no) {
            return "no " + no.index() + term;
        }
        return (message instanceof Raft.Vote ? "vote" : "stale") + term;
    }

    private static String words(Raft.Position position) {
        return position.index() == 0 ? "start" : position.index() + "@" + position.term();
    }
}
