package clusterctl.naming;

import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** A JSON parser, because the JDK has none. A value is a Map, List, String, Long, Double, Boolean or null. */
final class Json {
    private static final int MAX_DEPTH = 64;
    private static final Pattern LITERAL = Pattern.compile("true|false|null|-?\\d++(?:\\.\\d++)?(?:[eE][+-]?\\d++)?");

    private final String text;
    private int position;

    private Json(String text) {
        this.text = text;
    }

    static Object parse(String text) throws IOException {
        Json json = new Json(text);
        Object value = json.value(0);
        json.skipSpace();
        if (json.position < text.length()) {
            throw json.invalid();
        }
        return value;
    }

    private Object value(int depth) throws IOException {
        if (depth > MAX_DEPTH) {
            throw invalid();
        }
        if (take('{')) {
            return members(depth + 1);
        }
        if (take('[')) {
            return items(depth + 1);
        }
        return take('"') ? restOfString() : literal();
    }

    private Map<String, Object> members(int depth) throws IOException {
        Map<String, Object> members = new HashMap<>();
        if (!take('}')) {
            do {
                expect('"');
                String key = restOfString();
                expect(':');
                members.put(key, value(depth));
            } while (take(','));
            expect('}');
        }
        return members;
    }

    private List<Object> items(int depth) throws IOException {
        List<Object> items = new ArrayList<>();
        if (!take(']')) {
            do {
                items.add(value(depth));
            } while (take(','));
            expect(']');
        }
        return items;
    }

    private String restOfString() throws IOException {
        StringBuilder string = new StringBuilder();
        for (char character = next(); character != '"'; character = next()) {
            string.append(character == '\\' ? escaped() : character);
        }
        return string.toString();
    }

    private char escaped() throws IOException {
        char letter = next();
        if (letter == 'u') {
            String digits = new String(new char[] {next(), next(), next(), next()});
            if (!digits.chars().allMatch(HexFormat::isHexDigit)) {
                throw invalid();
            }
            return (char) HexFormat.fromHexDigits(digits);
        }
        int index = "\"\\/bfnrt".indexOf(letter);
        if (index < 0) {
            throw invalid();
        }
        return "\"\\/\b\f\n\r\t".charAt(index);
    }

    private Object literal() throws IOException {
        Matcher match = LITERAL.matcher(text).region(position, text.length());
        if (!match.lookingAt()) {
            throw invalid();
        }
        position = match.end();
        return switch (match.group()) {
            case "true" -> Boolean.TRUE;
            case "false" -> Boolean.FALSE;
            case "null" -> null;
            default -> number(match.group());
        };
    }

    private static Object number(String literal) {
        try {
            return Long.valueOf(literal);
        } catch (NumberFormatException fractionOrTooLarge) {
            return Double.valueOf(literal);
        }
    }

    private char next() throws IOException {
        if (position == text.length()) {
            throw invalid();
        }
        return text.charAt(position++);
    }

    /** Skips white space, and then the character if it is the wanted one. */
    private boolean take(char wanted) {
        skipSpace();
        boolean found = position < text.length() && text.charAt(position) == wanted;
        if (found) {
            position++;
        }
        return found;
    }

    private void expect(char wanted) throws IOException {
        if (!take(wanted)) {
            throw invalid();
        }
    }

    private void skipSpace() {
        while (position < text.length() && " \t\r\n".indexOf(text.charAt(position)) >= 0) {
            position++;
        }
    }

    private IOException invalid() {
        return new IOException("the reply has invalid JSON at character " + position);
    }
}
