import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Keeps one idle connection to each ready endpoint, and none to any other. A rollout waits for the clients of an old
 * instance to leave, so an idle connection to a draining endpoint would delay it.
 */
final class ConnectionPool {
    private final Map<InetSocketAddress, HttpConnection> idle = new HashMap<>();
    private List<InetSocketAddress> ready = List.of();

    /** Closes the idle connections to all other addresses. A connection in use is closed after its request. */
    synchronized void setReady(List<InetSocketAddress> addresses) {
        ready = addresses;
        for (InetSocketAddress address : List.copyOf(idle.keySet())) {
            if (!ready.contains(address)) {
                idle.remove(address).close();
            }
        }
    }

    /** Returns the status and the body. */
    String get(InetSocketAddress address, String path) throws IOException {
        HttpConnection reused = takeIdle(address);
        if (reused != null) {
            try {
                return request(address, reused, path);
            } catch (IOException closedWhileIdle) {
                // A server may close an idle connection at any time, so try a new one.
            }
        }
        return request(address, new HttpConnection(address), path);
    }

    private String request(InetSocketAddress address, HttpConnection connection, String path) throws IOException {
        try {
            return connection.get(path);
        } finally {
            release(address, connection);
        }
    }

    private synchronized HttpConnection takeIdle(InetSocketAddress address) {
        return idle.remove(address);
    }

    private synchronized void release(InetSocketAddress address, HttpConnection connection) {
        if (connection.isReusable() && ready.contains(address) && !idle.containsKey(address)) {
            idle.put(address, connection);
        } else {
            connection.close();
        }
    }
}
