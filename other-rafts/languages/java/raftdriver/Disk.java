package raftdriver;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;

/**
 * Values by name. Each write is atomic and durable, and a crash can come between any two.
 *
 * <p>A value is kept as {@link Codec#encode} writes it, so it shares nothing with the server.
 */
public final class Disk {
    /** What a write has replaced. The record is null if the key was new. */
    private record Overwritten(String key, String record) {}

    private final Map<String, String> records;
    private final List<Overwritten> undo = new ArrayList<>();

    Disk(Map<String, String> records) {
        this.records = new TreeMap<>(records);
    }

    /** Writes a copy of a value. A write that changes nothing does not count. */
    public void store(String key, Object value) {
        write(key, Codec.encode(value));
    }

    /** Removes a value, if there is one. */
    public void remove(String key) {
        write(key, null);
    }

    /** Returns a copy of what is stored under a key, or else the second argument. */
    public <T> T load(String key, T otherwise) {
        return contains(key) ? Codec.decode(records.get(key)) : otherwise;
    }

    /** Tells whether something is stored under a key. */
    public boolean contains(String key) {
        return records.containsKey(key);
    }

    /** Returns the keys, sorted. */
    public List<String> keys() {
        return List.copyOf(records.keySet());
    }

    /** Counts the writes of the present input. */
    public int writes() {
        return undo.size();
    }

    private void write(String key, String record) {
        String old = put(key, record);
        if (!Objects.equals(old, record)) {
            undo.add(new Overwritten(key, old));
        }
    }

    private String put(String key, String record) {
        return record == null ? records.remove(key) : records.put(key, record);
    }

    void beginInput() {
        undo.clear();
    }

    /** Returns a new disk with so many writes of the present input, or with all if that is null. */
    Disk afterCrash(Long writes) {
        Disk disk = new Disk(records);
        for (int i = undo.size() - 1; writes != null && i >= writes; i--) {
            disk.put(undo.get(i).key(), undo.get(i).record());
        }
        return disk;
    }

    Map<String, String> records() {
        return records;
    }
}
