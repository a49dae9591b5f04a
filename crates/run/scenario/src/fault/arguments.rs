//! The argument types of the faults that belong to no family in `families`.

use std::collections::BTreeMap;

use config::inheritance;
use config::release::Release;
use protocol::ErrorCode;

use crate::fault::message::MessageTerm;
use crate::model::security::Right;
use crate::syntax::diagnostic::Spanned;
use crate::syntax::term::{LinkTerm, NodeTerm};

/// What happens to the log directories of a broker. The keys `dir` and `of` say to which.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum DirectoryFault {
    /// Every read and write in one directory fails. What was written before is kept.
    Fail(Spanned<NodeTerm>),
    /// An administrator moves replicas to other directories of their broker.
    Move(Spanned<NodeTerm>),
    /// An operator restarts the node with a mistake, and restarts it with the former disks when the fault ends.
    BadStart(Spanned<NodeTerm>, Mistake),
}

/// What is wrong with the directory `dir` of a bad start, or else with all directories of the node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Mistake {
    /// The node finds an empty mount point.
    Unmounted,
    /// The directory is not in `log.dirs`.
    Dropped,
    /// Nothing at first: the backup that is taken then is restored when the fault ends.
    OldCopy,
    ReadOnly,
    /// It has the `node.id` of another node: disks were swapped, or the id was changed.
    OtherNode,
    OtherCluster,
    /// The folders of partitions are gone, but the checkpoints still list them.
    Removed,
    /// All files except `meta.properties` are gone, so the empty directory has its former id.
    Emptied,
}

impl Mistake {
    pub(crate) const WORDS: &[(&str, Self)] = &[
        ("unmounted", Self::Unmounted),
        ("dropped", Self::Dropped),
        ("old_copy", Self::OldCopy),
        ("read_only", Self::ReadOnly),
        ("other_node", Self::OtherNode),
        ("other_cluster", Self::OtherCluster),
        ("removed", Self::Removed),
        ("emptied", Self::Emptied),
    ];

    pub fn word(self) -> &'static str {
        Self::WORDS.iter().find(|(_, mistake)| *mistake == self).expect("every mistake has a word").0
    }

    /// Whether a process finds other logs than its predecessor has left.
    pub const fn changes_data(self) -> bool {
        matches!(self, Self::Unmounted | Self::Dropped | Self::OldCopy | Self::Removed | Self::Emptied)
    }

    /// Whether it also changes the metadata log, if that is in the directory.
    pub const fn changes_metadata_log(self) -> bool {
        self.changes_data() && !matches!(self, Self::Removed)
    }

    /// Whether a node refuses to start with it.
    pub const fn is_refused(self) -> bool {
        matches!(self, Self::OtherNode | Self::OtherCluster)
    }
}

/// The changes of several hosts are asked for at the same time.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct VoterFault {
    pub order: VoterOrder,
    pub hosts: Vec<Spanned<NodeTerm>>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum VoterOrder {
    /// The controller becomes a voter, after a former directory of it is removed.
    Add,
    Remove,
    /// The controller loses its disk, and is added with an empty one.
    Replace,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SecurityFault {
    /// Peers refuse the certificates of these hosts in new handshakes.
    ExpireCertificate(Vec<Spanned<NodeTerm>>),
    /// The cluster has another password for this user than its clients.
    ChangePassword(Spanned<String>),
    /// An ACL denies this.
    Revoke(Spanned<Right>),
}

impl SecurityFault {
    /// The user or the right.
    pub fn subject(&self) -> Option<String> {
        match self {
            Self::ExpireCertificate(_) => None,
            Self::ChangePassword(user) => Some(user.value.clone()),
            Self::Revoke(right) => Some(right.value.to_string()),
        }
    }
}

/// `force_error`: requests get an error, and have no effect on their broker.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ForcedError {
    pub requests: MessageTerm,
    pub code: ErrorCode,
    /// How many requests get it; `None` for all, as long as the fault lasts.
    pub times: Option<u64>,
}

/// The feature of eligible leader replicas (KIP-966).
pub const ELR_FEATURE: &str = "eligible.leader.replicas.version";

/// A feature and its new level.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Upgrade {
    pub feature: &'static str,
    pub level: i16,
}

impl Upgrade {
    /// The upgrade of a feature to its highest level; `None` if the brokers do not know the feature.
    pub(crate) fn highest(name: &str) -> Option<Self> {
        let known = Release::current().features.into_iter().find(|known| known.name == name)?;
        Some(Self { feature: known.name, level: known.max })
    }
}

/// In the place of a host: the default of all brokers.
pub(super) const ALL_BROKERS: &str = "default";

/// `alter_config` of brokers: sets properties, and deletes these values at the end.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BrokerConfig {
    /// The host of the broker; `None` for the default of all brokers.
    pub host: Spanned<Option<String>>,
    pub config: BTreeMap<String, String>,
}

impl BrokerConfig {
    /// What is changed, in the form of a scenario.
    pub fn subject(&self) -> String {
        format!("broker({})", self.host.value.as_deref().unwrap_or(ALL_BROKERS))
    }

    /// The values that topics inherit for this key.
    pub fn inherited(&self, key: &str) -> Option<&String> {
        self.config.get(*inheritance::sources(key).first()?)
    }
}

/// `add_broker`, `drain`, or `reassign` with a destination or a throttle.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Reassignment {
    pub goal: ReassignmentGoal,
    /// Bytes per second, for each real broker and direction.
    pub throttle: Option<u64>,
    /// In ns.
    pub cancel_after: Option<u64>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ReassignmentGoal {
    /// The brokers start. With `rebalance` they get their share of the replicas.
    Add { brokers: Vec<Spanned<NodeTerm>>, rebalance: bool },
    /// All replicas leave the brokers.
    Drain { brokers: Vec<Spanned<NodeTerm>> },
    /// A topic, or one of its partitions, moves to the brokers `to`. If `to` is empty, any broker will do.
    Topic { topic: Spanned<String>, partition: Option<i32>, to: Vec<Spanned<NodeTerm>>, replicas: Option<u32> },
}

impl Reassignment {
    /// Drains these brokers without a throttle.
    pub fn drain(hosts: impl Iterator<Item = String>) -> Self {
        let brokers = hosts.map(|host| Spanned::new(NodeTerm::Host(host), 0..0)).collect();
        Self { goal: ReassignmentGoal::Drain { brokers }, throttle: None, cancel_after: None }
    }

    /// The topic or partition that moves.
    pub(crate) fn subject(&self) -> Option<String> {
        let ReassignmentGoal::Topic { topic, partition, .. } = &self.goal else { return None };
        Some(partition.map_or(topic.value.clone(), |partition| format!("{}/{partition}", topic.value)))
    }
}

/// What `heal` ends.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Heal {
    /// Everything.
    All,
    /// The fault with this label.
    Label(Spanned<String>),
    /// Every fault of a link that cuts it or makes it worse.
    Link(Spanned<LinkTerm>),
}
