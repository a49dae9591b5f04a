//! Users that do not exist, permissions that a load lacks, and faults that the cluster's security does not allow.

use std::ops::Range;

use collections::SortedSet;
use security::acl::{Operation, Resource};
use security::quota::Key;

use crate::derived::node;
use crate::fault::{Action, FaultLine, Precondition, SecurityFault};
use crate::lint::context::Lint;
use crate::model::Load;
use crate::model::security::{Right, Security};
use crate::model::shape::FuzzerKind;
use crate::parse::property::ALLOWS_UNLISTED;
use crate::syntax::diagnostic::Spanned;
use crate::syntax::diagnostic::{Suggest, code};

/// The metadata of 3.5-IV2.
const SCRAM_LEVEL: i64 = 11;

impl Lint<'_> {
    pub(super) fn security(&mut self) {
        let scenario = self.scenario;
        for load in scenario.loads.iter().filter(|it| it.fuzzer() == Some(FuzzerKind::Access)) {
            self.needs(|it| it.grants_needed, &load.name.span, "`acls = [\"needed\"]`");
        }
        let menu = scenario.chaos.iter().flat_map(|chaos| &chaos.menu);
        for (kind, _) in menu {
            let Some(Precondition { is_met, what }) = kind.spec().traits.needs_security else { continue };
            let word = kind.word();
            if !scenario.security.as_ref().is_some_and(is_met) {
                let title = format!("`{word}` faults are only generated with {what} in [security]");
                self.problems.warning(code::IN_VAIN, self.find(word), title);
            }
        }
        let Some(security) = &scenario.security else { return };
        if !scenario.needs_cluster() {
            self.problems.error(
                code::NOT_TOGETHER,
                self.find("security"),
                "[security] needs a Kafka cluster, but echo loads run without one",
            );
        }
        let is_old = || node::numbers(scenario, "wavetank.metadata.version").any(|level| level < SCRAM_LEVEL);
        if security.has_scram() && is_old() {
            let title = format!("SCRAM needs `wavetank.metadata.version` {SCRAM_LEVEL} or later");
            self.problems.error(code::NOT_TOGETHER, self.find(security.mechanism.name()), title);
        }
        self.user_names(security);
        let users = &security.users(scenario) - &security.super_users(scenario);
        for (user, quotas) in security.quotas.iter().filter(|(user, _)| user.value != Security::DEFAULT) {
            self.user(&users, &user.value, &user.span);
            for key in quotas.keys() {
                self.quota(security, user, *key);
            }
        }
        for acl in security.acls.iter().flatten() {
            self.right(&users, &acl.value.0, &acl.span);
        }
        self.missing_permissions(security);
    }

    /// A quota of bytes needs a client that moves them in its direction.
    fn quota(&mut self, security: &Security, user: &Spanned<String>, key: Key) {
        let is_apart = |load: &Load| match key {
            Key::Produce => load.consumed().is_some() && load.written().or(load.dead_letter_topic()).is_none(),
            Key::Fetch => load.written().is_some() && load.consumed().is_none(),
            _ => false,
        };
        let clients = self.scenario.client_names().filter(|name| security.user_of(&name.value) == user.value);
        let apart =
            clients.map(|name| self.scenario.loads.iter().any(|it| it.name.value == name.value && is_apart(it)));
        if apart.min() == Some(true) {
            let title = format!("the quota `{}` does not apply to any load of user `{}`", key.name(), user.value);
            self.problems.warning(code::IN_VAIN, user.span.clone(), title);
        }
    }

    fn user_names(&mut self, security: &Security) {
        let clients = SortedSet::from_iter(self.scenario.client_names().map(|name| &*name.value));
        for client in security.users.iter().flat_map(|(_, it)| it).filter(|it| !clients.contains(&*it.value)) {
            self.problems
                .error(
                    code::NO_SUCH_LOAD,
                    client.span.clone(),
                    format!("there is no load or program `{}`", client.value),
                )
                .suggest(&client.value, "loads and programs", clients.iter().copied());
        }
        for client in self.scenario.client_names() {
            let user = security.user_of(&client.value);
            let is_plain = user.len() <= 80 && user.chars().all(|it| it.is_ascii_alphanumeric() || "._-".contains(it));
            if !is_plain || ["", Security::NODE, Security::ADMIN, Security::DEFAULT].contains(&user) {
                self.problems
                    .error(
                        code::OUT_OF_RANGE,
                        client.span.clone(),
                        format!("`{user}` is reserved or is not a valid user name"),
                    )
                    .label("assign a different user name in `security.users`");
            }
        }
    }

    /// A load that is never let in would make a run that says nothing.
    fn missing_permissions(&mut self, security: &Security) {
        if self.problems.has_errors() {
            return;
        }
        let Some(acls) = &security.acls else { return };
        let unlisted = self.scenario.cluster.config.get(ALLOWS_UNLISTED);
        let allows_unlisted = unlisted.is_some_and(|it| it.trim().eq_ignore_ascii_case("true"));
        for load in &self.scenario.loads {
            for needed in security.needed_by(load) {
                let has_name =
                    |name: &str| name.strip_suffix('*').map_or(name == needed.name, |it| needed.name.starts_with(it));
                let listed = acls.iter().map(|it| &it.value);
                let listed = listed.filter(|(it, _)| it.resource == needed.resource && has_name(&it.name));
                let is_open = security.grants_needed || allows_unlisted && listed.clone().next().is_none();
                let own = listed.filter(|(it, allows)| {
                    let hides = !allows && it.operation == Operation::Describe;
                    [&*needed.user, "*"].contains(&&*it.user)
                        && (hides || [needed.operation, Operation::All].contains(&it.operation))
                });
                if !own.map(|(_, allows)| *allows).min().unwrap_or(is_open) {
                    self.problems
                        .error(code::CANNOT_WORK, load.name.span.clone(), format!("`acls` do not allow `{needed}`"))
                        .label("this load would always be denied; to test a denial, use the fault `revoke`");
                }
            }
        }
    }

    pub(super) fn security_fault(&mut self, line: &FaultLine) {
        let scenario = self.scenario;
        let Some(Precondition { is_met, what }) = line.action.traits().needs_security else { return };
        self.needs(is_met, &line.span, what);

        let Action::Security(fault) = &line.action else { return };
        match fault {
            SecurityFault::ExpireCertificate(hosts) => {
                let clients = scenario.client_hosts();
                for host in hosts {
                    self.term(&host.value, host.span.clone(), clients.clone());
                    if clients.contains(&host.value.to_string()) {
                        self.needs(|it| it.sasl().is_none(), &host.span, "the protocol SSL (mutual TLS)");
                    }
                }
            }
            SecurityFault::ChangePassword(user) => {
                scenario.security.as_ref().inspect(|it| self.user(&it.users(scenario), &user.value, &user.span));
            }
            SecurityFault::Revoke(right) => {
                let users = scenario.security.as_ref().map(|it| &it.users(scenario) - &it.super_users(scenario));
                users.inspect(|users| self.right(users, &right.value, &right.span));
            }
        }
    }

    fn needs(&mut self, has: impl Fn(&Security) -> bool, span: &Range<usize>, what: &str) {
        if !self.scenario.security.as_ref().is_some_and(has) {
            self.problems.error(code::NOT_TOGETHER, span.clone(), format!("this fault needs {what} in [security]"));
        }
    }

    fn user(&mut self, users: &SortedSet<&str>, user: &str, span: &Range<usize>) {
        if !users.contains(user) {
            self.problems
                .error(
                    code::NO_SUCH_LOAD,
                    self.inside(span, user),
                    format!("`{user}` is not the user of any load or program"),
                )
                .suggest(user, "users", users.iter().copied());
        }
    }

    fn right(&mut self, users: &SortedSet<&str>, right: &Right, span: &Range<usize>) {
        let scenario = self.scenario;
        let name = &*right.name;
        if right.user != "*" {
            self.user(users, &right.user, span);
        }
        // The names that a program uses are known only when it runs.
        let known: Vec<&str> = match right.resource {
            _ if name.ends_with('*') || !scenario.programs.is_empty() => return,
            Resource::Topic => scenario.topics.iter().map(|topic| &*topic.name.value).collect(),
            Resource::Group => scenario.group_names().map(String::as_str).collect(),
            _ => return,
        };
        if !known.contains(&name) {
            let title = format!("no load uses `{name}`");
            self.problems.warning(code::IN_VAIN, self.inside(span, name), title).suggest(name, "names", known);
        }
    }
}
