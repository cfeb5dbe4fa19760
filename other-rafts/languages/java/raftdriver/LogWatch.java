package raftdriver;

import java.util.function.Consumer;
import java.util.logging.Handler;
import java.util.logging.Level;
import java.util.logging.LogManager;
import java.util.logging.LogRecord;
import java.util.logging.Logger;

/** Reports the exceptions that are logged as errors. */
final class LogWatch extends Handler {
    private final Consumer<Throwable> report;

    private LogWatch(Consumer<Throwable> report) {
        this.report = report;
    }

    /** Takes the place of all other handlers, whose formatting would take most of a hunt's time. */
    static void install(Consumer<Throwable> report) {
        LogManager.getLogManager().reset();
        Logger root = Logger.getLogger("");
        root.setLevel(Level.SEVERE);
        root.addHandler(new LogWatch(report));
    }

    @Override
    public void publish(LogRecord record) {
        if (record.getThrown() != null && record.getLevel().intValue() >= Level.SEVERE.intValue()) {
            report.accept(record.getThrown());
        }
    }

    @Override
    public void flush() {}

    @Override
    public void close() {}
}
