import clusterctl.naming.Endpoint;
import clusterctl.naming.NamingThread;
import clusterctl.naming.Service;
import java.time.Duration;
import java.util.Locale;
import java.util.Scanner;

/** Calls the library for each "COMMAND SERVICE" on its input, and prints what watcher.cc prints. */
public final class Watcher {
    private Watcher() {}

    public static void main(String[] args) throws InterruptedException {
        try (NamingThread naming = new NamingThread(); Scanner input = new Scanner(System.in)) {
            while (input.hasNext()) {
                try {
                    run(naming, input.next(), input.next());
                } catch (IllegalArgumentException | IllegalStateException refusal) {
                    System.out.println("refused");
                }
            }
        }
    }

    private static void run(NamingThread naming, String command, String name) throws InterruptedException {
        switch (command) {
            case "watch" -> naming.watch(name, service -> System.out.println(describe(service)));
            case "watch-quietly" -> naming.watch(name);
            case "watch-and-throw" -> naming.watch(name, service -> {
                System.out.println(describe(service));
                Thread.currentThread().interrupt();
                throw new AssertionError("the test's callback throws");
            });
            case "find" -> System.out.println(naming.find(name).map(Watcher::describe).orElse("none"));
            case "wait" ->
                System.out.println(naming.waitFor(name, Duration.ofDays(1)).map(Watcher::describe).orElse("none"));
            default -> System.out.println(naming.error().orElse(""));
        }
    }

    private static String describe(Service service) {
        StringBuilder text = new StringBuilder(service.name() + (service.known() ? " known " : " unknown ")
                                               + service.revision() + " ready=" + service.ready().size());
        for (Endpoint endpoint : service.endpoints()) {
            text.append(" " + String.join(",", endpoint.instance(), endpoint.host(), endpoint.version(),
                                          endpoint.address() + ":" + endpoint.ports().get("main"),
                                          endpoint.state().name().toLowerCase(Locale.ROOT)));
        }
        return text.toString();
    }
}
