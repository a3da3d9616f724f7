package clusterctl.naming;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import java.util.function.Predicate;

// src/naming/balancer.cc has the same rules. Change both.

/**
 * Chooses the endpoint for each call to a service, and learns from how the calls went.
 *
 * <pre>{@code
 * Balancer orders = new Balancer();
 * naming.watch("orders", service -> orders.update(service.endpoints()));
 *
 * try (Balancer.Call call = orders.newCall()) {
 *     while (call.next()) call.report(ask(call.endpoint()));
 * }
 * }</pre>
 *
 * <ul>
 * <li>Of two random ready endpoints, it takes the one with fewer calls in progress.
 * <li>It avoids an endpoint that has failed, and then tries it with one call. A success ends the avoidance, and another
 *     failure doubles its time.
 * <li>It forgives an endpoint one failure for every ten successes, and at most four in a row.
 * <li>A retry goes to an endpoint that this call has not tried.
 * <li>If only failed endpoints remain, it takes one of those.
 * </ul>
 *
 * <p>It does no I/O and starts no thread. Any thread may call any method. Use one for each service, for as long as the
 * process runs.
 */
public final class Balancer {
    /** Random draws before a choice reads the whole list. They suffice unless most endpoints are avoided. */
    private static final int DRAWS = 16;
    // Each success earns an endpoint one credit, and a failure that it can pay for is forgiven. Otherwise, the scattered
    // errors of a busy client would have it avoid most healthy endpoints.
    private static final int COST_OF_FAILURE = 10;
    private static final int MOST_CREDIT = 4 * COST_OF_FAILURE;

    private final long avoidFirstNanos;
    private final long avoidMostNanos;
    private final LongSupplier nanoTime;

    private final Object lock = new Object(); // guards the fields below, and every Peer and Call
    private final SplittableRandom random;
    private final Map<Key, Peer> peers = new HashMap<>();
    private List<Peer> ready = List.of();

    /** Avoids a failed endpoint for 1 second at first, and for 10 seconds at most. */
    public Balancer() {
        this(Duration.ofSeconds(1), Duration.ofSeconds(10));
    }

    /**
     * Avoids a failed endpoint for a time that doubles from {@code avoidFirst} to {@code avoidMost}.
     *
     * @throws IllegalArgumentException unless both are between 1 ms and a day, and the second is at least the first
     */
    public Balancer(Duration avoidFirst, Duration avoidMost) {
        this(avoidFirst, avoidMost, ThreadLocalRandom.current().nextLong(), System::nanoTime);
    }

    /** For tests: the same with a seed, and a clock in place of {@link System#nanoTime}. */
    public Balancer(Duration avoidFirst, Duration avoidMost, long seed, LongSupplier nanoTime) {
        if (avoidFirst.compareTo(Duration.ofMillis(1)) < 0 || avoidMost.compareTo(avoidFirst) < 0
                || avoidMost.compareTo(Duration.ofDays(1)) > 0) {
            throw new IllegalArgumentException(
                "expected 1 ms <= avoidFirst <= avoidMost <= 1 day, but got " + avoidFirst + " and " + avoidMost);
        }
        this.avoidFirstNanos = avoidFirst.toNanos();
        this.avoidMostNanos = avoidMost.toNanos();
        this.random = new SplittableRandom(seed);
        this.nanoTime = Objects.requireNonNull(nanoTime);
    }

    /**
     * Replaces the list, of which only ready endpoints get calls. An endpoint with the same address and ports as before
     * keeps its calls in progress and its failures.
     */
    public void update(List<Endpoint> endpoints) {
        List<Endpoint> listed = endpoints.stream().filter(one -> one.state() == Endpoint.State.READY).toList();
        Set<Key> keys = new HashSet<>();
        synchronized (lock) {
            ready = new ArrayList<>();
            for (Endpoint endpoint : listed) {
                Key key = new Key(endpoint.address(), endpoint.ports());
                if (keys.add(key)) {
                    Peer peer = peers.computeIfAbsent(key, unused -> new Peer());
                    peer.endpoint = endpoint;
                    ready.add(peer);
                }
            }
            long now = nanoTime.getAsLong();
            peers.entrySet().removeIf(entry -> !keys.contains(entry.getKey()) && !isWorthKeeping(entry.getValue(), now));
            lock.notifyAll();
        }
    }

    /** Waits until an endpoint is ready. Returns false if none is in time. */
    public boolean waitForEndpoint(Duration timeout) throws InterruptedException {
        long start = System.nanoTime();
        long limit = TimeUnit.NANOSECONDS.convert(timeout);
        synchronized (lock) {
            for (long left = limit; left > 0 && ready.isEmpty(); left = limit - (System.nanoTime() - start)) {
                TimeUnit.NANOSECONDS.timedWait(lock, left);
            }
            return !ready.isEmpty();
        }
    }

    /** Close the call when it is over, also after an exception. */
    public Call newCall() {
        return new Call();
    }

    /** One call, with its retries. An attempt without a report has failed when {@link #next} or {@link #close} ends it. */
    public final class Call implements AutoCloseable {
        private final Set<Peer> tried = new HashSet<>();
        private Attempt attempt; // the latest, or null
        private boolean inProgress;
        private boolean over;

        private Call() {}

        /**
         * Begins an attempt. Returns false after a success or {@link #close}, and if no endpoint is ready that this call
         * has not tried.
         */
        public boolean next() {
            synchronized (lock) {
                report(false);
                if (over) {
                    return false;
                }
                if (attempt != null) {
                    tried.add(attempt.peer);
                }
                Attempt begun = begin(tried);
                if (begun != null) {
                    attempt = begun;
                    inProgress = true;
                }
                return inProgress;
            }
        }

        /**
         * The endpoint of the latest attempt.
         *
         * @throws IllegalStateException if {@link #next} has never returned true
         */
        public Endpoint endpoint() {
            synchronized (lock) {
                if (attempt == null) {
                    throw new IllegalStateException("this call has no endpoint until next() returns true");
                }
                return attempt.endpoint;
            }
        }

        /**
         * Ends the attempt; without one, it does nothing. Report false if the endpoint is at fault, as with a timeout,
         * and true for an answer such as "no such order".
         */
        public void report(boolean succeeded) {
            synchronized (lock) {
                if (inProgress) {
                    inProgress = false;
                    over = succeeded;
                    end(attempt, succeeded);
                }
            }
        }

        @Override
        public void close() {
            synchronized (lock) {
                report(false);
                over = true;
            }
        }
    }

    private record Key(String address, Map<String, Integer> ports) {}

    private record Attempt(Peer peer, Endpoint endpoint, long epoch, boolean isProbe) {}

    /** What the balancer knows about one address and its ports. */
    private static final class Peer {
        Endpoint endpoint;
        int inProgress;
        int credit;
        long avoidFor; // in nanoseconds; 0 unless it has failed
        long avoidUntil;
        boolean probing; // the one call after `avoidUntil` is in progress
        // Rises with each failure or recovery. Attempts that began before it are old news: ten calls that time out
        // together are one failure.
        long epoch;

        boolean hasFailed() {
            return avoidFor > 0;
        }

        boolean needsProbe(long now) {
            return hasFailed() && !probing && now - avoidUntil >= 0;
        }
    }

    /** An endpoint may leave the list for a moment, as when its health check flaps. */
    private boolean isWorthKeeping(Peer peer, long now) {
        return peer.inProgress > 0 || (peer.hasFailed() && now - peer.avoidUntil < avoidMostNanos);
    }

    /** Returns null if there is no endpoint. */
    private Attempt begin(Set<Peer> tried) {
        long now = nanoTime.getAsLong();
        Peer peer = choose(tried, now);
        if (peer == null) {
            return null;
        }
        boolean isProbe = peer.needsProbe(now);
        peer.probing |= isProbe;
        peer.inProgress++;
        return new Attempt(peer, peer.endpoint, peer.epoch, isProbe);
    }

    private void end(Attempt attempt, boolean succeeded) {
        Peer peer = attempt.peer;
        peer.inProgress--;
        if (attempt.epoch != peer.epoch) {
            return;
        }
        if (succeeded) {
            if (peer.hasFailed()) {
                avoid(peer, 0);
            }
            peer.credit = Math.min(peer.credit + 1, MOST_CREDIT);
        } else if (peer.credit >= COST_OF_FAILURE) {
            peer.credit -= COST_OF_FAILURE;
        } else if (!peer.hasFailed()) {
            avoid(peer, avoidFirstNanos);
        } else if (attempt.isProbe) {
            avoid(peer, Math.min(2 * peer.avoidFor, avoidMostNanos));
        }
    }

    private void avoid(Peer peer, long nanos) {
        peer.avoidFor = nanos;
        peer.avoidUntil = nanoTime.getAsLong() + nanos;
        peer.probing = false;
        peer.epoch++;
    }

    private Peer choose(Set<Peer> tried, long now) {
        if (ready.isEmpty()) {
            return null;
        }
        Predicate<Peer> isUntried = peer -> !tried.contains(peer);
        // A retry has lost time already, so it leaves the probes to other calls.
        Predicate<Peer> isPreferred =
            peer -> peer.hasFailed() ? tried.isEmpty() && peer.needsProbe(now) : isUntried.test(peer);
        Peer first = null;
        for (int draw = 0; draw < DRAWS; draw++) {
            Peer peer = ready.get(random.nextInt(ready.size()));
            if (peer == first || !isPreferred.test(peer)) {
                continue;
            }
            if (first != null) {
                return lessBusy(first, peer);
            }
            first = peer;
        }
        Peer preferred = chooseAmong(isPreferred);
        return preferred != null ? preferred : chooseAmong(isUntried);
    }

    private Peer chooseAmong(Predicate<Peer> qualifies) {
        List<Peer> candidates = ready.stream().filter(qualifies).toList();
        int count = candidates.size();
        if (count < 2) {
            return count == 0 ? null : candidates.get(0);
        }
        int first = random.nextInt(count);
        int second = (first + 1 + random.nextInt(count - 1)) % count;
        return lessBusy(candidates.get(first), candidates.get(second));
    }

    private static Peer lessBusy(Peer a, Peer b) {
        return b.inProgress < a.inProgress ? b : a;
    }
}
