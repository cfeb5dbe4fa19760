package microraft;

import io.microraft.statemachine.StateMachine;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.LongFunction;

/** The list of applied commands. A snapshot has two chunks: that list, and the servers that were removed. */
final class Machine implements StateMachine {
    /** The operations that are no commands. */
    enum Operation { BLANK, READ }

    /** The first chunk of a snapshot. */
    record Commands(List<String> commands) {}

    /** The second chunk of a snapshot. */
    record Removed(List<Integer> servers) {}

    private final LongFunction<List<Integer>> removedUpTo;
    private final List<String> commands = new ArrayList<>();

    /** Takes a function from a log index to the servers that the entries up to it remove. */
    Machine(LongFunction<List<Integer>> removedUpTo) {
        this.removedUpTo = removedUpTo;
    }

    List<String> commands() {
        return commands;
    }

    @Override
    public Object getNewTermOperation() {
        return Operation.BLANK;
    }

    @Override
    public Object runOperation(long index, Object operation) {
        if (operation instanceof String command) {
            commands.add(command);
        }
        return null;
    }

    @Override
    public void takeSnapshot(long index, Consumer<Object> chunks) {
        chunks.accept(new Commands(List.copyOf(commands)));
        chunks.accept(new Removed(removedUpTo.apply(index)));
    }

    @Override
    public void installSnapshot(long index, List<Object> chunks) {
        commands.clear();
        commands.addAll(((Commands) chunks.get(0)).commands());
    }
}
