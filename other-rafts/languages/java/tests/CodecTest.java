package raftdriver;

import static raftdriver.Tests.equal;
import static raftdriver.Tests.misuse;

import java.math.BigInteger;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;

final class CodecTest {
    private enum Kind { PLAIN, WITH_BODY {} }

    private record Vote(long term, Kind kind, List<String> notes) {}

    private record Handle(String name, Runnable close) {}

    private static class Base {
        private final long term;

        Base(long term) {
            this.term = term;
        }
    }

    private static final class Node extends Base {
        private final int term;
        private final List<Node> peers = new ArrayList<>();

        Node(int term) {
            super(term + 1);
            this.term = term;
        }
    }

    private static final class Log extends ArrayList<String> {
        private static final long serialVersionUID = 1;
        private int first;
    }

    private static final class NotLeader extends RuntimeException {
        private static final long serialVersionUID = 1;
        private final int leader;

        NotLeader(int leader) {
            super("ask " + leader);
            this.leader = leader;
        }
    }

    void valuesComeBackEqual() {
        for (Object value : Arrays.asList(null, true, -1, Long.MIN_VALUE, (short) 2, (byte) -3, ',', -0.0f, 1e300,
                Double.NaN, Double.NEGATIVE_INFINITY, "", "a'b\\", "(,)=^\n\ud83d\u00e4", Kind.WITH_BODY,
                new byte[] {0, -1, '\''}, new int[0], new long[][] {{1}, {}}, new String[] {null, "("},
                new Vote(2, Kind.PLAIN, List.of("=")), new UUID(1, 2), Optional.empty(), Optional.of(List.of(1)),
                OptionalInt.empty(), OptionalLong.of(1), ByteBuffer.wrap(new byte[] {1, 2}, 1, 1), Set.of(1, 2),
                Map.of(new UUID(0, 0), Map.of()), new ConcurrentHashMap<>(Map.of(1, 2)), Collections.emptyList(),
                EnumSet.of(Kind.PLAIN), new EnumMap<>(Kind.class), new EnumMap<>(Map.of(Kind.PLAIN, new UUID(1, 1))),
                Duration.ofSeconds(1), BigInteger.TEN)) {
            equal(value, Codec.copy(value));
        }
        equal(7L, Codec.copy(new AtomicLong(7)).get());
        equal(2, Codec.copy(new ArrayDeque<>(List.of(2, 1))).peek());
    }

    void aPlainClassKeepsItsFieldsAndCycles() {
        Node node = new Node(1);
        node.peers.add(node);
        Node copy = Codec.copy(node);
        assert copy != node && copy.peers.get(0) == copy && copy.term == 1 && ((Base) copy).term == 2;
    }

    void subclassesOfTheJdkKeepBothParts() {
        Log log = new Log();
        log.first = 3;
        log.add("a");
        equal(3, Codec.copy(log).first);
        equal(List.of("a"), Codec.copy(log));
        equal(2, Codec.copy(new NotLeader(2)).leader);
        equal("ask 2", Codec.copy(new NotLeader(2)).getMessage());
    }

    void theOrderOfAHashTableLeavesNoMark() {
        // These strings have one hash, so a table keeps them as they came.
        equal(Codec.encode(new HashSet<>(List.of("Aa", "BB"))), Codec.encode(new HashSet<>(List.of("BB", "Aa"))));
        equal("java.util.HashMap('a',1,'b',2)", Codec.encode(Map.of("b", 2, "a", 1)));
        equal(Codec.encode(new HashMap<>(Map.of("a", 1))), Codec.encode(Map.of("a", 1)));
    }

    void anOrderThatMeansSomethingStays() {
        Set<Integer> linked = Collections.unmodifiableSet(new LinkedHashSet<>(List.of(3, 1, 2)));
        equal(List.of(3, 1, 2), List.copyOf(Codec.copy(linked)));
        TreeSet<Integer> falling = new TreeSet<>(Comparator.reverseOrder());
        falling.addAll(linked);
        equal(3, Codec.copy(falling).first());
        equal(9L, Codec.copy(new TreeMap<>(Map.of(10L, "a", 9L, "b"))).firstKey());
    }

    void aLambdaNeedsAConversion() {
        Handle handle = new Handle("log", () -> {});
        misuse("Codec.convert", () -> Codec.encode(handle));
        Codec.convert(Handle.class, Handle::name, name -> new Handle(name, null));
        equal(List.of(new Handle("log", null)), Codec.copy(List.of(handle)));
    }

    void otherTextIsTheDriversMistake() {
        for (String text : List.of("", "vote? t1", "no.Such()", "java.util.ArrayList(1", "1)")) {
            misuse("cannot decode", () -> Codec.decode(text));
        }
    }

    void theDiskSharesNothingWithTheServer() {
        Disk disk = new Disk(Map.of());
        List<String> log = new ArrayList<>(List.of("a"));
        disk.store("log", log);
        log.add("b");
        disk.load("log", log).add("c");
        disk.remove("log");
        equal(List.of(), disk.afterCrash(null).keys());
        equal(List.of("a"), disk.afterCrash(1L).load("log", null));
    }
}
