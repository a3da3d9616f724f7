import clusterctl.naming.Balancer;
import clusterctl.naming.Endpoint;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.IntStream;

/** The scenarios of tests/unit/naming/balancer_test.cc, with a fake clock and a seed. The arguments name them. */
public final class Scenarios {
    private long now; // in ms
    // System.nanoTime() may overflow, so this clock does after 5 s.
    private final Balancer balancer = new Balancer(Duration.ofSeconds(1), Duration.ofSeconds(10), 1,
                                                   () -> Long.MAX_VALUE + (now - 5000) * 1_000_000);

    private Scenarios() {}

    public static void main(String[] args) throws Exception {
        for (String name : args) {
            Scenarios.class.getDeclaredMethod(name).invoke(new Scenarios());
            System.out.println(name);
        }
    }

    void equalInstancesGetEqualShares() {
        update(1, 2, 3, 3);
        checkEqualShares();
    }

    void aSlowInstanceGetsUnderAFifth() {
        update(1, 2, 3);
        Balancer.Call[] calls = new Balancer.Call[8];
        long[] ends = new long[calls.length];
        int all = 0;
        int slow = 0;
        for (; now < 1000; now++) {
            for (int i = 0; i < calls.length; i++) {
                if (ends[i] > now) {
                    continue;
                }
                if (calls[i] != null) {
                    calls[i].report(true);
                }
                calls[i] = balancer.newCall();
                boolean isSlow = next(calls[i]) == 1;
                ends[i] = now + (isSlow ? 10 : 1);
                all++;
                slow += isSlow ? 1 : 0;
            }
        }
        check(slow > 0 && slow < all / 5, slow + " of " + all);
    }

    void anInstanceThatReturnsHasItsShareIn30Seconds() {
        update(1, 2, 3);
        int wasted = callInTurn(6000, 50, 1).get(1);
        check(wasted < 40, wasted + " calls to the dead one");
        callInTurn(600, 50, 0);
        checkEqualShares();
    }

    void theAvoidanceGrowsAndASuccessResetsIt() {
        update(1, 2);
        for (int round = 0; round < 2; round++) {
            for (int seconds : new int[] {1, 2, 4, 8, 10, 10}) {
                callAt(1).report(false);
                now += seconds * 1000 - 1;
                checkAvoided(1, 0);
                now++;
            }
            Balancer.Call probe = callAt(1);
            Balancer.Call busy = callAt(2);
            checkAvoided(1, 1000);
            probe.report(true);
            busy.report(true);
        }
    }

    void onlyScatteredErrorsAreForgiven() {
        update(1, 2, 3);
        for (int round = 0; round < 20; round++) {
            check(callInTurn(100, 0, 0).size() == 3, "an avoided endpoint");
            callAt(1).report(false);
        }
        callInTurn(100, 0, 0);
        int wasted = callInTurn(100, 0, 1).get(1);
        check(wasted == 5, wasted + " calls to the dead one");
    }

    void callsThatFailTogetherAreOneFailure() {
        update(1);
        List<Balancer.Call> calls = List.of(callAt(1), callAt(1), callAt(1), callAt(1));
        update(1, 2);
        calls.get(0).report(false);
        calls.get(1).report(false);
        calls.get(2).report(true);
        checkAvoided(1, 20);
        callAt(2);
        callAt(1).report(true);
        calls.get(3).report(false);
        checkAvoided(2, 0);
    }

    void countsAndFailuresOutlastUpdates() {
        update(1, 2);
        Balancer.Call call = callAt(1);
        for (int round = 0; round < 2; round++) {
            update(2);
            update(2, 1);
            checkAvoided(1, 0);
            call.report(false);
        }
    }

    void retriesTryEachEndpointOnce() {
        check(!balancer.newCall().next(), "an endpoint of an empty list");
        update(1, 2, 3);
        for (int round = 0; round < 3; round++) { // all have failed after the first
            Balancer.Call call = balancer.newCall();
            check(Set.of(next(call), next(call), next(call)).equals(Set.of(1, 2, 3)), "other endpoints");
            check(!call.next(), "a fourth attempt");
        }
    }

    void itFindsTheOneGoodEndpointAmongMany() {
        update(IntStream.rangeClosed(1, 200).toArray());
        for (Balancer.Call call = balancer.newCall(); call.next();) {
            call.report(false);
        }
        update(IntStream.rangeClosed(1, 201).toArray());
        check(callInTurn(50, 0, 0).equals(Map.of(201, 50)), "calls to failed endpoints");
    }

    void anExceptionEndsItsAttemptAsAFailure() {
        update(1, 2, 3);
        try (Balancer.Call call = callAt(1)) {
            throw new UnsupportedOperationException(call.endpoint().toString());
        } catch (UnsupportedOperationException expected) {
            checkAvoided(1, 20);
        }
        checkEqualShares();
    }

    void threadsCallWhileTheListChanges() throws Exception {
        check(!balancer.waitForEndpoint(Duration.ofMillis(1)), "an endpoint of an empty list");
        Callable<Boolean> caller = () -> balancer.waitForEndpoint(Duration.ofMinutes(2))
            && callInTurnWithoutPause(2000) == 2000;
        ExecutorService threads = Executors.newCachedThreadPool();
        List<Future<Boolean>> results = new ArrayList<>();
        for (int i = 0; i < 4; i++) {
            results.add(threads.submit(caller));
        }
        threads.shutdown();
        for (int i = 0; i < 200; i++) {
            update(1, 4);
            update(1, 2, 3);
        }
        for (Future<Boolean> result : results) {
            check(result.get(), "a call without an endpoint");
        }
        checkEqualShares();
    }

    private void update(int... ports) {
        balancer.update(IntStream.of(ports).mapToObj(port -> Endpoint.of("10.0.0.1", Map.of("main", port))).toList());
    }

    /** The port of the next attempt, or 0. */
    private static int next(Balancer.Call call) {
        return call.next() ? call.endpoint().ports().get("main") : 0;
    }

    /** Returns how many calls had an endpoint. It leaves the clock alone, so any thread may call it. */
    private int callInTurnWithoutPause(int calls) {
        int answered = 0;
        for (int i = 0; i < calls; i++) {
            Balancer.Call call = balancer.newCall();
            answered += call.next() ? 1 : 0;
            call.report(true);
        }
        return answered;
    }

    /** Makes calls one after another, `pause` ms apart. Returns the attempts by port. */
    private Map<Integer, Integer> callInTurn(int calls, int pause, int dead) {
        Map<Integer, Integer> attempts = new TreeMap<>();
        for (int i = 0; i < calls; i++, now += pause) {
            Balancer.Call call = balancer.newCall();
            for (int port = next(call); port != 0; port = next(call)) {
                attempts.merge(port, 1, Integer::sum);
                call.report(port != dead);
            }
        }
        return attempts;
    }

    /** Returns a call that is in progress at `port`. */
    private Balancer.Call callAt(int port) {
        for (int i = 0; i < 1000; i++) {
            Balancer.Call call = balancer.newCall();
            if (next(call) == port) {
                return call;
            }
            call.report(true);
        }
        throw new AssertionError("port " + port + " gets no calls");
    }

    private void checkAvoided(int port, int pause) {
        Map<Integer, Integer> attempts = callInTurn(50, pause, 0);
        check(!attempts.containsKey(port), attempts.toString());
    }

    private void checkEqualShares() {
        Map<Integer, Integer> attempts = callInTurn(3000, 1, 0);
        check(attempts.size() == 3 && attempts.values().stream().allMatch(count -> count >= 900 && count <= 1110),
              attempts.toString());
    }

    private static void check(boolean holds, String otherwise) {
        if (!holds) {
            throw new AssertionError(otherwise);
        }
    }
}
