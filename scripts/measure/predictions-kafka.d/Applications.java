import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;

/**
 * The producers and groups of scripts/measure/predictions-kafka, which steers them by lines on standard input. Standard
 * output has a line "SECONDS,GROUP,EVENT,VALUE" for each event, and for each group's lag four times a second.
 */
public final class Applications {
    interface Task {
        void run() throws Exception;
    }

    private static final long SAMPLE_NS = 250_000_000;

    private final String bootstrap;
    private final Admin admin;
    private final Map<String, Writer> writers = new HashMap<>();
    private final Map<String, Group> groups = new ConcurrentHashMap<>();

    private Applications(String bootstrap) {
        this.bootstrap = bootstrap;
        admin = Admin.create(Map.of("bootstrap.servers", bootstrap));
    }

    public static void main(String[] arguments) {
        // A figure is worthless once any part has failed.
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
        var applications = new Applications(arguments[0]);
        spawn(applications::sample);
        spawn(() -> {
            var input = new BufferedReader(new InputStreamReader(System.in));
            for (String line; (line = input.readLine()) != null; ) {
                applications.obey(line.split(" "));
            }
            Runtime.getRuntime().halt(0);
        });
    }

    private void obey(String[] words) throws Exception {
        String name = words[1];
        switch (words[0]) {
            case "topic" -> { // NAME PARTITIONS BYTES KEYS BACKLOG
                admin.createTopics(List.of(new NewTopic(name, number(words[2]), (short) 1))).all().get();
                writers.put(name, new Writer(bootstrap, name, number(words[3]), number(words[4]), number(words[5])));
            }
            case "rate" -> writers.get(name).setRate(Double.parseDouble(words[2]));
            case "group" -> { // NAME TOPIC,... ASSIGNOR THREADS DISTRIBUTION MS MS
                var sources = List.of(words[2].split(",")).stream().map(writers::get).toList();
                var work = new Work(words[5], number(words[6]), number(words[7]));
                groups.put(name, new Group(bootstrap, name, sources, words[3], number(words[4]), work));
            }
            case "members" -> groups.get(name).resize(number(words[2]), 0);
            case "roll" -> spawn(() -> groups.get(name).roll(number(words[2]), number(words[3]))); // NAME STARTUP PAUSE
            case "autoscale" -> { // NAME LAG MIN MAX STARTUP
                Group group = groups.get(name);
                var autoscaler = new Autoscaler(admin, group, number(words[2]), number(words[3]), number(words[4]));
                spawn(() -> autoscaler.run(number(words[5])));
            }
            default -> throw new IllegalArgumentException(words[0]);
        }
    }

    private void sample() {
        for (long tick = 0, due = System.nanoTime(); ; tick++, due += SAMPLE_NS) {
            sleepUntil(due);
            for (Group group : groups.values()) {
                report(group.name, "lag", group.lag());
                if (tick % 4 == 0) {
                    report(group.name, "mean_ms", group.work.meanMs());
                    report(group.name, "late_ms", (System.nanoTime() - due) / 1_000_000);
                }
            }
        }
    }

    private static int number(String word) {
        return Integer.parseInt(word);
    }

    static void report(String group, String event, Object value) {
        long now = System.currentTimeMillis();
        System.out.println(String.format("%d.%03d,%s,%s,%s", now / 1000, now % 1000, group, event, value));
    }

    static void sleepUntil(long nanoTime) {
        for (long left; (left = nanoTime - System.nanoTime()) > 0; ) {
            LockSupport.parkNanos(left);
        }
    }

    static Thread spawn(Task task) {
        var thread = new Thread(() -> {
            try {
                task.run();
            } catch (Exception error) {
                fail(error);
            }
        });
        thread.start();
        return thread;
    }

    static void fail(Throwable error) {
        error.printStackTrace();
        Runtime.getRuntime().halt(1);
    }
}
