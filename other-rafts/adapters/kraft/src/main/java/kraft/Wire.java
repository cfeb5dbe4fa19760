package kraft;

import java.nio.ByteBuffer;
import java.util.Base64;
import org.apache.kafka.common.message.FetchSnapshotResponseData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.protocol.Message;
import org.apache.kafka.common.protocol.MessageUtil;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.UnalignedMemoryRecords;

/** Kafka's binary format as a string. A request or reply has the newest version of its API, and no header. */
final class Wire {
    private Wire() {}

    static short version(ApiMessage message) {
        return ApiKeys.forId(message.apiKey()).latestVersion();
    }

    static String request(ApiMessage request) {
        return ApiKeys.forId(request.apiKey()) + " " + encode(request, version(request));
    }

    static ApiMessage request(String text) {
        int space = text.indexOf(' ');
        ApiMessage request = ApiKeys.valueOf(text.substring(0, space)).messageType.newRequest();
        return decode(text.substring(space + 1), request, version(request));
    }

    static String reply(ApiMessage reply) {
        if (reply instanceof FetchSnapshotResponseData chunks) {
            // Only Kafka's sockets can write a chunk as it is. Its receiver gets MemoryRecords there too.
            var partition = chunks.topics().get(0).partitions().get(0);
            if (partition.unalignedRecords() instanceof UnalignedMemoryRecords chunk) {
                partition.setUnalignedRecords(MemoryRecords.readableRecords(chunk.buffer()));
            }
        }
        return encode(reply, version(reply));
    }

    /** Gives empty records to the refusal of a FetchSnapshot. KRaft leaves them null, which the format forbids. */
    static void completeRefusal(ApiMessage reply) {
        if (reply instanceof FetchSnapshotResponseData chunks) {
            var partition = chunks.topics().get(0).partitions().get(0);
            if (partition.unalignedRecords() == null) {
                partition.setUnalignedRecords(MemoryRecords.EMPTY);
            }
        }
    }

    static ApiMessage reply(ApiMessage request, String text) {
        return decode(text, ApiKeys.forId(request.apiKey()).messageType.newResponse(), version(request));
    }

    static String encode(Message message, short version) {
        return text(MessageUtil.toByteBufferAccessor(message, version).buffer().array());
    }

    /** Fills an empty message, and returns it. */
    static <M extends Message> M decode(String text, M message, short version) {
        message.read(new ByteBufferAccessor(ByteBuffer.wrap(bytes(text))), version);
        return message;
    }

    static String text(byte[] bytes) {
        return Base64.getEncoder().encodeToString(bytes);
    }

    static byte[] bytes(String text) {
        return Base64.getDecoder().decode(text);
    }
}
