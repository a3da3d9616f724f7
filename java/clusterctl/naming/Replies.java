package clusterctl.naming;

import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Decodes the replies of the naming socket, which PROTOCOL.md specifies. It ignores keys that it does not know. */
final class Replies {
    private static final long FORMAT = 1;

    private Replies() {}

    /** Throws if the line is an error message or anything else but a service. */
    static Service decode(String line) throws IOException {
        if (!(Json.parse(line) instanceof Map<?, ?> reply)) {
            throw new IOException("the reply is not a JSON object");
        }
        if (reply.get("error") instanceof Map<?, ?> error) {
            throw new IOException("the shim says: " + error.get("message"));
        }
        long format = required(reply, "format", Long.class);
        if (format != FORMAT) {
            throw new IOException("the reply has format " + format + "; use a newer clusterctl-naming.jar");
        }
        List<Endpoint> endpoints = new ArrayList<>();
        for (Object item : required(reply, "endpoints", List.class)) {
            if (!(item instanceof Map<?, ?> endpoint)) {
                throw new IOException("an endpoint of the reply is not a JSON object");
            }
            endpoints.add(new Endpoint(text(endpoint, "instance"), text(endpoint, "host"), text(endpoint, "address"),
                                       ports(endpoint), text(endpoint, "version"), state(endpoint),
                                       endpoint.get("spread") instanceof String spread ? spread : ""));
        }
        return new Service(required(reply, "service", String.class), !Boolean.FALSE.equals(reply.get("known")),
                           required(reply, "revision", Long.class), endpoints);
    }

    private static <T> T required(Map<?, ?> object, String key, Class<T> type) throws IOException {
        if (!type.isInstance(object.get(key))) {
            throw new IOException("the reply has no valid \"" + key + "\"");
        }
        return type.cast(object.get(key));
    }

    private static String text(Map<?, ?> endpoint, String key) throws IOException {
        return endpoint.containsKey(key) ? required(endpoint, key, String.class) : "";
    }

    private static Map<String, Integer> ports(Map<?, ?> endpoint) {
        Map<String, Integer> ports = new HashMap<>();
        if (endpoint.get("ports") instanceof Map<?, ?> listed) {
            listed.forEach((name, value) -> {
                if (value instanceof Long number && number > 0 && number <= 65535) {
                    ports.put((String) name, number.intValue());
                }
            });
        }
        return ports;
    }

    private static Endpoint.State state(Map<?, ?> endpoint) throws IOException {
        return switch (text(endpoint, "state")) {
            case "ready" -> Endpoint.State.READY;
            case "unhealthy" -> Endpoint.State.UNHEALTHY;
            case "draining" -> Endpoint.State.DRAINING;
            default -> Endpoint.State.OTHER;
        };
    }
}
