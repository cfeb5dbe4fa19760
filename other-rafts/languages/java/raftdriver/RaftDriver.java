package raftdriver;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.io.PrintStream;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;

/** Describes a Raft, and serves the checker: {@code new RaftDriver("my Raft").serve(MyServer::new)}. */
public final class RaftDriver {
    /** Starts a server from what its host has stored: first nothing, and again after each crash. */
    @FunctionalInterface
    public interface Start {
        /** Returns the server. What it sends at its first start is lost. */
        Server start(Host host) throws Exception;
    }

    private final String name;
    private final List<String> limits = new ArrayList<>();
    private Offers offers = new Offers();
    private boolean ordered;
    private Integer mostStarts;
    private Pattern fatalOutput;
    private boolean watchesLog;

    /** Takes the name of the Raft, with its version and options. */
    public RaftDriver(String name) {
        this.name = name;
    }

    /** Says what the driver leaves out. Every result repeats it. */
    public RaftDriver limit(String limit) {
        limits.add(limit);
        return this;
    }

    /** Asks for connections like those of TCP, which keep the order and end with {@link Server#disconnect}. */
    public RaftDriver ordered() {
        ordered = true;
        return this;
    }

    /** Says what a hunt may do to the host: hold jobs, let operations fail, add servers, let time pass. */
    public RaftDriver offers(Offers offers) {
        this.offers = offers;
        return this;
    }

    /** Lets the checker replace the process after so many first starts, for servers that leak memory or threads. */
    public RaftDriver mostStarts(int starts) {
        mostStarts = starts;
        return this;
    }

    /**
     * Makes a panic of each printed line in which a regular expression is found, for a Raft that catches its own
     * failures and logs them. The match is the text of the panic, so it must not include a time.
     */
    public RaftDriver panicOnOutput(String regex) {
        fatalOutput = Pattern.compile(regex);
        return this;
    }

    /**
     * Makes a panic of each exception that is logged as an error through {@code java.util.logging}, and turns lower
     * levels off. Unlike a printed line, it has the place of the failure. For SLF4J, depend on {@code slf4j-jdk14}.
     */
    public RaftDriver panicOnLoggedExceptions() {
        watchesLog = true;
        return this;
    }

    /**
     * Answers the checker until standard input ends, and then ends the process.
     *
     * <p>From now on {@code System.out} goes to standard error, and classes are initialized with assertions on.
     */
    public void serve(Start start) throws IOException {
        Session session = new Session(start, offers);
        if (fatalOutput != null) {
            System.setErr(new PrintStream(new OutputWatch(System.err, fatalOutput, session::fail), true, UTF_8));
        }
        if (watchesLog) {
            LogWatch.install(session::fail);
        }
        System.setOut(System.err);
        start.getClass().getClassLoader().setDefaultAssertionStatus(true);
        Thread.setDefaultUncaughtExceptionHandler((thread, failure) -> {
            failure.printStackTrace();
            session.fail(failure);
        });
        OutputStream pipe = new FileOutputStream(FileDescriptor.out);
        write(pipe, Json.object("protocol", 1, "name", name, "limits", limits, "ordered", ordered,
                "most_starts", mostStarts, "exit_is_panic", true, "host", offers.json()));
        BufferedReader requests = new BufferedReader(new InputStreamReader(System.in, UTF_8), 1 << 16);
        for (String line = requests.readLine(); line != null; line = requests.readLine()) {
            write(pipe, session.answer(Json.parse(line)));
        }
        System.exit(0); // Threads that a Raft has started would keep the process alive.
    }

    private static void write(OutputStream pipe, Object value) throws IOException {
        StringBuilder line = new StringBuilder(2048);
        Json.write(value, line);
        pipe.write(line.append('\n').toString().getBytes(UTF_8));
    }
}
