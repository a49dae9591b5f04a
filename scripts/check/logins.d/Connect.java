// Kafka's own client. Each line of the input names a file of properties, with which it connects until the next line.

import java.io.BufferedReader;
import java.io.FileReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.Properties;
import org.apache.kafka.clients.admin.Admin;

public class Connect {
    public static void main(String[] arguments) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in));
        String file = input.readLine();
        while (file != null) {
            var properties = new Properties();
            try (var reader = new FileReader(file)) {
                properties.load(reader);
            }
            Admin admin = Admin.create(properties);
            admin.describeCluster();
            file = input.readLine();
            admin.close(Duration.ZERO);
        }
    }
}
