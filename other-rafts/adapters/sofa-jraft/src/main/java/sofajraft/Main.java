package sofajraft;

import java.io.IOException;
import java.util.List;
import raftdriver.Offers;
import raftdriver.RaftDriver;

/** The driver for sofa-jraft. other-rafts/results/sofa-jraft.md describes its flags. */
public final class Main {
    private static final List<String> FLAGS = List.of("-members", "-errors", "-forget-vote");

    private Main() {}

    /** Answers the checker. */
    public static void main(String[] arguments) throws IOException {
        List<String> flags = List.of(arguments);
        if (!FLAGS.containsAll(flags)) {
            System.err.println("unknown flag in " + flags + ": use any of " + FLAGS);
            System.exit(2);
        }
        boolean changesMembers = flags.contains("-members");
        boolean forgetsVote = flags.contains("-forget-vote");
        Offers offers = new Offers().threads().outcomes();
        if (changesMembers) {
            offers.joining();
        }
        if (flags.contains("-errors")) {
            offers.errors();
        }
        new RaftDriver(("sofa-jraft 1.4.1 " + String.join(" ", flags)).strip())
                .limit("no snapshots, and no reads by a lease")
                .limit("a write ends within its input")
                .offers(offers)
                .panicOnLoggedExceptions()
                .serve(host -> new Node(host, changesMembers, forgetsVote));
    }
}
