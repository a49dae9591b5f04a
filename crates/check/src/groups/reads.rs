//! C-GRP-LOSS: a group reads every record at least once.

use std::collections::BTreeMap;

use history::topics::is_first_of_its_name;
use history::{CommitOutcome, GroupAct, GroupStep, Run, grouped};
use protocol::Offset;

use crate::groups::steps::{NO_GROUP, by_group};
use crate::judgement::{Judgement, Violation};
use crate::keyed::Keyed;
use crate::lost::legally_lost;
use crate::tally::Tally;

/// How far a group says it is in each partition.
fn claimed(steps: &[&GroupStep]) -> BTreeMap<u32, Offset> {
    let mut claimed: BTreeMap<u32, Offset> = BTreeMap::new();
    for step in steps {
        if let GroupAct::Committed { offsets, outcome: CommitOutcome::Done, .. } = &step.what {
            for (partition, offset) in offsets {
                let known = claimed.entry(*partition).or_insert(*offset);
                *known = (*known).max(*offset);
            }
        }
    }
    claimed
}

/// C-GRP-LOSS: below the offsets that a group has committed, and below those that it has read, some member got every
/// record. What the group read twice does not matter.
pub(crate) fn at_least_once(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    let history = &run.history;
    let keyed = Keyed::new(run);
    for (group, steps) in by_group(history) {
        let is_of_group = |load: u16| {
            let info = history.loads[usize::from(load)].group.as_ref();
            info.is_some_and(|info| info.name == group)
        };
        let reads_committed = history.reading_committed.iter().any(|load| is_of_group(*load));
        let mut claimed = claimed(&steps);
        let mut read: BTreeMap<u32, Vec<Offset>> = BTreeMap::new();
        for it in history.reads.iter().filter(|it| is_of_group(it.load)) {
            read.entry(it.partition).or_default().push(it.offset);
        }
        for (partition, offsets) in &mut read {
            offsets.sort_unstable();
            let end = offsets.last().map_or(Offset::ZERO, |last| last.plus(1));
            let known = claimed.entry(*partition).or_insert(end);
            *known = (*known).max(end);
        }
        for (index, end) in claimed {
            let partition = &history.partitions[index as usize];
            // The records of a deleted topic cannot be asked for. In a topic that was created again under its name,
            // members go on at their old offsets, as Kafka's do, and pass over what is below them.
            let is_judged = !history.gone[index as usize] && is_first_of_its_name(&partition.topic);
            let view = if reads_committed && run.setup.is_transacted(partition) {
                &run.read_back.committed
            } else {
                &run.read_back.partitions
            };
            let Some(back) = view.get(partition).filter(|_| is_judged) else {
                continue;
            };
            let offsets = read.remove(&index).unwrap_or_default();
            for (offset, value) in back.records.iter().take_while(|(offset, _)| *offset < end) {
                tally.judged += 1;
                if offsets.binary_search(offset).is_ok()
                    || keyed.may_be_gone_elsewhere(*value, *offset)
                    || legally_lost(run, partition, *offset, history.sent_ns(*value))
                {
                    continue;
                }
                tally.breach(|| {
                    let mut violation = Violation::new("a group passed over a record")
                        .with("record", format!("{partition} offset {}, group {group}", grouped(offset.0)))
                        .with("group", format!("it is at offset {}, and no member got the record", grouped(end.0)));
                    violation.partition = Some(partition.clone());
                    violation
                });
            }
        }
    }
    tally.verdict(NO_GROUP)
}
