import java.nio.file.Path;

/** Where an instance keeps its files. */
class Folder {
    /** A temporary folder, which is the same after a restart, and another for each instance of each run. */
    static Path ofInstance() {
        String name = "wavetank-" + System.getenv("KAFKA_BOOTSTRAP_SERVERS").replaceAll("\\W", "-");
        Path folder = Path.of(System.getProperty("java.io.tmpdir"), name);
        folder.toFile().mkdirs();
        return folder;
    }
}
