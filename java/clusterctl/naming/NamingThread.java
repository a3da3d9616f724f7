package clusterctl.naming;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.regex.Pattern;

/**
 * Follows services by name: the endpoints of their instances, as this host's shim knows them.
 *
 * <pre>{@code
 * NamingThread naming = new NamingThread();
 * naming.watch("orders", service -> pool.keepOnly(service.ready()));
 * Service orders = naming.waitFor("orders", Duration.ofSeconds(10)).orElseThrow();
 * }</pre>
 *
 * <p>A daemon thread reads the host's naming socket, and runs the callbacks one at a time. While the shim restarts,
 * the last endpoints stay, and the thread keeps reconnecting. Any thread may call any method.
 */
public final class NamingThread implements AutoCloseable {
    private static final Pattern SERVICE_NAME = Pattern.compile("[a-z0-9][a-z0-9_-]{0,62}");
    private static final int MAX_WATCHES = 256; // the shim's limit for one connection
    private static final long FIRST_RETRY_MILLIS = 50;
    private static final long LONGEST_RETRY_MILLIS = 2000;

    private final Path socket;
    private final Thread thread = new Thread(this::run, "clusterctl-naming");
    private long retryMillis = FIRST_RETRY_MILLIS; // only `thread` uses it

    private final Object lock = new Object(); // guards the fields below
    private final Map<String, Consumer<Service>> callbacks = new TreeMap<>();
    private final Map<String, Service> services = new HashMap<>();
    private final Set<String> dueCallbacks = new LinkedHashSet<>();
    private Connection connection; // null while there is none
    private String error;
    private boolean closed;

    /**
     * Uses the socket in {@code $CLUSTERCTL_NAMING}, which every service gets.
     *
     * @throws IllegalStateException if that variable is not set
     */
    public NamingThread() {
        this(socketOfThisService());
    }

    /** Uses the given socket, {@code ROOT/run/naming.sock}. It need not exist yet. */
    public NamingThread(Path socket) {
        this.socket = Objects.requireNonNull(socket);
        thread.setDaemon(true);
        thread.start();
    }

    /** Follows a service without a callback, for {@link #find} and {@link #waitFor}. */
    public void watch(String name) {
        watch(name, service -> {});
    }

    /**
     * Follows a service, and returns at once. The callback gets the whole service, at first and after each change.
     * It delays all other updates while it runs. Its exceptions go to the uncaught exception handler, and the watch
     * continues. A second call with the same name replaces the callback.
     *
     * @throws IllegalArgumentException if no service can have that name
     * @throws IllegalStateException if 256 other services are watched, or after {@link #close}
     */
    public void watch(String name, Consumer<Service> onChange) {
        Objects.requireNonNull(onChange);
        if (!SERVICE_NAME.matcher(name).matches()) {
            throw new IllegalArgumentException("\"" + name + "\" is not the name of a service");
        }
        synchronized (lock) {
            if (closed) {
                throw new IllegalStateException("cannot watch " + name + ": this NamingThread is closed");
            }
            if (callbacks.size() == MAX_WATCHES && !callbacks.containsKey(name)) {
                throw new IllegalStateException("cannot watch " + name + ": the limit is " + MAX_WATCHES + " services");
            }
            callbacks.put(name, onChange);
            if (services.containsKey(name)) {
                dueCallbacks.add(name);
            }
            wakeAll();
        }
    }

    /** The newest state of a watched service. It is empty until the shim's first reply. */
    public Optional<Service> find(String name) {
        synchronized (lock) {
            return Optional.ofNullable(services.get(name));
        }
    }

    /** Like {@link #find}, but waits for the first reply. That reply may have no endpoints. */
    public Optional<Service> waitFor(String name, Duration timeout) throws InterruptedException {
        long start = System.nanoTime();
        long limit = TimeUnit.NANOSECONDS.convert(timeout);
        synchronized (lock) {
            long left = limit;
            while (left > 0 && !closed && !services.containsKey(name)) {
                TimeUnit.NANOSECONDS.timedWait(lock, left);
                left = limit - (System.nanoTime() - start);
            }
            return find(name);
        }
    }

    /** Why the last connection failed, for your log. It is empty again after the shim's next valid reply. */
    public Optional<String> error() {
        synchronized (lock) {
            return Optional.ofNullable(error);
        }
    }

    /** Ends the thread, and waits for a callback that is running. A callback may call it too. */
    @Override
    public void close() {
        synchronized (lock) {
            closed = true;
            wakeAll();
        }
        if (Thread.currentThread() != thread) {
            try {
                thread.join();
            } catch (InterruptedException interrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }

    private static Path socketOfThisService() {
        String path = System.getenv("CLUSTERCTL_NAMING");
        if (path == null || path.isEmpty()) {
            throw new IllegalStateException("CLUSTERCTL_NAMING is not set; outside a service, pass the socket's path");
        }
        return Path.of(path);
    }

    /** The caller holds the lock. */
    private void wakeAll() {
        lock.notifyAll();
        if (connection != null) {
            connection.wakeUp();
        }
    }

    private void run() {
        while (!isClosed()) {
            try (Connection opened = new Connection(socket)) {
                follow(opened);
            } catch (IOException failure) {
                synchronized (lock) {
                    error = socket + ": " + Objects.requireNonNullElse(failure.getMessage(), failure.toString());
                }
            }
            pauseBeforeRetry();
            runDueCallbacks();
        }
    }

    private void follow(Connection opened) throws IOException {
        setConnection(opened);
        try {
            while (!isClosed()) {
                watchedNames().forEach(opened::watch);
                runDueCallbacks();
                for (String line : opened.exchange()) {
                    record(Replies.decode(line));
                    retryMillis = FIRST_RETRY_MILLIS;
                    runDueCallbacks();
                }
            }
        } finally {
            setConnection(null);
        }
    }

    private boolean isClosed() {
        synchronized (lock) {
            return closed;
        }
    }

    private void setConnection(Connection current) {
        synchronized (lock) {
            connection = current;
        }
    }

    private List<String> watchedNames() {
        synchronized (lock) {
            return List.copyOf(callbacks.keySet());
        }
    }

    private void record(Service service) {
        synchronized (lock) {
            error = null;
            Service before = services.get(service.name());
            if (callbacks.containsKey(service.name()) && (before == null || service.supersedes(before))) {
                services.put(service.name(), service);
                dueCallbacks.add(service.name());
                lock.notifyAll();
            }
        }
    }

    private void runDueCallbacks() {
        for (Runnable callback = nextDueCallback(); callback != null; callback = nextDueCallback()) {
            try {
                callback.run();
            } catch (RuntimeException | Error thrown) {
                thread.getUncaughtExceptionHandler().uncaughtException(thread, thrown);
            }
        }
    }

    /** Null if there is none. */
    private Runnable nextDueCallback() {
        synchronized (lock) {
            if (closed || dueCallbacks.isEmpty()) {
                return null;
            }
            String name = dueCallbacks.iterator().next();
            dueCallbacks.remove(name);
            Consumer<Service> callback = callbacks.get(name);
            Service service = services.get(name);
            return () -> callback.accept(service);
        }
    }

    /** The pause is random, so that the clients of a restarted shim do not all connect at once. */
    private void pauseBeforeRetry() {
        long millis = ThreadLocalRandom.current().nextLong(retryMillis / 2, retryMillis);
        retryMillis = Math.min(2 * retryMillis, LONGEST_RETRY_MILLIS);
        synchronized (lock) {
            try {
                if (!closed && dueCallbacks.isEmpty()) {
                    lock.wait(millis);
                }
            } catch (InterruptedException ignored) {
                // Only close() ends this thread.
            }
        }
    }
}
