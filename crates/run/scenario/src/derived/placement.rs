//! The replica assignments that a scenario states.

use protocol::topics::{OFFSETS_TOPIC, SHARE_GROUPS_TOPIC, TRANSACTIONS_TOPIC};

use crate::derived::node;
use crate::model::Scenario;
use crate::model::assignment::Assignment;
use crate::model::extras::Extra;
use crate::model::internal_topic::InternalTopic;
use crate::parse::reader::cluster::{ASSIGNMENT, OFFSETS_ASSIGNMENT, SHARE_STATE_ASSIGNMENT, TRANSACTIONS_ASSIGNMENT};

/// The key that has a topic's assignment, and the key's owner.
fn key_of(topic: &str) -> (&'static Extra<Assignment>, &str) {
    match topic {
        OFFSETS_TOPIC => (&OFFSETS_ASSIGNMENT, ""),
        TRANSACTIONS_TOPIC => (&TRANSACTIONS_ASSIGNMENT, ""),
        SHARE_GROUPS_TOPIC => (&SHARE_STATE_ASSIGNMENT, ""),
        _ => (&ASSIGNMENT, topic),
    }
}

impl Scenario {
    /// Where a topic's replicas are created. `None` if the controller places them, as it also does after a tool has
    /// removed one of the listed brokers from the scenario.
    pub fn assignment(&self, topic: &str) -> Option<Assignment> {
        let assignment = self.stated_assignment(topic);
        (assignment.highest_broker()? <= self.cluster.brokers).then_some(assignment)
    }

    pub(crate) fn stated_assignment(&self, topic: &str) -> Assignment {
        let (key, owner) = key_of(topic);
        self.extras.get(key, owner)
    }

    pub(crate) fn set_assignment(&mut self, topic: &str, assignment: Assignment) {
        let (key, owner) = key_of(topic);
        self.extras.set(key, owner, assignment);
    }

    /// Leaves the placement of all topics to the controller.
    pub fn clear_assignments(&mut self) {
        let own = self.topics.iter().map(|topic| topic.name.value.as_str());
        for topic in own.chain(InternalTopic::ALL.map(|topic| topic.name)) {
            let (key, owner) = key_of(topic);
            self.extras.set(key, owner, Assignment::default());
        }
    }

    /// The internal topics that have an assignment, and that a client of this scenario may use.
    pub fn assigned_internal_topics(&self) -> Vec<(&'static str, Assignment)> {
        let may_use_all = !self.programs.is_empty() || self.fuzzer().next().is_some();
        let mut assigned = Vec::new();
        for InternalTopic { name, .. } in InternalTopic::ALL {
            let Some(assignment) = self.assignment(name) else { continue };
            if node::internal_partitions(self, name).is_some() || may_use_all {
                assigned.push((name, assignment));
            }
        }
        assigned
    }
}
