//! The values of `[security]`.

use std::fmt;

use collections::SortedMap;
use config::secure::Protocol;
use history::hosts::{node_id, original_of};
use security::acl::{Operation, Resource};
use security::quota::Key;
use security::sasl::Mechanism;

use crate::syntax::diagnostic::Spanned;

pub(crate) const OPERATIONS: &[(&str, Operation)] = &[
    ("all", Operation::All),
    ("read", Operation::Read),
    ("write", Operation::Write),
    ("create", Operation::Create),
    ("delete", Operation::Delete),
    ("alter", Operation::Alter),
    ("describe", Operation::Describe),
    ("cluster-action", Operation::ClusterAction),
    ("describe-configs", Operation::DescribeConfigs),
    ("alter-configs", Operation::AlterConfigs),
    ("idempotent-write", Operation::IdempotentWrite),
];

pub(crate) const RESOURCES: &[(&str, Resource)] = &[
    ("topic", Resource::Topic),
    ("group", Resource::Group),
    ("transactional-id", Resource::TransactionalId),
    ("cluster", Resource::Cluster),
];

/// In `acls`: the permissions that loads and programs need.
pub(crate) const NEEDED: &str = "needed";

/// `[security]`, with another protocol than PLAINTEXT.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Security {
    /// That of all listeners.
    pub protocol: Protocol,
    /// That of loads and programs, if the protocol has SASL.
    pub mechanism: Mechanism,
    /// Whether programs need a client certificate, if the protocol has no SASL.
    pub requires_program_certificates: bool,
    /// The users that loads and programs share. Each other one is the user of its own name.
    pub(crate) users: Vec<(String, Vec<Spanned<String>>)>,
    /// Each right, and whether it is allowed. `None` without an authorizer.
    pub(crate) acls: Option<Vec<Spanned<(Right, bool)>>>,
    /// Whether `acls` has [`NEEDED`].
    pub(crate) grants_needed: bool,
    /// By user, or for [`Self::DEFAULT`]. Values are in thousandths.
    pub quotas: Vec<(Spanned<String>, SortedMap<Key, u64>)>,
}

impl Security {
    /// The user of brokers and controllers.
    pub const NODE: &str = "wavetank-node";
    /// The user of the harness, which creates the topics and reads them at the end.
    pub const ADMIN: &str = "wavetank-admin";
    /// In `quotas`: each user without a quota of its own.
    pub const DEFAULT: &str = "default";
    /// That of every user in every world.
    pub const PASSWORD: &str = "not-a-secret";

    pub const fn has_authorizer(&self) -> bool {
        self.acls.is_some()
    }

    /// The mechanism, if the protocol has SASL.
    pub fn sasl(&self) -> Option<Mechanism> {
        self.protocol.has_sasl().then_some(self.mechanism)
    }

    pub(crate) fn has_scram(&self) -> bool {
        matches!(self.sasl(), Some(Mechanism::Scram(_)))
    }

    /// The user of a load or a program.
    pub fn user_of<'a>(&'a self, client: &'a str) -> &'a str {
        let shared = self.users.iter().find(|(_, clients)| clients.iter().any(|it| it.value == client));
        shared.map_or(client, |(user, _)| user)
    }

    /// The user of the process on a host.
    pub fn user_on<'a>(&'a self, host: &'a str) -> &'a str {
        if node_id(original_of(host).unwrap_or(host)).is_none() {
            host.rsplit_once('-').map_or(Self::ADMIN, |(client, _)| self.user_of(client))
        } else {
            Self::NODE
        }
    }

    /// Takes out what is said of a load that a seed leaves out.
    pub(crate) fn forget(&mut self, load: &str) {
        let user = self.user_of(load).to_owned();
        for (_, clients) in &mut self.users {
            clients.retain(|it| it.value != load);
        }
        self.users.retain(|(_, clients)| !clients.is_empty());
        if self.users.iter().all(|(shared, _)| *shared != user) {
            self.quotas.retain(|(of, _)| of.value != user);
            if let Some(acls) = &mut self.acls {
                acls.retain(|it| it.value.0.user != user);
            }
        }
    }
}

/// `writers write topic orders`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Right {
    /// `*` is everybody.
    pub user: String,
    pub operation: Operation,
    pub resource: Resource,
    /// With `*` at its end it is a prefix. The cluster has none.
    pub name: String,
}

impl Right {
    pub fn new(user: &str, operation: Operation, resource: Resource, name: &str) -> Self {
        Self { user: user.to_owned(), operation, resource, name: name.to_owned() }
    }
}

impl fmt::Display for Right {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let operation = OPERATIONS.iter().find(|it| it.1 == self.operation).map_or("", |it| it.0);
        let resource = RESOURCES.iter().find(|it| it.1 == self.resource).map_or("", |it| it.0);
        f.write_str(format!("{} {operation} {resource} {}", self.user, self.name).trim_end())
    }
}
