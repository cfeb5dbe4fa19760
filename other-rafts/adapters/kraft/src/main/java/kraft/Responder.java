package kraft;

import java.util.Set;
import java.util.TreeSet;
import org.apache.kafka.common.message.ApiVersionsRequestData;
import org.apache.kafka.common.message.ApiVersionsResponseData;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.raft.KafkaRaftClient;
import org.apache.kafka.raft.RaftRequest;
import org.apache.kafka.server.common.KRaftVersion;
import raftdriver.Host;

/** Hands the requests of other servers to KRaft, and sends each reply as soon as KRaft has it. */
final class Responder {
    private final Host host;
    private final Options options;
    private final KafkaRaftClient<String> client;

    /** The requests without a reply, each behind its sender. Equal ones get one reply, which ends all their calls. */
    private final Set<String> unanswered = new TreeSet<>();

    Responder(Host host, Options options, KafkaRaftClient<String> client) {
        this.host = host;
        this.options = options;
        this.client = client;
    }

    /** Takes a request, as it was sent and as it is decoded. KRaft handles it in its next poll. */
    void take(int from, String message, ApiMessage request) {
        unanswered.add(from + " " + message);
        if (request instanceof ApiVersionsRequestData) {
            reply(from, message, request, versions());
            return;
        }
        client.handle(inbound(request))
                .thenAccept(response -> reply(from, message, request, response.data()))
                .exceptionally(failure -> {
                    host.panic(failure.getCause());
                    return null;
                });
    }

    static RaftRequest.Inbound inbound(ApiMessage request) {
        return new RaftRequest.Inbound(Addresses.LISTENER, 0, Wire.version(request), request, Timers.NOW);
    }

    /** Tells whether a fetch of a server is parked. */
    boolean owesReplyTo(int server) {
        return unanswered.stream().anyMatch(request -> request.startsWith(server + " "));
    }

    Set<String> unanswered() {
        return unanswered;
    }

    private void reply(int to, String message, ApiMessage request, ApiMessage reply) {
        if (Words.errorOfFetch(reply) == Errors.UNKNOWN_SERVER_ERROR) {
            host.broken("fetch-throws", "KRaft has caught an exception while it answered a fetch of n" + to + ".");
        }
        if (!options.has(Options.RAW_REFUSALS)) {
            Wire.completeRefusal(reply);
        }
        if (unanswered.remove(to + " " + message) && !host.replaying()) {
            host.reply(to, message, Wire.reply(reply)).text(Words.reply(request, reply));
        }
    }

    /** Returns what a controller answers, outside of KRaft, when a leader wants to add it. */
    private static ApiVersionsResponseData versions() {
        ApiVersionsResponseData versions = new ApiVersionsResponseData();
        versions.supportedFeatures().add(new ApiVersionsResponseData.SupportedFeatureKey()
                .setName(KRaftVersion.FEATURE_NAME)
                .setMinVersion(Addresses.VERSIONS.min())
                .setMaxVersion(Addresses.VERSIONS.max()));
        return versions;
    }
}
