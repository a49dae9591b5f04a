//! Adds to a run's result what its outages waited for.

use collections::StableSort;
use history::Seconds;
use protocol::TopicPartition;
use report::measure::Gap;

use crate::played::Played;
use crate::waits::figure::{Figure, outages};
use crate::waits::past::{Past, is_kept};
use crate::waits::walk;

/// So many outages of a run get their line, the longest ones.
const OUTAGES: usize = 20;

/// The waits of the longest gap of one outage.
struct Named {
    /// The place of the outage in the result.
    row: usize,
    /// How an objective names the gap.
    gap: String,
    line: String,
}

/// Puts the line of waits before the causes of each outage, and into each missed objective that is about it. An outage
/// whose causes the run has not kept gets none.
pub fn name_in_result(played: &mut Played) {
    for Named { row, gap, line } in lines(played) {
        for objective in &mut played.result.slo {
            if objective.why.as_ref().is_some_and(|why| why.starts_with(&format!("{gap}: "))) {
                objective.why = Some(format!("{gap}, {line}"));
            }
        }
        played.result.outages[row].causes.insert(0, format!("the longest, {line}"));
    }
}

fn lines(played: &Played) -> Vec<Named> {
    if played.result.outages.is_empty() || played.waits.causes.events.is_empty() {
        return Vec::new();
    }
    let past = Past::of(played);
    let gaps = outages(played);
    let mut rows: Vec<usize> = (0..played.result.outages.len()).collect();
    rows.stable_sort_by_key(|row| std::cmp::Reverse(played.result.outages[*row].longest_ns));
    let mut lines = Vec::new();
    for row in rows.into_iter().take(OUTAGES) {
        let outage = &played.result.outages[row];
        let is_longest = |(_, gap): &&(&TopicPartition, Gap)| {
            (outage.from_ns..outage.to_ns).contains(&gap.from_ns) && gap.to_ns - gap.from_ns == outage.longest_ns
        };
        let Some((partition, gap)) = gaps.iter().rfind(is_longest) else { continue };
        let figure = Figure::of_outage(played, partition, *gap);
        if !is_kept(&played.waits.causes, &figure.time) {
            continue;
        }
        let account = walk::account(&past, &figure);
        if !account.named().is_zero() {
            lines.push(Named {
                row,
                gap: format!("{partition} from {:.1}", Seconds(gap.from_ns)),
                line: account.line(),
            });
        }
    }
    lines
}
