package clusterctl.naming;

import java.io.ByteArrayOutputStream;
import java.io.Closeable;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Queue;
import java.util.Set;

/** One connection to the naming socket. One thread uses it; others may only call wakeUp(). */
final class Connection implements Closeable {
    private static final int MAX_LINE_BYTES = 4 << 20; // the registry holds at most 256 KiB for a service

    private final Set<String> watched = new HashSet<>();
    private final Queue<ByteBuffer> unsent = new ArrayDeque<>();
    private final ByteBuffer received = ByteBuffer.allocate(16 << 10);
    private final ByteArrayOutputStream unfinishedLine = new ByteArrayOutputStream();
    private final Selector selector = Selector.open();
    private SocketChannel channel;

    Connection(Path socket) throws IOException {
        try {
            channel = SocketChannel.open(StandardProtocolFamily.UNIX);
            channel.configureBlocking(false);
            if (!channel.connect(UnixDomainSocketAddress.of(socket)) && !channel.finishConnect()) {
                throw new IOException("the shim does not accept the connection");
            }
        } catch (IOException failure) {
            close();
            throw failure;
        }
    }

    /** Queues the request, unless this connection has done so before. */
    void watch(String name) {
        if (watched.add(name)) {
            unsent.add(StandardCharsets.UTF_8.encode("{\"watch\":\"" + name + "\"}\n"));
        }
    }

    /** Sends the queued requests, and waits for the shim or for wakeUp(). Returns the lines that are now complete. */
    List<String> exchange() throws IOException {
        Thread.interrupted(); // a callback may have set the flag, with which select() would never wait
        while (!unsent.isEmpty() && channel.write(unsent.peek()) > 0) {
            if (!unsent.peek().hasRemaining()) {
                unsent.remove();
            }
        }
        channel.register(selector, SelectionKey.OP_READ | (unsent.isEmpty() ? 0 : SelectionKey.OP_WRITE));
        selector.select();
        selector.selectedKeys().clear();
        return readLines();
    }

    /** Ends the wait of the current or the next exchange(). */
    void wakeUp() {
        selector.wakeup();
    }

    @Override
    public void close() throws IOException {
        try (selector) {
            if (channel != null) {
                channel.close();
            }
        }
    }

    private List<String> readLines() throws IOException {
        if (channel.read(received.clear()) < 0) {
            throw new IOException("closed by the shim");
        }
        List<String> lines = new ArrayList<>();
        for (received.flip(); received.hasRemaining();) {
            byte next = received.get();
            if (next == '\n') {
                lines.add(unfinishedLine.toString(StandardCharsets.UTF_8));
                unfinishedLine.reset();
            } else {
                unfinishedLine.write(next);
            }
        }
        if (unfinishedLine.size() > MAX_LINE_BYTES) {
            throw new IOException("a line without an end");
        }
        return lines;
    }
}
