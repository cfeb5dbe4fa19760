package kraft;

import java.io.IOException;
import java.util.List;
import raftdriver.RaftDriver;

/** The driver for Kafka's KRaft: {@code raftcheck hunt "java @target/driver.args FLAGS"}. */
public final class Main {
    private Main() {}

    /** Answers the checker. */
    public static void main(String[] arguments) throws IOException {
        List<String> flags = List.of(arguments);
        if (!Options.FLAGS.containsAll(flags)) {
            System.err.println("cannot use the flags " + flags + ": choose among " + Options.FLAGS);
            System.exit(2);
        }
        Options options = Options.of(flags);
        new RaftDriver(("KRaft of Kafka 4.4.0 " + String.join(" ", flags)).strip())
                .limit("a log in memory in place of KafkaRaftLog")
                .limit("no correlation ids: a call may get the reply to an earlier, equal request")
                .limit("no UpdateVoter, auto-join, upgrade of kraft.version or graceful shutdown")
                .serve(host -> new Controller(host, options));
    }
}
