package kraft;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.raft.NetworkChannel;
import org.apache.kafka.raft.RaftRequest;
import org.apache.kafka.raft.RaftResponse;
import org.apache.kafka.raft.RaftUtil;
import org.apache.kafka.raft.RequestManager;
import raftdriver.Host;

/** KRaft's requests as calls of the host. Their correlation ids stay here, so equal requests are equal messages. */
final class Channel implements NetworkChannel {
    /** The server that uses the channel. */
    interface Caller {
        /** Tells whether a request is lost before it reaches the checker's network. */
        boolean loses(RaftRequest.Outbound request);

        /** Goes on after a reply, or the error that stands for one, has been put into KRaft's inbox. */
        void resume(RaftRequest.Outbound request, ApiMessage reply);
    }

    /** A request that KRaft waits for. Nobody completes the answer of one that is lost. */
    private record Call(RaftRequest.Outbound request, CompletableFuture<String> answer, boolean isLost) {}

    private final Host host;
    private final Caller caller;
    private final List<Call> calls = new ArrayList<>();
    private int correlationId;

    Channel(Host host, Caller caller) {
        this.host = host;
        this.caller = caller;
    }

    @Override
    public int newCorrelationId() {
        return correlationId++;
    }

    @Override
    public ListenerName listenerName() {
        return Addresses.LISTENER;
    }

    @Override
    public CompletionStage<RaftResponse.Inbound> send(RaftRequest.Outbound request) {
        CompletableFuture<RaftResponse.Inbound> response = new CompletableFuture<>();
        ApiMessage data = request.data();
        if (caller.loses(request)) {
            calls.add(new Call(request, new CompletableFuture<>(), true));
            return response;
        }
        String words = host.replaying() ? null : Words.request(data);
        int callee = Addresses.server(request.destination());
        CompletableFuture<String> answer = host.call(callee, Wire.request(data), words);
        calls.add(new Call(request, answer, false));
        answer.handle((text, failure) -> {
            if (!answer.isCancelled()) {
                // KafkaNetworkChannel makes this error of a broken connection, and of a timeout.
                ApiMessage reply = failure == null
                        ? Wire.reply(data, text)
                        : RaftUtil.errorResponse(ApiKeys.forId(data.apiKey()), Errors.BROKER_NOT_AVAILABLE);
                response.complete(new RaftResponse.Inbound(request.correlationId(), reply, request.destination()));
                caller.resume(request, reply);
            }
            return null;
        });
        return response;
    }

    /** Closes the calls whose replies KRaft would ignore. */
    void closeAbandonedCalls(RequestManager requests) {
        for (Call call : calls) {
            if (!requests.isResponseExpected(call.request().destination(), call.request().correlationId())) {
                call.answer().cancel(false);
            }
        }
        calls.removeIf(call -> call.answer().isDone());
    }

    /** Returns those from whom KRaft awaits a reply. */
    List<Node> callees() {
        return calls.stream().map(call -> call.request().destination()).toList();
    }

    /** Tells whether KRaft waits for a request that the checker has not seen. */
    boolean hasLostCall() {
        return calls.stream().anyMatch(Call::isLost);
    }

    @Override
    public void close() {
        // There is no socket.
    }
}
