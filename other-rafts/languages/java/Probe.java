import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.function.IntFunction;
import java.util.stream.Collectors;
import raftdriver.Clocked;
import raftdriver.Host;
import raftdriver.Members;
import raftdriver.Offers;
import raftdriver.RaftDriver;
import raftdriver.View;

/** The driver of ../vectors.txt. */
public final class Probe {
    private Probe() {}

    /** Serves the vectors. */
    public static void main(String[] arguments) throws IOException {
        Offers offers = new Offers();
        if (arguments.length > 0) {
            offers.jobs("write", "apply").errors().joining().outcomes().retries().anyServer().threads();
            offers.learnersCampaign();
            offers.clock(300).drift(10).recovery(20);
        }
        new RaftDriver("probe").limit("a limit").ordered().offers(offers).serve(Obedient::new);
    }

    /** A server that takes messages for orders. */
    private static final class Obedient implements Clocked {
        private final Host host;
        private final List<String> seen = new ArrayList<>();
        private boolean isFull;
        private long timer;
        private Runnable alarm;

        Obedient(Host host) {
            this.host = host;
            seen.add((host.isJoiner() ? "join " : "start ") + host.id() + " of " + host.servers().size());
            if (host.disk().load("b", "").equals("greet")) {
                obey(1, "send 1 back");
            } else if (host.disk().load("b", "").equals("load")) {
                obey(1, "job write 0 try load send 1 loaded");
            }
        }

        @Override
        public void receive(int from, String message) {
            for (String order : message.split(";")) {
                obey(from, order);
            }
        }

        private void obey(int from, String order) {
            String[] words = order.split(" ");
            IntFunction<Runnable> rest = place -> () -> obey(from, order.split(" ", place + 1)[place]);
            switch (words[0]) {
                case "job" -> host.job(words[1] + " " + words[2], rest.apply(3));
                case "anyjob" -> host.jobInAnyOrder(words[1] + " " + words[2], rest.apply(3));
                case "try" -> {
                    if (!host.fails(words[1])) {
                        rest.apply(2).run();
                    }
                }
                case "timer" -> {
                    timer = Long.parseLong(words[1]);
                    alarm = rest.apply(2);
                }
                case "done" -> host.done(words[1]);
                case "refused" -> host.refused(words[1]);
                case "unknown" -> host.unknown(words[1]);
                case "store" -> host.disk().store(words[1], words[2]);
                case "send" -> host.send(Integer.parseInt(words[1]), words[2]);
                case "answer" -> host.reply(from, order, words[1]).term(7).text("in words");
                case "read" -> host.answerRead(Long.parseLong(words[1]), Long.parseLong(words[2]));
                case "refuse" -> host.refuseRead(Long.parseLong(words[1]));
                case "broken" -> host.broken(words[1], words[2]);
                case "print" -> System.out.println(words[1]);
                case "panic" -> throw new IllegalStateException(words[1]);
                case "full" -> isFull = true;
                default -> {
                    assert !order.equals("assert");
                }
            }
        }

        @Override
        public void waitFor(long ms) {
            seen.add("wait " + ms);
            if (timer > 0) {
                timer -= ms;
                if (timer == 0) {
                    alarm.run();
                }
            }
        }

        @Override
        public long timer() {
            return timer;
        }

        @Override
        public void electionTimeout() {
            seen.add("election_timeout");
        }

        @Override
        public void heartbeat() {
            seen.add("heartbeat");
        }

        @Override
        public void propose(String command) {
            seen.add("propose " + command);
        }

        @Override
        public void snapshot() {
            seen.add("snapshot");
        }

        @Override
        public void read(long id) {
            seen.add("read " + id);
        }

        @Override
        public void transfer(int to) {
            seen.add("transfer " + to);
        }

        @Override
        public void endTransfer() {
            seen.add("end_transfer");
        }

        @Override
        public void changeMembers(List<Integer> voters, List<Integer> learners) {
            seen.add("change_members " + digits(voters) + "+" + digits(learners));
        }

        @Override
        public void checkQuorum() {
            seen.add("check_quorum");
        }

        @Override
        public void leaderSilent() {
            seen.add("leader_silent");
        }

        @Override
        public void disconnect(int peer) {
            seen.add("disconnect " + peer);
        }

        @Override
        public View view() {
            if (!isFull) {
                return new View().commands(seen)
                        .more("a", host.disk().load("a", ""))
                        .more("b", host.disk().load("b", ""));
            }
            return new View().term(3).votedFor(2).role(View.Role.LEADER).leader(2)
                    .snapshot(4, 1, Members.voters(List.of(1, 2)).oldVoters(List.of(1, 2, 3)))
                    .entry(2)
                    .entry(2, "a")
                    .entry(3, Members.voters(List.of(1, 2)).oldVoters(List.of(1)).learners(List.of(3)).whenApplied())
                    .commit(6).applied(5).commands(List.of("z")).follower(1, 6, 8);
        }

        private static String digits(List<Integer> servers) {
            return servers.stream().map(String::valueOf).collect(Collectors.joining());
        }
    }
}
