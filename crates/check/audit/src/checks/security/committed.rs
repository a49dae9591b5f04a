//! Every version of the committed ACLs, quotas, users, topic ids and properties of groups.

use std::fmt;
use std::ops::Range;

use collections::SortedMap;
use protocol::messages::AccessControlEntryRecord as Acl;
use protocol::{Bytes, MetadataRecord as Record, Offset, Str, Uuid};

/// The number of batches that have changed them.
pub type Version = usize;

/// A user, a client id, or both.
pub type Account = (Option<Str>, Option<Str>);

/// A part of a quota's entity: it is missing, the default, or a name.
type Part = Option<Option<Str>>;

/// A kind of quota, and the entity that has it.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct QuotaKey {
    name: Str,
    user: Part,
    client_id: Part,
}

/// The numbers are those of Kafka's records.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Operation {
    All = 2,
    Read,
    Write,
    Create,
    Delete,
    Alter,
    Describe,
    ClusterAction,
    DescribeConfigs,
    AlterConfigs,
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::All => "ALL",
            Self::Read => "READ",
            Self::Write => "WRITE",
            Self::Create => "CREATE",
            Self::Delete => "DELETE",
            Self::Alter => "ALTER",
            Self::Describe => "DESCRIBE",
            Self::ClusterAction => "CLUSTER_ACTION",
            Self::DescribeConfigs => "DESCRIBE_CONFIGS",
            Self::AlterConfigs => "ALTER_CONFIGS",
        })
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Resource<'a> {
    Topic(&'a str),
    TopicId(Uuid),
    Group(&'a str),
    Cluster,
    TransactionalId(&'a str),
}

impl fmt::Display for Resource<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Topic(name) => write!(f, "the topic {name}"),
            Self::TopicId(id) => write!(f, "the topic with the id {id}"),
            Self::Group(name) => write!(f, "the group {name}"),
            Self::Cluster => f.write_str("the cluster"),
            Self::TransactionalId(name) => write!(f, "the transactional id {name}"),
        }
    }
}

const PREFIXED: i8 = 4;
const DENY: i8 = 2;
/// The type of a resource with properties.
const OF_GROUP: i8 = 32;

/// Each value by the version from which on it holds.
type Values<T> = SortedMap<Version, Option<T>>;

fn at<T>(values: Option<&Values<T>>, version: Version) -> Option<&T> {
    values?.range(..=version).next_back()?.1.as_ref()
}

#[derive(Default)]
pub struct Committed {
    /// The offset behind the last batch that any node has applied.
    next: i64,
    /// The last offset of each batch that has made a version.
    changes: Vec<Offset>,
    /// By the name of the resource: the ids of its ACLs.
    named: SortedMap<Str, Values<Vec<Uuid>>>,
    acls: SortedMap<Uuid, Acl>,
    /// By key, user and client id.
    quotas: SortedMap<QuotaKey, Values<f64>>,
    /// By user and mechanism.
    salts: SortedMap<(Str, i8), Values<Bytes>>,
    /// By group and name.
    group_properties: SortedMap<(Str, Str), Values<Str>>,
    /// The name of each topic, and the versions that have it.
    topics: SortedMap<Uuid, (Str, Range<Version>)>,
}

impl Committed {
    /// Takes a batch, unless it is known. Returns the version with it.
    pub fn apply(&mut self, last: Offset, records: &[Bytes]) -> Version {
        if last.0 >= self.next {
            self.next = last.0 + 1;
            let mut has_changed = false;
            for (record, _) in records.iter().filter_map(|value| Record::decode_framed(value.clone()).ok()) {
                has_changed |= self.change(record);
            }
            if has_changed {
                self.changes.push(last);
            }
        }
        self.changes.partition_point(|change| *change <= last)
    }

    /// Returns whether the record is about these things.
    fn change(&mut self, record: Record) -> bool {
        let version = self.newest() + 1;
        match record {
            Record::AccessControlEntry(acl) => {
                self.next_acls(acl.resource_name.clone()).push(acl.id);
                self.acls.insert(acl.id, acl);
            }
            Record::RemoveAccessControlEntry(it) => {
                let Some(acl) = self.acls.get(&it.id) else { return false };
                self.next_acls(acl.resource_name.clone()).retain(|id| *id != it.id);
            }
            Record::ClientQuota(it) => {
                let part = |kind| it.entity.iter().find(|it| it.entity_type == kind).map(|it| it.entity_name.clone());
                let key = QuotaKey { name: it.key.clone(), user: part("user"), client_id: part("client-id") };
                let values = self.quotas.entry(key).or_default();
                values.insert(version, (!it.remove).then_some(it.value));
            }
            Record::UserScramCredential(it) => {
                self.salts.entry((it.name, it.mechanism)).or_default().insert(version, Some(it.salt));
            }
            Record::RemoveUserScramCredential(it) => {
                self.salts.entry((it.name, it.mechanism)).or_default().insert(version, None);
            }
            Record::Config(it) if it.resource_type == OF_GROUP => {
                self.group_properties.entry((it.resource_name, it.name)).or_default().insert(version, it.value);
            }
            Record::Topic(it) => drop(self.topics.insert(it.topic_id, (it.name, version..Version::MAX))),
            Record::RemoveTopic(it) => {
                let Some((_, versions)) = self.topics.get_mut(&it.topic_id) else { return false };
                versions.end = version;
            }
            _ => return false,
        }
        true
    }

    /// The ACLs of a name in the version that is being made.
    fn next_acls(&mut self, name: Str) -> &mut Vec<Uuid> {
        let version = self.newest() + 1;
        let values = self.named.entry(name).or_default();
        let present = at(Some(values), version).cloned();
        values.entry(version).or_insert(present).get_or_insert_default()
    }

    pub const fn newest(&self) -> Version {
        self.changes.len()
    }

    pub fn has_had_quotas(&self) -> bool {
        !self.quotas.is_empty()
    }

    pub fn has_topic(&self, version: Version, id: Uuid) -> bool {
        self.topics.get(&id).is_some_and(|(_, versions)| versions.contains(&version))
    }

    pub fn group_property(&self, version: Version, group: &Str, name: &'static str) -> Option<&Str> {
        at(self.group_properties.get(&(group.clone(), Str::from_static(name))), version)
    }

    pub fn salt(&self, version: Version, user: &Str, mechanism: i8) -> Option<&Bytes> {
        at(self.salts.get(&(user.clone(), mechanism)), version)
    }

    /// The quota that applies to a client, and who shares it.
    pub fn quota(&self, version: Version, key: &'static str, user: &Str, id: &Str) -> Option<(f64, Account)> {
        let parts = |name: &Str| [Some(Some(name.clone())), Some(None), None];
        let mut entities = parts(user).into_iter().flat_map(|of_user| parts(id).map(|of_id| (of_user.clone(), of_id)));
        entities.find_map(|(of_user, of_id)| {
            let entity = QuotaKey { name: Str::from_static(key), user: of_user, client_id: of_id };
            let quota = at(self.quotas.get(&entity), version)?;
            Some((*quota, (entity.user.map(|_| user.clone()), entity.client_id.map(|_| id.clone()))))
        })
    }

    /// Whether a user on a host may do something. `None` if no ACL of anybody matches the resource.
    pub fn allows(
        &self,
        version: Version,
        [user, host]: [&str; 2],
        asked: Operation,
        on: Resource<'_>,
    ) -> Option<bool> {
        use Operation::*;
        let (kind, name) = match on {
            Resource::Topic(name) => (2, name),
            Resource::TopicId(id) => match self.topics.get(&id) {
                Some((name, _)) => (2, &**name),
                None => return Some(false),
            },
            Resource::Group(name) => (3, name),
            Resource::Cluster => (4, "kafka-cluster"),
            Resource::TransactionalId(name) => (5, name),
        };
        let names = (1..=name.len()).filter_map(|len| name.get(..len)).chain(["*"]);
        let acls = names.filter_map(|name| at(self.named.get(name), version)).flatten().map(|id| &self.acls[id]);
        let mut matching = Vec::from_iter(acls.filter(|acl| match acl.pattern_type {
            _ if acl.resource_type != kind => false,
            PREFIXED => name.starts_with(&*acl.resource_name),
            _ => [name, "*"].contains(&&*acl.resource_name),
        }));
        matching.first()?;
        matching.retain(|acl| [Some(user), Some("*")].contains(&acl.principal.strip_prefix("User:")));
        matching.retain(|acl| [host, "*"].contains(&&*acl.host));
        let has = |denies: bool, operations: &[Operation]| {
            let mut acls = matching.iter().filter(|acl| (acl.permission_type == DENY) == denies);
            acls.any(|acl| operations.iter().any(|it| *it as i8 == acl.operation))
        };
        let is_implied = asked == Describe && has(false, &[Read, Write, Delete, Alter])
            || asked == DescribeConfigs && has(false, &[AlterConfigs]);
        Some(!has(true, &[asked, All]) && (has(false, &[asked, All]) || is_implied))
    }
}
