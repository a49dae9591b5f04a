//! Quotas, ACLs, SCRAM credentials and delegation tokens. They are kept as their records, so that a snapshot of a log
//! from Kafka loses nothing.

use std::sync::{Arc, OnceLock};

use collections::{SortedMap, StableSort};
use protocol::{MetadataRecord as Record, Str, Uuid};
use security::acl::Acls;
use security::quota::{Entity, Quotas};
use security::sasl::scram::Credential;

/// What such a record is for. A newer record for the same subject replaces it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Subject {
    /// With the key of the quota.
    Quota(Entity, Str),
    AccessControl(Uuid),
    /// The user and the mechanism.
    Scram(Str, i8),
    Token(Str),
}

impl Subject {
    /// The subject of a record of these kinds, and what is kept for it afterwards.
    pub(crate) fn of(record: &Record) -> Option<(Self, Option<Arc<Record>>)> {
        let scram = |name: &Str, mechanism| Self::Scram(name.detached(), mechanism);
        let (subject, stays) = match record {
            Record::ClientQuota(it) => {
                let parts = it.entity.iter().map(|part| (&part.entity_type, &part.entity_name));
                (Self::Quota(entity(parts), it.key.detached()), !it.remove)
            }
            Record::AccessControlEntry(it) => (Self::AccessControl(it.id), true),
            Record::RemoveAccessControlEntry(it) => (Self::AccessControl(it.id), false),
            Record::UserScramCredential(it) => (scram(&it.name, it.mechanism), true),
            Record::RemoveUserScramCredential(it) => (scram(&it.name, it.mechanism), false),
            Record::DelegationToken(it) => (Self::Token(it.token_id.detached()), true),
            Record::RemoveDelegationToken(it) => (Self::Token(it.token_id.detached()), false),
            _ => return None,
        };
        Some((subject, stays.then(|| Arc::new(detached(record)))))
    }
}

pub(crate) fn entity<'a>(parts: impl Iterator<Item = (&'a Str, &'a Option<Str>)>) -> Entity {
    let mut entity: Entity = parts.map(|(kind, name)| (kind.detached(), name.as_ref().map(Str::detached))).collect();
    entity.stable_sort();
    entity
}

/// The same in the form in which requests look it up.
#[derive(Debug, Default)]
pub struct Access {
    pub acls: Acls,
    pub quotas: Quotas,
    pub users: SortedMap<Str, Vec<Credential>>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct RetainedRecords {
    /// The newest record for each subject.
    records: SortedMap<Subject, Arc<Record>>,
    /// Made when it is first needed, so that a replay does not make it for each batch.
    access: OnceLock<Arc<Access>>,
}

impl PartialEq for RetainedRecords {
    fn eq(&self, other: &Self) -> bool {
        self.records == other.records
    }
}

impl RetainedRecords {
    /// Stores a record if it is one of these kinds.
    pub(crate) fn replay(&mut self, record: &Record) {
        self.access.take();
        match Subject::of(record) {
            Some((subject, Some(record))) => drop(self.records.insert(subject, record)),
            Some((subject, None)) => drop(self.records.remove(&subject)),
            None => {}
        }
    }

    pub(crate) fn records(&self) -> impl Iterator<Item = &Record> {
        self.records.values().map(AsRef::as_ref)
    }

    pub(crate) fn has_quotas(&self) -> bool {
        matches!(self.records.keys().next(), Some(Subject::Quota(..)))
    }

    pub(crate) fn access(&self) -> &Access {
        self.access.get_or_init(|| {
            let mut access = Access::default();
            for (subject, record) in &self.records {
                match (subject, &**record) {
                    (Subject::Quota(entity, key), Record::ClientQuota(it)) => {
                        access.quotas.set(entity.clone(), key.clone(), it.value)
                    }
                    (_, Record::AccessControlEntry(acl)) => access.acls.add(acl.clone()),
                    (_, Record::UserScramCredential(it)) => {
                        access.users.entry(it.name.clone()).or_default().push(it.clone())
                    }
                    _ => {}
                }
            }
            Arc::new(access)
        })
    }
}

/// A copy of the record that does not keep its whole batch in memory.
fn detached(record: &Record) -> Record {
    let bytes = record.encode_framed(0).expect("they have one version");
    Record::decode_framed(bytes).expect("written just now").0
}
