package sofajraft;

import com.alipay.sofa.jraft.core.NodeImpl;
import com.alipay.sofa.jraft.rpc.InvokeCallback;
import com.alipay.sofa.jraft.rpc.InvokeContext;
import com.alipay.sofa.jraft.rpc.ProtobufMsgFactory;
import com.alipay.sofa.jraft.rpc.RaftRpcFactory;
import com.alipay.sofa.jraft.rpc.RpcClient;
import com.alipay.sofa.jraft.rpc.RpcContext;
import com.alipay.sofa.jraft.rpc.RpcRequestClosure;
import com.alipay.sofa.jraft.rpc.RpcRequests;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.RequestVoteRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.TimeoutNowRequest;
import com.alipay.sofa.jraft.rpc.RpcServer;
import com.alipay.sofa.jraft.util.Endpoint;
import com.alipay.sofa.jraft.util.SPI;
import com.google.protobuf.Message;
import java.util.Base64;
import java.util.HashMap;
import java.util.Map;
import raftdriver.Host;
import raftdriver.RealThreads;
import raftdriver.Reflect;

/** The RPCs of one server, as calls of the host. The driver's thread stands for those of the transport. */
public final class Network {
    private final Host host;
    private final RealThreads threads;
    private final Map<Integer, Integer> callsTo = new HashMap<>();

    Network(Host host, RealThreads threads) {
        this.host = host;
        this.threads = threads;
    }

    /** Hands a request to the node, which replies at once or from another thread. */
    void serve(NodeImpl node, int from, String text) {
        Message request = decode(text);
        RpcRequestClosure done = new RpcRequestClosure(Reflect.implement(RpcContext.class, new Object() {
            void sendResponse(Message reply) {
                threads.post(() -> host.reply(from, text, encode(reply)).text(() -> Words.reply(request, reply)));
            }
        }));
        Message reply;
        if (request instanceof RequestVoteRequest vote) {
            reply = vote.getPreVote() ? node.handlePreVoteRequest(vote) : node.handleRequestVoteRequest(vote);
        } else if (request instanceof AppendEntriesRequest append) {
            reply = node.handleAppendEntriesRequest(append, done);
        } else {
            reply = node.handleTimeoutNowRequest((TimeoutNowRequest) request, done);
        }
        if (reply != null) {
            done.sendResponse(reply);
        }
    }

    private void call(int to, Message request, InvokeCallback callback) {
        // A transport never gives a reply to a later, equal call. Without the number, an old reply to a heartbeat
        // would confirm a new read. A vote is asked for only once in a term, and an old pre-vote does no harm.
        String number = request instanceof RequestVoteRequest ? "" : " " + callsTo.merge(to, 1, Integer::sum);
        host.call(to, encode(request) + number, host.replaying() ? null : Words.request(request))
                .handle((reply, failure) -> {
                    callback.complete(failure == null ? decode(reply) : null, failure);
                    threads.rest();
                    return null;
                });
    }

    private static String encode(Message message) {
        return message.getClass().getSimpleName() + " " + Base64.getEncoder().encodeToString(message.toByteArray());
    }

    private static Message decode(String text) {
        String[] words = text.split(" ", -1);
        String type = RpcRequests.class.getName() + "$" + words[0];
        return ProtobufMsgFactory.newMessageByJavaClassName(type, Base64.getDecoder().decode(words[1]));
    }

    private RpcClient client() {
        return Reflect.implement(RpcClient.class, new Object() {
            boolean checkConnection(Endpoint peer) {
                return true;
            }

            boolean checkConnection(Endpoint peer, boolean connects) {
                return true;
            }

            void invokeAsync(Endpoint to, Message request, InvokeContext context, InvokeCallback callback, long ms) {
                threads.post(() -> call(to.getPort(), request, callback));
            }
        });
    }

    /** sofa-jraft finds this class in META-INF/services. It makes the client of the server that is starting. */
    @SPI(priority = 1)
    public static final class Factory implements RaftRpcFactory {
        static Network current;

        @Override
        public RpcClient createRpcClient(ConfigHelper<RpcClient> helper) {
            return current.client();
        }

        @Override
        public RpcServer createRpcServer(Endpoint endpoint, ConfigHelper<RpcServer> helper) {
            throw new UnsupportedOperationException("the driver calls the node's handlers");
        }

        @Override
        public void registerProtobufSerializer(String type, Object... arguments) {}
    }
}
