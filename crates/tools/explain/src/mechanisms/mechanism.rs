//! Lists the kinds of mechanisms, such as a leader failover, through which a fault or a workload harms clients.

use report::MechanismRow;

/// Defines the enum `Kind` from lines of the form `Variant = "id in JSON", "name in reports";`.
macro_rules! kinds {
    ($($variant:ident = $id:expr, $name:literal;)*) => {
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
        pub(super) enum Kind {
            $($variant,)*
        }

        impl Kind {
            /// The identifier in JSON output. It never changes.
            const fn id(self) -> &'static str {
                match self {
                    $(Self::$variant => $id,)*
                }
            }

            const fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                }
            }
        }
    };
}

kinds! {
    LostQuorum = "lost-quorum", "lost controller quorum";
    NoLeader = "no-leader", "no eligible leader";
    Failover = "failover", "leader failover";
    SlowLeader = "slow-leader", "degraded leader";
    TooFewReplicas = "min-isr", "too few in-sync replicas";
    IsrWait = "isr-wait", "wait for the ISR";
    StaleLeader = "stale-leader", "request to a former leader";
    ClientLink = "client-link", "bad path to the leader";
    SocketBuffer = "socket-buffer", "full socket buffer";
    ClientDown = "client-down", "stopped client";
    GroupCoordinator = "group-coordinator", "no group coordinator";
    TransactionCoordinator = "transaction-coordinator", "no transaction coordinator";
    ShareCoordinator = "share-coordinator", "no share coordinator";
    MissingTopic = "missing-topic", "missing topic";
    StaleMetadata = "stale-metadata", "stale metadata";
    Quota = "quota", "quota";
    Retries = "retries", "retried errors";
    Batching = "batching", "batching";
    Saturation = "saturation", "saturation";
    BusyBroker = "busy-broker", "busy broker";
    ReplicationTraffic = "replication-traffic", "replication traffic";
    BacklogRead = "backlog-read", "backlog read";
    OfferedRate = "offered-rate", "offered rate";
    SteadyState = "steady-state", "slower steady state";
    NoConsumer = "no-consumer", "no consumer";
    OpenTransaction = "open-transaction", "open transaction";
    CrashLoop = "crash-loop", "crash loop";
    Evictions = "evictions", "evictions";
    SilentMember = "silent-member", "unresponsive member";
    Rebalance = "rebalance", "rebalance";
    RecordLock = "record-lock", "redelivery";
    HotPartition = "hot-partition", "hot partition";
    SlowRecord = "slow-record", "head-of-line blocking";
    Processing = "processing", "consumer backlog";
    FullBuffer = "full-buffer", "full producer buffer";
    FullDisk = "full-disk", "full disk";
    Rejection = "rejection", "rejected records";
    DeliveryTimeout = "delivery-timeout", "abandoned records";
    ClientChurn = "client-churn", "client churn";
    UncleanElection = "unclean-election", "unclean leader election";
    LostLog = "lost-log", "leader without its data";
    WeakAcks = "weak-acks", "unreplicated writes";
    Retention = "retention", "deleted before consumption";
    LostOffsets = "lost-offsets", "lost offsets";
    OffsetReset = "offset-reset", "offset reset";
    EarlyCommit = "early-commit", "commit before processing";
    LateCommit = "late-commit", "uncommitted work";
    DeliveryLimit = "delivery-limit", "delivery limit";
    MovedKeys = "moved-keys", "repartitioning";
    Unknown = MechanismRow::UNKNOWN, "cause unknown";
}

/// A behaviour of Kafka that harmed clients in a run, such as waiting for a failed follower that is still in the ISR.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Mechanism {
    pub(super) kind: Kind,
    /// The sentence that says what was observed, with the names of hosts and partitions.
    pub(super) detail: String,
    /// The settings that govern the mechanism, each as `key` or `key=value`. The most important setting comes first.
    pub(super) settings: Vec<String>,
}

impl Mechanism {
    pub(super) const fn new(kind: Kind, detail: String) -> Self {
        Self { kind, detail, settings: Vec::new() }
    }

    pub(super) fn with_setting(mut self, setting: impl Into<String>) -> Self {
        self.settings.push(setting.into());
        self
    }

    pub(crate) const fn name(&self) -> &'static str {
        self.kind.name()
    }

    /// The key of the most important setting.
    pub(crate) fn main_setting_key(&self) -> Option<&str> {
        self.settings.first()?.split('=').next()
    }

    /// The name with the most important setting, for example "wait for the ISR (`replica.lag.time.max.ms=30000`)".
    pub fn label(&self) -> String {
        format!("{}{}", self.kind.name(), in_parentheses(&self.settings[..self.settings.len().min(1)]))
    }

    /// The name, what was observed, and all settings.
    pub fn sentence(&self) -> String {
        format!("{}: {}{}", self.kind.name(), self.detail, in_parentheses(&self.settings))
    }

    /// Whether a consumer group lacked its coordinator, or its members were evicted.
    pub const fn is_group_problem(&self) -> bool {
        matches!(self.kind, Kind::GroupCoordinator | Kind::Evictions)
    }

    /// Converts the mechanism to the form in which a run's result stores it.
    pub fn row(&self) -> MechanismRow {
        MechanismRow::new(self.kind.id(), self.settings.clone(), self.sentence())
    }
}

fn in_parentheses(settings: &[String]) -> String {
    if settings.is_empty() { String::new() } else { format!(" (`{}`)", settings.join("`, `")) }
}
