//! What follows from `[security]`: the users, their rights, and the properties of nodes.

use std::collections::BTreeSet;

use config::secure::AUTHORIZER;
use security::acl::Operation::{All, Alter, AlterConfigs, Read, Write};
use security::acl::Resource::{Cluster, Group, Topic, TransactionalId};
use security::sasl::Mechanism;

use crate::model::security::{Right, Security};
use crate::model::shape::Unusual;
use crate::model::{Load, Scenario, client_host};

impl Security {
    /// Those of loads and programs.
    pub fn users<'a>(&'a self, scenario: &'a Scenario) -> BTreeSet<&'a str> {
        scenario.client_names().map(|name| self.user_of(&name.value)).collect()
    }

    /// They have all rights and no quotas. The models of most unusual clients know neither.
    pub fn super_users<'a>(&'a self, scenario: &'a Scenario) -> BTreeSet<&'a str> {
        let is_free = |load: &&Load| load.habits.shape.unusual.is_some_and(|(kind, _)| kind != Unusual::Access);
        let loads = scenario.loads.iter().filter(is_free).map(|load| self.user_of(&load.name.value));
        loads.chain([Self::NODE, Self::ADMIN]).collect()
    }

    /// Each right of the beginning, and whether it is allowed.
    pub fn acls(&self, scenario: &Scenario) -> Vec<(Right, bool)> {
        let of_programs = scenario.programs().iter().flat_map(|program| {
            [Topic, Group, TransactionalId].map(|kind| Right::new(self.user_of(&program.name.value), All, kind, "*"))
        });
        let needed = scenario.loads.iter().flat_map(|load| self.needed_by(load)).chain(of_programs);
        let named = self.acls.iter().flatten().map(|it| it.value.clone());
        needed.filter(|_| self.grants_needed).map(|right| (right, true)).chain(named).collect()
    }

    pub(crate) fn needed_by(&self, load: &Load) -> Vec<Right> {
        let name = &load.name.value;
        let right = |operation, resource, of: &str| Right::new(self.user_of(name), operation, resource, of);
        if let Some((Unusual::Access, _)) = load.habits.shape.unusual {
            let own = (0..load.clients).map(|client| right(All, Topic, &format!("{}-*", client_host(name, client))));
            return own.chain([Alter, AlterConfigs].map(|operation| right(operation, Cluster, ""))).collect();
        }
        let rights = [
            load.written().map(|topic| right(Write, Topic, &topic.value)),
            load.consumed().map(|topic| right(Read, Topic, &topic.value)),
            load.group().map(|group| right(Read, Group, &group.name)),
            load.habits.transacts().then(|| right(Write, TransactionalId, &format!("{name}-*"))),
            (load.habits.offsets > 0).then(|| right(Read, Group, &format!("{name}-*"))),
            load.written().filter(|_| load.habits.offsets > 0).map(|topic| right(Read, Topic, &topic.value)),
        ];
        rights.into_iter().flatten().collect()
    }

    /// Nodes and the harness log in by PLAIN, since SCRAM needs the metadata.
    pub(crate) fn properties(&self, scenario: &Scenario) -> Vec<(&'static str, String)> {
        let (protocol, plain, password) = (self.protocol.name(), Mechanism::Plain, Self::PASSWORD);
        let users = self.users(scenario).into_iter().filter(|_| self.mechanism == plain);
        let users = users.chain([Self::NODE, Self::ADMIN]).map(|user| format!(" 'user_{user}'='{password}'"));
        let (module, users) = (plain.login_module(), String::from_iter(users));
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
