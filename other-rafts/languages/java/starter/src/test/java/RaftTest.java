import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Hunts for bugs in the Raft behind Driver.java. A longer hunt goes further: RAFTCHECK_TIME=10m mvn -q test. */
class RaftTest {
    @Test
    void aHuntFindsNothing() throws IOException, InterruptedException {
        String time = System.getenv().getOrDefault("RAFTCHECK_TIME", "60s");
        List<String> command = new ArrayList<>(List.of("raftcheck", "hunt", driver(), "--first", "--time", time));
        if (Files.exists(Path.of("known.txt"))) {
            command.addAll(List.of("--known", "known.txt"));
        }
        Process hunt = new ProcessBuilder(command).redirectErrorStream(true).start();
        String report = new String(hunt.getInputStream().readAllBytes(), UTF_8);
        int exitCode = hunt.waitFor();
        // Maven would show the report twice if it were the text of the failure.
        System.out.print(exitCode == 0 ? "" : report);
        assertEquals(0, exitCode, "the exit code of the hunt, whose report is above");
    }

    /** Returns the command of the driver. Its file stays for later hunts: raftcheck hunt "java @target/driver.args". */
    private static String driver() throws IOException {
        Files.write(Path.of("target", "driver.args"), List.of(
                // A hunt starts five or six JVMs for each core, whose optimizing compilers would take its time.
                "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Xmn8m -Xmx256m -XX:-UsePerfData",
                // With equal identity hashes, a HashMap of enums has the same order in every process.
                "-XX:+UnlockExperimentalVMOptions -XX:hashCode=2",
                // Warnings of the JVM must stay out of the pipe.
                "-Xlog:disable -Xlog:all=warning:stderr",
                // The driver library seeds Math.random through sun.misc.Unsafe.
                "--sun-misc-unsafe-memory-access=allow",
                "-ea -cp \"" + System.getProperty("java.class.path").replace("\\", "\\\\") + "\"",
                "Driver"));
        return "\"" + Path.of(System.getProperty("java.home"), "bin", "java") + "\" @target/driver.args";
    }
}
