//! Writes the voter set to the metadata log, and applies the voter sets that the log contains (KIP-853).

use protocol::batch::ControlRecord;
use raft::{Content, Event, VotersBatch};
use runtime::{Fact, effect};

use super::state::{AppendContent, Driver};
use crate::quorum::change::Change;
use crate::quorum::message::{ChangeProposal, KraftUpgradeError};
use crate::quorum::voters::Voters;

impl Driver {
    /// Appends a voter change at the offset that the controller has reserved with a no-op record. If the state machine
    /// refuses the change, the no-op record is proposed instead, because the controller has already counted that
    /// offset.
    pub async fn change_voters(&mut self, proposal: ChangeProposal) {
        let ChangeProposal { epoch, proposal_id, records, request } = proposal;
        assert_eq!(records.len(), 1, "the voters take the offset of one record");

        let mut effects = Vec::new();
        let outcome = self.machine.change_voters(
            self.env.now(),
            epoch,
            proposal_id,
            request.change.to_raft_change(),
            &mut effects,
        );
        self.execute_effects(effects).await;
        if self.ended.is_some() {
            return;
        }

        match &outcome {
            Ok(batch) => {
                self.append_voters(batch, request.change);
                self.events.push_back(Event::Tick);
            }
            Err(_) => self.events.push_back(Event::Propose { epoch, proposal_id, records }),
        }

        // A refusal is reported at once. A success may have to wait for the commit.
        match outcome {
            Ok(batch) if request.awaits_commit => self.uncommitted_change = Some((batch.offset, request.reply)),
            outcome => _ = request.reply.send(outcome.map(drop)), // the receiver may have stopped waiting
        }
    }

    /// Applies a change to the voter set, and appends the result as a control batch.
    fn append_voters(&mut self, batch: &VotersBatch, change: Change) {
        let VotersBatch { generation, offset, epoch, .. } = *batch;

        // A voter set takes effect as soon as it is in the log, before it is committed.
        let Voters::Dynamic(mut record) = self.history.latest() else { unreachable!("static voters do not change") };
        change.apply(&mut record);
        self.history.add_voter_set(offset, record.clone());
        let voters = self.publish_voters();
        assert_eq!(voters.keys(), batch.voters, "the log and the quorum disagree about the voters");
        self.env.report(Fact::VotersWritten { epoch, base: offset, voters: voters.directories() });
        self.report_voters();

        let encoded = ControlRecord::batch(offset, epoch, self.env.now().wall, &[ControlRecord::KraftVoters(record)]);
        let point = effect!("quorum.append");
        self.env.before(point);
        self.append(
            generation,
            offset,
            AppendContent::AsLeader(epoch, vec![encoded.expect("version 0 says all of it")]),
        );
        self.env.after(point);
    }

    /// Reports the voter set that the state machine uses to the simulator's checks.
    pub(crate) fn report_voters(&self) {
        let voters = self.voters.voters();
        if voters.kraft_version() > 0 || voters.keys().is_empty() {
            self.env.report(Fact::VotersAdopted {
                directory: self.voters.own_key().directory,
                voters: voters.directories(),
            });
        }
    }

    /// The voter set that a new leader writes after its LeaderChange record. If `first` is any other batch, the result
    /// is an empty static set, which adds no records.
    pub(crate) fn voters_for_new_epoch(&mut self, first: &raft::Batch) -> Voters {
        if !matches!(first.content, Content::LeaderChange { .. }) {
            return Voters::Static(Vec::new());
        }

        let voters = self.voters.with_own_endpoints();
        if let Voters::Dynamic(dynamic) = &voters {
            self.history.add_voter_set(first.base, dynamic.clone());
            self.voters.set(voters.clone(), None);
            self.env.report(Fact::VotersWritten { epoch: first.epoch, base: first.base, voters: voters.directories() });
        }
        voters
    }

    /// Passes a changed voter set from the log on to the rest of the node and to the state machine.
    pub(crate) fn on_voters_changed(&mut self) {
        let voters = self.publish_voters();
        self.events.push_back(Event::Voters { voters: voters.keys(), in_log: voters.kraft_version() > 0 });
    }

    /// Shares the log's latest voter set with the rest of the node, and returns it.
    fn publish_voters(&self) -> Voters {
        let voters = self.history.latest();
        let keys = voters.keys();
        let in_log = voters.kraft_version() > 0;
        tracing::info!(voters = ?keys.iter().map(|key| key.id.0).collect::<Vec<_>>(), in_log, "the voters of the quorum");
        self.voters.set(voters.clone(), self.machine.view().leader);
        voters
    }

    /// Starts the upgrade to `kraft.version` 1, at which the log contains the voter set.
    ///
    /// This leader starts a new epoch, whose first batch will contain the voters. If another node wins that election,
    /// the voters remain static, and `report_state_changes` undoes the upgrade.
    pub(crate) fn upgrade_to_dynamic_voters(&mut self) -> Result<(), KraftUpgradeError> {
        let description = self.machine.describe(self.env.now()).ok_or(KraftUpgradeError::NotLeader)?;
        let voters = self.history.latest();
        if voters.kraft_version() > 0 {
            return Ok(());
        }

        // A dynamic voter set needs each voter's directory id, which the leader has learned from its Fetch requests.
        let directories = description.voters.iter().map(|voter| (voter.key.id, voter.key.directory)).collect();
        let dynamic = voters
            .to_record(&directories, &self.voters.listener())
            .map_err(|node| KraftUpgradeError::UnknownDirectory { node })?;

        let dynamic = Voters::Dynamic(dynamic);
        self.events.push_back(Event::Voters { voters: dynamic.keys(), in_log: true });
        self.voters.set(dynamic, None);
        Ok(())
    }
}
