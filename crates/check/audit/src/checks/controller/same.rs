//! C-META: every node builds the same metadata from the log.

use std::sync::Arc;

use check::{Judgement, Tally, Violation};
use collections::SortedMap;
use history::Setup;
use history::topics::name_of;
use protocol::{Offset, Uuid};
use runtime::Observation;

use crate::checks::controller::committed::{Archive, CommittedBatches, METADATA_LOG_INCOMPLETE};
use crate::disk::metadata_records::{self, Batch, Snapshot};
use crate::event::Stamped;
use crate::model::metadata::replay::{self, MetadataState};
use crate::run_end::RunEnd;
use crate::words::Listed;

check::rules! {
    LOG_UNREADABLE = "metadata-same/log-unreadable", "the metadata log cannot be read", tags: [Critical];
    CONTRADICTION = "metadata-same/contradiction", "a metadata record contradicts earlier records";
    SNAPSHOT = "metadata-same/snapshot", "a metadata snapshot does not match the metadata log", tags: [Critical];
    INSIDE_BATCH = "metadata-same/inside-batch", "a node applied only part of a metadata batch", tags: [Critical];
    IMAGE = "metadata-same/image", "a node's metadata image does not match the metadata log", tags: [Critical];
    HALF_CREATED_TOPIC = "metadata-same/half-created-topic", "a topic was created with some of its partitions missing",
        tags: [Critical];
}

/// Why a snapshot does not hold what the log says.
#[derive(Debug, thiserror::Error)]
enum SnapshotError {
    #[error(transparent)]
    Unreadable(#[from] metadata_records::ReadError),
    #[error(transparent)]
    Contradictory(#[from] replay::ApplyError),
    #[error("the snapshot has {built}; replaying the log gives {log}")]
    Differs { built: String, log: String },
}

/// The metadata that a node reported.
#[derive(Debug)]
struct Claim {
    offset: Offset,
    digest: u64,
    what: &'static str,
    event: Stamped,
}

/// The checker C-META.
#[derive(Default, Debug)]
pub struct SameMetadata {
    claims: Vec<Claim>,
    /// For the end of each snapshot, the event in which it became durable.
    written: Vec<(Offset, Stamped)>,
    pub tally: Tally,
}

impl SameMetadata {
    pub fn observe(&mut self, event: &Stamped) {
        let (offset, digest, what) = match event.what {
            Observation::QuorumSnapshot { end, .. } => return self.written.push((end, event.clone())),
            Observation::ImageApplied { offset, digest } => (offset, digest, "image"),
            Observation::ControllerApplied { offset, digest } => (offset, digest, "controller's state"),
            _ => return,
        };
        self.claims.push(Claim { offset, digest, what, event: event.clone() });
    }

    /// `setup` has the topics as they were created. By the end of the run they may have more partitions.
    pub(super) fn finish(
        &mut self,
        setup: &Setup,
        run: &RunEnd,
        log: &CommittedBatches,
        archive: &mut Archive,
    ) -> Judgement {
        let nothing = "no node published a metadata image";
        let tally = &mut self.tally;
        if self.claims.is_empty() || run.disks.is_empty() {
            return tally.verdict(nothing);
        }
        let batches = match log {
            Ok((batches, _)) => batches,
            Err(why) => {
                tally.record_violation(|| Violation::of(LOG_UNREADABLE).with("log", why.to_string()));
                return tally.verdict(nothing);
            }
        };
        let mut claims: SortedMap<Offset, Vec<&Claim>> = SortedMap::new();
        for claim in &self.claims {
            claims.entry(claim.offset).or_default().push(claim);
        }
        for disk in &run.disks {
            archive.take_snapshots(disk);
        }
        let mut snapshots: SortedMap<Offset, Vec<(Arc<str>, Snapshot)>> = SortedMap::new();
        for ((host, _), snapshot) in std::mem::take(&mut archive.snapshots) {
            snapshots.entry(snapshot.end.plus(-1)).or_default().push((host, snapshot));
        }
        let mut state = MetadataState::default();
        // Outside a metadata transaction, nodes report their state at the end of a batch.
        for batch in batches {
            state.begin();
            for (offset, record) in &batch.records {
                if let Err(why) = state.apply(record) {
                    tally.record_violation(|| {
                        Violation::of(CONTRADICTION)
                            .with("record", format!("offset {}: {why}", offset.0))
                            .about_offsets([*offset])
                    });
                    return tally.verdict(nothing);
                }
            }
            half_created(&state, batch, setup, tally);
            if state.in_transaction() {
                continue;
            }
            // Snapshots come first: a node that loads a wrong one has wrong metadata at the same offset.
            for (host, snapshot) in snapshots.remove(&batch.last).into_iter().flatten() {
                tally.judged += 1;
                if let Err(why) = holds(&snapshot, &state) {
                    tally.record_violation(|| {
                        let violation = Violation::of(SNAPSHOT)
                            .with("snapshot", format!("{} on {host}", snapshot.path))
                            .with("but", why.to_string());
                        match self.written.iter().find(|(end, _)| *end == snapshot.end) {
                            Some((_, event)) => violation.at(event),
                            None => violation,
                        }
                    });
                }
            }
            for claim in claims.remove(&batch.last).into_iter().flatten() {
                tally.judged += 1;
                if claim.digest != state.digest() {
                    tally.record_violation(|| differs(claim));
                }
            }
        }
        let end = batches.last().map_or(Offset::NONE, |batch| batch.last);
        for claim in claims.into_values().flatten() {
            tally.judged += 1;
            tally.violation_unless((claim.offset > end).then_some(METADATA_LOG_INCOMPLETE), || {
                Violation::of(INSIDE_BATCH)
                    .with("node", format!("{}: its {} ends at offset {}", claim.event.host, claim.what, claim.offset.0))
                    .at(&claim.event)
            });
        }
        tally.verdict(nothing)
    }
}

/// Checks that a snapshot's records build this state.
fn holds(snapshot: &Snapshot, state: &MetadataState) -> Result<(), SnapshotError> {
    let mut built = MetadataState::default();
    snapshot.records()?.iter().try_for_each(|record| built.apply(record))?;
    if built.digest() == state.digest() {
        return Ok(());
    }
    Err(SnapshotError::Differs { built: built.summary(), log: state.summary() })
}

fn differs(claim: &Claim) -> Violation {
    Violation::of(IMAGE)
        .with("node", format!("{}: its {} at offset {}", claim.event.host, claim.what, claim.offset.0))
        .with("not", "the state from replaying the log up to that point".to_owned())
        .at(&claim.event)
}

/// Checks that a topic is created with all its partitions in one batch.
fn half_created(state: &MetadataState, batch: &Batch, setup: &Setup, tally: &mut Tally) {
    let mut touched: Vec<Uuid> = state.touched.iter().map(|(id, _)| *id).collect();
    touched.dedup();
    for id in &touched {
        let Some(topic) = state.topics.get(id) else { continue };
        tally.judged += 1;
        let wanted = setup.topics.iter().find(|wanted| name_of(&wanted.name) == topic.name);
        let numbered = topic.partitions.keys().copied().eq(0..topic.partitions.len() as i32);
        let all = wanted.is_none_or(|wanted| topic.partitions.len() as i32 >= wanted.partitions);
        if !numbered || !all {
            tally.record_violation(|| {
                Violation::of(HALF_CREATED_TOPIC).with(
                    "topic",
                    format!(
                        "{} has partitions {} at offset {}",
                        topic.name,
                        Listed(topic.partitions.keys()),
                        batch.last.0
                    ),
                )
            });
        }
    }
    let empty = |topic: &&replay::MetadataTopic| topic.partitions.is_empty();
    if batch.records.iter().any(|(_, record)| matches!(record, protocol::MetadataRecord::Topic(_)))
        && !state.in_transaction()
        && let Some(topic) = state.topics.values().find(empty)
    {
        tally.record_violation(|| {
            Violation::of(HALF_CREATED_TOPIC)
                .with("topic", format!("{} has no partition at offset {}", topic.name, batch.last.0))
        });
    }
}
