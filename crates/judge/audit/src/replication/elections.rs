//! Finds the elections that may lose committed records, and the offsets that each takes.
//!
//! There are two kinds. The leader was neither in sync nor eligible, and its topic allows unclean elections or a client
//! has asked for one. Or it had all that was committed and has lost some from its disk, which the budget must allow;
//! with eligible leader replicas a crash does that only if `min.insync.replicas` replicas have crashed since the newest
//! of these records was written.

use check::lost::reason;
use history::topics::{name_of, named};
use history::{Keep, LogStart, LossyElection};
use protocol::messages::ElectLeadersRequest;
use protocol::run_time::Time;
use protocol::topics::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{LeaderEpoch, Offset, TopicPartition};

use crate::event::Stamped;
use crate::known::Offset0;
use crate::replication::memory::{Memory, PartitionMemory};
use crate::shadow::{Harm, Replica};

/// The `election_type` of ElectLeaders that asks for unclean elections.
const UNCLEAN: i8 = 1;

impl Memory {
    /// A client has asked for elections. Each request allows one unclean election in each of its partitions.
    pub(super) fn asked_for_elections(&mut self, request: &ElectLeadersRequest) {
        if request.election_type != UNCLEAN {
            return;
        }
        for (partition, known) in self.partitions.iter_mut() {
            let TopicPartition { topic, partition } = named(partition);
            let is_named = request
                .topic_partitions
                .as_ref()
                .is_none_or(|topics| topics.iter().any(|it| it.topic == topic && it.partitions.contains(&partition)));
            known.unclean_asked += u32::from(is_named);
        }
    }

    /// A node begins to lead with a log that ends at `end`. What it may lack no longer counts as committed.
    pub(super) fn elected(
        &mut self,
        event: &Stamped,
        partition: &TopicPartition,
        epoch: LeaderEpoch,
        end: Offset,
        high_watermark: Offset,
    ) {
        let known = self.partitions.of(partition);
        let Some(replica) = self.shadow.replica(partition, event.node) else { return };
        known.began.insert(epoch, (replica.last_epoch(), end));
        let owed = known.committed_end.max(known.acknowledged_end).0;
        let name = name_of(&partition.topic);
        // A topic that a client has created has the brokers' default, like that of the groups.
        let inherits = name != TRANSACTIONS_TOPIC && !self.setup.topics.iter().any(|topic| topic.name == name);
        let is_allowed = self.unclean.contains(if inherits { OFFSETS_TOPIC } else { name }) || known.unclean_asked > 0;
        let is_unclean = is_allowed && known.is_unclean(event, epoch);
        known.unclean_asked = known.unclean_asked.saturating_sub(is_unclean.into());
        let may_vanish = || {
            let newest = known.lineage.epoch_at(owed.plus(-1)).and_then(|epoch| {
                known.first_seen.range(..(owed, LeaderEpoch::NONE)).rfind(|((_, of), _)| *of == epoch)
            });
            let since = newest.map_or(Time::ZERO, |(_, seen)| seen.at);
            let crashes = self.crashes.last.iter().filter(|(_, at_ns)| Time(*at_ns) >= since);
            let crashed = crashes.filter(|(node, _)| known.isrs.iter().any(|(_, isr)| isr.contains(node)));
            self.setup.may_vanish(partition, crashed.count())
        };
        let has_lost = self.setup.keep == Keep::Nothing
            && replica.differs_from.unwrap_or(end) < owed
            && replica.lost.is_some_and(|lost| owed <= lost.to && (lost.harm == Harm::Damage || may_vanish()));
        if !is_unclean && !has_lost {
            return;
        }
        let from = known.shared_end(replica, owed.min(end));
        if known.led.keys().any(|later| *later > epoch) {
            known.elected_late(epoch, from, is_unclean);
        } else {
            let election = LossyElection::new(epoch, from..owed, event.at_ns, is_unclean);
            self.complete.excuse(usize::from(from < owed), reason(&election));
            known.facts.elections.push(election);
            known.forget_from(from);
            // It serves records again that an earlier election had lost.
            if (is_unclean || replica.differs_from.is_some()) && from < high_watermark {
                self.commit(event, partition, epoch, from..high_watermark);
            }
        }
    }
}

impl PartitionMemory {
    /// Whether the node of this event is the first to lead after an unclean election. It may miss epochs, and the
    /// controller may be stopped before it reports one.
    fn is_unclean(&self, event: &Stamped, epoch: LeaderEpoch) -> bool {
        let before = self.led.range(..epoch).next_back().map(|(before, _)| before);
        self.is_outsider(event.node, epoch) || self.unclean.range(..=epoch).next_back() > before
    }

    /// A node that lacks the offsets `from` on begins to lead an epoch that is over. Its clients see them go back, and
    /// whatever it commits is lost in a later election. What the later leaders had stays owed.
    fn elected_late(&mut self, leader_epoch: LeaderEpoch, from: Offset, is_unclean: bool) {
        let elections = &mut self.facts.elections;
        let place = elections.partition_point(|it| it.leader_epoch <= leader_epoch);
        for later in elections[place..].iter_mut().filter(|it| from < it.offsets.start) {
            match later.commits.first_mut() {
                Some((lacked, _)) => lacked.start = lacked.start.max(later.offsets.start),
                None => later.commits.push((later.offsets.clone(), later.at_ns)),
            }
            later.offsets.start = from;
        }
        if let Some(mut own) = elections.get(place).cloned() {
            own.leader_epoch = leader_epoch;
            own.offsets.start = from;
            own.is_unclean = is_unclean;
            elections.insert(place, own);
        }
    }

    /// Up to where a replica has the committed batches, at most to `end`.
    fn shared_end(&self, replica: &Replica, end: Offset) -> Offset {
        let mut batches = replica.batches(Offset::ZERO, end);
        let shared = batches.rfind(|(base, batch)| self.lineage.epoch_at(*base) == Some(batch.epoch));
        shared.map_or(replica.known_from, |(_, batch)| batch.last.plus(1)).min(end)
    }

    fn forget_from(&mut self, from: Offset) {
        self.committed.split_off(&from);
        self.lineage.cut(from);
        self.committed_end = self.committed_end.min(Offset0(from));
        self.acknowledged_end = self.acknowledged_end.min(Offset0(from));
        self.read_end = self.read_end.min(Offset0(from));
        let facts = &mut self.facts;
        facts.deleted.truncate(facts.deleted.partition_point(|(offset, _)| *offset < from));
        let passed = facts.deletion_of(from.plus(-1));
        facts.starts.retain(|start| start.offset < from);
        facts.starts.extend(passed.map(|start| LogStart::new(start.node, from, start.at_ns)));
    }
}
