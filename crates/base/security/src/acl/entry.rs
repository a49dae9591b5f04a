//! One ACL, and the filters that find it. The numbers are those of Kafka's messages.

use protocol::Str;
use protocol::messages::access_control_entry_record::AccessControlEntryRecord;
use protocol::messages::delete_acls_request::DeleteAclsFilter;

pub type Acl = AccessControlEntryRecord;

/// The name of the one resource of its type.
pub const CLUSTER: &str = "kafka-cluster";

/// In any field of a filter.
const ANY: i8 = 1;
const MATCH: i8 = 2;
pub const LITERAL: i8 = 3;
pub const PREFIXED: i8 = 4;
pub const DENY: i8 = 2;
pub const ALLOW: i8 = 3;
const LAST_RESOURCE: i8 = 7;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Resource {
    Topic = 2,
    Group,
    Cluster,
    TransactionalId,
}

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
    IdempotentWrite,
    TwoPhaseCommit = 15,
}

impl Resource {
    pub const fn operations(self) -> &'static [Operation] {
        use Operation::*;
        match self {
            Self::Topic => &[Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs],
            Self::Group => &[Read, Delete, Describe, DescribeConfigs, AlterConfigs],
            Self::Cluster => &[Create, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite],
            Self::TransactionalId => &[Write, Describe, TwoPhaseCommit],
        }
    }

    /// The error for a request that lacks a right on it.
    pub const fn refusal(self) -> protocol::ErrorCode {
        use protocol::ErrorCode::*;
        match self {
            Self::Topic => TopicAuthorizationFailed,
            Self::Group => GroupAuthorizationFailed,
            Self::Cluster => ClusterAuthorizationFailed,
            Self::TransactionalId => TransactionalIdAuthorizationFailed,
        }
    }
}

/// Why an ACL cannot be created.
pub fn problem_of(acl: &Acl) -> Option<&'static str> {
    let operations = Operation::All as i8..=Operation::TwoPhaseCommit as i8;
    let demands = [
        ((Resource::Topic as i8..=LAST_RESOURCE).contains(&acl.resource_type), "it needs one type of resource"),
        (matches!(acl.pattern_type, LITERAL | PREFIXED), "its pattern must be LITERAL or PREFIXED"),
        (operations.contains(&acl.operation), "it needs one operation, or ALL"),
        (matches!(acl.permission_type, DENY | ALLOW), "its permission must be ALLOW or DENY"),
        (!acl.resource_name.is_empty(), "the name of its resource is empty"),
        (
            acl.resource_type != Resource::Cluster as i8 || acl.resource_name == CLUSTER,
            "the cluster's name is kafka-cluster",
        ),
        (acl.principal.contains(':'), "a principal has the form User:NAME"),
    ];
    demands.into_iter().find(|(holds, _)| !holds).map(|(_, why)| why)
}

/// A number of a filter has no meaning.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{}", self.message())]
pub struct UnknownNumber;

impl UnknownNumber {
    /// The error message of the response.
    pub const fn message(self) -> &'static str {
        "the filter has an unknown type, pattern, operation or permission"
    }
}

/// A filter whose numbers all have a meaning.
#[derive(Clone, Copy, Debug)]
pub struct Filter<'a>(&'a DeleteAclsFilter);

impl<'a> Filter<'a> {
    pub fn new(it: &'a DeleteAclsFilter) -> Result<Self, UnknownNumber> {
        let numbers = [
            (it.resource_type_filter, LAST_RESOURCE),
            (it.pattern_type_filter, PREFIXED),
            (it.operation, Operation::TwoPhaseCommit as i8),
            (it.permission_type, ALLOW),
        ];
        let is_known = numbers.into_iter().all(|(number, last)| (ANY..=last).contains(&number));
        if is_known { Ok(Self(it)) } else { Err(UnknownNumber) }
    }

    pub fn finds(self, acl: &Acl) -> bool {
        let Self(filter) = self;
        let number = |wanted: i8, is: i8| wanted == ANY || wanted == is;
        let text = |wanted: &Option<Str>, is: &Str| wanted.as_ref().is_none_or(|wanted| wanted == is);
        let has_pattern = match (filter.pattern_type_filter, &filter.resource_name_filter) {
            (MATCH, None) => true,
            (MATCH, Some(name)) if acl.pattern_type == PREFIXED => name.starts_with(&*acl.resource_name),
            (MATCH, Some(name)) => acl.resource_name == *name || acl.resource_name == "*",
            (pattern, name) => number(pattern, acl.pattern_type) && text(name, &acl.resource_name),
        };
        has_pattern
            && number(filter.resource_type_filter, acl.resource_type)
            && number(filter.operation, acl.operation)
            && number(filter.permission_type, acl.permission_type)
            && text(&filter.principal_filter, &acl.principal)
            && text(&filter.host_filter, &acl.host)
    }
}
