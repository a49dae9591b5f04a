//! AlterClientQuotas (KIP-546). The changes of one entity are atomic.

use collections::SortedMap;
use protocol::MetadataRecord as Record;
use protocol::messages::alter_client_quotas_request::OpData;
use protocol::messages::alter_client_quotas_response::{EntityData, EntryData};
use protocol::messages::client_quota_record::{self, ClientQuotaRecord};
use protocol::messages::{AlterClientQuotasRequest, AlterClientQuotasResponse};
use security::quota::{CLIENT_ID, Entity, IP, Key, USER, address_of};

use super::draft::{AccessChange, ApiError, Draft, invalid, outcome};
use crate::kept::{Subject, entity};

impl AccessChange for AlterClientQuotasRequest {
    fn apply(&self, draft: &mut Draft<'_>) -> AlterClientQuotasResponse {
        let mut named = SortedMap::<Entity, Vec<&[OpData]>>::new();
        let mut in_order = Vec::new();
        for entry in &self.entries {
            let entity = entity(entry.entity.iter().map(|part| (&part.entity_type, &part.entity_name)));
            in_order.extend((!named.contains_key(&entity)).then(|| entity.clone()));
            named.entry(entity).or_default().push(&entry.ops);
        }
        let entries = in_order.into_iter().map(|entity| {
            let records = if let [changes] = named[&entity][..] {
                records(draft, &entity, changes)
            } else {
                Err(invalid("the entity is named twice"))
            };
            let added = records.and_then(|it| if self.validate_only { Ok(()) } else { draft.add(it) });
            let (error_code, error_message) = outcome(added);
            let part = |(entity_type, entity_name)| EntityData { entity_type, entity_name, ..Default::default() };
            EntryData {
                error_code,
                error_message,
                entity: entity.into_iter().map(part).collect(),
                ..Default::default()
            }
        });
        AlterClientQuotasResponse { entries: entries.collect(), ..Default::default() }
    }
}

fn records(draft: &Draft<'_>, entity: &Entity, changes: &[OpData]) -> Result<Vec<Record>, ApiError> {
    let is_address = match entity.iter().map(|(kind, _)| kind.as_str()).collect::<Vec<_>>()[..] {
        [IP] => true,
        [USER | CLIENT_ID] | [CLIENT_ID, USER] => false,
        _ => return Err(invalid("an entity is a user, a client-id, both, or an ip")),
    };
    let mut records = Vec::new();
    for (index, change) in changes.iter().enumerate() {
        if changes[..index].iter().any(|before| before.key == change.key) {
            return Err(invalid("a key is named twice"));
        }
        let key = Key::ALL.into_iter().find(|it| change.key == it.name() && (*it == Key::Connections) == is_address);
        if !change.remove {
            check(key.ok_or(invalid("this kind of entity has no such quota"))?, change.value, entity)?;
        } else if !draft.state.kept.contains_key(&Subject::Quota(entity.clone(), change.key.clone())) {
            continue;
        }
        let part = |(entity_type, entity_name)| client_quota_record::EntityData {
            entity_type,
            entity_name,
            ..Default::default()
        };
        let entity = entity.iter().cloned().map(part).collect();
        let value = if change.remove { 0.0 } else { change.value };
        records.push(
            ClientQuotaRecord { entity, key: change.key.clone(), value, remove: change.remove, ..Default::default() }
                .into(),
        );
    }
    Ok(records)
}

fn check(key: Key, value: f64, entity: &Entity) -> Result<(), ApiError> {
    let mut names = entity.iter().filter_map(|(_, name)| name.as_ref());
    let most = if key == Key::Connections { f64::from(i32::MAX) } else { i64::MAX as f64 };
    match key {
        _ if !value.is_finite() || value <= 0.0 => Err(invalid("a quota must be a finite number above 0")),
        _ if names.clone().any(|name| name.is_empty()) => Err(invalid("a name is empty")),
        Key::RequestTime | Key::Mutations => Ok(()),
        Key::Connections if names.any(|name| address_of(name).is_none()) => {
            Err(invalid("the name is not an IP address"))
        }
        _ if value.fract() != 0.0 || value > most => {
            Err(invalid("this quota must be a whole number that fits its type"))
        }
        _ => Ok(()),
    }
}
