//! DescribeAcls, DescribeClientQuotas and DescribeUserScramCredentials, answered from this node's metadata image.

use ::metadata::Access;
use collections::SortedMap;
use protocol::messages::delete_acls_request::DeleteAclsFilter;
use protocol::messages::describe_acls_response::{AclDescription, DescribeAclsResource};
use protocol::messages::describe_client_quotas_request::ComponentData;
use protocol::messages::describe_client_quotas_response::{EntityData, EntryData, ValueData};
use protocol::messages::describe_user_scram_credentials_response::{
    CredentialInfo, DescribeUserScramCredentialsResult,
};
use protocol::messages::{
    DescribeAclsRequest, DescribeAclsResponse, DescribeClientQuotasRequest, DescribeClientQuotasResponse,
    DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse,
};
use protocol::{ErrorCode, Str};
use security::acl::{Acl, Filter};
use security::quota::{CLIENT_ID, Entity, IP, USER};

pub(crate) fn describe_acls(access: &Access, request: DescribeAclsRequest) -> DescribeAclsResponse {
    // DescribeAcls has the same filter fields as DeleteAcls, so both use the same matching code.
    let fields = DeleteAclsFilter {
        resource_type_filter: request.resource_type_filter,
        resource_name_filter: request.resource_name_filter,
        pattern_type_filter: request.pattern_type_filter,
        principal_filter: request.principal_filter,
        host_filter: request.host_filter,
        operation: request.operation,
        permission_type: request.permission_type,
        ..Default::default()
    };
    let found: Vec<&Acl> = match Filter::new(&fields) {
        Ok(filter) => access.acls.all().filter(|acl| filter.finds(acl)).collect(),
        Err(error) => {
            return DescribeAclsResponse {
                error_code: ErrorCode::InvalidRequest.code(),
                error_message: Some(error.message().into()),
                ..Default::default()
            };
        }
    };

    // The response groups the ACLs by resource pattern.
    let pattern = |it: &Acl| (it.resource_type, it.resource_name.clone(), it.pattern_type);
    let described = |it: &&Acl| AclDescription {
        principal: it.principal.clone(),
        host: it.host.clone(),
        operation: it.operation,
        permission_type: it.permission_type,
        ..Default::default()
    };
    let resources = found.chunk_by(|a, b| pattern(a) == pattern(b)).map(|acls| {
        let (resource_type, resource_name, pattern_type) = pattern(acls[0]);
        DescribeAclsResource {
            resource_type,
            resource_name,
            pattern_type,
            acls: acls.iter().map(described).collect(),
            ..Default::default()
        }
    });
    DescribeAclsResponse { resources: resources.collect(), ..Default::default() }
}

/// The values of `MatchType` in a quota filter.
const MATCH_EXACT: i8 = 0;
const MATCH_DEFAULT: i8 = 1;
const MATCH_ANY: i8 = 2;

pub(crate) fn describe_quotas(access: &Access, request: &DescribeClientQuotasRequest) -> DescribeClientQuotasResponse {
    let wanted = &request.components;
    if let Some((code, why)) = find_filter_error(wanted) {
        return DescribeClientQuotasResponse {
            error_code: code.code(),
            error_message: Some(why.into()),
            entries: None,
            ..Default::default()
        };
    }

    // An entity must match every component of the filter. With `strict`, it must not have any other component.
    let is_wanted = |entity: &Entity| {
        let has = |it: &ComponentData| {
            entity
                .iter()
                .any(|(kind, name)| *kind == it.entity_type && (it.match_type == MATCH_ANY || *name == it.r#match))
        };
        wanted.iter().all(has) && (!request.strict || entity.len() == wanted.len())
    };

    let part = |(entity_type, entity_name)| EntityData { entity_type, entity_name, ..Default::default() };
    let entries =
        access.quotas.all().iter().filter(|(entity, _)| is_wanted(entity)).map(|(entity, values)| EntryData {
            entity: entity.iter().cloned().map(part).collect(),
            values: values
                .iter()
                .map(|(key, value)| ValueData { key: key.clone(), value: *value, ..Default::default() })
                .collect(),
            ..Default::default()
        });
    DescribeClientQuotasResponse { entries: Some(entries.collect()), ..Default::default() }
}

/// Returns the error code and message if a quota filter is invalid.
fn find_filter_error(wanted: &[ComponentData]) -> Option<(ErrorCode, &'static str)> {
    let kinds: Vec<&str> = wanted.iter().map(|it| it.entity_type.as_str()).collect();
    if kinds.iter().any(|kind| !["", USER, CLIENT_ID, IP].contains(kind)) {
        Some((ErrorCode::UnsupportedVersion, "the types of entities are user, client-id and ip"))
    } else if !matches!(kinds[..], [] | [USER | CLIENT_ID | IP] | [USER, CLIENT_ID] | [CLIENT_ID, USER]) {
        Some((ErrorCode::InvalidRequest, "a filter has a user, a client-id, both, or an ip"))
    } else if !wanted
        .iter()
        .all(|it| matches!((it.match_type, &it.r#match), (MATCH_EXACT, Some(_)) | (MATCH_DEFAULT | MATCH_ANY, None)))
    {
        Some((ErrorCode::InvalidRequest, "an exact match needs a name, and no other match has one"))
    } else {
        None
    }
}

pub(crate) fn describe_scram_users(
    access: &Access,
    request: &DescribeUserScramCredentialsRequest,
) -> DescribeUserScramCredentialsResponse {
    let mut occurrences = SortedMap::<&Str, usize>::new();
    for user in request.users.iter().flatten() {
        *occurrences.entry(&user.name).or_default() += 1;
    }
    // A request without users asks for all of them.
    if occurrences.is_empty() {
        occurrences.extend(access.users.keys().map(|name| (name, 1)));
    }

    let results = occurrences.into_iter().map(|(user, occurrences)| {
        let (code, why, credentials) = match access.users.get(user) {
            _ if occurrences > 1 => (ErrorCode::DuplicateResource, Some("the user is named twice"), &[][..]),
            None => (ErrorCode::ResourceNotFound, Some("the user has no credential"), &[][..]),
            Some(all) => (ErrorCode::None, None, &all[..]),
        };
        let infos = credentials.iter().map(|it| CredentialInfo {
            mechanism: it.mechanism,
            iterations: it.iterations,
            ..Default::default()
        });
        DescribeUserScramCredentialsResult {
            user: user.clone(),
            error_code: code.code(),
            error_message: why.map(Str::from_static),
            credential_infos: infos.collect(),
            ..Default::default()
        }
    });
    DescribeUserScramCredentialsResponse { results: results.collect(), ..Default::default() }
}
