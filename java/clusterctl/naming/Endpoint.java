package clusterctl.naming;

import java.util.List;
import java.util.Map;
import java.util.Objects;

/** Where one instance of a service listens. It is immutable, and equals an endpoint with the same values. */
public final class Endpoint {
    /** Only a READY endpoint takes new connections. */
    public enum State {
        /** It takes connections. */
        READY,
        /** It fails its health check, or does not run. */
        UNHEALTHY,
        /** It is about to stop. Finish your requests, and close your idle connections. */
        DRAINING,
        /** A state that this version of the library does not know. */
        OTHER
    }

    private final String instance;
    private final String host;
    private final String address;
    private final Map<String, Integer> ports;
    private final String version;
    private final State state;
    private final String spread;

    Endpoint(String instance, String host, String address, Map<String, Integer> ports, String version, State state,
             String spread) {
        this.instance = instance;
        this.host = host;
        this.address = address;
        this.ports = Map.copyOf(ports);
        this.version = version;
        this.state = state;
        this.spread = spread;
    }

    /** A ready endpoint for a fixed list, as on a laptop or in a test. Its instance, host and version are empty. */
    public static Endpoint of(String address, Map<String, Integer> ports) {
        return new Endpoint("", "", Objects.requireNonNull(address), ports, "", State.READY, "");
    }

    /** The instance's name, such as {@code orders/0}. */
    public String instance() {
        return instance;
    }

    /** The host's name in the inventory. Connect to {@link #address} instead. */
    public String host() {
        return host;
    }

    /** An IPv4 or IPv6 address, without brackets. */
    public String address() {
        return address;
    }

    /** The port numbers, by their names in the manifest. */
    public Map<String, Integer> ports() {
        return ports;
    }

    /** The version of the instance's release. */
    public String version() {
        return version;
    }

    /** Whether the endpoint takes connections, and why not. */
    public State state() {
        return state;
    }

    /** Its host's value of the service's {@code spread} label, such as its zone. Empty without that key. */
    public String spread() {
        return spread;
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof Endpoint endpoint && values().equals(endpoint.values());
    }

    @Override
    public int hashCode() {
        return values().hashCode();
    }

    @Override
    public String toString() {
        return values().toString();
    }

    private List<Object> values() {
        return List.of(instance, host, address, ports, version, state, spread);
    }
}
