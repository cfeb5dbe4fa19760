package raftdriver;

import java.util.ArrayList;
import java.util.List;

/** The objects that lead to the present one in a walk. A reference to one of them closes a cycle. */
final class Ancestors {
    private final List<Object> objects = new ArrayList<>();

    void push(Object object) {
        objects.add(object);
    }

    void pop() {
        objects.remove(objects.size() - 1);
    }

    boolean isEmpty() {
        return objects.isEmpty();
    }

    /** Returns how far back this very object is, or 0. */
    int stepsTo(Object object) {
        for (int steps = 1; steps <= objects.size(); steps++) {
            if (back(steps) == object) {
                return steps;
            }
        }
        return 0;
    }

    Object back(int steps) {
        return objects.get(objects.size() - steps);
    }
}
