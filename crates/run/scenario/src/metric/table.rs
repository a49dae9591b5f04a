//! The metric table. Reports list metrics in the order of its rows.

use runtime::Work;

use super::decimal::DecimalUnit::*;
use super::spec::Statistic::Quantile;
use super::spec::{Aggregation::*, Better::*, Need::*, Period::*, Quantity::*, ScopeKind::*, View::*};
use super::spec::{Need, Spec, Statistic, metric};

/// Makes a variant of [`Metric`] for each row. The row's comment is the metric's help text.
macro_rules! metrics {
    ($($(#[doc = $help:literal])+ $variant:ident $(($binding:tt: $parameter:ty))? = $spec:expr;)+) => {
        /// A number that a run measures.
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub enum Metric {
            $($(#[doc = $help])+ $variant $(($parameter))?,)+
        }

        impl Metric {
            /// The metric's row.
            pub const fn spec(self) -> Spec {
                match self {
                    $(Self::$variant $(($binding))? => Spec { help: concat!($($help),+), ..$spec },)+
                }
            }

            /// Every metric with each word for its parameter, or with an empty word if it has none.
            pub(super) fn with_words() -> Vec<(&'static str, Self)> {
                [$(metrics!(@words $variant $($parameter)?)),+].concat()
            }
        }
    };
    (@words $variant:ident) => { vec![("", Self::$variant)] };
    (@words $variant:ident $parameter:ty) => {
        Vec::from_iter(<$parameter>::WORDS.iter().map(|(word, value)| (*word, Self::$variant(*value))))
    };
}

const FAULT: Need = Other("a fault that begins after records were acknowledged");
const SIMULATION: Need = Other("a simulated run that acknowledges records");
const CPU_TIME: Need = Other("acknowledged records, and hardware with CPU costs or local brokers");
const REQUESTS: Need = Other("a load or program that produces or commits, and gets responses");
const TRAFFIC: Need = Other("a phase of at least 2s in which a topic is both produced to and consumed");
const READ_BACK: Need = Other("a producing load whose records are tracked one by one and read back");
const COSTS: Need = Other("simulated hardware with costs");
const LOGS_SHOWN: Need = Other("a simulation, or brokers that respond to DescribeLogDirs");
const PRODUCERS_SHOWN: Need = Other("a simulation, or brokers that respond to DescribeProducers");
const CONNECTIONS_SHOWN: Need = Other("a simulated cluster, because no Kafka API shows connections");

metrics! {
    // Rates

    /// Records per second that the producers were scheduled to send
    Offered = metric("offered", Rate, Overall, Sender).better(Higher).scopes(&[Writer]).per(Phase)
        .shown(&[Column, Bench]);
    /// Acknowledged records per second
    Throughput = metric("throughput", Rate, Overall, Sender).better(Higher).scopes(&[Topic, Writer]).per(Phase)
        .shown(&[Compare, Key, Sweep, Column, Whatif, Bench, PerScope]);
    /// Acknowledged record values, in MB per second
    Megabytes = metric("mb", Decimal, Sum, Sender).unit(MegabytesPerSecond).better(Higher).scopes(&[Writer])
        .per(Phase);
    /// Records per second that reached a consumer for the first time
    Consumed = metric("consumed", Rate, Overall, Delivery).better(Higher).per(Phase);
    /// The rate of the last ramp step that the cluster kept up with
    Capacity = metric("capacity", Rate, Overall, Ramp).better(Higher).per(Phase)
        .shown(&[Compare, Sweep, Column, Bench]);

    // Latency and lag

    /// The {} produce latency, from the scheduled send time to the acknowledgement, in the worst load and phase
    Produce(statistic: Statistic) = metric("{}", Time, Max, Producer).aliases(&["produce.{}", "produce-{}"])
        .scopes(&[Topic, Writer]).per(Phase).shown(match statistic {
            Quantile(500) => &[Compare, Key, Column, Whatif, Bench],
            Quantile(900) => &[Compare, Bench],
            Quantile(990) => &[Compare, Key, Sweep, Column, Whatif, Bench, PerScope],
            Quantile(999) => &[Compare, Column, Bench],
            _ => &[],
        });
    /// The {} latency from the scheduled send time until every consumer has the record, in the worst load and phase
    EndToEnd(statistic: Statistic) = metric("e2e-{}", Time, Max, Delivery).aliases(&["e2e.{}"])
        .scopes(&[Topic, Reader, Writer]).per(Phase).shown(match statistic {
            Quantile(990) => &[Compare, Key, Sweep, Whatif, Bench, PerScope],
            _ => &[],
        });
    /// The {} round-trip time of an `echo` load, which tests the network without brokers. Reports call it `{}`
    Echo(_: Statistic) = metric("echo-{}", Time, Max, EchoLoad).aliases(&["echo.{}"]).per(Phase);
    /// The p99 latency from the actual send time to the acknowledgement, in the worst load and phase
    ServiceP99 = metric("service-p99", Time, Max, Sender).scopes(&[Writer]).per(Phase);
    /// The p99 delay between a record's scheduled and actual send time, in the worst load and phase
    LateP99 = metric("late-p99", Time, Max, Sender).scopes(&[Writer]).per(Phase);
    /// The p99 latency of Produce requests to the slowest broker, in all phases
    BrokerP99 = metric("broker-p99", Time, Max, Other("Produce requests that get responses"));
    /// The peak consumer lag: acknowledged records that a topic's slowest consumer had not yet processed
    Lag = metric("lag", Count, Max, Consumer).scopes(&[Topic, Reader]).per(Phase)
        .shown(&[Compare, Key, Sweep, Whatif, Bench, PerScope]);
    /// Records per second by which consumer lag kept growing in the second half of the last measured phase with traffic
    LagGrowth = metric("lag-growth", Rate, Sum, TRAFFIC).scopes(&[Topic, Reader]).per(Phase)
        .shown(&[Harm, Whatif, PerScope]);
    /// The time that consumers needed to catch up in the last phase with an `until` condition on lag
    DrainTime = metric("drain-time", Time, Overall, DrainPhase).aliases(&["drain_time"]).per(Phase);

    // The impact of faults

    /// The longest time for which a partition acknowledged no writes after a fault
    Unavailable = metric("outage", Time, Max, Sender).aliases(&["unavailable"]).scopes(&[Topic]).per(Phase)
        .shown(&[Compare, Key, Sweep, Column, Whatif, Bench]);
    /// The percentage of time without an outage of more than 500 ms, averaged over the partitions that were written to
    Availability = metric("availability", Share, Overall, Sender).better(Higher).scopes(&[Topic]).per(Phase);
    /// The longest time from the start of a fault until clients were served as well as before the fault
    Recover = metric("recovered", Time, Max, Sender).aliases(&["recover"]).scopes(&[Program]).per(Fault)
        .shown(&[Compare, Key, Sweep, Whatif, Bench]);
    /// 1 if the run ended before it had recovered from its last fault, otherwise 0
    NotRecovered = metric("not-recovered", Count, Overall, Other("enough records before and after the last fault"))
        .shown(&[Compare, Whatif]);
    /// The largest drop in throughput after a fault, in percent
    Dip = metric("dip", Share, Max, FAULT);
    /// Records whose latency exceeded the highest latency before the faults, for the worst fault
    LateRecords = metric("late-records", Count, Max, FAULT);
    /// The longest time for which a group consumed nothing from a partition that had lag, including the warm-up
    NoProgress = metric("no-progress", Time, Max, ConsumerGroup).scopes(&[Reader]).shown(&[Compare, Whatif]);
    /// The total duration of the group rebalances that began after the first fault
    RebalanceTime = metric("rebalance-time", Time, Sum, Other("a consumer group and a fault")).scopes(&[Reader])
        .shown(&[Compare, Whatif]);
    /// How long a rolling restart took
    RollTime = metric("roll-time", Time, Max, Other("a `roll` fault")).shown(&[Compare, Whatif]);

    // Failed records and requests

    /// Records that failed or got no response
    Errors = metric("errors", Count, Overall, Sender).scopes(&[Topic, Writer]).per(Phase)
        .shown(&[Compare, Sweep, Column, Whatif, Bench, PerScope]);
    /// Acknowledged records that are missing from the logs at the end of the run
    Lost = metric("lost", Count, Overall, Producer).scopes(&[Topic, Writer]).shown(&[Compare, Sweep, Whatif]);
    /// Acknowledged records that retention or DeleteRecords removed before a consumer had read them
    Expired = metric("expired", Count, Sum, Consumer).scopes(&[Topic, Reader]).per(Phase).shown(&[Compare, Whatif]);
    /// Acknowledged records that a consumer will never process, for example after an offset reset or because of
    /// retention. Summed over all groups and phases; compacted records do not count
    Unread = metric("unread", Count, Sum, Delivery).scopes(&[Topic, Reader]).shown(&[Harm, Whatif, PerScope]);
    /// Extra copies of records in the logs at the end of the run, such as those from retries without idempotence
    Duplicated = metric("duplicated", Count, Sum, READ_BACK).scopes(&[Writer]).shown(&[Harm, Whatif, PerScope]);
    /// Error codes, timeouts and failed connections of clients in all phases, even if a retry succeeded
    RequestErrors = metric("request-errors", Count, Overall, REQUESTS);
    /// The total quota throttle time of the most throttled load, in all phases
    Throttled = metric("throttled", Time, Overall, REQUESTS);

    // Groups

    /// How often a consumer left its group because it exceeded `max.poll.interval.ms`
    Evicted = metric("evicted", Count, Sum, AnyGroup).scopes(&[Topic, Reader]).per(Phase)
        .shown(&[Compare, Key, Sweep, Whatif, PerScope]);
    /// How often a consumer received a record that its group had already processed
    Repeated = metric("repeated", Count, Sum, AnyGroup).scopes(&[Topic, Reader]).per(Phase)
        .shown(&[Compare, Key, Sweep, Whatif, PerScope]);
    /// Processed records whose offset commit was more than 5 s overdue when the last phase ended
    Uncommitted = metric("uncommitted", Count, Sum, ConsumerGroup).scopes(&[Topic, Reader])
        .shown(&[Harm, Whatif, PerScope]);
    /// How often a group began a rebalance in the measured phases. The first assignment counts too
    Rebalances = metric("rebalances", Count, Sum, ConsumerGroup).scopes(&[Topic, Reader]).per(Phase).shown(&[PerScope]);
    /// The longest rebalance that began in the measured phases
    LongestRebalance = metric("longest-rebalance", Time, Max, ConsumerGroup).scopes(&[Reader]).per(Phase);
    /// The peak number of members in a consumer group, in all phases
    Consumers = metric("consumers", Count, Max, ConsumerGroup).scopes(&[Reader]);
    /// Record deliveries to share groups, including redeliveries, in all phases
    Deliveries = metric("deliveries", Count, Sum, ShareGroup).better(Higher).scopes(&[Reader]);
    /// Record deliveries to share groups with a delivery count above 1
    Redelivered = metric("redelivered", Count, Sum, ShareGroup).scopes(&[Topic, Reader]).per(Phase)
        .shown(&[Compare, Whatif, PerScope]);
    /// How often a share group accepted a record, in all phases
    Accepted = metric("accepted", Count, Sum, ShareGroup).better(Higher).scopes(&[Reader]);
    /// How often a share group released a record, in all phases
    Released = metric("released", Count, Sum, ShareGroup).scopes(&[Reader]);
    /// How often a share group rejected a record, in all phases
    Rejected = metric("rejected", Count, Sum, ShareGroup).scopes(&[Reader]);
    /// Records that a share group archived before any member had accepted or rejected them
    Archived = metric("archived", Count, Sum, ShareGroup).scopes(&[Topic, Reader]).per(Phase)
        .shown(&[Compare, Whatif, PerScope]);
    /// How often a consumer crashed on a poison record or an out-of-range offset
    Crashes = metric("crashes", Count, Sum, ConsumerGroup).scopes(&[Reader]).shown(&[Compare, Whatif]);
    /// Poison records that consumers sent to a dead-letter topic, in all phases
    DeadLetters = metric("dead-letters", Count, Sum, ConsumerGroup).scopes(&[Reader]).shown(&[Harm]);
    /// Poison records that consumers dropped, in all phases. Records skipped by an offset reset count as `unread`
    Skipped = metric("skipped", Count, Sum, ConsumerGroup).scopes(&[Reader]).shown(&[Harm]);

    // The state of the cluster

    /// How often a broker was fenced
    Fencings = metric("fencings", Count, Overall, ClusterState).shown(&[Compare, Whatif]);
    /// How often a partition's leader changed
    LeaderChanges = metric("leader-changes", Count, Overall, ClusterState).shown(&[Compare, Whatif]);
    /// How often an ISR lost a member
    IsrShrinks = metric("isr-shrinks", Count, Overall, ClusterState).shown(&[Compare, Whatif]);
    /// How often the active controller changed
    Elections = metric("elections", Count, Overall, ClusterState).shown(&[Compare, Whatif]);
    /// The peak number of partitions without a leader
    Leaderless = metric("leaderless", Count, Max, ClusterState).per(Phase);
    /// The peak number of under-replicated partitions. As in Kafka, replicas that a reassignment adds do not count
    UnderReplicated = metric("under-replicated", Count, Max, ClusterState).per(Phase);
    /// The longest time from a fault until no partition was under-replicated. It counts in every phase that it overlaps
    InSyncTime = metric("in-sync-time", Time, Max, Other("a cluster")).per(Phase);
    /// The longest time from an `add_broker`, `drain` or `reassign` fault until all of its partitions had moved
    ReassignmentTime = metric("reassignment-time", Time, Max, Other("a fault that moves replicas")).per(Phase)
        .shown(&[Sweep, Whatif]);
    /// The peak size of a broker's log segments, sampled up to once a second. On real brokers, only the run's topics
    DiskUsage = metric("disk-usage", Size, Max, LOGS_SHOWN).scopes(&[Broker]).per(Phase).shown(&[PerScope]);
    /// The peak number of connections that clients and other nodes had open to a broker, sampled like `disk-usage`
    Connections = metric("connections", Count, Max, CONNECTIONS_SHOWN).scopes(&[Broker]).per(Phase).shown(&[PerScope]);
    /// The peak of a broker's `ProducerIdCount`, in which an id counts once for each replica, sampled like `disk-usage`
    ProducerIds = metric("producer-ids", Count, Max, PRODUCERS_SHOWN).scopes(&[Broker]).per(Phase).shown(&[PerScope]);
    /// The peak share of a broker's cores that were busy between two samples of `disk-usage`
    CpuUtilization = metric("cpu-utilization", Share, Max, COSTS).scopes(&[Broker]).per(Phase).shown(&[PerScope]);
    /// The peak share of the time between two samples in which a broker's disk was reading or writing
    DiskUtilization = metric("disk-utilization", Share, Max, COSTS).scopes(&[Broker]).per(Phase).shown(&[PerScope]);
    /// The peak share of the bandwidth of a broker's NIC that was used between two samples, in the busier direction
    NetworkUtilization = metric("network-utilization", Share, Max, COSTS).scopes(&[Broker]).per(Phase)
        .shown(&[PerScope]);
    /// Keys that were written to more than one partition after `add_partitions`, so that their order is lost
    MovedKeys = metric("moved-keys", Count, Sum, Other("an `add_partitions` fault, or keys and an SLO"));

    // Resources

    /// Fsyncs per acknowledged record
    Syncs = metric("syncs", Decimal, Overall, SIMULATION).shown(&[Compare, Cost]);
    /// Requests sent by all hosts per acknowledged record
    Requests = metric("requests", Decimal, Overall, SIMULATION).shown(&[Compare, Cost]);
    /// Bytes on the network per acknowledged record
    NetworkBytes = metric("network-bytes", Decimal, Overall, SIMULATION).unit(BytesPerRecord).shown(&[Compare, Cost]);
    /// Cross-rack traffic in GB per month, extrapolated from the measured phases
    CrossRackGb = metric("cross-rack-gb", Decimal, Overall, Other("a simulated run with hosts in two racks or more"))
        .unit(GigabytesPerMonth).scopes(&[Traffic]).shown(&[Compare, Cost, PerScope]);
    /// The monthly cost of cross-rack traffic, at the price that the scenario sets
    CrossRackCost = metric("cross-rack-cost", Decimal, Overall, Other("a simulated run with a price between racks"))
        .unit(CostPerMonth).shown(&[Compare, Cost]);
    /// Bytes written to files per acknowledged record
    DiskBytes = metric("disk-bytes", Decimal, Overall, SIMULATION).unit(BytesPerRecord).shown(&[Compare]);
    /// Simulator events per acknowledged record
    Events = metric("events", Decimal, Overall, SIMULATION).shown(&[Compare]);
    /// The utilization of the busiest CPU, disk, NIC or task of any host, in the worst phase
    Busiest = metric("busiest", Share, Max, COSTS).per(Phase);
    /// CPU time of all nodes per acknowledged record
    Cpu = metric("cpu", Time, Overall, CPU_TIME).shown(&[Compare, Cost, Bench]);
    /// CPU time of all clients per acknowledged record
    ClientCpu = metric("client-cpu", Time, Overall, CPU_TIME).shown(&[Compare, Bench]);
    /// The mean duration of an fsync, including its time in the disk queue
    SyncTime = metric("sync-time", Time, Overall, Other("a simulated fsync in a measured phase")).shown(&[Compare]);
    /// The mean CPU time that a node spends on one operation of the kind `{}`
    Service(_: Work) = metric("service-{}", Time, Overall, Other("hardware with CPU costs, and nodes doing this work"))
        .shown(&[Compare]);
}
