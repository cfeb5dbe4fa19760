package raftdriver;

import java.time.Duration;
import java.util.List;
import java.util.Map;

/** The driver protocol, version 1. It runs one server after the other. */
final class Session {
    private final RaftDriver.Start start;
    private final Offers offers;
    private volatile Host host;
    private Server server;
    private String failing; // The operation that fails in the next input, or null.

    Session(RaftDriver.Start start, Offers offers) {
        this.start = start;
        this.offers = offers;
    }

    /** Returns the answer to a request. After a mistake of the driver it is a string, which the checker rejects. */
    Object answer(Object request) {
        Object answer;
        try {
            answer = play((Map<?, ?>) request);
        } catch (Throwable failure) {
            fail(failure);
            answer = Json.object("panic", Panic.text(host == null ? failure : host.time().failure()));
        }
        Misuse misuse = Misuse.take();
        if (misuse == null) {
            return answer;
        }
        misuse.printStackTrace();
        System.err.println("raftdriver: " + misuse.getMessage());
        return misuse.getMessage();
    }

    /** Lets the present server panic. Any thread may call this. */
    void fail(Throwable failure) {
        if (host != null) {
            host.time().fail(failure);
        }
    }

    private Object play(Map<?, ?> request) throws Throwable {
        if (request.get("start") instanceof Map<?, ?> first) {
            failing = null;
            boot(id(first, "id"), ids(first, "servers"), new Disk(Map.of()), true);
        } else if (server == null) {
            throw Misuse.of("there is no server: the request needs a \"start\"");
        }
        List<?> inputs = (List<?>) request.get("inputs");
        if (inputs.isEmpty()) {
            host.beginInput(false, null);
        }
        for (int i = 0; i < inputs.size(); i++) {
            Map<?, ?> input = (Map<?, ?>) inputs.get(i);
            boolean replaying = i < inputs.size() - 1;
            if (input.get("input").equals("restart")) {
                boot(host.id(), host.servers(), host.disk().afterCrash((Long) input.get("writes")), replaying);
            } else if (!input.get("input").equals("error")) {
                host.beginInput(replaying, failing);
                take(input);
                host.time().endInput();
            }
            failing = (String) input.get("operation");
        }
        return show();
    }

    private Object show() throws Exception {
        // An error does nothing. The host still has what the input before it did, because a crash may undo that.
        View view = server.view();
        Map<String, Object> answer = failing == null ? host.answer(view) : Json.object("view", host.shown(view));
        Map<String, Object> ofHost = failing == null ? host.noted(offers) : Json.object();
        List<String> jobs = host.time().jobs.shown();
        if (!jobs.isEmpty()) {
            ofHost.put("jobs", jobs);
        }
        if (offers.has("clock") && timer() > 0) {
            ofHost.put("timer", timer());
        }
        answer.put("host", ofHost.isEmpty() ? null : ofHost);
        return answer;
    }

    /** Lets time pass from timer to timer. */
    private void waitFor(long ms) throws Throwable {
        for (long left = ms; left > 0; ) {
            long part = earlier(left, timer());
            host.time().passTime(Duration.ofMillis(part));
            if (server instanceof Clocked clocked) {
                clocked.waitFor(part);
            }
            host.time().endInput();
            left -= part;
        }
    }

    private long timer() throws Exception {
        return earlier(host.time().timer(), server instanceof Clocked clocked ? clocked.timer() : 0);
    }

    /** Returns the shorter of two times, of which 0 is never. */
    private static long earlier(long one, long other) {
        return one <= 0 || other <= 0 ? Math.max(one, other) : Math.min(one, other);
    }

    private void boot(int id, List<Integer> servers, Disk disk, boolean replaying) throws Throwable {
        stop();
        Jdk.seedRandomNumbers(id);
        host = new Host(id, servers, disk);
        host.beginInput(replaying, failing);
        server = start.start(host);
        host.time().endInput();
    }

    private void stop() {
        try {
            if (server != null) {
                server.stop();
            }
        } catch (Throwable failure) {
            failure.printStackTrace(); // A real crash runs no such code, so this is no panic.
        }
        if (host != null) {
            host.time().stop();
        }
        server = null;
    }

    private void take(Map<?, ?> input) throws Throwable {
        String message = (String) input.get("message");
        switch ((String) input.get("input")) {
            case "receive" -> {
                if (input.get("answers") instanceof String request) {
                    host.endCalls(id(input, "from"), request, message);
                } else {
                    server.receive(id(input, "from"), message);
                }
            }
            case "fail" -> {
                host.endCalls(id(input, "to"), message.isEmpty() ? null : message, null);
                if (message.isEmpty()) {
                    server.disconnect(id(input, "to"));
                }
            }
            case "election_timeout" -> server.electionTimeout();
            case "heartbeat" -> server.heartbeat();
            case "propose" -> server.propose((String) input.get("command"));
            case "snapshot" -> server.snapshot();
            case "read" -> server.read((Long) input.get("id"));
            case "transfer" -> server.transfer(id(input, "to"));
            case "end_transfer" -> server.endTransfer();
            case "change_members" -> server.changeMembers(ids(input, "voters"), ids(input, "learners"));
            case "check_quorum" -> server.checkQuorum();
            case "leader_silent" -> server.leaderSilent();
            case "hold" -> host.time().jobs.hold((String) input.get("kind"));
            case "finish" -> host.time().jobs.finish((String) input.get("job"));
            case "release" -> host.time().jobs.release();
            case "wait" -> waitFor((Long) input.get("ms"));
            default -> throw Misuse.of("this copy of raftdriver does not know the input " + input.get("input"));
        }
    }

    private static int id(Map<?, ?> object, String name) {
        return ((Long) object.get(name)).intValue();
    }

    private static List<Integer> ids(Map<?, ?> object, String name) {
        List<?> ids = object.get(name) instanceof List<?> list ? list : List.of();
        return ids.stream().map(id -> ((Long) id).intValue()).toList();
    }
}
