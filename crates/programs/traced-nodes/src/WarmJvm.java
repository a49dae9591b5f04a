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
 * <p>The arguments are the path that saves the process, the node's properties file, and the cluster id.
 */
public final class WarmJvm {
    private static final String SERVER = "kafka.Kafka";
    private static final String STORAGE_TOOL = "kafka.tools.StorageTool";
    private static final int RANDOM_BUFFER_BYTES = 65536;

    public static void main(String[] arguments) throws Throwable {
        rehearse(arguments[1], arguments[2]);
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
        if (Arrays.asList(command).contains("-Dwavetank.log.level=INFO")) {
            logInfo();
        }
        int mainClass = Arrays.asList(command).indexOf("-cp") + 2;
        runMain(command[mainClass], Arrays.copyOfRange(command, mainClass + 1, command.length));
    }

    /** Uses the hooks with which Kafka's own tests run several nodes in one JVM, and removes them again. */
    private static void rehearse(String propertiesFile, String clusterId) throws Throwable {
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

    /** Otherwise all copies would choose the same random delays, and a restarted broker its old incarnation id. */
    private static void reseed() throws ReflectiveOperationException {
        // The JVM shares one buffer of random bytes, and takes it for fresh if the clock has gone back since the save.
        SecureRandom source = new SecureRandom();
        source.nextBytes(new byte[RANDOM_BUFFER_BYTES]);

        Field seeder = ThreadLocalRandom.class.getDeclaredField("seeder");
        seeder.setAccessible(true);
        ((AtomicLong) seeder.get(null)).set(source.nextLong());
    }

    /** Log4j has read its configuration before the JVM was saved. Kafka 3 has Log4j 1. */
    private static void logInfo() throws ReflectiveOperationException {
        try {
            Class<?> level = Class.forName("org.apache.logging.log4j.Level");
            Class<?> configurator = Class.forName("org.apache.logging.log4j.core.config.Configurator");
            configurator.getMethod("setRootLevel", level).invoke(null, level.getField("INFO").get(null));
        } catch (ClassNotFoundException hasNoLog4j2) {
            // The logger below is the one in use.
        }
        try {
            Class<?> level = Class.forName("org.apache.log4j.Level");
            Object root = Class.forName("org.apache.log4j.Logger").getMethod("getRootLogger").invoke(null);
            root.getClass().getMethod("setLevel", level).invoke(root, level.getField("INFO").get(null));
        } catch (ClassNotFoundException hasNoLog4j1) {
            // The logger above is the one in use.
        }
    }

    private static void runMain(String name, String... arguments) throws Throwable {
        try {
            Class.forName(name).getMethod("main", String[].class).invoke(null, (Object) arguments);
        } catch (InvocationTargetException failure) {
            throw failure.getCause();
        }
    }
}
