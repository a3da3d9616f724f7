import clusterctl.naming.Balancer;
import clusterctl.naming.Endpoint;
import clusterctl.naming.NamingThread;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.List;

/** Requests a page of a service ten times a second, and prints each answer. */
public final class Client {
    private static final int PAUSE_MILLIS = 100;
    private static final int MAX_ATTEMPTS = 3;

    private Client() {}

    public static void main(String[] args) throws InterruptedException {
        if (args.length != 3 || !args[2].startsWith("/")) {
            System.err.println("usage: CLUSTERCTL_NAMING=SOCKET java Client SERVICE PORT_NAME /PATH");
            System.exit(64);
        }
        String name = args[0];
        String port = args[1];
        Balancer balancer = new Balancer();
        ConnectionPool pool = new ConnectionPool();
        try (NamingThread naming = new NamingThread()) {
            naming.watch(name, service -> {
                List<Endpoint> ready = service.ready().stream().filter(one -> one.ports().containsKey(port)).toList();
                pool.setReady(ready.stream().map(one -> addressOf(one, port)).toList());
                balancer.update(ready);
            });
            while (!balancer.waitForEndpoint(Duration.ofSeconds(5))) {
                String reason = naming.error().orElse("no ready endpoint has that port");
                System.err.println("waiting for " + name + ": " + reason);
            }
            while (true) {
                System.out.println(get(balancer, pool, port, args[2]));
                Thread.sleep(PAUSE_MILLIS);
            }
        }
    }

    private static InetSocketAddress addressOf(Endpoint endpoint, String port) {
        return new InetSocketAddress(endpoint.address(), endpoint.ports().get(port));
    }

    /** Retries, because an endpoint may have crashed since it was published. A GET is safe to repeat. */
    private static String get(Balancer balancer, ConnectionPool pool, String port, String path) {
        try (Balancer.Call call = balancer.newCall()) {
            for (int attempt = 0; attempt < MAX_ATTEMPTS && call.next(); attempt++) {
                InetSocketAddress address = addressOf(call.endpoint(), port);
                try {
                    String answer = pool.get(address, path);
                    call.report(true);
                    return HttpConnection.authority(address) + " " + answer;
                } catch (IOException error) {
                    call.report(false);
                    System.err.println("no answer from " + HttpConnection.authority(address) + ": " + error);
                }
            }
        }
        return "failed: no endpoint answered";
    }
}
