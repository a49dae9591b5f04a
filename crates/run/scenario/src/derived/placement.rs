//! The replica assignments that a scenario states.

use protocol::topics::{OFFSETS_TOPIC, SHARE_GROUPS_TOPIC, TRANSACTIONS_TOPIC};

use crate::derived::node;
use crate::model::Scenario;
use crate::model::assignment::Assignment;
use crate::model::internal_topic::InternalTopic;

impl Scenario {
    /// Where a topic's replicas are created. `None` if the controller places them, as it also does after a tool has
    /// removed one of the listed brokers from the scenario.
    pub fn assignment(&self, topic: &str) -> Option<Assignment> {
        let assignment = self.stated_assignment(topic);
        (assignment.highest_broker()? <= self.cluster.brokers).then_some(assignment)
    }

    pub(crate) fn stated_assignment(&self, topic: &str) -> Assignment {
        match topic {
            OFFSETS_TOPIC => self.cluster.offsets_assignment.clone(),
            TRANSACTIONS_TOPIC => self.cluster.transactions_assignment.clone(),
            SHARE_GROUPS_TOPIC => self.cluster.share_state_assignment.clone(),
            _ => self.topic(topic).map(|topic| topic.assignment.clone()).unwrap_or_default(),
        }
    }

    /// Sets the assignment of an internal topic, or of a topic of this scenario.
    pub fn set_assignment(&mut self, topic: &str, assignment: Assignment) {
        match topic {
            OFFSETS_TOPIC => self.cluster.offsets_assignment = assignment,
            TRANSACTIONS_TOPIC => self.cluster.transactions_assignment = assignment,
            SHARE_GROUPS_TOPIC => self.cluster.share_state_assignment = assignment,
            _ => {
                let topic = self.topics.iter_mut().find(|it| it.name.value == topic);
                topic.expect("the caller names a topic of the scenario").assignment = assignment;
            }
        }
    }

    /// Leaves the placement of all topics to the controller.
    pub fn clear_assignments(&mut self) {
        for topic in &mut self.topics {
            topic.assignment = Assignment::default();
        }
        for topic in InternalTopic::ALL {
            self.set_assignment(topic.name, Assignment::default());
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
