package raftdriver;

import static raftdriver.Tests.contains;
import static raftdriver.Tests.equal;

import java.io.OutputStream;
import java.io.PrintStream;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.logging.Level;
import java.util.logging.LogManager;
import java.util.logging.Logger;
import java.util.regex.Pattern;

final class SessionTest {
    private static final String ANSWER = ",{'input':'receive','from':2,'message':'yes','answers':'a'}";
    private static final String FAIL = ",{'input':'fail','to':2,'message':'a'}";
    private static final String DISCONNECT = ",{'input':'fail','to':2,'message':''}";

    /** Returns the answer of a server that does something at a heartbeat, and then gets more inputs. */
    private static String answer(Consumer<Host> heartbeat, String inputs) {
        return answer(new Offers(), heartbeat, inputs);
    }

    private static String answer(Offers offers, Consumer<Host> heartbeat, String inputs) {
        Session session = new Session(host -> new Server() {
            @Override
            public void heartbeat() {
                heartbeat.accept(host);
            }

            @Override
            public View view() {
                return new View();
            }
        }, offers);
        String request = "{'start':{'id':1,'servers':[1,2,3]},'inputs':[{'input':'heartbeat'}" + inputs + "]}";
        StringBuilder answer = new StringBuilder();
        Json.write(session.answer(Json.parse(request.replace('\'', '"'))), answer);
        return answer.toString().replace('"', '\'');
    }

    private static void fail(Object any) {
        throw new IllegalStateException("at " + new Object() + " " + (Runnable) () -> {} + " 2@1");
    }

    void equalCallsAreShownOnceAndEndTogether() {
        List<String> seen = new ArrayList<>();
        Consumer<Host> calls = host -> {
            seen.clear();
            for (String call : List.of("3a", "2b", "2a", "2a")) {
                host.call(call.charAt(0) - '0', call.substring(1))
                        .whenComplete((reply, failure) -> seen.add(call + (failure == null ? reply : "!")));
            }
        };
        contains("'calls':[{'to':2,'message':'a'},{'to':2,'message':'b'},{'to':3,'message':'a'}]", answer(calls, ""));
        contains("'calls':[{'to':2,'message':'b'},{'to':3,'message':'a'}]", answer(calls, ANSWER));
        equal(List.of("2ayes", "2ayes"), seen);
        contains("'view'", answer(calls, FAIL));
        equal(List.of("2a!", "2a!"), seen);
        contains("'calls':[{'to':3,'message':'a'}]", answer(calls, DISCONNECT));
        equal(List.of("2b!", "2a!", "2a!"), seen);
    }

    void whatAnExecutorOrAFutureWouldSwallowIsAPanic() {
        contains("'panic'", answer(host -> host.executor().execute(() -> fail(host)), ""));
        contains("'panic'", answer(host -> host.blockingExecutor().submit(() -> fail(host)), ""));
        contains("'panic'", answer(host -> host.executor().submit(() -> List.of().get(0)), ""));
        contains("'panic'", answer(host -> host.call(2, "a").thenAcceptAsync(SessionTest::fail), ANSWER));
        contains("'panic'", answer(host -> host.call(2, "a").thenAccept(reply -> {
            assert reply.isEmpty();
        }).exceptionally(failure -> null), ANSWER));
    }

    void aFailureThatTheServerHandlesIsNone() {
        contains("'view'", answer(host -> host.call(2, "a").thenAccept(SessionTest::fail), FAIL));
        contains("'view'",
                answer(host -> host.call(2, "a").thenAccept(SessionTest::fail).exceptionally(it -> null), ANSWER));
    }

    void aServerThatNeverRestsPanics() {
        contains("does not come to rest", answer(host -> host.executor().execute(new Runnable() {
            @Override
            public void run() {
                host.executor().execute(this);
            }
        }), ""));
    }

    void aPanicHasNoAddresses() {
        contains("IllegalStateException: at java.lang.Object raftdriver.SessionTest$$Lambda 2@1'",
                answer(SessionTest::fail, ""));
    }

    void aLoggedFailureCanBeAPanic() {
        PrintStream nowhere = new PrintStream(OutputStream.nullOutputStream());
        equal("{'panic':'java.lang.Error: the server prints: ERROR no entry'}", answer(host -> {
            PrintStream log = new PrintStream(new OutputWatch(nowhere, Pattern.compile("ERROR .*"), host::panic));
            log.println("12:00 INFO fine");
            log.println("12:01 ERROR no entry");
        }, ""));
    }

    void anExceptionThatIsLoggedAsAnErrorCanBeAPanic() {
        contains("{'panic':'java.lang.IllegalStateException: no entry", answer(host -> {
            LogWatch.install(host::panic);
            Logger log = Logger.getLogger("raft");
            log.log(Level.WARNING, "tries again", new IllegalStateException("no connection"));
            log.severe("has no exception");
            log.log(Level.SEVERE, "has failed", new IllegalStateException("no entry"));
        }, ""));
        LogManager.getLogManager().reset();
    }

    void whatAFirstStartSendsIsLost() {
        Session session = new Session(host -> {
            host.send(2, "pre-vote?");
            return View::new;
        }, new Offers());
        String start = "{\"start\":{\"id\":1,\"servers\":[1,2]},\"inputs\":[]}";
        equal(false, session.answer(Json.parse(start)).toString().contains("pre-vote?"));
        contains("pre-vote?", session.answer(Json.parse("{\"inputs\":[{\"input\":\"restart\"}]}")));
    }

    void aWaitRunsTheTimersOfExecutorsAndTheirJobs() {
        Offers clock = new Offers().clock(300);
        Consumer<Host> timers = host -> host.executor().scheduleAtFixedRate(
                () -> host.job("write", () -> host.send(2, "at " + host.time().nanos() / 1000)),
                20_500, 30_000, TimeUnit.MICROSECONDS);
        contains("'host':{'timer':21}", answer(clock, timers, ""));
        String later = answer(clock, timers, ",{'input':'wait','ms':60}");
        contains("'at 20500'", later);
        contains("'at 50500'", later);
        contains("'host':{'timer':21}", later);
    }

    void aBlockingTaskWaitsForItsJob() {
        Consumer<Host> write = host -> host.blockingExecutor().execute(() -> {
            host.job("write 1", () -> {}).join();
            host.send(2, "stored");
        });
        String held = ",{'input':'hold','kind':'write'},{'input':'heartbeat'}";
        contains("'stored'", answer(write, ""));
        equal(false, answer(write, held).contains("'stored'"));
        contains("'stored'", answer(write, held + ",{'input':'finish','job':'write 1'}"));
    }

    void randomNumbersBeginAgainAtEachStart() {
        Consumer<Host> draw = host -> host.send(2, Math.random() + " " + ThreadLocalRandom.current().nextLong());
        equal(answer(draw, ""), answer(draw, ""));
    }
}
