package raftdriver;

import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;

/**
 * Runs each method without arguments that is neither static nor private in the classes of tests.
 *
 * <pre>javac -d DIR raftdriver/*.java tests/*.java &amp;&amp; java -cp DIR raftdriver.Tests</pre>
 */
public final class Tests {
    private Tests() {}

    /** Ends with the first failure. */
    public static void main(String[] arguments) {
        Tests.class.getClassLoader().setDefaultAssertionStatus(true);
        int passed = 0;
        List<Object> all =
                new ArrayList<>(List.of(new CodecTest(), new ReflectTest(), new TimeTest(), new SessionTest()));
        if (System.getProperty("os.name").equals("Linux")) {
            all.add(new RealThreadsTest());
        }
        for (Object tests : all) {
            for (Method test : tests.getClass().getDeclaredMethods()) {
                if ((test.getModifiers() & (Modifier.STATIC | Modifier.PRIVATE)) == 0) {
                    Reflect.invoke(test, tests);
                    equal(null, Misuse.take());
                    passed++;
                }
            }
        }
        System.out.println(passed + " tests pass");
    }

    static void equal(Object expected, Object actual) {
        if (!Objects.deepEquals(expected, actual)) {
            throw new AssertionError("expected " + expected + ", but got " + actual);
        }
    }

    static void contains(String part, Object whole) {
        if (!String.valueOf(whole).contains(part)) {
            throw new AssertionError("expected " + part + " in " + whole);
        }
    }

    /** Expects a mistake of the driver whose text has a part. */
    static void misuse(String part, Runnable mistake) {
        try {
            mistake.run();
        } catch (Misuse expected) {
            contains(part, Misuse.take().getMessage());
            return;
        }
        throw new AssertionError("expected an error with " + part);
    }
}
