package raftdriver;

import java.util.Arrays;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** The text of a failure, which is the same in every process. */
final class Panic {
    private static final int MOST_FRAMES = 3;
    private static final int MOST_CAUSES = 4;
    private static final Pattern ADDRESS =
            Pattern.compile("(?<=[A-Za-z;]|\\$\\d{1,3})@[0-9a-f]{1,8}\\b|(\\$\\d+)?/0x[0-9a-f]+(@[0-9a-f]+)?");

    private Panic() {}

    static String text(Throwable failure) {
        StringBuilder text = new StringBuilder(failure.toString());
        Throwable root = failure;
        for (int i = 0; i < MOST_CAUSES && root.getCause() != null; i++) {
            root = root.getCause();
            if (text.indexOf(root.toString()) < 0) {
                text.append(", caused by ").append(root);
            }
        }
        // Where a stack overflows depends on what has been compiled by then.
        String places = root instanceof StackOverflowError ? "" : places(root);
        return ADDRESS.matcher(text).replaceAll("") + (places.isEmpty() ? "" : "\n  in " + places);
    }

    private static String places(Throwable failure) {
        return Arrays.stream(failure.getStackTrace())
                .filter(frame -> !Layout.isJdk(frame.getClassName()) && !frame.getClassName().startsWith("raftdriver."))
                .limit(MOST_FRAMES)
                .map(frame -> frame.getMethodName() + " (" + frame.getFileName() + ":" + frame.getLineNumber() + ")")
                .collect(Collectors.joining(", from "));
    }
}
