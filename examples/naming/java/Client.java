import clusterctl.naming.NamingThread;
import clusterctl.naming.Service;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;

/** Requests a page of a service ten times a second, and prints each answer. */
public final class Client {
    private static final int PAUSE_MILLIS = 100;

    private Client() {}

    public static void main(String[] args) throws InterruptedException {
        if (args.length != 3 || !args[2].startsWith("/")) {
            System.err.println("usage: CLUSTERCTL_NAMING=SOCKET java Client SERVICE PORT_NAME /PATH");
            System.exit(64);
        }
        String name = args[0];
        ConnectionPool pool = new ConnectionPool();
        try (NamingThread naming = new NamingThread()) {
            naming.watch(name, service -> pool.setReady(readyAddresses(service, args[1])));
            while (!pool.awaitReady(Duration.ofSeconds(5))) {
                String reason = naming.error().orElse("no ready endpoint has that port");
                System.err.println("waiting for " + name + ": " + reason);
            }
            while (true) {
                System.out.println(get(pool, args[2]));
                Thread.sleep(PAUSE_MILLIS);
            }
        }
    }

    private static List<InetSocketAddress> readyAddresses(Service service, String port) {
        return service.ready().stream()
            .filter(endpoint -> endpoint.ports().containsKey(port))
            .map(endpoint -> new InetSocketAddress(endpoint.address(), endpoint.ports().get(port)))
            .toList();
    }

    /** Tries each endpoint in turn, because one may have crashed since it was published. A GET is safe to repeat. */
    private static String get(ConnectionPool pool, String path) {
        List<InetSocketAddress> addresses = new ArrayList<>(pool.ready());
        Collections.shuffle(addresses);
        for (InetSocketAddress address : addresses) {
            try {
                return HttpConnection.authority(address) + " " + pool.get(address, path);
            } catch (IOException error) {
                System.err.println("no answer from " + HttpConnection.authority(address) + ": " + error);
            }
        }
        return "failed: none of " + addresses.size() + " ready endpoints answered";
    }
}
