//! Chains that trouble a node in the middle of its own work: a change of its files, a read, a start, or a download.

use protocol::ApiKey;
use protocol::topics::METADATA_TOPIC;

use super::chain::Chain;
use crate::fault::FaultKind::{AddPartitions, AlterConfig, DeleteRecords, Reassign, RecreateTopic};
use crate::fault::{DiskAction, NetworkAction, ProcessAction, Slower, TopicAction, TopicOrder, Trigger};
use crate::generate::drawn::{MS, S, at_once, lasting, returning};
use crate::generate::messages::between;
use crate::generate::targets::placeless;
use crate::syntax::reach::ReachKind;
use crate::syntax::term::NodeTerm;

/// The disk of a replica fails just when its log is trimmed, removed or closed, or gets a new epoch.
pub fn failing_change(chain: &mut Chain<'_>) -> Option<()> {
    let dir = chain.dir();
    let host = chain.pick(&[chain.leader(), chain.follower()]);
    let files = chain.pick(&[&dir, &format!("{dir}/*"), &format!("{dir}/*.log"), "*-delete", "*.deleted"]).to_owned();
    chain.fail(host, &files);
    chain.pass(MS, 20 * MS);
    chain.change_log()
}

/// A replica loses power just after its log was created, trimmed or removed, while its fsyncs are slow.
pub fn interrupted_change(chain: &mut Chain<'_>) -> Option<()> {
    let host = chain.pick(&[chain.leader(), chain.follower()]);
    let fsync = chain.dice.log(5 * MS, 100 * MS);
    let slow =
        DiskAction::Slow { host: placeless(host.clone()), read: None, write: None, fsync: Some(Slower::Takes(fsync)) };
    chain.push(None, lasting(slow, S));
    if chain.dice.one_in(2) {
        // The log then starts beyond what is durable of it.
        let order = TopicOrder::DeleteRecords { leave: 0 };
        chain.push(None, at_once(TopicAction { topic: placeless(chain.topic.clone()), order }));
    } else {
        let word = chain.pick(&[AddPartitions, RecreateTopic]);
        chain.administer(word)?;
    }
    chain.pass(2 * fsync, 12 * fsync);
    let end = if chain.dice.one_in(4) { ProcessAction::Kill(vec![placeless(host)]) } else { chain.power_off(host) };
    let back = chain.dice.log(100 * MS, S);
    chain.push(None, returning(end, back));
    Some(())
}

/// A follower catches up from a slow disk, and meanwhile the log that it reads changes.
pub fn slow_reads(chain: &mut Chain<'_>) -> Option<()> {
    let away = chain.dice.log(500 * MS, 2 * S);
    chain.take_away(chain.follower(), None, away);
    let files = format!("{}/*.log", chain.dir());
    chain.slow_down(chain.leader(), &files);
    chain.pass(away, away + 2 * S);
    chain.change_log()
}

/// A disk is full when its node begins to lead, when it stops, or when it starts and has to repair its files.
pub fn full_disk(chain: &mut Chain<'_>) -> Option<()> {
    let lasts = chain.dice.log(S, 4 * S);
    let full = |host: NodeTerm| lasting(DiskAction::Full(placeless(host), 0), lasts);
    match chain.dice.below(3) {
        0 => {
            let on = Trigger { delay: 0, ..chain.on(&[ReachKind::LeaderChanged]) };
            chain.push(Some(on), full(NodeTerm::There));
            chain.stop(chain.leader());
        }
        1 => {
            let host = chain.pick(&chain.targets.all_voters());
            chain.push(None, full(host.clone()));
            // The metadata log has to grow.
            chain.administer(AlterConfig)?;
            chain.pass(lasts / 4, lasts / 2);
            chain.stop(host);
        }
        _ => {
            let host = chain.end_a_node();
            chain.pass(700 * MS, S);
            let files = chain.pick(&["*.log", "*index", "*.snapshot"]);
            chain.rot(host.clone(), files);
            chain.push(None, full(host));
        }
    }
    Some(())
}

/// A broker has missed much of the metadata, and it or the controller has trouble with the files while it catches up.
pub fn missed_metadata(chain: &mut Chain<'_>) -> Option<()> {
    let host = chain.pick(&chain.targets.all_brokers());
    let away = chain.dice.log(2 * S, 4 * S);
    chain.take_away(host.clone(), None, away);
    chain.pass(away - 300 * MS, away - 10 * MS);
    let host = chain.pick(&[host, NodeTerm::Controller]);
    let files = format!("{METADATA_TOPIC}-0/{}", chain.pick(&["*", "*.log", "*.checkpoint*"]));
    match chain.dice.below(4) {
        0 => chain.rot(host, &files),
        1 => chain.slow_down(host, &files),
        _ => chain.fail(host, &files),
    }
    Some(())
}

/// The disk of the controller stalls during a change; a node starts with damaged snapshots; or the snapshot that a
/// broker fetches is replaced meanwhile.
pub fn troubled_metadata(chain: &mut Chain<'_>) -> Option<()> {
    match chain.dice.below(3) {
        0 => {
            let stall = lasting(DiskAction::Stall(placeless(NodeTerm::Controller)), chain.dice.log(S, 3 * S));
            chain.push(None, stall);
            chain.administer(AlterConfig)?;
        }
        1 => {
            let host = chain.end_a_node();
            chain.pass(700 * MS, S);
            // A vote that rots may become another vote, which no quorum can handle.
            let spares_vote = chain.targets.all_voters().contains(&host) || chain.dice.one_in(2);
            chain.rot(host, if spares_vote { "*.checkpoint" } else { "quorum-state" });
        }
        _ => {
            let host = chain.pick(&chain.targets.all_brokers());
            let away = chain.dice.log(S, 2 * S);
            chain.take_away(host.clone(), None, away);
            let of = between(&[ApiKey::FetchSnapshot], false, vec![host], chain.targets.all_voters());
            chain.slow_messages(of);
            for _ in 0..6 {
                chain.pass(300 * MS, 700 * MS);
                chain.administer(Reassign)?;
            }
        }
    }
    Some(())
}

/// The files of a leader rot while it runs, and then a new replica reads its log from the beginning.
pub fn rotten_reads(chain: &mut Chain<'_>) -> Option<()> {
    let files = format!("{}/{}", chain.dir(), chain.pick(&["*.log", "*.log", "*.index"]));
    chain.rot(chain.leader(), &files);
    chain.administer(Reassign)
}

/// A broker loses its session while a twin waits to register. It learns of that late.
pub fn superseded(chain: &mut Chain<'_>) -> Option<()> {
    let host = chain.targets.one_without_a_vote(chain.dice)?;
    if chain.targets.brokers_vote() {
        return None;
    }
    let apis = chain.pick::<&[ApiKey]>(&[&[ApiKey::BrokerHeartbeat], &[]]);
    let mut of = between(apis, false, vec![host.clone()], chain.targets.all_voters());
    of.controller = true;
    let silent = chain.dice.log(2_500 * MS, 4 * S);
    chain.push(None, lasting(NetworkAction::LostMessage { of, nth: None }, silent));
    chain.push(None, lasting(ProcessAction::Twin(vec![placeless(host)]), silent + 2 * S));
    Some(())
}

impl Chain<'_> {
    /// The log of the chain's partition is trimmed, removed or closed, or gets another leader.
    fn change_log(&mut self) -> Option<()> {
        match self.dice.below(6) {
            0 => self.depose(&self.leader(), None),
            1 => self.stop(self.leader()),
            _ => {
                let word = self.pick(&[DeleteRecords, DeleteRecords, RecreateTopic, Reassign]);
                self.administer(word)?;
            }
        }
        Some(())
    }

    fn stop(&mut self, host: NodeTerm) {
        let back = self.dice.log(500 * MS, 2 * S);
        self.push(None, returning(ProcessAction::Stop(vec![placeless(host)]), back));
    }

    /// Reads and fsyncs of these files take long.
    fn slow_down(&mut self, host: NodeTerm, files: &str) {
        let time = Some(Slower::Takes(self.dice.log(100 * MS, S)));
        let slow = DiskAction::Slow { host: placeless(host), read: time, write: None, fsync: time };
        self.push(None, lasting(slow, 5 * S).of_files(Some(files)));
    }
}
