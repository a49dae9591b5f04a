//! C-META: every node builds the same metadata from the metadata log.

use std::sync::Arc;

use collections::SortedMap;
use history::Setup;
use history::topics::name_of;
use history_checks::{Judgement, Tally, Violation};
use protocol::{Offset, Uuid};
use runtime::Observation;

use crate::checks::controller::committed::{Archive, CommittedBatches, METADATA_LOG_INCOMPLETE};
use crate::disk::metadata_records::{self, Batch, Snapshot};
use crate::display::BracedList;
use crate::event::Stamped;
use crate::model::Model;
use crate::model::metadata::replay::{self, MetadataState};
use crate::run_end::RunEnd;

history_checks::rules! {
    LOG_UNREADABLE = "metadata-same/log-unreadable", "the metadata log cannot be read", tags: [Critical];
    CONTRADICTION = "metadata-same/contradiction", "a metadata record contradicts earlier records";
    SNAPSHOT = "metadata-same/snapshot", "a metadata snapshot does not match the metadata log", tags: [Critical];
    INSIDE_BATCH = "metadata-same/inside-batch", "a node applied only part of a metadata batch", tags: [Critical];
    IMAGE = "metadata-same/image", "a node's metadata image does not match the metadata log", tags: [Critical];
    HALF_CREATED_TOPIC = "metadata-same/half-created-topic", "a topic was created with some of its partitions missing",
        tags: [Critical];
}

/// Why a metadata snapshot does not match the metadata log.
#[derive(Debug, thiserror::Error)]
enum SnapshotError {
    #[error(transparent)]
    Unreadable(#[from] metadata_records::ReadError),
    #[error(transparent)]
    Contradictory(#[from] replay::ApplyError),
    #[error("the snapshot has {built}; replaying the log gives {log}")]
    Differs { built: String, log: String },
}

/// The digest of its metadata that a node has reported at an offset.
#[derive(Debug)]
struct ReportedDigest {
    offset: Offset,
    digest: u64,
    /// Whether the digest is of a broker's image or of the controller's state, as a violation names it.
    what: &'static str,
    event: Stamped,
}

/// The state of C-META.
#[derive(Default, Debug)]
pub struct SameMetadataChecker {
    reports: Vec<ReportedDigest>,
    /// The end offset of each snapshot, with the event that reported the snapshot as durable.
    snapshot_events: Vec<(Offset, Stamped)>,
    pub tally: Tally,
}

impl SameMetadataChecker {
    pub fn observe(&mut self, event: &Stamped) {
        let (offset, digest, what) = match event.what {
            Observation::QuorumSnapshot { end, .. } => return self.snapshot_events.push((end, event.clone())),
            Observation::ImageApplied { offset, digest } => (offset, digest, "image"),
            Observation::ControllerApplied { offset, digest } => (offset, digest, "controller's state"),
            _ => return,
        };
        self.reports.push(ReportedDigest { offset, digest, what, event: event.clone() });
    }

    /// Replays the committed log, and compares each reported digest and each snapshot with the replayed state.
    pub(super) fn finish(
        &mut self,
        model: &Model,
        run: &RunEnd,
        log: &CommittedBatches,
        archive: &mut Archive,
    ) -> Judgement {
        let nothing_to_check = "no node published a metadata image";
        let tally = &mut self.tally;
        if self.reports.is_empty() && !model.is_outside || run.disks.is_empty() {
            return tally.take_judgement(nothing_to_check);
        }
        let batches = match log {
            Ok((batches, _)) => batches,
            Err(why) => {
                tally.record_violation(|| Violation::of(LOG_UNREADABLE).with("log", why.to_string()));
                return tally.take_judgement(nothing_to_check);
            }
        };

        // Index the digests and the snapshots by the last offset that they include.
        let mut reports: SortedMap<Offset, Vec<&ReportedDigest>> = SortedMap::new();
        for report in &self.reports {
            reports.entry(report.offset).or_default().push(report);
        }
        for disk in &run.disks {
            archive.add_snapshots(disk);
        }
        let mut snapshots: SortedMap<Offset, Vec<(Arc<str>, Snapshot)>> = SortedMap::new();
        for ((host, _), snapshot) in std::mem::take(&mut archive.snapshots) {
            snapshots.entry(snapshot.end.plus(-1)).or_default().push((host, snapshot));
        }

        let mut state = MetadataState::default();
        // Nodes report their state only at the end of a batch, and not inside a metadata transaction.
        for batch in batches {
            state.begin_batch();
            for (offset, record) in &batch.records {
                if let Err(why) = state.apply(record) {
                    tally.record_violation(|| {
                        Violation::of(CONTRADICTION)
                            .with("record", format!("offset {}: {why}", offset.0))
                            .about_offsets([*offset])
                    });
                    return tally.take_judgement(nothing_to_check);
                }
            }
            // The model's setup has the topics as they were created. They may have got more partitions since.
            check_topics_complete(&state, batch, &model.setup, tally);
            if state.in_transaction() {
                continue;
            }

            // Snapshots are checked first, because a wrong snapshot causes a wrong image on the node that loads it.
            for (host, snapshot) in snapshots.remove(&batch.last).into_iter().flatten() {
                tally.checked += 1;
                if let Err(why) = verify_snapshot(&snapshot, &state) {
                    tally.record_violation(|| {
                        let violation = Violation::of(SNAPSHOT)
                            .with("snapshot", format!("{} on {host}", snapshot.path))
                            .with("but", why.to_string());
                        match self
                            .snapshot_events
                            .iter()
                            .find(|(end, event)| *end == snapshot.end && *event.host == *host)
                        {
                            Some((_, event)) => violation.at(event),
                            None => violation,
                        }
                    });
                }
            }

            for report in reports.remove(&batch.last).into_iter().flatten() {
                tally.checked += 1;
                if report.digest != state.digest() {
                    tally.record_violation(|| image_violation(report));
                }
            }
        }

        // The remaining digests are at offsets where no batch ends, or beyond the part of the log that could be read.
        let end = batches.last().map_or(Offset::NONE, |batch| batch.last);
        for report in reports.into_values().flatten() {
            tally.checked += 1;
            tally.violation_unless((report.offset > end).then_some(METADATA_LOG_INCOMPLETE), || {
                Violation::of(INSIDE_BATCH)
                    .with(
                        "node",
                        format!("{}: its {} ends at offset {}", report.event.host, report.what, report.offset.0),
                    )
                    .at(&report.event)
            });
        }
        tally.take_judgement(nothing_to_check)
    }
}

/// Checks that applying the snapshot's records produces `state`.
fn verify_snapshot(snapshot: &Snapshot, state: &MetadataState) -> Result<(), SnapshotError> {
    let mut built = MetadataState::default();
    snapshot.records()?.iter().try_for_each(|record| built.apply(record))?;
    if built.digest() == state.digest() {
        return Ok(());
    }
    Err(SnapshotError::Differs { built: built.summary(), log: state.summary() })
}

fn image_violation(report: &ReportedDigest) -> Violation {
    Violation::of(IMAGE)
        .with("node", format!("{}: its {} at offset {}", report.event.host, report.what, report.offset.0))
        .with("not", "the state from replaying the log up to that point".to_owned())
        .at(&report.event)
}

/// Checks that a topic is created with all its partitions in one batch.
fn check_topics_complete(state: &MetadataState, batch: &Batch, setup: &Setup, tally: &mut Tally) {
    let mut touched: Vec<Uuid> = state.changed_partitions.iter().map(|(id, _)| *id).collect();
    touched.dedup();
    for id in &touched {
        let Some(topic) = state.topics.get(id) else { continue };
        tally.checked += 1;
        let expected = setup.topics.iter().find(|expected| name_of(&expected.name) == topic.name);
        let has_no_gaps = topic.partitions.keys().copied().eq(0..topic.partitions.len() as i32);
        let has_all_partitions = expected.is_none_or(|expected| topic.partitions.len() as i32 >= expected.partitions);
        if !has_no_gaps || !has_all_partitions {
            tally.record_violation(|| {
                Violation::of(HALF_CREATED_TOPIC).with(
                    "topic",
                    format!(
                        "{} has partitions {} at offset {}",
                        topic.name,
                        BracedList(topic.partitions.keys()),
                        batch.last.0
                    ),
                )
            });
        }
    }

    // A topic without any partition is not in `state.touched`.
    let has_no_partitions = |topic: &&replay::MetadataTopic| topic.partitions.is_empty();
    if batch.records.iter().any(|(_, record)| matches!(record, protocol::MetadataRecord::Topic(_)))
        && !state.in_transaction()
        && let Some(topic) = state.topics.values().find(has_no_partitions)
    {
        tally.record_violation(|| {
            Violation::of(HALF_CREATED_TOPIC)
                .with("topic", format!("{} has no partition at offset {}", topic.name, batch.last.0))
        });
    }
}
