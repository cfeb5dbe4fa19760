package kraft;

import java.util.List;
import java.util.Map;
import org.apache.kafka.common.config.AbstractConfig;
import org.apache.kafka.raft.QuorumConfig;

/** The flags of the driver, and KRaft's settings that follow from them. */
record Options(List<String> flags, QuorumConfig config) {
    /** kraft.version is 1, so the voters are in the log and can change. */
    static final String DYNAMIC_VOTERS = "-dynamic-voters";

    /** A fetch gets one batch, and a snapshot comes in several chunks. */
    static final String SMALL_FETCHES = "-small-fetches";

    /** A snapshot is of the state before the last batch that is applied. */
    static final String EARLIER_SNAPSHOTS = "-earlier-snapshots";

    /** A run ends as soon as a server uses other voters than the latest of its log. */
    static final String CHECK_VOTERS = "-check-voters";

    /** The records of a refused FetchSnapshot stay null, as KRaft has made them. */
    static final String RAW_REFUSALS = "-raw-refusals";

    static final List<String> FLAGS =
            List.of(DYNAMIC_VOTERS, SMALL_FETCHES, EARLIER_SNAPSHOTS, CHECK_VOTERS, RAW_REFUSALS);

    /** The bytes of a chunk. A snapshot with a command has more. */
    private static final int SMALL_CHUNK = 200;

    static Options of(List<String> flags) {
        // With a linger, a batch would wait for a clock that stands still.
        Map<String, Integer> settings = flags.contains(SMALL_FETCHES)
                ? Map.of(QuorumConfig.QUORUM_LINGER_MS_CONFIG, 0,
                        QuorumConfig.QUORUM_FETCH_MAX_BYTES_CONFIG, 1,
                        QuorumConfig.QUORUM_FETCH_SNAPSHOT_MAX_BYTES_CONFIG, SMALL_CHUNK)
                : Map.of(QuorumConfig.QUORUM_LINGER_MS_CONFIG, 0);
        return new Options(flags, new QuorumConfig(new AbstractConfig(QuorumConfig.CONFIG_DEF, settings, false)));
    }

    boolean has(String flag) {
        return flags.contains(flag);
    }
}
