import java.io.BufferedInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;

/**
 * An HTTP/1.1 connection for GET requests. The HttpClient of JDK 17 cannot close its idle connections, so the sample
 * has this class. Use your HTTP or RPC library in its place.
 */
final class HttpConnection {
    private static final int CONNECT_MILLIS = 2_000;
    private static final int READ_MILLIS = 30_000;

    private final Socket socket = new Socket();
    private final String authority;
    private final DataInputStream input;
    private boolean reusable;

    HttpConnection(InetSocketAddress address) throws IOException {
        authority = authority(address);
        try {
            socket.connect(address, CONNECT_MILLIS);
            socket.setSoTimeout(READ_MILLIS);
            input = new DataInputStream(new BufferedInputStream(socket.getInputStream()));
        } catch (IOException error) {
            close();
            throw error;
        }
    }

    static String authority(InetSocketAddress address) {
        String ip = address.getHostString();
        return (ip.contains(":") ? "[" + ip + "]" : ip) + ":" + address.getPort();
    }

    /** Returns the status and the body. */
    String get(String path) throws IOException {
        reusable = false;
        String request = "GET " + path + " HTTP/1.1\r\nHost: " + authority + "\r\n\r\n";
        socket.getOutputStream().write(request.getBytes(StandardCharsets.UTF_8));
        try {
            String status = readLine().split(" ")[1];
            Map<String, String> headers = readHeaders();
            byte[] body = status.equals("204") ? new byte[0] : readBody(headers);
            reusable = !"close".equals(headers.get("connection"));
            return status + " " + new String(body, StandardCharsets.UTF_8).strip();
        } catch (NumberFormatException | IndexOutOfBoundsException error) {
            throw new IOException("the answer is not HTTP", error);
        }
    }

    /** Whether the last request has succeeded, and the server allows another. */
    boolean isReusable() {
        return reusable;
    }

    void close() {
        try {
            socket.close();
        } catch (IOException error) {
            System.err.println("cannot close the connection to " + authority + ": " + error);
        }
    }

    private Map<String, String> readHeaders() throws IOException {
        Map<String, String> headers = new HashMap<>();
        for (String line = readLine(); !line.isEmpty(); line = readLine()) {
            String[] nameAndValue = line.toLowerCase(Locale.ROOT).split(":", 2);
            headers.put(nameAndValue[0], nameAndValue[1].strip());
        }
        return headers;
    }

    private byte[] readBody(Map<String, String> headers) throws IOException {
        if ("chunked".equals(headers.get("transfer-encoding"))) {
            ByteArrayOutputStream body = new ByteArrayOutputStream();
            for (int size = readChunkSize(); size > 0; size = readChunkSize()) {
                body.write(readExactly(size));
                readLine();
            }
            readHeaders();
            return body.toByteArray();
        }
        String length = headers.get("content-length");
        return length == null ? input.readAllBytes() : readExactly(Integer.parseInt(length));
    }

    private int readChunkSize() throws IOException {
        return Integer.parseInt(readLine().split(";")[0], 16);
    }

    private byte[] readExactly(int size) throws IOException {
        byte[] bytes = input.readNBytes(Math.max(size, 0));
        if (bytes.length != size) {
            throw new IOException("the answer is incomplete");
        }
        return bytes;
    }

    private String readLine() throws IOException {
        StringBuilder line = new StringBuilder();
        for (int next = input.readUnsignedByte(); next != '\n'; next = input.readUnsignedByte()) {
            line.append((char) next);
        }
        return line.toString().strip();
    }
}
