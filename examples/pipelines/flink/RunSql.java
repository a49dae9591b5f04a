import org.apache.flink.configuration.GlobalConfiguration;
import org.apache.flink.table.api.EnvironmentSettings;
import org.apache.flink.table.api.TableEnvironment;

/** Runs a file of SQL statements on a Flink cluster in this JVM, with the config.yaml that lies beside the file. */
void main(String[] arguments) throws Exception {
    Path file = Path.of(arguments[0]);
    var configuration = GlobalConfiguration.loadConfiguration(file.getParent().toString());
    var settings = EnvironmentSettings.newInstance().withConfiguration(configuration).build();
    var tables = TableEnvironment.create(settings);
    for (String statement : Files.readString(file).split(";\\n+")) {
        tables.executeSql(statement).await();
    }
}
