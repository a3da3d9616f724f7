import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Reads a reply of the naming socket, because the JDK has no JSON parser. Use your own if you have one.
 * A value is a Map, a List, or else its text. Escapes stay as they are: names and addresses have none.
 */
final class Json {
    private static final Pattern TOKEN = Pattern.compile("\"(?:[^\"\\\\]++|\\\\.)*+\"|[\\[\\]{}]|[\\w.+-]+");

    private final Matcher tokens;

    private Json(String text) {
        tokens = TOKEN.matcher(text);
    }

    /** Throws IllegalArgumentException if the text ends too early. */
    static Map<?, ?> parseObject(String text) {
        Json json = new Json(text);
        return (Map<?, ?>) json.value(json.next());
    }

    private String next() {
        if (!tokens.find()) {
            throw new IllegalArgumentException("the reply is incomplete");
        }
        return tokens.group();
    }

    private Object value(String first) {
        if (first.equals("{")) {
            Map<Object, Object> members = new HashMap<>();
            for (String key = next(); !key.equals("}"); key = next()) {
                members.put(value(key), value(next()));
            }
            return members;
        }
        if (first.equals("[")) {
            List<Object> items = new ArrayList<>();
            for (String item = next(); !item.equals("]"); item = next()) {
                items.add(value(item));
            }
            return items;
        }
        return first.startsWith("\"") ? first.substring(1, first.length() - 1) : first;
    }
}
