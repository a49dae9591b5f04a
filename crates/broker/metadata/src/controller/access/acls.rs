//! CreateAcls and DeleteAcls.

use collections::SortedSet;
use protocol::messages::create_acls_response::AclCreationResult;
use protocol::messages::delete_acls_response::{DeleteAclsFilterResult, DeleteAclsMatchingAcl};
use protocol::messages::remove_access_control_entry_record::RemoveAccessControlEntryRecord;
use protocol::messages::{CreateAclsRequest, CreateAclsResponse, DeleteAclsRequest, DeleteAclsResponse};
use protocol::{MetadataRecord as Record, Str, Uuid};
use rand::RngExt as _;
use security::acl::{Acl, Filter, problem_of};

use super::draft::{AccessChange, Draft, invalid, outcome};
use crate::controller::state::State;

/// The most ACLs in a response to DeleteAcls. Each filter lists all that it finds.
const LISTED_MAX: usize = 100_000;

fn present(state: &State) -> impl Iterator<Item = &Acl> {
    state.kept.iter().filter_map(|(_, record)| match &**record {
        Record::AccessControlEntry(acl) => Some(acl),
        _ => None,
    })
}

/// All but the id.
fn meaning(it: &Acl) -> ([Str; 3], [i8; 4]) {
    (
        [&it.resource_name, &it.principal, &it.host].map(Str::clone),
        [it.resource_type, it.pattern_type, it.operation, it.permission_type],
    )
}

impl AccessChange for CreateAclsRequest {
    fn apply(&self, draft: &mut Draft<'_>) -> CreateAclsResponse {
        let names: SortedSet<&Str> = self.creations.iter().map(|it| &it.resource_name).collect();
        let mut known: SortedSet<_> =
            present(draft.state).filter(|it| names.contains(&it.resource_name)).map(meaning).collect();
        let results = self.creations.iter().map(|it| {
            let acl = Acl {
                id: Uuid(draft.rng.random()),
                resource_type: it.resource_type,
                resource_name: it.resource_name.clone(),
                pattern_type: it.resource_pattern_type,
                principal: it.principal.clone(),
                host: it.host.clone(),
                operation: it.operation,
                permission_type: it.permission_type,
                ..Default::default()
            };
            let meaning = meaning(&acl);
            let (error_code, error_message) = outcome(match problem_of(&acl) {
                Some(why) => Err(invalid(why)),
                None if known.contains(&meaning) => Ok(()),
                None => draft.add(vec![acl.into()]).map(|()| known.extend([meaning])),
            });
            AclCreationResult { error_code, error_message, ..Default::default() }
        });
        CreateAclsResponse { results: results.collect(), ..Default::default() }
    }
}

impl AccessChange for DeleteAclsRequest {
    fn apply(&self, draft: &mut Draft<'_>) -> DeleteAclsResponse {
        let mut removed = SortedSet::new();
        let mut listed = 0;
        let results = self.filters.iter().map(|filter| {
            let mut matching_acls = Vec::new();
            let filter = Filter::new(filter).map_err(|error| invalid(error.message()));
            let (error_code, error_message) = outcome(filter.and_then(|filter| {
                if listed > LISTED_MAX {
                    return Err(invalid("the filters before it have found too many ACLs"));
                }
                let found: Vec<&Acl> = present(draft.state).filter(|acl| filter.finds(acl)).collect();
                listed += found.len();
                let new = found.iter().filter(|acl| !removed.contains(&acl.id));
                draft.add(
                    new.map(|acl| RemoveAccessControlEntryRecord { id: acl.id, ..Default::default() }.into()).collect(),
                )?;
                removed.extend(found.iter().map(|acl| acl.id));
                matching_acls.extend(found.into_iter().map(matching));
                Ok(())
            }));
            DeleteAclsFilterResult { error_code, error_message, matching_acls, ..Default::default() }
        });
        DeleteAclsResponse { filter_results: results.collect(), ..Default::default() }
    }
}

fn matching(acl: &Acl) -> DeleteAclsMatchingAcl {
    let ([resource_name, principal, host], [resource_type, pattern_type, operation, permission_type]) = meaning(acl);
    DeleteAclsMatchingAcl {
        resource_type,
        resource_name,
        pattern_type,
        principal,
        host,
        operation,
        permission_type,
        error_message: None,
        ..Default::default()
    }
}
