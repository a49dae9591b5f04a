import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.common.TopicPartition;

/**
 * KEDA's Kafka trigger under a HorizontalPodAutoscaler without a `behavior`, with the defaults of both and at least one
 * replica. The rules are those of their sources, and not those of the simulator.
 */
final class Autoscaler {
    private static final long PERIOD_NS = 15_000_000_000L;
    /** The decisions in the five minutes of the window for scaling down. */
    private static final int WINDOW = 20;
    private static final double TOLERANCE = 0.1;

    private final Admin admin;
    private final Group group;
    private final long threshold;
    private final int min;
    private final int max;
    private final ArrayDeque<Integer> recommendations = new ArrayDeque<>();

    Autoscaler(Admin admin, Group group, long threshold, int min, int max) {
        this.admin = admin;
        this.group = group;
        this.threshold = threshold;
        this.min = min;
        this.max = max;
    }

    void run(int startupSeconds) throws ExecutionException, InterruptedException {
        recommendations.add(group.size());
        for (long due = System.nanoTime() + PERIOD_NS; ; due += PERIOD_NS) {
            Applications.sleepUntil(due);
            int replicas = decide(metric(), group.size());
            if (replicas != group.size()) {
                group.resize(replicas, startupSeconds);
            }
        }
    }

    /** KEDA's part: the lag of the committed offsets, cut so that it asks for no more replicas than partitions. */
    private long metric() throws ExecutionException, InterruptedException {
        var wanted = new HashMap<TopicPartition, OffsetSpec>();
        for (var topic : admin.describeTopics(group.topics()).allTopicNames().get().values()) {
            for (var info : topic.partitions()) {
                wanted.put(new TopicPartition(topic.name(), info.partition()), OffsetSpec.latest());
            }
        }
        var committed = admin.listConsumerGroupOffsets(group.name).partitionsToOffsetAndMetadata().get();
        long lag = 0;
        for (var end : admin.listOffsets(wanted).all().get().entrySet()) {
            var commit = committed.get(end.getKey());
            lag += end.getValue().offset() - (commit == null ? 0 : commit.offset());
        }
        Applications.report(group.name, "committed_lag", lag);
        return lag / threshold > wanted.size() ? wanted.size() * threshold : lag;
    }

    /** The part of Kubernetes. The tolerance applies before the rounding. */
    private int decide(long metric, int replicas) {
        double asked = (double) metric / threshold;
        recommendations.add(Math.abs(asked / replicas - 1) <= TOLERANCE ? replicas : (int) Math.ceil(asked));
        if (recommendations.size() > WINDOW) {
            recommendations.remove();
        }
        int highest = recommendations.stream().max(Integer::compare).orElseThrow();
        return Math.max(min, Math.min(highest, Math.min(max, Math.max(2 * replicas, 4))));
    }
}
