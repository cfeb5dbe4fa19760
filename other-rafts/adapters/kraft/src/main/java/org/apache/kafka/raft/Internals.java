package org.apache.kafka.raft;

import java.net.InetSocketAddress;
import java.util.Collection;
import java.util.Map;
import java.util.OptionalInt;
import java.util.Random;
import org.apache.kafka.common.feature.SupportedVersionRange;
import org.apache.kafka.common.memory.MemoryPool;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.common.utils.internals.LogContext;
import org.apache.kafka.raft.internals.StringSerde;

/** What KRaft opens only to its own package, for its tests. */
public final class Internals {
    /** The longest time for which a leader parks a fetch, as in the public constructor. */
    public static final int FETCH_WAIT_MS = 500;

    /** The cluster that all servers belong to. */
    public static final String CLUSTER = "c";

    private Internals() {}

    /** What a client takes from outside. The public constructor chooses the queue, the memory and the randomness. */
    public record Surroundings(
            NetworkChannel channel,
            RaftMessageQueue queue,
            RaftLog log,
            MemoryPool memory,
            Time time,
            ExpirationService expiration,
            Random random) {}

    /** Returns the client of a controller, whose records are strings. */
    public static KafkaRaftClient<String> newClient(
            VoterSet.VoterNode self,
            SupportedVersionRange versions,
            Collection<InetSocketAddress> bootstrapServers,
            QuorumConfig config,
            Surroundings around) {
        boolean canBecomeVoter = true;
        return new KafkaRaftClient<>(
                OptionalInt.of(self.voterKey().id()), self.voterKey().directoryId().orElseThrow(), new StringSerde(),
                around.channel(), around.queue(), around.log(), around.memory(), around.time(), around.expiration(),
                FETCH_WAIT_MS, canBecomeVoter, CLUSTER, bootstrapServers, self.listeners(), versions, new LogContext(),
                around.random(), config);
    }

    /** Returns the role, the term and the vote of a client. */
    public static QuorumState quorum(KafkaRaftClient<?> client) {
        return client.quorum();
    }

    /** Returns what a leader knows of each voter. It is among them itself, unless it is being removed. */
    public static Map<Integer, LeaderState.ReplicaState> voters(LeaderState<?> leader) {
        return leader.voterStates();
    }
}
