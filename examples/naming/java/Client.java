import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;

/** Requests a page of a service ten times a second, and prints each answer. */
public final class Client {
    private static final int PAUSE_MILLIS = 100;
    private static final HttpClient HTTP =
        HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).connectTimeout(Duration.ofSeconds(2)).build();

    private Client() {}

    public static void main(String[] args) throws InterruptedException {
        String socketPath = System.getenv("CLUSTERCTL_NAMING");
        if (args.length != 3 || !args[2].startsWith("/") || socketPath == null) {
            System.err.println("usage: CLUSTERCTL_NAMING=SOCKET java Client SERVICE PORT_NAME /PATH");
            System.exit(64);
        }
        Endpoints endpoints = Endpoints.follow(socketPath, args[0], args[1]);
        while (true) {
            System.out.println(get(endpoints.ready(), args[2]));
            Thread.sleep(PAUSE_MILLIS);
        }
    }

    /** Tries each endpoint in turn, because one may have crashed since it was published. A GET is safe to repeat. */
    private static String get(List<InetSocketAddress> ready, String path) throws InterruptedException {
        List<InetSocketAddress> addresses = new ArrayList<>(ready);
        Collections.shuffle(addresses);
        String problem = "no ready endpoint has that port";
        for (InetSocketAddress address : addresses) {
            String ip = address.getHostString();
            String authority = (ip.contains(":") ? "[" + ip + "]" : ip) + ":" + address.getPort();
            HttpRequest request =
                HttpRequest.newBuilder(URI.create("http://" + authority + path)).timeout(Duration.ofSeconds(30)).build();
            try {
                HttpResponse<String> response = HTTP.send(request, HttpResponse.BodyHandlers.ofString());
                return authority + " " + response.statusCode() + " " + response.body().strip();
            } catch (IOException error) {
                problem = authority + ": " + error;
            }
        }
        return "failed: " + problem;
    }
}
