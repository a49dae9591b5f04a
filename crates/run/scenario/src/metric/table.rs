//! The metric table. Reports list metrics in the order of its rows.

use runtime::Work;

use super::spec::Statistic::Quantile;
use super::spec::{Aggregation::*, Better::*, Need::*, Period::*, Quantity::*, ScopeKind::*, View::*};
use super::spec::{Need, Spec, Statistic, metric};

/// Makes a variant of [`Metric`] for each row. The row's comment is the metric's help text.
macro_rules! metrics {
    ($($(#[doc = $help:literal])+ $variant:ident $(($binding:tt: $parameter:ty))? = $spec:expr;)+) => {
        /// A number that a run measures.
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        #[non_exhaustive]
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

metrics! {
    // Rates

    /// Records a second that were to be sent
    Offered = metric("offered", Rate, Overall, Sender).better(Higher).scopes(&[Writer]).per(Phase)
        .shown(&[Column, Bench]);
    /// Records a second that were acknowledged
    Throughput = metric("throughput", Rate, Overall, Sender).better(Higher).scopes(&[Topic, Writer]).per(Phase)
        .shown(&[Compare, Key, Sweep, Column, Whatif, Bench, PerScope]);
    /// Millions of value bytes a second that were acknowledged
    Megabytes = metric("mb", Decimal, Sum, Sender).better(Higher).scopes(&[Writer]).per(Phase);
    /// Records a second that reached a consumer for the first time
    Consumed = metric("consumed", Rate, Overall, Delivery).better(Higher).per(Phase);
    /// The last step of the ramp that was not saturated
    Capacity = metric("capacity", Rate, Overall, Ramp).better(Higher).per(Phase)
        .shown(&[Compare, Sweep, Column, Bench]);

    // Latency and lag

    /// The {} of the time from the intended send to the acknowledgement, of the worst load and phase
    Produce(statistic: Statistic) = metric("{}", Time, Max, Producer).aliases(&["produce.{}", "produce-{}"])
        .scopes(&[Topic, Writer]).per(Phase).shown(match statistic {
            Quantile(500) => &[Compare, Key, Column, Whatif, Bench],
            Quantile(900) => &[Compare, Bench],
            Quantile(990) => &[Compare, Key, Sweep, Column, Whatif, Bench, PerScope],
            Quantile(999) => &[Compare, Column, Bench],
            _ => &[],
        });
    /// The {} of the time from the intended send until every consumer has the record, of the worst load and phase
    EndToEnd(statistic: Statistic) = metric("e2e-{}", Time, Max, Delivery).aliases(&["e2e.{}"])
        .scopes(&[Topic, Reader, Writer]).per(Phase).shown(match statistic {
            Quantile(990) => &[Compare, Key, Sweep, Whatif, Bench, PerScope],
            _ => &[],
        });
    /// The {} of the time from the intended send of an echo to its return. Reports call it `{}`
    Echo(_: Statistic) = metric("echo-{}", Time, Max, EchoLoad).aliases(&["echo.{}"]).per(Phase);
    /// The p99 of the time from the actual send to the acknowledgement, of the worst load and phase
    ServiceP99 = metric("service-p99", Time, Max, Sender).scopes(&[Writer]).per(Phase);
    /// The p99 of the time from the intended to the actual send, of the worst load and phase
    LateP99 = metric("late-p99", Time, Max, Sender).scopes(&[Writer]).per(Phase);
    /// The p99 of the Produce requests to the slowest broker, in all phases
    BrokerP99 = metric("broker-p99", Time, Max, Other("Produce requests that get responses"));
    /// The most records of a topic that its slowest reader had still to read
    Lag = metric("lag", Count, Max, Consumer).scopes(&[Topic, Reader]).per(Phase)
        .shown(&[Compare, Key, Sweep, Whatif, Bench, PerScope]);
    /// How long the last phase with `until` took
    DrainTime = metric("drain-time", Time, Overall, DrainPhase).aliases(&["drain_time"]).per(Phase);

    // The impact of faults

    /// The longest time in which a partition acknowledged nothing after a fault
    Unavailable = metric("outage", Time, Max, Sender).aliases(&["unavailable"]).scopes(&[Topic]).per(Phase)
        .shown(&[Compare, Key, Sweep, Column, Whatif, Bench]);
    /// The share of the time without an outage of more than 500 ms, as the mean of the partitions that were written to
    Availability = metric("availability", Share, Overall, Sender).better(Higher).scopes(&[Topic]).per(Phase);
    /// The longest time from a fault until clients were served as before
    Recover = metric("recovered", Time, Max, Sender).aliases(&["recover"]).scopes(&[Program]).per(Fault)
        .shown(&[Compare, Key, Sweep, Whatif, Bench]);
    /// 1 for a run in which no recovery from the last fault was seen, and else 0
    NotRecovered = metric("not-recovered", Count, Overall, Other("enough records before and after the last fault"))
        .shown(&[Compare, Whatif]);
    /// The worst fall in throughput after a fault
    Dip = metric("dip", Share, Max, FAULT);
    /// The most records that one fault made slower than every record before it
    LateRecords = metric("late-records", Count, Max, FAULT);
    /// The longest time in which records of a partition waited and a group read none, including the warm-up
    NoProgress = metric("no-progress", Time, Max, ConsumerGroup).scopes(&[Reader]).shown(&[Compare, Whatif]);
    /// The time of all rebalances of groups that began after the first fault
    RebalanceTime = metric("rebalance-time", Time, Sum, Other("a consumer group and a fault")).scopes(&[Reader])
        .shown(&[Compare, Whatif]);
    /// How long a rolling restart took
    RollTime = metric("roll-time", Time, Max, Other("a `roll` fault")).shown(&[Compare, Whatif]);

    // Failed records and requests

    /// Records that failed or got no response
    Errors = metric("errors", Count, Overall, Sender).scopes(&[Topic, Writer]).per(Phase)
        .shown(&[Compare, Sweep, Column, Whatif, Bench, PerScope]);
    /// Acknowledged records that are gone at the end
    Lost = metric("lost", Count, Overall, Producer).scopes(&[Topic, Writer]).shown(&[Compare, Sweep, Whatif]);
    /// Acknowledged records that were deleted before a consumer had read them
    Expired = metric("expired", Count, Sum, Consumer).scopes(&[Topic, Reader]).per(Phase).shown(&[Compare, Whatif]);
    /// Error codes, timeouts and failed connections of clients in all phases, even if a retry succeeded
    RequestErrors = metric("request-errors", Count, Overall, REQUESTS);
    /// The longest total time for which responses told one load to wait for a quota, in all phases
    Throttled = metric("throttled", Time, Overall, REQUESTS);

    // Groups

    /// How often a member left its group because a poll took too long
    Evicted = metric("evicted", Count, Sum, AnyGroup).scopes(&[Topic, Reader]).per(Phase)
        .shown(&[Compare, Key, Sweep, Whatif, PerScope]);
    /// How often a member got a record that its group had read before
    Repeated = metric("repeated", Count, Sum, AnyGroup).scopes(&[Topic, Reader]).per(Phase)
        .shown(&[Compare, Key, Sweep, Whatif, PerScope]);
    /// How often a group began a rebalance in the measured phases. The first assignment counts too
    Rebalances = metric("rebalances", Count, Sum, ConsumerGroup).scopes(&[Topic, Reader]).per(Phase).shown(&[PerScope]);
    /// The longest rebalance that began in the measured phases
    LongestRebalance = metric("longest-rebalance", Time, Max, ConsumerGroup).scopes(&[Reader]).per(Phase);
    /// The most members that a consumer group had, in all phases
    Consumers = metric("consumers", Count, Max, ConsumerGroup).scopes(&[Reader]);
    /// How often a share group got a record, in all phases
    Deliveries = metric("deliveries", Count, Sum, ShareGroup).better(Higher).scopes(&[Reader]);
    /// How often a share group got a record with a delivery count above 1
    Redelivered = metric("redelivered", Count, Sum, ShareGroup).scopes(&[Topic, Reader]).per(Phase)
        .shown(&[Compare, Whatif, PerScope]);
    /// How often a share group accepted a record, in all phases
    Accepted = metric("accepted", Count, Sum, ShareGroup).better(Higher).scopes(&[Reader]);
    /// How often a share group released a record, in all phases
    Released = metric("released", Count, Sum, ShareGroup).scopes(&[Reader]);
    /// How often a share group rejected a record, in all phases
    Rejected = metric("rejected", Count, Sum, ShareGroup).scopes(&[Reader]);
    /// Records that a share group gave up although no member had finished them
    Archived = metric("archived", Count, Sum, ShareGroup).scopes(&[Topic, Reader]).per(Phase)
        .shown(&[Compare, Whatif, PerScope]);
    /// How often a member crashed at a record, or at a position that is out of range
    Crashes = metric("crashes", Count, Sum, ConsumerGroup).scopes(&[Reader]).shown(&[Compare, Whatif]);
    /// Failing records that members sent to a dead letter topic, in all phases
    DeadLetters = metric("dead-letters", Count, Sum, ConsumerGroup).scopes(&[Reader]);
    /// Failing records that members gave up without a dead letter, in all phases
    Skipped = metric("skipped", Count, Sum, ConsumerGroup).scopes(&[Reader]);

    // The state of the cluster

    /// How often a broker was fenced
    Fencings = metric("fencings", Count, Overall, ClusterState).shown(&[Compare, Whatif]);
    /// How often a partition got another leader
    LeaderChanges = metric("leader-changes", Count, Overall, ClusterState).shown(&[Compare, Whatif]);
    /// How often an ISR lost a member
    IsrShrinks = metric("isr-shrinks", Count, Overall, ClusterState).shown(&[Compare, Whatif]);
    /// How often the active controller changed
    Elections = metric("elections", Count, Overall, ClusterState).shown(&[Compare, Whatif]);
    /// The most partitions without a leader at one time
    Leaderless = metric("leaderless", Count, Max, ClusterState).per(Phase);
    /// The most under-replicated partitions at one time
    UnderReplicated = metric("under-replicated", Count, Max, ClusterState).per(Phase);

    // Resources

    /// Fsyncs for each acknowledged record
    Syncs = metric("syncs", Decimal, Overall, SIMULATION).shown(&[Compare, Cost]);
    /// Requests of all hosts for each acknowledged record
    Requests = metric("requests", Decimal, Overall, SIMULATION).shown(&[Compare, Cost]);
    /// Bytes on the network for each acknowledged record
    NetworkBytes = metric("network-bytes", Decimal, Overall, SIMULATION).shown(&[Compare, Cost]);
    /// GB between racks in a month, at the rate of the measured phases
    CrossRackGb = metric("cross-rack-gb", Decimal, Overall, Other("a simulated run with hosts in two racks or more"))
        .scopes(&[Traffic]).shown(&[Compare, Cost, PerScope]);
    /// What the bytes between racks cost in a month, at the price of the scenario
    CrossRackCost = metric("cross-rack-cost", Decimal, Overall, Other("a simulated run with a price between racks"))
        .shown(&[Compare, Cost]);
    /// Bytes written to files for each acknowledged record
    DiskBytes = metric("disk-bytes", Decimal, Overall, SIMULATION).shown(&[Compare]);
    /// Events of the simulated world for each acknowledged record
    Events = metric("events", Decimal, Overall, SIMULATION).shown(&[Compare]);
    /// The utilization of the busiest CPU, disk, NIC or task of any host, in the worst phase
    Busiest = metric("busiest", Share, Max, Other("simulated hardware with costs")).per(Phase);
    /// CPU time of all nodes for each acknowledged record
    Cpu = metric("cpu", Time, Overall, CPU_TIME).shown(&[Compare, Cost, Bench]);
    /// CPU time of all clients for each acknowledged record
    ClientCpu = metric("client-cpu", Time, Overall, CPU_TIME).shown(&[Compare, Bench]);
    /// The mean time of an fsync, with its wait
    SyncTime = metric("sync-time", Time, Overall, Other("a simulated fsync in a measured phase")).shown(&[Compare]);
    /// The mean CPU time of a node for the work `{}`
    Service(_: Work) = metric("service-{}", Time, Overall, Other("hardware with CPU costs, and nodes doing this work"))
        .shown(&[Compare]);
}
