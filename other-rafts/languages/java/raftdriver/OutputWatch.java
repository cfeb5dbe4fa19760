package raftdriver;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayOutputStream;
import java.io.OutputStream;
import java.io.PrintStream;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Passes printed lines on, and reports those that tell of a failure. */
final class OutputWatch extends OutputStream {
    private final ByteArrayOutputStream line = new ByteArrayOutputStream();
    private final PrintStream out;
    private final Pattern fatal;
    private final Consumer<Throwable> report;

    OutputWatch(PrintStream out, Pattern fatal, Consumer<Throwable> report) {
        this.out = out;
        this.fatal = fatal;
        this.report = report;
    }

    @Override
    public void write(int next) {
        if (next != '\n') {
            line.write(next);
            return;
        }
        String text = line.toString(UTF_8);
        line.reset();
        out.println(text);
        Matcher match = fatal.matcher(text);
        if (match.find()) {
            Error failure = new Error("the server prints: " + match.group());
            failure.setStackTrace(new StackTraceElement[0]); // It would only name the logger.
            report.accept(failure);
        }
    }
}
