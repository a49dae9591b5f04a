//! What the user's programs did in a run, and what the program checks found about each of them.

use serde::{Deserialize, Serialize};

/// One program of the user.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct ProgramRow {
    pub name: String,
    pub hosts: Vec<String>,
    pub activity: Activity,
    /// The checks that the program passed, each with its slug and the number of checked items.
    pub held: Vec<(String, u64)>,
    /// The slugs of the checks that the program violated.
    pub broken: Vec<String>,
    /// Counts of events that are not violations but are worth knowing, such as duplicates under `at-least-once`.
    pub counts: Vec<(String, u64)>,
    /// Risks that did no harm in this run, and harm that is not the program's fault.
    pub warnings: Vec<String>,
    /// What could not be checked, and what the user can change so that it is checked.
    pub unjudged: Vec<String>,
    /// The fault cases that were started against the program, in order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cases: Vec<CaseRow>,
    /// The input records that the program lost, duplicated or reordered: the first thousand for each check.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub affected: Vec<AffectedInput>,
    /// Whether the program only serves the test, as a supporting program or a command that lists rows does.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_auxiliary: bool,
}

/// An input for which a guarantee was violated.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct AffectedInput {
    /// The slug of the violated check.
    pub check: String,
    pub input: String,
    pub timeline: Vec<String>,
}

/// How other runs on the same machine may have made a run with programs inconclusive.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Contention {
    /// A program could not listen on its port.
    PortInUse,
    /// The cluster could not keep pace with the wall clock.
    BusyMachine,
}

/// One fault case: a single fault that is injected to see how a program handles it.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct CaseRow {
    pub name: String,
    pub start_ns: u64,
    pub end: CaseEnd,
    /// Why the case had no effect, if it had none.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub why: String,
}

/// How a fault case has ended. Whether the case did harm is decided separately, by the checks.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CaseEnd {
    /// The run ended before the case did.
    #[default]
    CutShort,
    /// The case does not apply to the program, or the request that the case waited for never came.
    NoEffect,
    Recovered,
    /// The program stopped working after a non-retriable error, and worked again after a restart.
    Restarted,
    /// The program did not resume its work in time, so no further case was started.
    NotRecovered,
}

impl CaseEnd {
    pub const fn had_effect(self) -> bool {
        !matches!(self, Self::CutShort | Self::NoEffect)
    }
}

/// A summary of the requests that a program has sent to the cluster.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Activity {
    pub requests: u64,
    pub first_request_ns: Option<u64>,
    /// One row for each topic and each combination of producer settings with which the topic was written.
    pub writes: Vec<TopicWritten>,
    pub reads: Vec<TopicRead>,
    pub groups: Vec<GroupUsed>,
    /// The program's transactional ids. The most recently used id comes last.
    pub transactional_ids: Vec<String>,
    /// The topics that the program created with CreateTopics.
    pub created: Vec<String>,
    /// The topics that the program requested by name, but that never existed.
    pub missing: Vec<String>,
    /// The program's processes that exited without being stopped.
    pub exits: Vec<ProcessExit>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub apis: Vec<ApiUsed>,
    /// The topics that the program wrote, read or created.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub topics: Vec<TopicUsed>,
    /// Whether the program used a fetch session (KIP-227).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_fetch_session: bool,
    /// The usual time between two commits that move an offset.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit_interval_ms: Option<u64>,
    /// When a commit last moved an offset.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_commit_ns: Option<u64>,
    /// The sum of the program's highest committed offset in each partition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub committed: Option<u64>,
    /// How the program's output records were seen to relate to its input records, if the scenario does not declare
    /// that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub copies: Option<CopiesSeen>,
}

impl Activity {
    /// Whether the program ends by itself with the code 0.
    pub fn is_job(&self) -> bool {
        !self.exits.is_empty() && self.exits.iter().all(|exit| exit.is_success)
    }
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct ApiUsed {
    pub api: String,
    /// The highest version that the program used.
    pub version: i16,
    /// Whether a process kept sending this request after its startup.
    pub is_repeated: bool,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct TopicUsed {
    pub topic: String,
    pub partitions: u32,
    pub replicas: u32,
    pub is_compacted: bool,
}

/// The observed relation between a program's input and output topics, as values for the scenario keys `copies` and
/// `filters`.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct CopiesSeen {
    pub from: String,
    pub to: String,
    /// The output topics other than `to`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub also_to: Vec<String>,
    pub in_input: String,
    pub in_output: String,
    pub filters: bool,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct ProcessExit {
    pub at_ns: u64,
    pub host: String,
    /// How the process ended, such as `exited with code 1`.
    pub how: String,
    pub is_success: bool,
    /// The last lines of the process's output.
    pub last_lines: String,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct TopicWritten {
    pub topic: String,
    /// In ascending order.
    pub partitions: Vec<i32>,
    /// 0, 1, or -1 for all.
    pub acks: i16,
    pub is_idempotent: bool,
    pub is_transactional: bool,
    /// The number of records that were sent, including retries.
    pub records: u64,
    /// The number of records whose acknowledgement arrived. `None` if that was not counted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub acked: Option<u64>,
    /// The number of records in committed transactions. `None` without transactions, or if the cluster lost any of the
    /// records.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub committed: Option<u64>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct TopicRead {
    pub topic: String,
    /// In ascending order.
    pub partitions: Vec<i32>,
    /// Whether every Fetch asked for committed records only.
    pub is_read_committed: bool,
    /// The number of fetched records. A record that was fetched twice counts twice.
    pub records: u64,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct GroupUsed {
    pub name: String,
    pub protocol: GroupProtocol,
    /// Whether members have a `group.instance.id`.
    pub is_static: bool,
    /// The session timeout, or 0 for a group without members.
    pub session_ms: u64,
    pub commits: Commits,
    /// The topics that the group subscribed to, was assigned, or committed offsets for.
    pub topics: Vec<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum GroupProtocol {
    /// No member joins: the program chooses its partitions.
    #[default]
    Manual,
    Classic,
    /// The consumer rebalance protocol of KIP-848.
    Consumer,
    /// A classic group that assigns something other than partitions, like the workers of Kafka Connect.
    Other,
    /// A share group (KIP-932).
    Share,
}

/// How a group commits offsets.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Commits {
    #[default]
    Never,
    /// With OffsetCommit.
    Directly,
    /// With TxnOffsetCommit.
    InTransactions,
    /// A share group acknowledges single records.
    Acknowledgements,
}
