//! Writes the voters to the log, and applies those that the log names.

use protocol::batch::ControlRecord;
use raft::{Content, Event, VotersBatch};
use runtime::{Fact, effect};

use super::state::{Appending, Driver};
use crate::quorum::change::Change;
use crate::quorum::message::{ChangeProposal, NameVotersError};
use crate::quorum::voters::Voters;

impl Driver {
    pub async fn change_voters(&mut self, proposal: ChangeProposal) {
        let ChangeProposal { epoch, ticket, records, order } = proposal;
        assert_eq!(records.len(), 1, "the voters take the offset of one record");
        let mut effects = Vec::new();
        let outcome =
            self.machine.change_voters(self.env.now(), epoch, ticket, order.change.for_machine(), &mut effects);
        self.carry_out(effects).await;
        if self.ended.is_some() {
            return;
        }
        match &outcome {
            Ok(batch) => {
                self.append_voters(batch, order.change);
                self.events.push_back(Event::Tick);
            }
            Err(_) => self.events.push_back(Event::Propose { epoch, ticket, records }),
        }
        match outcome {
            Ok(batch) if order.awaits_commit => self.awaited_change = Some((batch.offset, order.reply)),
            outcome => _ = order.reply.send(outcome.map(drop)), // the receiver may have stopped waiting
        }
    }

    fn append_voters(&mut self, batch: &VotersBatch, change: Change) {
        let VotersBatch { generation, offset, epoch, .. } = *batch;
        let Voters::InLog(mut record) = self.history.latest() else { unreachable!("static voters do not change") };
        change.apply(&mut record);
        self.history.note(offset, record.clone());
        let voters = self.publish_voters();
        assert_eq!(voters.keys(), batch.voters, "the log and the quorum disagree about the voters");
        self.env.report(Fact::VotersWritten { epoch, base: offset, voters: voters.directories() });
        self.report_voters();
        let encoded = ControlRecord::batch(offset, epoch, self.env.now().wall, &[ControlRecord::KraftVoters(record)]);
        let point = effect!("quorum.append");
        self.env.before(point);
        self.append(generation, offset, Appending::Led(epoch, vec![encoded.expect("version 0 says all of it")]));
        self.env.after(point);
    }

    /// Tells the checks on which voters the machine acts.
    pub fn report_voters(&self) {
        let voters = self.voters.voters();
        if voters.kraft_version() > 0 || voters.keys().is_empty() {
            self.env.report(Fact::VotersAdopted {
                directory: self.voters.own_key().directory,
                voters: voters.directories(),
            });
        }
    }

    /// The voters that a new leader names in its first batch.
    pub fn name_again(&mut self, first: &raft::Batch) -> Voters {
        if !matches!(first.content, Content::LeaderChange { .. }) {
            return Voters::InFiles(Vec::new());
        }
        let voters = self.voters.restated();
        if let Voters::InLog(named) = &voters {
            self.history.note(first.base, named.clone());
            self.voters.set(voters.clone(), None);
            self.env.report(Fact::VotersWritten { epoch: first.epoch, base: first.base, voters: voters.directories() });
        }
        voters
    }

    /// Applies a change of the voters that the log names.
    pub fn voters_changed(&mut self) {
        let voters = self.publish_voters();
        self.events.push_back(Event::Voters { voters: voters.keys(), in_log: voters.kraft_version() > 0 });
    }

    /// Shows the latest voters of the log to the rest of the node.
    fn publish_voters(&self) -> Voters {
        let voters = self.history.latest();
        let keys = voters.keys();
        let in_log = voters.kraft_version() > 0;
        tracing::info!(voters = ?keys.iter().map(|key| key.id.0).collect::<Vec<_>>(), in_log, "the voters of the quorum");
        self.voters.set(voters.clone(), self.machine.view().leader);
        voters
    }

    /// Begins an epoch in which the log names the voters. If another node wins it, the voters stay in the configuration
    /// files: see `notice_changes`.
    pub fn name_voters(&mut self) -> Result<(), NameVotersError> {
        let known = self.machine.describe(self.env.now()).ok_or(NameVotersError::NotLeader)?;
        let voters = self.history.latest();
        if voters.kraft_version() > 0 {
            return Ok(());
        }
        let directories = known.voters.iter().map(|voter| (voter.key.id, voter.key.directory)).collect();
        let named = voters
            .named(&directories, &self.voters.listener())
            .map_err(|node| NameVotersError::UnknownDirectory { node })?;
        let named = Voters::InLog(named);
        self.events.push_back(Event::Voters { voters: named.keys(), in_log: true });
        self.voters.set(named, None);
        Ok(())
    }
}
