package microraft;

import io.microraft.RaftEndpoint;
import java.util.Collection;
import java.util.List;

/** The name of a server. */
record Endpoint(int id) implements RaftEndpoint {
    @Override
    public Object getId() {
        return id;
    }

    /** Returns the number of a server, or 0 for nobody. */
    static int id(RaftEndpoint endpoint) {
        return endpoint == null ? 0 : ((Endpoint) endpoint).id;
    }

    static List<Integer> ids(Collection<RaftEndpoint> endpoints) {
        return endpoints.stream().map(endpoint -> id(endpoint)).toList();
    }

    static List<RaftEndpoint> all(Collection<Integer> ids) {
        return ids.stream().<RaftEndpoint>map(Endpoint::new).toList();
    }
}
