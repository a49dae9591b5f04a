//! Chains in which files are damaged or fail just when a node needs them: at its start, for a cut, or for a new epoch.

use world::Which;

use super::chain::{Chain, WAIT};
use crate::fault::{DiskAction, FaultKind, NetworkAction, ProcessAction};
use crate::generate::drawn::{DrawnFault, MS, S, at_once, lasting, returning};
use crate::generate::files;
use crate::generate::targets::placeless;
use crate::syntax::reach::ReachKind;
use crate::syntax::term::NodeTerm;

/// Stored bytes change, and then the node starts or cuts its log.
pub fn damaged_files(chain: &mut Chain<'_>) -> Option<()> {
    if chain.dice.one_in(4) {
        let leader = chain.outrun_followers();
        let files = chain.pick(&["*.snapshot", "*.log"]);
        chain.rot(leader.clone(), files);
        chain.isolate(leader);
        return Some(());
    }
    let host = chain.end_a_node();
    chain.pass(700 * MS, S);
    for _ in 0..chain.dice.even(2, 4) {
        let files = chain.pick(files::DAMAGED);
        // A vote that rots may become another vote, which no quorum can handle.
        if files != "quorum-state" || !chain.targets.all_voters().contains(&host) {
            chain.rot(host.clone(), files);
        }
    }
    // The node is to serve what it has.
    let on = chain.on(&[ReachKind::IsrExpanded]);
    chain.strike(chain.leader(), Some(on));
    Some(())
}

/// A disk fails or is full while its node starts, cuts or trims a log, begins an epoch, or leads the quorum.
pub fn failing_files(chain: &mut Chain<'_>) -> Option<()> {
    let dir = chain.dir();
    let of_partition = chain.pick(&[format!("{dir}/*"), format!("{dir}/*.log"), dir.clone()]);
    match chain.dice.below(7) {
        0 | 1 => {
            let host = chain.end_a_node();
            chain.pass(700 * MS, S);
            let files = chain.pick(files::DAMAGED);
            let files = chain.pick(&[files, &of_partition]);
            chain.fail(host, files);
        }
        2..=4 => {
            let leader = chain.outrun_followers();
            chain.isolate(leader.clone());
            chain.pass(20 * MS, 100 * MS);
            chain.fail(leader, &of_partition);
            if chain.dice.one_in(2) {
                // The log has to start over.
                chain.pass(1_500 * MS, 2 * S);
                chain.administer(FaultKind::DeleteRecords)?;
            }
        }
        5 => {
            chain.administer(FaultKind::DeleteRecords)?;
            let files = chain.pick(&["*.deleted", "leader-epoch-checkpoint*", "log-start-offset-checkpoint*", &dir]);
            chain.fail(chain.follower(), files);
            chain.depose(&chain.leader(), None);
        }
        _ => {
            let voter = chain.pick(&chain.targets.all_voters());
            let files = chain.pick(&["quorum-state*", "*.checkpoint*", "__cluster_metadata-0/*.log"]);
            chain.fail(voter.clone(), files);
            chain.pass(200 * MS, 2 * S);
            let host = chain.pick(&[voter, NodeTerm::Controller]);
            chain.bounce(host, None);
        }
    }
    Some(())
}

impl Chain<'_> {
    /// The leader gets records that its followers lack, so it has to cut its log if it is replaced. Returns it.
    pub fn outrun_followers(&mut self) -> NodeTerm {
        let leader = self.leader();
        self.hold_records(&leader, None);
        self.pass(200 * MS, 500 * MS);
        leader
    }

    /// A node hears nothing for longer than a session.
    fn isolate(&mut self, host: NodeTerm) {
        self.quiet += 4 * S;
        let time = self.dice.log(2_100 * MS, 3 * S);
        self.push(None, lasting(NetworkAction::Isolate(placeless(host)), time));
    }

    /// Some node is down for more than a second. Returns it.
    pub fn end_a_node(&mut self) -> NodeTerm {
        self.quiet += 3 * S;
        let host = self.targets.storing(self.dice);
        let end = match self.dice.below(4) {
            0 | 1 => ProcessAction::Stop(vec![host.clone()]),
            2 => ProcessAction::Kill(vec![host.clone()]),
            _ => self.power_off(host.value.clone()),
        };
        let back = self.dice.log(1_200 * MS, 2 * S);
        self.push(None, returning(end, back));
        host.value
    }

    pub fn rot(&mut self, host: NodeTerm, files: &str) {
        let share = self.pick(&[100_000, 300_000, 1_000_000]);
        let rot = DiskAction::BitRot { host: placeless(host), files: files.to_owned(), share };
        self.push(None, DrawnFault { restart_after: Some(WAIT), ..at_once(rot) });
    }

    /// One of the next operations on these files fails, or the disk is full.
    pub fn fail(&mut self, host: NodeTerm, files: &str) {
        let host = placeless(host);
        let which = Which::Nth(self.dice.log(1, 5));
        let lasts = 4_500 * MS;
        let action = match self.dice.below(4) {
            0 => DiskAction::ReadError(host, which),
            1 => DiskAction::WriteError(host, which),
            2 => DiskAction::SyncError(host, which),
            _ => return self.push(None, lasting(DiskAction::Full(host, 0), lasts)),
        };
        self.push(None, DrawnFault { restart_after: Some(5 * S), ..lasting(action, lasts) }.of_files(Some(files)));
    }
}
