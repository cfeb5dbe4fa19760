package raftdriver;

import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ScheduledExecutorService;

/** The network, the disk, the time and the clients of a server, from one start to the next crash. */
public final class Host {
    /** How a call ends that gets no answer. */
    public static final class CallFailed extends IOException {
        private static final long serialVersionUID = 1;

        CallFailed(int to) {
            super("the call to server " + to + " has failed");
        }
    }

    private record Call(int to, String request, CompletableFuture<String> answer) {}

    private final int id;
    private final List<Integer> servers;
    private final Disk disk;
    private final VirtualTime time = new VirtualTime();
    private final Random random;
    private final List<Call> calls = new ArrayList<>();
    private final List<Sent> sent = new ArrayList<>();
    private final List<Object> reads = new ArrayList<>();
    private final List<Long> refusedReads = new ArrayList<>();
    private Object broken;
    private boolean replaying;

    Host(int id, List<Integer> servers, Disk disk) {
        this.id = id;
        this.servers = servers;
        this.disk = disk;
        this.random = new Random(id);
    }

    /** Returns the server, from 1 on. */
    public int id() {
        return id;
    }

    /** Returns all servers of the cluster, this one too. */
    public List<Integer> servers() {
        return servers;
    }

    /** Returns what survives a crash. */
    public Disk disk() {
        return disk;
    }

    /** Returns the time, which is also a {@link java.time.Clock}. */
    public VirtualTime time() {
        return time;
    }

    /** Returns random numbers that are the same after each start. */
    public Random random() {
        return random;
    }

    /** Returns a new executor. Its tasks run one by one in virtual time, and cannot wait for a call. */
    public ScheduledExecutorService executor() {
        return new VirtualExecutor(time, false);
    }

    /**
     * Returns a new executor whose tasks may wait: in {@code get} and {@code join} of the host's futures, and in
     * {@link VirtualTime#passTime}. Each has a thread, but only one runs at a time. Taking turns is slow.
     */
    public ScheduledExecutorService blockingExecutor() {
        return new VirtualExecutor(time, true);
    }

    /**
     * Sends a message: a string as it is, and any other object as {@link Codec#encode} writes it.
     * Equal messages must be equal strings.
     */
    public Sent send(int to, Object message) {
        time.checkThread();
        sent.add(new Sent(to, replaying ? null : message, disk.writes()));
        return sent.get(sent.size() - 1);
    }

    /** Sends the reply to a {@link #call}, whose request is the string that {@link Server#receive} got. */
    public Sent reply(int to, String request, Object reply) {
        return send(to, reply).answers(request);
    }

    /** Sends a request. The future gets the {@link #reply}, or a {@link CallFailed}. Equal calls end together. */
    public CompletableFuture<String> call(int to, Object request) {
        send(to, request);
        calls.add(new Call(to, Sent.encode(request), new Promise<>(time)));
        return calls.get(calls.size() - 1).answer();
    }

    /** Is {@link #call(int, Object)} with the request as tables show it, such as {@code "vote? t1 log start"}. */
    public CompletableFuture<String> call(int to, Object request, String text) {
        CompletableFuture<String> answer = call(to, request);
        sent.get(sent.size() - 1).text(text);
        return answer;
    }

    /** Counts the messages and calls of the present input. */
    public int sends() {
        return sent.size();
    }

    /** Tells whether the present input only leads to a later one, as most do. Nobody reads its messages then. */
    public boolean replaying() {
        return replaying;
    }

    /** Answers a read from a state that reflects the log up to an index. */
    public void answerRead(long read, long index) {
        reads.add(Json.object("id", read, "index", index));
    }

    /** Refuses a read. */
    public void refuseRead(long read) {
        refusedReads.add(read);
    }

    /** Reports that a check of your own is broken. A hunt lists it under its name. The first of an input counts. */
    public void broken(String check, String text) {
        if (broken == null) {
            broken = Json.object("check", check, "text", text);
        }
    }

    /** Reports a failure that the Raft has caught, such as one that it hands to a listener. The first counts. */
    public void panic(Throwable failure) {
        time.fail(failure);
    }

    void beginInput(boolean replaying) {
        this.replaying = replaying;
        sent.clear();
        reads.clear();
        refusedReads.clear();
        broken = null;
        disk.beginInput();
    }

    /** Ends the calls to a peer with one request, or with any if that is null. Without a reply they fail. */
    void endCalls(int peer, String request, String reply) {
        for (Call call : List.copyOf(calls)) {
            if (call.to() == peer && (request == null || request.equals(call.request()))) {
                if (reply == null) {
                    call.answer().completeExceptionally(new CallFailed(peer));
                } else {
                    call.answer().complete(reply);
                }
            }
        }
        calls.removeIf(call -> call.answer().isDone());
    }

    Map<String, Object> answer(View view) {
        Map<String, Object> shown = view.json();
        shown.putIfAbsent("disk", disk.records());
        if (!calls.isEmpty()) {
            shown.put("calls", calls.stream()
                    .filter(call -> !call.answer().isDone())
                    .sorted(Comparator.comparingInt(Call::to).thenComparing(Call::request))
                    .map(call -> Json.object("to", call.to(), "message", call.request()))
                    .distinct()
                    .toList());
        }
        // A Raft may go through its peers in the order of a hash map, which differs between processes.
        sent.sort(Sent.BY_CONNECTION);
        return Json.object("view", shown, "sent", sent.stream().map(Sent::json).toList(), "writes", disk.writes(),
                "reads", reads, "refused_reads", refusedReads, "broken", broken);
    }
}
