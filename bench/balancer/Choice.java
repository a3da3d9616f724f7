import clusterctl.naming.Balancer;
import clusterctl.naming.Endpoint;
import java.lang.management.ManagementFactory;
import java.lang.management.ThreadMXBean;
import java.util.Map;
import java.util.stream.IntStream;

/** The counterpart of choice.cc. Its first rounds warm up the compiler, and are not printed. */
public final class Choice {
    private static final int CALLS = 200_000;
    private static final int ROUNDS = 9;
    private static final ThreadMXBean THREADS = ManagementFactory.getThreadMXBean();

    private Choice() {}

    public static void main(String[] args) {
        for (int round = -ROUNDS; round < ROUNDS; round++) {
            String line = nanosPerCall(3) + " " + nanosPerCall(1000);
            if (round >= 0) {
                System.out.println(line);
            }
        }
    }

    private static double nanosPerCall(int count) {
        Balancer balancer = new Balancer();
        balancer.update(
            IntStream.rangeClosed(1, count).mapToObj(port -> Endpoint.of("10.0.0.1", Map.of("main", port))).toList());
        long start = THREADS.getCurrentThreadCpuTime();
        for (int i = 0; i < CALLS; i++) {
            try (Balancer.Call call = balancer.newCall()) {
                call.report(call.next());
            }
        }
        return (double) (THREADS.getCurrentThreadCpuTime() - start) / CALLS;
    }
}
