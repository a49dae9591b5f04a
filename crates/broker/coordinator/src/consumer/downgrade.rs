//! A consumer group becomes a classic group when only classic members are left.

use collections::SortedMap;
use protocol::messages::ConsumerProtocolAssignment;
use protocol::messages::consumer_protocol_assignment::TopicPartition;
use protocol::{Bytes, Monotonic, Str};

use super::current::Current;
use super::group::Group;
use super::groups::Groups;
use super::target::targeted;
use super::upgrade::target;
use crate::classic::embedded::written;
use crate::classic::{self, CONSUMER, Phase, milliseconds};
use crate::core::Core;

impl Group {
    /// Whether the group can go on as a classic one.
    pub fn is_classic(&self, core: &Core) -> bool {
        let members = self.index.members;
        let classic = self.index.classic;
        let is_allowed = core.config.consumer.migration.allows_downgrade() && members <= core.config.classic.size_max;
        let has_protocol = || self.index.protocols.values().any(|supporters| *supporters == members);
        members > 0 && classic == members && is_allowed && has_protocol()
    }

    /// A classic member with its target assignment, as in Kafka, except that a partition stays with the member that
    /// has yet to revoke it. Otherwise another upgrade could give that partition a second owner.
    fn to_classic(&self, core: &Core, id: &Str) -> classic::Member {
        let member = self.member(core, id).expect("the index has present members");
        let known = member.classic_member_metadata.as_ref().expect("only classic members are left");
        let protocols: Vec<(Str, Bytes)> =
            known.supported_protocols.iter().map(|it| (it.name.clone(), it.metadata.clone())).collect();
        let Current { assigned: mut owned, revoking, epoch, .. } = self.current(core, id);
        owned.extend(revoking);
        for partition in targeted(core.state.targets.get(&self.key(id))) {
            if self.index.is_free(&partition) {
                owned.insert(partition, epoch);
            }
        }

        let topics = target(&owned).topic_partitions.into_iter().filter_map(|topic| {
            let name = core.image.topic(topic.topic_id)?.name.clone();
            Some(TopicPartition { topic: name, partitions: topic.partitions, ..Default::default() })
        });
        let assignment = ConsumerProtocolAssignment { assigned_partitions: topics.collect(), ..Default::default() };
        let metadata = protocols.first().map(|(_, metadata)| metadata.clone()).unwrap_or_default();
        classic::Member {
            instance: member.instance_id.clone(),
            client_id: member.client_id.clone(),
            client_host: member.client_host.clone(),
            rebalance_timeout: milliseconds(member.rebalance_timeout_ms),
            session_timeout: milliseconds(known.session_timeout_ms),
            protocols,
            assignment: written(&metadata, &assignment),
            join: None,
            sync: None,
            session_until: Monotonic::NEVER,
            is_new: false,
        }
    }
}

impl Groups {
    /// Turns a group for which [`Group::is_classic`] holds into a classic one. It is stable in the generation that was
    /// the group's epoch.
    pub fn downgrade<'a>(
        &mut self,
        core: &mut Core,
        classic: &'a mut SortedMap<Str, classic::Group>,
        name: &Str,
    ) -> &'a mut classic::Group {
        instrument::sometimes!("group_downgraded");
        let group = self.all.get_mut(name).expect("the caller has found the group");
        let mut new = classic::Group::new(group.name.clone(), core.now.wall);
        new.generation = group.epoch(core);
        new.protocol_type = Some(Str::from_static(CONSUMER));
        let ids: Vec<Str> = group.clocks.keys().cloned().collect();
        for id in &ids {
            new.insert(id.clone(), group.to_classic(core, id));
        }
        new.protocol = new.choose_protocol();
        new.leader = ids.first().cloned();
        for id in ids.iter() {
            group.remove_member(core, id);
        }
        self.remove(core, name);
        new.enter(core, Phase::Stable);
        new.write(core);
        for id in ids.iter() {
            new.renew_session(core, id);
        }
        classic.entry(new.name.clone()).or_insert(new)
    }
}
