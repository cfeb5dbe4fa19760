package sofajraft;

import com.alipay.sofa.jraft.JRaftServiceFactory;
import com.alipay.sofa.jraft.conf.Configuration;
import com.alipay.sofa.jraft.conf.ConfigurationEntry;
import com.alipay.sofa.jraft.core.NodeImpl;
import com.alipay.sofa.jraft.entity.EnumOutter.EntryType;
import com.alipay.sofa.jraft.entity.EnumOutter.ErrorType;
import com.alipay.sofa.jraft.entity.LogEntry;
import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.entity.codec.LogEntryCodecFactory;
import com.alipay.sofa.jraft.entity.codec.v2.LogEntryV2CodecFactory;
import com.alipay.sofa.jraft.error.RaftError;
import com.alipay.sofa.jraft.error.RaftException;
import com.alipay.sofa.jraft.option.LogStorageOptions;
import com.alipay.sofa.jraft.option.NodeOptions;
import com.alipay.sofa.jraft.option.RaftMetaStorageOptions;
import com.alipay.sofa.jraft.option.RaftOptions;
import com.alipay.sofa.jraft.storage.LogStorage;
import com.alipay.sofa.jraft.storage.RaftMetaStorage;
import com.alipay.sofa.jraft.storage.SnapshotStorage;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import raftdriver.Host;
import raftdriver.RealThreads;

/** The term, the vote and the log, on the host's disk. Each call that changes them is one atomic write. */
final class Store implements JRaftServiceFactory {
    private static final LogEntryCodecFactory CODEC = LogEntryV2CodecFactory.getInstance();

    private record Ballot(long term, int vote) {}

    private final Host host;
    private final RealThreads threads;
    private final boolean forgetsVote;
    private volatile boolean hasFailed;

    Store(Host host, RealThreads threads, boolean forgetsVote) {
        this.host = host;
        this.threads = threads;
        this.forgetsVote = forgetsVote;
    }

    /** Tells whether a write has failed since the start. */
    boolean hasFailed() {
        return hasFailed;
    }

    @Override
    public RaftMetaStorage createRaftMetaStorage(String uri, RaftOptions options) {
        return new Meta();
    }

    @Override
    public LogStorage createLogStorage(String uri, RaftOptions options) {
        return new Log();
    }

    @Override
    public SnapshotStorage createSnapshotStorage(NodeOptions options) {
        throw new UnsupportedOperationException("no snapshots");
    }

    @Override
    public LogEntryCodecFactory createLogEntryCodecFactory() {
        return CODEC;
    }

    /** Returns whether the write has succeeded. One of the disk's thread ends after all that need not wait for it. */
    private boolean write(String key, Object value) {
        return threads.call(() -> {
            if (host.fails("write " + key)) {
                hasFailed = true;
                return false;
            }
            host.disk().store(key, value);
            return true;
        });
    }

    /** Treats an error as the library's LocalRaftMetaStorage does: it keeps the new values, and tells the node. */
    private final class Meta implements RaftMetaStorage {
        private NodeImpl node;
        private Ballot ballot = host.disk().load("ballot", new Ballot(0, 0));

        @Override
        public boolean init(RaftMetaStorageOptions options) {
            node = options.getNode();
            return true;
        }

        @Override
        public void shutdown() {}

        @Override
        public long getTerm() {
            return ballot.term();
        }

        @Override
        public PeerId getVotedFor() {
            return ballot.vote() == 0 ? PeerId.emptyPeer() : Peers.of(ballot.vote());
        }

        @Override
        public boolean setTerm(long term) {
            return setTermAndVotedFor(term, getVotedFor());
        }

        @Override
        public boolean setVotedFor(PeerId vote) {
            return setTermAndVotedFor(getTerm(), vote);
        }

        @Override
        public boolean setTermAndVotedFor(long term, PeerId vote) {
            ballot = new Ballot(term, Peers.id(vote));
            boolean isStored = write("ballot", forgetsVote ? new Ballot(term, 0) : ballot);
            if (!isStored) {
                node.onError(new RaftException(ErrorType.ERROR_TYPE_META, RaftError.EIO, "the write has failed"));
            }
            return isStored;
        }
    }

    private final class Log implements LogStorage {
        // It is replaced and never changed, because several threads read it.
        private volatile List<String> entries = host.disk().load("log", List.of());

        @Override
        public boolean init(LogStorageOptions options) {
            for (long index = 1; index <= getLastLogIndex(); index++) {
                LogEntry entry = getEntry(index);
                if (entry.getType() == EntryType.ENTRY_TYPE_CONFIGURATION) {
                    Configuration members = new Configuration(entry.getPeers(), entry.getLearners());
                    Configuration old = entry.getOldPeers() == null ? new Configuration()
                            : new Configuration(entry.getOldPeers(), entry.getOldLearners());
                    options.getConfigurationManager().add(new ConfigurationEntry(entry.getId(), members, old));
                }
            }
            return true;
        }

        @Override
        public void shutdown() {}

        @Override
        public long getFirstLogIndex() {
            return 1;
        }

        @Override
        public long getLastLogIndex() {
            return entries.size();
        }

        @Override
        public LogEntry getEntry(long index) {
            List<String> stored = entries;
            return index < 1 || index > stored.size() ? null
                    : CODEC.decoder().decode(Base64.getDecoder().decode(stored.get((int) index - 1)));
        }

        @Override
        @Deprecated
        public long getTerm(long index) {
            LogEntry entry = getEntry(index);
            return entry == null ? 0 : entry.getId().getTerm();
        }

        @Override
        public boolean appendEntry(LogEntry entry) {
            return appendEntries(List.of(entry)) == 1;
        }

        @Override
        public int appendEntries(List<LogEntry> added) {
            List<String> log = new ArrayList<>(entries);
            added.forEach(entry -> log.add(Base64.getEncoder().encodeToString(CODEC.encoder().encode(entry))));
            return replace(log) ? added.size() : 0;
        }

        @Override
        public boolean truncateSuffix(long lastIndexKept) {
            return replace(new ArrayList<>(entries.subList(0, (int) Math.min(lastIndexKept, entries.size()))));
        }

        @Override
        public boolean truncatePrefix(long firstIndexKept) {
            throw new UnsupportedOperationException("no snapshots");
        }

        @Override
        public boolean reset(long nextIndex) {
            throw new UnsupportedOperationException("no snapshots");
        }

        private boolean replace(List<String> log) {
            boolean isStored = write("log", log);
            if (isStored) {
                entries = log;
            }
            return isStored;
        }
    }
}
