import java.io.BufferedReader;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.Channels;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/** The ready endpoints of a service. A thread follows the naming socket; the last list counts while the shim restarts. */
final class Endpoints {
    private static final int RECONNECT_MILLIS = 200;

    private final CompletableFuture<Void> firstReply = new CompletableFuture<>();
    private final String service;
    private final String port;
    private volatile List<InetSocketAddress> ready = List.of();

    private Endpoints(String service, String port) {
        this.service = service;
        this.port = port;
    }

    /** Returns after the first reply, and throws if that is an error. `port` is a name from the manifest. */
    static Endpoints follow(String socketPath, String service, String port) {
        Endpoints endpoints = new Endpoints(service, port);
        Thread thread = new Thread(() -> endpoints.watchForever(socketPath), "naming");
        thread.setDaemon(true);
        thread.start();
        endpoints.firstReply.join();
        return endpoints;
    }

    List<InetSocketAddress> ready() {
        return ready;
    }

    private void watchForever(String socketPath) {
        while (!firstReply.isCompletedExceptionally()) {
            try (SocketChannel socket = SocketChannel.open(UnixDomainSocketAddress.of(socketPath))) {
                socket.write(StandardCharsets.UTF_8.encode("{\"watch\":\"" + service + "\"}\n"));
                BufferedReader lines = new BufferedReader(Channels.newReader(socket, StandardCharsets.UTF_8));
                for (String line = lines.readLine(); line != null; line = lines.readLine()) {
                    take(Json.parseObject(line));
                }
            } catch (IOException | IllegalArgumentException error) {
                System.err.println(socketPath + ": " + error.getMessage());
            }
            try {
                Thread.sleep(RECONNECT_MILLIS);
            } catch (InterruptedException stopped) {
                return;
            }
        }
    }

    private void take(Map<?, ?> reply) throws IOException {
        if (reply.get("error") instanceof Map<?, ?> error) {
            IOException refusal = new IOException((String) error.get("message"));
            firstReply.completeExceptionally(refusal);
            throw refusal;
        }
        List<InetSocketAddress> addresses = new ArrayList<>();
        for (Object item : (List<?>) reply.get("endpoints")) {
            Map<?, ?> endpoint = (Map<?, ?>) item;
            Map<?, ?> ports = (Map<?, ?>) endpoint.get("ports");
            if (endpoint.get("state").equals("ready") && ports.get(port) instanceof String number) {
                addresses.add(new InetSocketAddress((String) endpoint.get("address"), Integer.parseInt(number)));
            }
        }
        ready = List.copyOf(addresses);
        firstReply.complete(null);
    }
}
