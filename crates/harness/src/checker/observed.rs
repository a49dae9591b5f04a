//! C-OFF, C-CONT and C-PHANTOM: black-box checkers that compare what clients read with what clients sent.

use std::collections::BTreeMap;

use protocol::{Offset, TopicPartition};

use crate::checker::compaction::keyed::Keyed;
use crate::checker::judgement::{Checker, Judgement, Violation};
use crate::checker::lost::legally_lost;
use crate::checker::run_end::RunEnd;
use crate::checker::tally::Tally;
use crate::event::grouped;
use crate::history::{SendOutcome, Value};
use crate::topics::{name_of, named};

/// Where a value was seen at an offset.
#[derive(Clone, Copy)]
enum Sighting {
    Acknowledged,
    Read { at_ns: u64 },
    ReadBack,
}

impl Sighting {
    fn shown(self) -> String {
        match self {
            Self::Acknowledged => "an acknowledgement".to_owned(),
            Self::Read { at_ns } => format!("a read at {:.3}s", at_ns as f64 / 1e9),
            Self::ReadBack => "the final read-back".to_owned(),
        }
    }
}

/// C-OFF: each offset of a partition has one value for ever, whichever client reads it. An acknowledgement with
/// acks=1 is no proof of a commit: after a change of leaders another record may have its offset (C-ACK1 judges when).
#[derive(Default)]
pub struct OneValuePerOffset;

impl Checker for OneValuePerOffset {
    fn id(&self) -> &'static str {
        "C-OFF"
    }

    fn slug(&self) -> &'static str {
        "one-value-per-offset"
    }

    fn unit(&self) -> &'static str {
        "sightings"
    }

    fn finish(&mut self, run: &RunEnd) -> Judgement {
        let mut seen: BTreeMap<&TopicPartition, BTreeMap<Offset, (Value, Sighting)>> = BTreeMap::new();
        let mut tally = Tally::default();
        let mut look = |partition, offset: Offset, value: Value, source: Sighting| {
            if legally_lost(run, partition, offset, run.history.sent_ns(value)) {
                return;
            }
            tally.judged += 1;
            let (known, where_from) = *seen.entry(partition).or_default().entry(offset).or_insert((value, source));
            if known != value {
                tally.breach(|| {
                    let mut violation = Violation::new("two different records were seen at one offset")
                        .with("offset", format!("{partition} offset {}", grouped(offset.0)))
                        .with("first", format!("{known:?} by {}", where_from.shown()))
                        .with("then", format!("{value:?} by {}", source.shown()));
                    violation.partition = Some(partition.clone());
                    violation
                });
            }
        };
        for send in &run.history.sends {
            if let SendOutcome::Ok(offset) = send.outcome
                && offset >= Offset::ZERO
                && send.acks == -1
            {
                look(&send.partition, offset, Value::Of(send.id), Sighting::Acknowledged);
            }
        }
        for read in &run.history.reads {
            look(run.history.partition_of(read), read.offset, read.value, Sighting::Read { at_ns: read.at_ns });
        }
        for (partition, read) in &run.read_back.partitions {
            for (offset, value) in &read.records {
                look(partition, *offset, *value, Sighting::ReadBack);
            }
        }
        tally.verdict("nothing was acknowledged or read")
    }
}

/// C-CONT: a consumer that is not reset sees every offset, in order. In a compacted topic it may miss records if later
/// ones may have had their keys by then.
#[derive(Default)]
pub struct NoGapNoStepBack;

impl Checker for NoGapNoStepBack {
    fn id(&self) -> &'static str {
        "C-CONT"
    }

    fn slug(&self) -> &'static str {
        "no-gap-no-step-back"
    }

    fn unit(&self) -> &'static str {
        "reads"
    }

    fn finish(&mut self, run: &RunEnd) -> Judgement {
        let keyed = Keyed::new(run);
        let mut positions: BTreeMap<(u16, u16, u32), (Offset, Value)> = BTreeMap::new();
        let mut tally = Tally::default();
        // A consumer has one position for all topics of a name. A broker with old metadata may still serve a deleted
        // one.
        let mut last_of_name: BTreeMap<(u16, u16, &str, i32), u32> = BTreeMap::new();
        for read in &run.history.reads {
            let reader = (read.load, read.client, read.partition);
            let TopicPartition { topic, partition } = run.history.partition_of(read);
            let last = last_of_name.insert((read.load, read.client, name_of(topic), *partition), read.partition);
            if last != Some(read.partition) {
                positions.remove(&reader);
            }
            let Some((before, value)) = positions.insert(reader, (read.offset, read.value)) else { continue };
            tally.judged += 1;
            if read.offset == before.plus(1) {
                continue;
            }
            let partition = run.history.partition_of(read);
            // A truncation that the budget allows may move a reader back to the cut, or past it.
            let low = before.min(read.offset);
            let high = before.max(read.offset);
            let sent_ns = run.history.sent_ns(value);
            if (low.0..=high.0 + 1).any(|offset| legally_lost(run, partition, Offset(offset), sent_ns)) {
                continue;
            }
            // C-TXN-ISO judges the gaps between transactions.
            let is_transacted = before < read.offset && run.setup.is_transacted(partition);
            if is_transacted || keyed.may_skip(partition, before, read.offset, read.at_ns) {
                continue;
            }
            tally.breach(|| {
                let step = if read.offset <= before { "stepped back" } else { "left a gap" };
                let mut violation = Violation::new(format!("a consumer {step}"))
                    .with("reader", run.history.client(read.load, read.client))
                    .with("offsets", format!("{partition}: {} after {}", grouped(read.offset.0), grouped(before.0)));
                violation.partition = Some(partition.clone());
                violation.at_ns = Some(read.at_ns);
                violation
            });
        }
        let whole = |partition: &&TopicPartition| {
            run.setup.compacted(partition).is_none() && !run.setup.is_transacted(partition)
        };
        for (partition, read) in run.read_back.partitions.iter().filter(|(partition, _)| whole(partition)) {
            for pair in read.records.windows(2) {
                tally.judged += 1;
                if pair[1].0 != pair[0].0.plus(1) {
                    tally.breach(|| {
                        let mut violation = Violation::new("the final read-back has a gap").with(
                            "offsets",
                            format!("{partition}: {} after {}", grouped(pair[1].0.0), grouped(pair[0].0.0)),
                        );
                        violation.partition = Some(partition.clone());
                        violation
                    });
                }
            }
        }
        tally.verdict("no consumer read two records")
    }
}

/// C-PHANTOM: consumers read no record that was never sent or whose send certainly failed.
#[derive(Default)]
pub struct NoPhantom;

impl Checker for NoPhantom {
    fn id(&self) -> &'static str {
        "C-PHANTOM"
    }

    fn slug(&self) -> &'static str {
        "no-phantom"
    }

    fn unit(&self) -> &'static str {
        "records read"
    }

    fn finish(&mut self, run: &RunEnd) -> Judgement {
        let mut tally = Tally::default();
        let mut look = |partition: &TopicPartition, offset: Offset, value: Value, at_ns: Option<u64>| {
            tally.judged += 1;
            let wrong = match run.history.send_of(value) {
                None => Some("no load sent these bytes".to_owned()),
                // The topic may have been created again while the record was on its way.
                Some(send) if send.partition != *partition && named(&send.partition) != named(partition) => {
                    Some(format!("it was sent to {}", send.partition))
                }
                Some(send) if at_ns.is_some_and(|at| at < send.sent_ns) => {
                    Some("it was read before it was sent".to_owned())
                }
                Some(send) => match send.outcome {
                    SendOutcome::Failed(code) => Some(format!("its send failed for certain, error {code}")),
                    _ => None,
                },
            };
            if let Some(why) = wrong {
                tally.breach(|| {
                    let mut violation = Violation::new("a record was read that must not be there")
                        .with("record", format!("{partition} offset {}: {value:?}", grouped(offset.0)))
                        .with("why", why);
                    violation.partition = Some(partition.clone());
                    violation.at_ns = at_ns;
                    violation
                });
            }
        };
        for read in &run.history.reads {
            look(run.history.partition_of(read), read.offset, read.value, Some(read.at_ns));
        }
        for (partition, read) in &run.read_back.partitions {
            for (offset, value) in &read.records {
                look(partition, *offset, *value, None);
            }
        }
        tally.verdict("nothing was read")
    }
}
