//! What follows from `[security]`: the users, their permissions, and the properties of nodes.

use collections::SortedSet;
use config::secure::AUTHORIZER;
use security::acl::Operation::{All, Alter, AlterConfigs, Read, Write};
use security::acl::Resource::{Cluster, Group, Topic, TransactionalId};
use security::sasl::Mechanism;

use crate::model::security::{Right, Security};
use crate::model::shape::FuzzerKind;
use crate::model::{Load, Scenario, client_host};

impl Security {
    /// Those of loads and programs.
    pub fn users<'a>(&'a self, scenario: &'a Scenario) -> SortedSet<&'a str> {
        scenario.client_names().map(|name| self.user_of(&name.value)).collect()
    }

    /// They have all permissions and no quotas. The models of most fuzzer clients know neither.
    pub fn super_users<'a>(&'a self, scenario: &'a Scenario) -> SortedSet<&'a str> {
        let is_free = |load: &&Load| load.fuzzer().is_some_and(|kind| kind != FuzzerKind::Access);
        let loads = scenario.loads.iter().filter(is_free).map(|load| self.user_of(&load.name.value));
        loads.chain([Self::NODE, Self::ADMIN]).collect()
    }

    /// Each right of the beginning, and whether it is allowed.
    pub fn acls(&self, scenario: &Scenario) -> Vec<(Right, bool)> {
        let of_programs = scenario.programs.iter().flat_map(|program| {
            [Topic, Group, TransactionalId].map(|kind| Right::new(self.user_of(&program.name.value), All, kind, "*"))
        });
        let mut acls = Vec::new();
        if self.grants_needed {
            let needed = scenario.loads.iter().flat_map(|load| self.needed_by(load)).chain(of_programs);
            acls.extend(needed.map(|right| (right, true)));
        }
        acls.extend(self.acls.iter().flatten().map(|it| it.value.clone()));
        acls
    }

    pub(crate) fn needed_by(&self, load: &Load) -> Vec<Right> {
        let name = &load.name.value;
        let right = |operation, resource, of: &str| Right::new(self.user_of(name), operation, resource, of);
        if load.fuzzer() == Some(FuzzerKind::Access) {
            let own = (0..load.clients).map(|client| right(All, Topic, &format!("{}-*", client_host(name, client))));
            return own.chain([Alter, AlterConfigs].map(|operation| right(operation, Cluster, ""))).collect();
        }
        let mut permissions = Vec::new();
        if let Some(topic) = load.written().or_else(|| load.dead_letter_topic()) {
            permissions.push(right(Write, Topic, &topic.value));
        }
        for topic in load.consumed_topics() {
            permissions.push(right(Read, Topic, &topic.value));
        }
        if let Some(group) = load.group_name() {
            permissions.push(right(Read, Group, group));
        }
        if load.options.transacts() {
            permissions.push(right(Write, TransactionalId, &format!("{name}-*")));
        }
        if load.options.offsets > 0 {
            permissions.push(right(Read, Group, &format!("{name}-*")));
            if let Some(topic) = load.written() {
                permissions.push(right(Read, Topic, &topic.value));
            }
        }
        permissions
    }

    /// Nodes and the harness log in by PLAIN, since SCRAM needs the metadata.
    pub(crate) fn properties(&self, scenario: &Scenario) -> Vec<(&'static str, String)> {
        let protocol = self.protocol.name();
        let plain = Mechanism::Plain;
        let password = Self::PASSWORD;
        let users = if self.mechanism == plain { self.users(scenario) } else { SortedSet::new() };
        let users =
            users.into_iter().chain([Self::NODE, Self::ADMIN]).map(|user| format!(" 'user_{user}'='{password}'"));
        let users = String::from_iter(users);
        let module = plain.login_module();
        let jaas = format!("{module} required username='{}' password='{password}'{users};", Self::NODE);
        let mut mechanisms = vec![plain.name(), self.mechanism.name()];
        mechanisms.dedup();
        let mut all = vec![
            ("listener.security.protocol.map", format!("PLAINTEXT:{protocol},CONTROLLER:{protocol}")),
            ("ssl.client.auth", "required".to_owned()),
            ("sasl.enabled.mechanisms", mechanisms.join(",")),
            ("sasl.mechanism.inter.broker.protocol", plain.name().to_owned()),
            ("sasl.mechanism.controller.protocol", plain.name().to_owned()),
            ("listener.name.plaintext.plain.sasl.jaas.config", jaas.clone()),
            ("listener.name.controller.plain.sasl.jaas.config", jaas),
        ];
        if self.has_authorizer() {
            let super_users = self.super_users(scenario).into_iter().map(|user| format!("User:{user};"));
            all.extend([("authorizer.class.name", AUTHORIZER.to_owned()), ("super.users", super_users.collect())]);
        }
        all
    }
}
