package raftdriver;

import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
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
    private final Map<String, List<String>> noted = new LinkedHashMap<>(); // Fallible operations, and outcomes.
    private String failing;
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

    /** Returns the founders of the cluster. This server is among them unless it is a joiner. */
    public List<Integer> servers() {
        return servers;
    }

    /** Tells whether the server is no founder: it began outside the cluster, and waits to be added. */
    public boolean isJoiner() {
        return !servers.contains(id);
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

    /**
     * Begins work in the background, such as {@code "write 3..4"}. The first word is its kind; see {@link Offers#jobs}.
     *
     * <p>The work runs when the job ends: after the present step, or later if a hunt holds the kind. Jobs of one kind
     * end in order, and a crash drops them. A task of {@link #blockingExecutor} can wait for the future.
     */
    public CompletableFuture<Void> job(String name, Runnable work) {
        return begin(name, false, work);
    }

    /** Is {@link #job} for work that may end before or after any other of its kind. */
    public CompletableFuture<Void> jobInAnyOrder(String name, Runnable work) {
        return begin(name, true, work);
    }

    private CompletableFuture<Void> begin(String name, boolean anyOrder, Runnable work) {
        Task<Void> task = new Task<>(time, work, Executors.callable(work, null));
        time.jobs.add(name, anyOrder, task);
        return task;
    }

    /** Notes an operation that can fail, such as {@code "write"}, and tells whether it fails now. */
    public synchronized boolean fails(String operation) {
        if (noted.getOrDefault("fallible", List.of()).contains(operation)) {
            return false;
        }
        note("fallible", operation);
        return operation.equals(failing);
    }

    /** Tells the client of a proposal that its command has taken effect. */
    public void done(String command) {
        note("done", command);
    }

    /** Tells it that the proposal has no effect, and never will. */
    public void refused(String command) {
        note("refused", command);
    }

    /** Tells it that nothing is certain. */
    public void unknown(String command) {
        note("unknown", command);
    }

    private synchronized void note(String list, String text) {
        noted.computeIfAbsent(list, any -> new ArrayList<>()).add(text);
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

    /** Forgets what the last input did. The operation that fails in the new one may be null. */
    synchronized void beginInput(boolean replaying, String failing) {
        this.replaying = replaying;
        this.failing = failing;
        noted.clear();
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

    /** Returns the operations and outcomes of the present input, as far as they are offered. */
    synchronized Map<String, Object> noted(Offers offers) {
        Map<String, Object> offered = new LinkedHashMap<>(noted);
        offered.keySet().removeIf(list -> !offers.has(list.equals("fallible") ? "errors" : "outcomes"));
        return offered;
    }

    /** Returns a view with the disk and the open calls. */
    Map<String, Object> shown(View view) {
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
        return shown;
    }

    Map<String, Object> answer(View view) {
        // A Raft may go through its peers in the order of a hash map, which differs between processes.
        sent.sort(Sent.BY_CONNECTION);
        return Json.object("view", shown(view), "sent", sent.stream().map(Sent::json).toList(),
                "writes", disk.writes(), "reads", reads, "refused_reads", refusedReads, "broken", broken);
    }
}
