import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.URI;
import java.nio.charset.StandardCharsets;

/** Reads the settings that Spring Boot would. It answers with its version, its process and its database's greeting. */
public final class Orders {
    private Orders() {}

    public static void main(String[] args) throws IOException {
        URI database = URI.create(System.getenv("SPRING_DATASOURCE_URL").substring("jdbc:".length()));
        byte[] version = Orders.class.getResourceAsStream("version").readAllBytes();
        byte[] answer;
        try (Socket socket = new Socket(database.getHost(), database.getPort())) {
            answer = String.format("%s %s %d %c", new String(version, StandardCharsets.UTF_8),
                                   System.getenv("CLUSTERCTL_HOST"), ProcessHandle.current().pid(),
                                   socket.getInputStream().read()).getBytes(StandardCharsets.UTF_8);
        }
        HttpServer server = HttpServer.create(
            new InetSocketAddress(System.getProperty("server.address"), Integer.getInteger("server.port")), 0);
        server.createContext("/", exchange -> {
            exchange.sendResponseHeaders(200, answer.length);
            exchange.getResponseBody().write(answer);
            exchange.close();
        });
        server.createContext("/exhaust", exchange -> exchange.getResponseBody().write(new byte[1 << 30]));
        server.start();
    }
}
