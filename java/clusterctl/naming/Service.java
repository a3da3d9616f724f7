package clusterctl.naming;

import java.util.List;

/** A service's endpoints at one moment. It is immutable. */
public final class Service {
    private final String name;
    private final boolean known;
    private final long revision;
    private final List<Endpoint> endpoints;

    Service(String name, boolean known, long revision, List<Endpoint> endpoints) {
        this.name = name;
        this.known = known;
        this.revision = revision;
        this.endpoints = List.copyOf(endpoints);
    }

    /** The name from the manifest. */
    public String name() {
        return name;
    }

    /** False if this host has not heard of the service yet. A known service can have no endpoints too. */
    public boolean known() {
        return known;
    }

    /** It never falls. The state of an endpoint on this host can change without a new revision. */
    public long revision() {
        return revision;
    }

    /** All endpoints, in any state. */
    public List<Endpoint> endpoints() {
        return endpoints;
    }

    /** The endpoints that take new connections. */
    public List<Endpoint> ready() {
        return endpoints.stream().filter(endpoint -> endpoint.state() == Endpoint.State.READY).toList();
    }

    /** False for a repeated reply, and for that of a shim that has lost its disk and knows less than `before`. */
    boolean supersedes(Service before) {
        if (revision < before.revision || (before.known && !known)) {
            return false;
        }
        return revision > before.revision || known != before.known || !endpoints.equals(before.endpoints);
    }

    @Override
    public String toString() {
        return known ? name + " at revision " + revision + ": " + endpoints : name + " (unknown)";
    }
}
