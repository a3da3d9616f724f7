import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;

/** Reads the settings that Spring Boot would. It answers with its version, its process and its database login. */
public final class Orders {
    private Orders() {}

    public static void main(String[] args) throws IOException, SQLException {
        byte[] version = Orders.class.getResourceAsStream("version").readAllBytes();
        byte[] answer;
        try (Connection database = DriverManager.getConnection(System.getenv("SPRING_DATASOURCE_URL"),
                                                               System.getenv("SPRING_DATASOURCE_USERNAME"),
                                                               System.getenv("SPRING_DATASOURCE_PASSWORD"));
             ResultSet login = database.createStatement().executeQuery("SELECT user || '@' || current_database()")) {
            login.next();
            answer = String.format("%s %s %d %s", new String(version, StandardCharsets.UTF_8),
                                   System.getenv("CLUSTERCTL_HOST"), ProcessHandle.current().pid(),
                                   login.getString(1)).getBytes(StandardCharsets.UTF_8);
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
