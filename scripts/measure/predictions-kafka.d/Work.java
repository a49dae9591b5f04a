import java.util.concurrent.ThreadLocalRandom;

/** The work on a record: a sleep of a random length. */
final class Work {
    /** The 99th percentile of the standard normal distribution. */
    private static final double Z_99 = 2.3263;

    private final boolean lognormal;
    private final double lowMs;
    private final double highMs;
    /** By how much a thread has overslept. Its next sleeps are shorter, so a busy machine does not set the pace. */
    private final ThreadLocal<Long> oversleptNs = ThreadLocal.withInitial(() -> 0L);
    private long records;
    private long sleptNs;

    /** The times are p50 and p99 of "lognormal", or the limits of "uniform". */
    Work(String distribution, double lowMs, double highMs) {
        lognormal = distribution.equals("lognormal");
        this.lowMs = lowMs;
        this.highMs = highMs;
    }

    void perform() {
        var random = ThreadLocalRandom.current();
        double ms = lognormal
                ? lowMs * Math.pow(highMs / lowMs, random.nextGaussian() / Z_99)
                : random.nextDouble(lowMs, highMs);
        long start = System.nanoTime();
        long due = start + (long) (ms * 1e6) - oversleptNs.get();
        Applications.sleepUntil(due);
        long end = System.nanoTime();
        oversleptNs.set(end - due);
        synchronized (this) {
            records++;
            sleptNs += end - start;
        }
    }

    /** Of all real sleeps so far. */
    synchronized double meanMs() {
        return sleptNs / 1e6 / Math.max(records, 1);
    }
}
