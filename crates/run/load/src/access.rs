//! The logins of clients, and the requests with which an administrator makes users, ACLs and quotas.

use std::sync::Arc;

use client::{Admin, AdminError};
use protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use protocol::messages::alter_user_scram_credentials_request::ScramCredentialUpsertion;
use protocol::messages::create_acls_request::AclCreation;
use protocol::messages::delete_acls_request::DeleteAclsFilter;
use protocol::messages::{
    AlterClientQuotasRequest, AlterUserScramCredentialsRequest, CreateAclsRequest, DeleteAclsRequest,
};
use protocol::{Bytes, Str};
use runtime::credentials::LoginSource;
use scenario::{Right, Scenario, Security};
use security::Secret;
use security::acl::{ALLOW, CLUSTER, DENY, LITERAL, PREFIXED};
use security::quota::{Key, USER};
use security::sasl::scram::{Hash, ITERATIONS};
use security::sasl::{Login, Mechanism};
use transport::client::sasl_login;

/// A controller refuses a request that needs more than 10,000 records.
const ACLS_PER_REQUEST: usize = 1_000;
/// The quota of a user to which the default is not to apply.
const UNLIMITED: f64 = 1e15;

/// A change that may be made any number of times.
#[derive(Clone, PartialEq, Debug)]
pub enum Change {
    CreateAcls(CreateAclsRequest),
    DeleteAcls(DeleteAclsRequest),
    Password(AlterUserScramCredentialsRequest),
    Quota(AlterClientQuotasRequest),
}

impl Change {
    /// Those that a cluster needs before its loads begin.
    pub fn first(scenario: &Scenario, security: &Security) -> Vec<Self> {
        let mut all = Vec::new();
        if let Some(Mechanism::Scram(hash)) = security.sasl() {
            all.extend(security.users(scenario).into_iter().map(|user| Self::password(hash, user, Security::PASSWORD)));
        }
        for some in security.acls(scenario).chunks(ACLS_PER_REQUEST) {
            all.push(Self::CreateAcls(creation(some.iter().map(|(right, allows)| acl(right, *allows)))));
        }
        for (user, quotas) in &security.quotas {
            let user = Some(&*user.value).filter(|user| *user != Security::DEFAULT);
            if user.is_none() {
                for exempt in security.super_users(scenario) {
                    all.push(Self::Quota(quota(
                        &[(USER, Some(exempt))],
                        quotas.keys().map(|key| (*key, Some(UNLIMITED))),
                    )));
                }
            }
            let values = quotas.iter().map(|(key, thousandths)| (*key, Some(*thousandths as f64 / 1e3)));
            all.push(Self::Quota(quota(&[(USER, user)], values)));
        }
        all
    }

    /// Each password has its own salt, by which checks tell them apart.
    pub fn password(hash: Hash, user: &str, password: &str) -> Self {
        let salt = Bytes::copy_from_slice(&crc32c::crc32c(password.as_bytes()).to_be_bytes());
        let iterations = *ITERATIONS.start();
        let upsertions = vec![ScramCredentialUpsertion {
            name: user.into(),
            mechanism: hash as i8,
            iterations,
            salted_password: hash.salted(password, &salt, iterations).into(),
            salt,
            ..Default::default()
        }];
        Self::Password(AlterUserScramCredentialsRequest { upsertions, ..Default::default() })
    }

    /// Creates or deletes the ACL that denies a right.
    pub fn denial(right: &Right, exists: bool) -> Self {
        let acl = acl(right, false);
        if exists { Self::CreateAcls(creation([acl])) } else { Self::DeleteAcls(deletion(acl)) }
    }

    pub async fn make(&self, admin: &Admin) -> Result<(), AdminError> {
        macro_rules! until_done {
            ($request:expr, $results:ident) => {
                admin.until_done(
                    $request,
                    |it| worst(it.$results.iter().map(|it| (it.error_code, &it.error_message))),
                    &[],
                )
            };
        }
        match self {
            Self::CreateAcls(request) => until_done!(request, results).await,
            Self::DeleteAcls(request) => until_done!(request, filter_results).await,
            Self::Password(request) => until_done!(request, results).await,
            Self::Quota(request) => until_done!(request, entries).await,
        }
    }
}

fn worst<'a>(results: impl Iterator<Item = (i16, &'a Option<Str>)>) -> Option<(i16, Option<Str>)> {
    results.max_by_key(|(code, _)| *code != 0).map(|(code, message)| (code, message.clone()))
}

pub fn acl(right: &Right, allows: bool) -> AclCreation {
    let (name, resource_pattern_type) = match right.name.strip_suffix('*') {
        _ if right.name.is_empty() => (CLUSTER, LITERAL),
        None | Some("") => (&*right.name, LITERAL),
        Some(prefix) => (prefix, PREFIXED),
    };
    AclCreation {
        resource_type: right.resource as i8,
        resource_name: name.into(),
        resource_pattern_type,
        principal: format!("User:{}", right.user).into(),
        host: "*".into(),
        operation: right.operation as i8,
        permission_type: if allows { ALLOW } else { DENY },
        ..Default::default()
    }
}

pub fn creation(acls: impl IntoIterator<Item = AclCreation>) -> CreateAclsRequest {
    CreateAclsRequest { creations: Vec::from_iter(acls), ..Default::default() }
}

pub fn deletion(acl: AclCreation) -> DeleteAclsRequest {
    let filters = vec![DeleteAclsFilter {
        resource_type_filter: acl.resource_type,
        resource_name_filter: Some(acl.resource_name),
        pattern_type_filter: acl.resource_pattern_type,
        principal_filter: Some(acl.principal),
        host_filter: Some(acl.host),
        operation: acl.operation,
        permission_type: acl.permission_type,
        ..Default::default()
    }];
    DeleteAclsRequest { filters, ..Default::default() }
}

/// A part of the entity without a name is the default. A key without a value is removed.
pub fn quota(
    entity: &[(&str, Option<&str>)],
    values: impl IntoIterator<Item = (Key, Option<f64>)>,
) -> AlterClientQuotasRequest {
    let entity = entity.iter().map(|&(kind, name)| EntityData {
        entity_type: kind.into(),
        entity_name: name.map(Str::from),
        ..Default::default()
    });
    let ops = values.into_iter().map(|(key, value)| OpData {
        key: key.name().into(),
        value: value.unwrap_or_default(),
        remove: value.is_none(),
        ..Default::default()
    });
    let entries = vec![EntryData { entity: entity.collect(), ops: ops.collect(), ..Default::default() }];
    AlterClientQuotasRequest { entries, ..Default::default() }
}

/// The same login for every connection.
pub fn logins(mechanism: Mechanism, user: &str, password: &str) -> LoginSource {
    let login = Arc::new(Login::new(mechanism, user, Secret::new(password)));
    LoginSource::Fixed(sasl_login(login))
}
