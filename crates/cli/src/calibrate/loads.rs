//! The loads of a calibration. Each has much of some kinds of work and little of others.
//!
//! Records come in bursts at a moderate rate. The number of batches and requests then follows from the load, and hardly
//! from the speed of the machine.

const READS: &str = "load.readers.consume = \"work\"";
const SYNCS: &str = "topics.work.config = { \"flush.messages\" = 1 }";
const PACKS: &str = "load.writers.compression = \"lz4\"";

/// Brokers, partitions, records in a burst, ms between two bursts, the sizes of a record and of a batch, further lines.
const LOADS: &[(u32, u32, u32, u32, &str, &str, &str)] = &[
    (1, 1, 1, 2, "64B", "1B", ""),
    (1, 1, 200, 20, "64B", "1B", ""),
    (1, 32, 640, 20, "64B", "1B", ""),
    (1, 2, 3_000, 20, "32B", "32KiB", ""),
    (1, 2, 500, 20, "12KiB", "256KiB", ""),
    (1, 8, 1_400, 20, "2KiB", "8KiB", ""),
    (1, 2, 2_000, 20, "32B", "32KiB", READS),
    (1, 2, 400, 20, "12KiB", "256KiB", READS),
    (1, 2, 100, 20, "300B", "1B", READS),
    (1, 4, 4, 5, "300B", "1B", SYNCS),
    (1, 4, 400, 20, "2KiB", "32KiB", SYNCS),
    (1, 2, 1_400, 20, "2KiB", "32KiB", PACKS),
    (1, 4, 300, 20, "700B", "1B", ""),
    (3, 4, 200, 20, "2KiB", "32KiB", SYNCS),
    (3, 4, 800, 20, "2KiB", "24KiB", ""),
    (3, 1, 50, 20, "64B", "1B", ""),
    (3, 32, 256, 20, "300B", "1B", ""),
    (3, 2, 180, 20, "12KiB", "256KiB", ""),
    (3, 8, 1_000, 20, "300B", "8KiB", READS),
];

/// The scenarios without their hardware. Each is measured for `each_ns`.
pub fn all(each_ns: u64) -> Vec<String> {
    let warmup_ns = each_ns * 2 / 3;
    let texts = LOADS.iter().map(|(brokers, partitions, burst, every, record, batch, more)| {
        format!(
            r#"schema = 2
name = "calibration"
about = "A load whose CPU time is measured."
cluster = {{ brokers = {brokers}, timers = "fast" }}
topics.work.partitions = {partitions}
topics.work.replicas = {brokers}
load.writers.produce = "work"
load.writers.arrivals = "burst({burst}, {every}ms)"
load.writers.record = "{record}"
load.writers.batch = "{batch}"
{more}
timeline.phases = [{{ name = "warmup", for = "{warmup_ns}ns", measure = false }}, {{ name = "work", for = "{each_ns}ns" }}]
expect = {{}}"#
        )
    });
    texts.collect()
}
