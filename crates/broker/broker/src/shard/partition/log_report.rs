//! Reports a log's end offset and epochs to the controller, when a leader election may have to compare the replicas'
//! logs.

use metadata::MetadataVersion;
use metadata::controller::LogReport;
use protocol::Offset;
use replication::Role;
use storage::{OpenHow, Redundancy};

use super::state::HostedPartition;
use crate::shard::context::Context;

impl HostedPartition {
    /// Decides whether the log that was just opened may have lost records. `how` describes what the previous process
    /// left behind.
    pub(crate) fn assess_opened_log(&mut self, how: &OpenHow, version: MetadataVersion) {
        // Without directory ids, nothing shows that a disk was removed, or has returned with outdated logs.
        self.is_in_doubt = !how.clean || self.log.log_end_offset() < how.known_end() || !version.has_directories();
        if !how.clean {
            self.machine.note_crash();
        }
        if self.log.corrupt_segments() > 0 {
            self.machine.note_corruption();
        }
        if let Some(offset) = self.log.unconfirmed_from() {
            self.machine.note_unconfirmed(offset);
        }
    }

    /// Sends the log's report to the controller if it has changed.
    pub(crate) fn update_log_report(&mut self, ctx: &Context) {
        if self.is_in_doubt && !self.view.leader.is_none() && self.view.isr.contains(&ctx.node) {
            self.is_in_doubt = false;
        }

        let report = self.describe_log();
        if report != self.log_report {
            if self.is_in_doubt && self.view.leader.is_none() {
                tracing::info!(
                    partition = %self.name,
                    "the log may have lost records; before it can lead, the controller waits up to \
                     broker.session.timeout.ms for the other replicas"
                );
            }
            self.log_report.clone_from(&report);
            ctx.lifecycle.report_log(self.id, report);
        }
    }

    fn describe_log(&self) -> Option<LogReport> {
        // The log can only be compared while it cannot change: there is no leader, and no truncation is pending.
        let is_final = self.view.leader.is_none() && self.view.role == Role::Follower && !self.is_truncating();
        if self.log.redundancy() != Redundancy::OtherReplicas {
            return None;
        } else if !is_final {
            return self.is_in_doubt.then_some(LogReport::IN_DOUBT);
        }

        // Leave out two kinds of epochs, which would make this log look different from all others: the entry of a
        // former leader that wrote nothing, and a corrupt epoch that no leader has had yet.
        let end = self.log.log_end_offset().min(self.machine.confirmed_end());
        let entries = self.log.epochs().entries();
        let count = entries.partition_point(|entry| entry.start < end && entry.epoch < self.view.leader_epoch);
        let with_records = &entries[..count];
        let newest = &with_records[with_records.len().saturating_sub(LogReport::MAX_EPOCHS)..];
        Some(LogReport {
            is_in_doubt: self.is_in_doubt,
            leaderless_in: self.view.leader_epoch,
            end,
            // The epochs of a corrupt log may be wrong, so none of its records is reported as committed.
            high_watermark: if self.repair.is_some() { Offset::ZERO } else { self.view.high_watermark },
            epochs: newest.iter().map(|entry| (entry.epoch, entry.start)).collect(),
        })
    }
}
