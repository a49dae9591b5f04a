//! The history of the committed security metadata: ACLs, quotas and SCRAM credentials, plus topic ids and group
//! configs.

use std::fmt;
use std::ops::Range;

use collections::SortedMap;
use protocol::messages::AccessControlEntryRecord as Acl;
use protocol::{Bytes, MetadataRecord as Record, Offset, Str, Uuid};

/// A version of the security metadata: the number of committed batches that have changed it.
pub type Version = usize;

/// The user, the client id, or both, whose traffic counts against the same quota.
pub type Account = (Option<Str>, Option<Str>);

/// The user or the client id of a quota entity: absent (`None`), the default (`Some(None)`), or a name.
type EntityPart = Option<Option<Str>>;

/// The name of a quota, such as `producer_byte_rate`, and the entity to which it applies.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct QuotaKey {
    name: Str,
    user: EntityPart,
    client_id: EntityPart,
}

/// An ACL operation, numbered as in Kafka's `AclOperation`.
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

/// Kafka's `PatternType.PREFIXED`.
const PATTERN_PREFIXED: i8 = 4;
/// Kafka's `AclPermissionType.DENY`.
const PERMISSION_DENY: i8 = 2;

/// Kafka's `ResourceType`, as in ACLs.
const ACL_RESOURCE_TOPIC: i8 = 2;
const ACL_RESOURCE_GROUP: i8 = 3;
const ACL_RESOURCE_CLUSTER: i8 = 4;
const ACL_RESOURCE_TRANSACTIONAL_ID: i8 = 5;

/// Kafka's `ConfigResource.Type`.
pub(crate) const CONFIG_RESOURCE_TOPIC: i8 = 2;
pub(crate) const CONFIG_RESOURCE_GROUP: i8 = 32;

/// The values of one setting, each under the version that introduced it. `None` means that the setting was removed.
type VersionedValue<T> = SortedMap<Version, Option<T>>;

fn value_at<T>(values: Option<&VersionedValue<T>>, version: Version) -> Option<&T> {
    values?.range(..=version).next_back()?.1.as_ref()
}

/// Every version of the security metadata, built from the batches that any node has applied.
#[derive(Default)]
pub struct SecurityMetadata {
    /// The offset after the last batch that any node has applied.
    next_offset: i64,
    /// The last offset of each batch that has created a version.
    version_offsets: Vec<Offset>,
    /// By resource name: the ids of the ACLs with that name.
    acl_ids: SortedMap<Str, VersionedValue<Vec<Uuid>>>,
    acls: SortedMap<Uuid, Acl>,
    quotas: SortedMap<QuotaKey, VersionedValue<f64>>,
    /// The salt of each SCRAM credential, by user and mechanism.
    salts: SortedMap<(Str, i8), VersionedValue<Bytes>>,
    /// By group id and config name.
    group_properties: SortedMap<(Str, Str), VersionedValue<Str>>,
    /// By topic id: the name of the topic, and the versions in which it exists.
    topics: SortedMap<Uuid, (Str, Range<Version>)>,
}

impl SecurityMetadata {
    /// Applies a metadata batch that ends at `last`, unless another node has applied it before. Returns the version
    /// that a node has after this batch.
    pub fn apply(&mut self, last: Offset, records: &[Bytes]) -> Version {
        if last.0 >= self.next_offset {
            self.next_offset = last.0 + 1;
            let mut has_changed = false;
            for (record, _) in records.iter().filter_map(|value| Record::decode_framed(value.clone()).ok()) {
                has_changed |= self.apply_record(record);
            }
            if has_changed {
                self.version_offsets.push(last);
            }
        }
        self.version_offsets.partition_point(|change| *change <= last)
    }

    /// Applies one record to the next version. Returns whether the record changes the security metadata.
    fn apply_record(&mut self, record: Record) -> bool {
        let version = self.newest() + 1;
        match record {
            Record::AccessControlEntry(acl) => {
                self.next_acl_ids(acl.resource_name.clone()).push(acl.id);
                self.acls.insert(acl.id, acl);
            }
            Record::RemoveAccessControlEntry(it) => {
                let Some(acl) = self.acls.get(&it.id) else { return false };
                self.next_acl_ids(acl.resource_name.clone()).retain(|id| *id != it.id);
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
            Record::Config(it) if it.resource_type == CONFIG_RESOURCE_GROUP => {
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

    /// The ids of the ACLs with a resource name in the next version. The list starts as a copy of the current one.
    fn next_acl_ids(&mut self, name: Str) -> &mut Vec<Uuid> {
        let version = self.newest() + 1;
        let values = self.acl_ids.entry(name).or_default();
        let current = value_at(Some(values), version).cloned();
        values.entry(version).or_insert(current).get_or_insert_default()
    }

    pub const fn newest(&self) -> Version {
        self.version_offsets.len()
    }

    pub(crate) fn has_had_quotas(&self) -> bool {
        !self.quotas.is_empty()
    }

    pub fn has_topic(&self, version: Version, id: Uuid) -> bool {
        self.topics.get(&id).is_some_and(|(_, versions)| versions.contains(&version))
    }

    pub(crate) fn group_property(&self, version: Version, group: &Str, name: &'static str) -> Option<&Str> {
        value_at(self.group_properties.get(&(group.clone(), Str::from_static(name))), version)
    }

    pub fn salt(&self, version: Version, user: &Str, mechanism: i8) -> Option<&Bytes> {
        value_at(self.salts.get(&(user.clone(), mechanism)), version)
    }

    /// The quota `key` of a user and client id, and the account that shares the quota. As in Kafka, the most specific
    /// entity wins: a name comes before the default, and the user counts more than the client id.
    pub fn quota(&self, version: Version, key: &'static str, user: &Str, id: &Str) -> Option<(f64, Account)> {
        let parts = |name: &Str| [Some(Some(name.clone())), Some(None), None];
        let mut entities = parts(user)
            .into_iter()
            .flat_map(|user_part| parts(id).map(|client_id_part| (user_part.clone(), client_id_part)));
        entities.find_map(|(user_part, client_id_part)| {
            let entity = QuotaKey { name: Str::from_static(key), user: user_part, client_id: client_id_part };
            let quota = value_at(self.quotas.get(&entity), version)?;
            Some((*quota, (entity.user.map(|_| user.clone()), entity.client_id.map(|_| id.clone()))))
        })
    }

    /// Whether the ACLs allow a user on a host an operation. `None` if no ACL of any user matches the resource.
    pub fn allows(
        &self,
        version: Version,
        [user, host]: [&str; 2],
        operation: Operation,
        resource: Resource<'_>,
    ) -> Option<bool> {
        use Operation::*;
        let (kind, name) = match resource {
            Resource::Topic(name) => (ACL_RESOURCE_TOPIC, name),
            Resource::TopicId(id) => match self.topics.get(&id) {
                Some((name, _)) => (ACL_RESOURCE_TOPIC, &**name),
                None => return Some(false),
            },
            Resource::Group(name) => (ACL_RESOURCE_GROUP, name),
            Resource::Cluster => (ACL_RESOURCE_CLUSTER, "kafka-cluster"),
            Resource::TransactionalId(name) => (ACL_RESOURCE_TRANSACTIONAL_ID, name),
        };

        // An ACL can match if its resource name is a prefix of the name, or the wildcard.
        let names = (1..=name.len()).filter_map(|len| name.get(..len)).chain(["*"]);
        let acls =
            names.filter_map(|name| value_at(self.acl_ids.get(name), version)).flatten().map(|id| &self.acls[id]);
        let mut matching = Vec::from_iter(acls.filter(|acl| match acl.pattern_type {
            _ if acl.resource_type != kind => false,
            PATTERN_PREFIXED => name.starts_with(&*acl.resource_name),
            _ => [name, "*"].contains(&&*acl.resource_name),
        }));
        if matching.is_empty() {
            return None;
        }

        matching.retain(|acl| [Some(user), Some("*")].contains(&acl.principal.strip_prefix("User:")));
        matching.retain(|acl| [host, "*"].contains(&&*acl.host));
        let has_acl = |denies: bool, operations: &[Operation]| {
            let mut acls = matching.iter().filter(|acl| (acl.permission_type == PERMISSION_DENY) == denies);
            acls.any(|acl| operations.iter().any(|it| *it as i8 == acl.operation))
        };
        let has_allow = |operations: &[Operation]| has_acl(false, operations);
        let has_deny = |operations: &[Operation]| has_acl(true, operations);

        // As in Kafka, a permission to read or change a resource implies the permission to describe it.
        let is_implied = operation == Describe && has_allow(&[Read, Write, Delete, Alter])
            || operation == DescribeConfigs && has_allow(&[AlterConfigs]);
        Some(!has_deny(&[operation, All]) && (has_allow(&[operation, All]) || is_implied))
    }
}
