package raftdriver;

import static raftdriver.Tests.equal;
import static raftdriver.Tests.misuse;

import java.util.ArrayList;
import java.util.Iterator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.ReentrantLock;
import java.util.logging.Logger;

final class ReflectTest {
    private record Vote(int term, Optional<String> note) {}

    private static final class Node {
        private static int made;
        private final AtomicLong term = new AtomicLong(2);
        private final Set<Integer> votes = new LinkedHashSet<>(List.of(3, 1));
        private final Map<String, Object> peers = Map.of("b", this, "a", new Object());
        private final Object lock = new ReentrantLock();
        private final Object logger = Logger.getGlobal();
        private final Runnable callback = () -> {};
        private final Thread thread = Thread.currentThread();
        private final Host host = new Host(1, List.of(1), new Disk(Map.of()));
        private final Object executor = host.executor();
        private final long heard = System.nanoTime();
        private Node next;

        private long raise(long by) {
            return term.addAndGet(by);
        }

        private void raise(String why) {
            throw new ArithmeticException(why);
        }
    }

    void aTextHasTheStateAndNothingElse() {
        equal("Node(term=2 votes=[1 3] peers={'a':Object 'b':^2} next=null)", Reflect.text(new Node(), "heard"));
        equal(Map.of("term", "2", "next", "null"), Reflect.fields(new Node(), "heard", "votes", "peers"));
    }

    void theFirstWordOfAMessageIsItsClass() {
        equal("Vote term=1 note='x'", Reflect.words(new Vote(1, Optional.of("x"))));
    }

    void privateMembersAreReachedByName() {
        Node node = new Node();
        Reflect.set(node, "next", new Node());
        Reflect.set(node, "next.heard", 5);
        Reflect.set(Node.class, "made", 4);
        equal(5L, Reflect.get(node, "next.heard"));
        equal(4, Reflect.get(Node.class, "made"));
        equal(5L, Reflect.call(node, "raise", 3));
        try {
            Reflect.call(node, "raise", "no");
            assert false;
        } catch (ArithmeticException thrown) {
            equal("no", thrown.getMessage());
        }
    }

    void aWrongNameIsTheDriversMistake() {
        misuse("has no field terms; it has [term, votes", () -> Reflect.get(new Node(), "terms"));
        misuse("is null", () -> Reflect.get(new Node(), "next.term"));
        misuse("has no method raise", () -> Reflect.call(new Node(), "raise", 1.5));
    }

    void anInterfaceNeedsOnlyTheMethodsThatMatter() {
        List<String> left = new ArrayList<>(List.of("a"));
        Iterator<?> iterator = Reflect.implement(Iterator.class, new Object() {
            String next() {
                return left.remove(0);
            }
        });
        equal(false, iterator.hasNext());
        iterator.forEachRemaining(item -> left.clear());
        equal("a", iterator.next());
    }
}
