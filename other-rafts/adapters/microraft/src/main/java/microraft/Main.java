package microraft;

import java.io.IOException;
import java.util.List;
import java.util.logging.Level;
import java.util.logging.Logger;
import raftdriver.RaftDriver;

/** The driver for MicroRaft. other-rafts/results/microraft.md describes its flags. */
public final class Main {
    private static final List<String> FLAGS = List.of("-newcomers", "-go-on");

    private Main() {}

    /** Answers the checker. */
    public static void main(String[] arguments) throws IOException {
        List<String> flags = List.of(arguments);
        if (!FLAGS.containsAll(flags)) {
            System.err.println("unknown flag in " + flags + ": use any of " + FLAGS);
            System.exit(2);
        }
        boolean hasNewcomers = flags.contains("-newcomers");
        boolean goesOn = flags.contains("-go-on");
        RaftDriver driver = new RaftDriver(("MicroRaft 0.9 " + String.join(" ", flags)).strip())
                .limit("a server that was removed is not added again")
                .limit("a flush is atomic, and ends within its input");
        if (goesOn) {
            Main.class.getClassLoader().setPackageAssertionStatus("io.microraft", false);
            Logger.getLogger("").setLevel(Level.OFF);
        } else {
            driver.panicOnLoggedExceptions();
        }
        driver.serve(host -> new Node(host, hasNewcomers, goesOn));
    }
}
