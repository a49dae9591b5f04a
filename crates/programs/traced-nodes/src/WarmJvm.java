import java.io.FileInputStream;
import java.io.FileNotFoundException;
import java.lang.reflect.Field;
import java.lang.reflect.InvocationTargetException;
import java.nio.charset.StandardCharsets;
import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.common.utils.Exit;
import sun.misc.Signal;
import sun.misc.SignalHandler;

/**
 * Runs a Kafka node until SIGTERM, so that its classes are loaded and compiled, and then lets the tracer save the JVM.
 * Each copy of that JVM runs the main class of its own command line.
 *
 * <p>The arguments are the path that saves the process, and the node's properties file.
 */
public final class WarmJvm {
    private static final String SERVER = "kafka.Kafka";
    private static final String STORAGE_TOOL = "kafka.tools.StorageTool";

    public static void main(String[] arguments) throws Throwable {
        rehearse(arguments[1]);
        // The node's last threads end, and its files are unmapped.
        Thread.sleep(1000);
        System.gc();
        Thread.sleep(100);

        String[] command;
        try (FileInputStream file = new FileInputStream(arguments[0])) {
            command = new String(file.readAllBytes(), StandardCharsets.UTF_8).split("\0");
        } catch (FileNotFoundException saved) {
            Runtime.getRuntime().halt(0);
            return;
        }

        reseed();
        int mainClass = Arrays.asList(command).indexOf("-cp") + 2;
        runMain(command[mainClass], Arrays.copyOfRange(command, mainClass + 1, command.length));
    }

    /** Uses the hooks with which Kafka's own tests run several nodes in one JVM, and removes them again. */
    private static void rehearse(String propertiesFile) throws Throwable {
        List<Runnable> shutdownHooks = new ArrayList<>();
        Exit.setShutdownHookAdder((name, hook) -> shutdownHooks.add(hook));
        Exit.setExitProcedure((status, message) -> {
            if (status != 0) {
                Runtime.getRuntime().halt(status);
            }
        });
        Signal terminate = new Signal("TERM");
        SignalHandler original = Signal.handle(terminate, signal -> shutdownHooks.forEach(Runnable::run));

        runUntilExit(SERVER, propertiesFile);
        String clusterId = System.getenv("WAVETANK_CLUSTER_ID");
        runUntilExit(STORAGE_TOOL, "format", "-t", clusterId, "-c", propertiesFile, "--ignore-formatted");

        Signal.handle(terminate, original);
        // This is Kafka's default. Its own reset of the procedure makes every later exit an error.
        Exit.setExitProcedure((status, message) -> System.exit(status));
        Exit.resetShutdownHookAdder();
    }

    private static void runUntilExit(String name, String... arguments) throws Throwable {
        try {
            runMain(name, arguments);
        } catch (AssertionError exitHasReturned) {
            // Kafka 3 does not expect that.
        }
    }

    /** Otherwise all copies would choose the same random delays. */
    private static void reseed() throws ReflectiveOperationException {
        SecureRandom source = new SecureRandom();
        Field seeder = ThreadLocalRandom.class.getDeclaredField("seeder");
        seeder.setAccessible(true);
        ((AtomicLong) seeder.get(null)).set(source.nextLong());
    }

    private static void runMain(String name, String... arguments) throws Throwable {
        try {
            Class.forName(name).getMethod("main", String[].class).invoke(null, (Object) arguments);
        } catch (InvocationTargetException failure) {
            throw failure.getCause();
        }
    }
}
