import clusterctl.naming.Balancer;
import clusterctl.naming.Endpoint;
import clusterctl.naming.NamingThread;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;

/** Calls each named service five times a second through a balancer, and prints a line for each request. */
public final class Caller {
    private static final int TIMEOUT_MILLIS = 3000;

    private Caller() {}

    private static boolean ask(Endpoint endpoint) {
        try (Socket socket = new Socket()) {
            socket.connect(new InetSocketAddress(endpoint.address(), endpoint.ports().get("main")), TIMEOUT_MILLIS);
            socket.setSoTimeout(TIMEOUT_MILLIS);
            socket.getOutputStream().write("GET / HTTP/1.0\r\n\r\n".getBytes(StandardCharsets.US_ASCII));
            return new String(socket.getInputStream().readAllBytes(), StandardCharsets.US_ASCII).startsWith("HTTP/1.1 200");
        } catch (IOException error) {
            return false;
        }
    }

    private static void request(String service, Balancer balancer) {
        boolean answered = false;
        StringBuilder tried = new StringBuilder();
        try (Balancer.Call call = balancer.newCall()) {
            while (call.next()) {
                tried.append(' ').append(call.endpoint().instance());
                answered = ask(call.endpoint());
                call.report(answered);
            }
        }
        System.out.println((answered ? "answered " : "failed ") + service + ", tried:" + tried);
    }

    public static void main(String[] services) throws Exception {
        NamingThread naming = new NamingThread();
        ExecutorService threads = Executors.newCachedThreadPool();
        for (String service : services) {
            Balancer balancer = new Balancer();
            naming.watch(service, now -> balancer.update(now.endpoints()));
            balancer.waitForEndpoint(Duration.ofMinutes(1));
            Executors.newScheduledThreadPool(1).scheduleAtFixedRate(
                    () -> threads.execute(() -> request(service, balancer)), 0, 200, TimeUnit.MILLISECONDS);
        }
    }
}
