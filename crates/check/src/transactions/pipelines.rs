//! C-EOS: a pipeline copies each record below its group's offset in exactly one committed transaction, and none beyond
//! it. C-TXN-ATOM judges whether the copies are visible. A group whose offsets have expired begins again, and copies
//! its records once more.

use std::collections::BTreeMap;

use history::topics::is_first_of_its_name;
use history::{GroupEnd, Seconds, Transaction};
use protocol::Offset;

use super::facts::{Check, Facts, Tallies};
use crate::groups::expiry::may_have_expired;
use crate::judgement::Violation;

const EXPIRED: &str = "the pipeline's group was seen without members until its offsets expired";

/// The offsets of a partition that may have been copied, each with the transaction that certainly did so.
type Copied<'a> = BTreeMap<Offset, Option<&'a Transaction>>;

pub fn judge(facts: &Facts<'_>, tallies: &mut Tallies) {
    facts.run.groups.iter().for_each(|group| judge_group(facts, group, tallies));
}

fn judge_group(facts: &Facts<'_>, group: &GroupEnd, tallies: &mut Tallies) {
    let run = facts.run;
    let history = &facts.run.history;
    // The offsets of a deleted topic are deleted with it.
    let is_judged = |index: usize| !history.gone[index] && is_first_of_its_name(&history.partitions[index].topic);
    let has_expired = |by: &Transaction, until_ns| may_have_expired(run, &group.name, by.began_ns, until_ns);
    let mut copied: Vec<Option<Copied<'_>>> = vec![None; history.partitions.len()];
    for (index, transaction) in history.transactions.iter().enumerate() {
        if history.group_of(transaction.load).is_none_or(|it| it.name != group.name) {
            continue;
        }
        for input in transaction.inputs.iter().filter(|input| is_judged(input.partition as usize)) {
            let of_partition = copied[input.partition as usize].get_or_insert_default();
            match facts.is_committed(index) {
                Some(false) => {}
                None => {
                    of_partition.entry(input.offset).or_default();
                }
                Some(true) => {
                    tallies.of(Check::Once).judged += 1;
                    if let Some(Some(first)) = of_partition.insert(input.offset, Some(transaction)) {
                        if has_expired(first, transaction.began_ns) {
                            tallies.of(Check::Once).excuse(1, EXPIRED);
                            continue;
                        }
                        let violation = Violation::new("a pipeline copied a record twice")
                            .with_place("record", (&history.partitions[input.partition as usize], input.offset))
                            .with("again", format!("by {} at {}", transaction.id, Seconds(transaction.began_ns)));
                        tallies.breach(Check::Once, first, violation);
                    }
                }
            }
        }
    }
    let Some(offsets) = &group.offsets else { return };
    for (partition, copied) in history.partitions.iter().zip(&copied) {
        let Some(copied) = copied else { continue };
        let end = offsets.get(partition).map_or(Offset::ZERO, |(offset, _)| *offset);
        let place = format!("{} is at offset {end}", group.name);
        let beyond = copied.range(end..).filter_map(|(offset, by)| Some((*offset, (*by)?)));
        let (expired, wrong): (Vec<_>, Vec<_>) = beyond.partition(|(_, by)| has_expired(by, u64::MAX));
        tallies.of(Check::Once).excuse(expired.len(), EXPIRED);
        if let Some(&(offset, by)) = wrong.first() {
            let violation =
                Violation::new("a copy was committed without its offset").with_place("record", (partition, offset));
            tallies.breach(Check::Once, by, violation.with("group", &place));
        }
        let views =
            if run.setup.is_transacted(partition) { &run.read_back.committed } else { &run.read_back.partitions };
        let records = views.get(partition).into_iter().flat_map(|view| &view.records);
        let records = records.filter(|(offset, value)| !facts.keyed.may_be_gone_elsewhere(*value, *offset));
        for (offset, _) in records.filter(|(offset, _)| *offset < end && !copied.contains_key(offset)) {
            tallies.of(Check::Once).breach(|| {
                Violation::new("an offset was committed without a copy of its record")
                    .with_place("record", (partition, *offset))
                    .with("group", &place)
            });
        }
    }
}
