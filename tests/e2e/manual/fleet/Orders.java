package com.example;

import clusterctl.naming.Endpoint;
import clusterctl.naming.NamingThread;
import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.URLConnection;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import javax.xml.parsers.DocumentBuilderFactory;
import org.w3c.dom.Element;

/** The reader's own client in docs/fleet.md. It answers with its key, and the hosts on which it has reached `quotes`. */
public final class Orders {
    private static final int TIMEOUT_MILLIS = 5000;

    private Orders() {}

    public static void main(String[] args) throws Exception {
        Element config = DocumentBuilderFactory.newInstance().newDocumentBuilder().parse(new File(args[0]))
            .getDocumentElement();
        NamingThread naming = new NamingThread();
        naming.watch("quotes");
        HttpServer server = HttpServer.create(new InetSocketAddress(Integer.parseInt(config.getAttribute("port"))), 0);
        server.createContext("/healthz", exchange -> answer(exchange, "{}"));
        server.createContext("/", exchange -> {
            List<String> hosts = new ArrayList<>();
            for (Endpoint endpoint : naming.find("quotes").orElseThrow().ready()) {
                hosts.add('"' + (answers(endpoint) ? endpoint.host() : "no answer") + '"');
            }
            answer(exchange, "{\"key\": \"" + config.getAttribute("apiKey") + "\", \"hosts\": " + hosts + "}");
        });
        server.start();
    }

    private static boolean answers(Endpoint endpoint) throws IOException {
        URLConnection connection =
            URI.create("http://" + endpoint.address() + ":" + endpoint.ports().get("main")).toURL().openConnection();
        connection.setConnectTimeout(TIMEOUT_MILLIS);
        connection.setReadTimeout(TIMEOUT_MILLIS);
        try (InputStream body = connection.getInputStream()) {
            return body.readAllBytes().length > 0;
        } catch (IOException error) {
            return false;
        }
    }

    private static void answer(HttpExchange exchange, String text) throws IOException {
        byte[] body = text.getBytes(StandardCharsets.UTF_8);
        exchange.sendResponseHeaders(200, body.length);
        exchange.getResponseBody().write(body);
        exchange.close();
    }
}
