//! Sentences about groups that are in a loop: they fail at one place again and again, or are scaled up and down.

use history::{Seconds, counted};

use crate::measure::{ApplicationRow, Loop, LoopCause};

/// An autoscaler that has turned round so often is in a loop: up, down, up and down again.
const TURNS: usize = 3;

/// One for the worst loop of a group, and one for its autoscaler.
pub(super) fn of(row: &ApplicationRow) -> Vec<String> {
    let mut sentences = Vec::new();
    if let Some(worst) = row.loops.first() {
        let others = match row.loops.len() - 1 {
            0 => String::new(),
            more => format!("; the same happened at {}", counted(more, "other offset")),
        };
        sentences.push(format!("{}{others}", sentence(&row.group, worst)));
    }
    let rises = Vec::from_iter(row.scalings.windows(2).map(|pair| pair[0].members < pair[1].members));
    let turns = rises.windows(2).filter(|pair| pair[0] != pair[1]).count();
    if turns >= TURNS && row.scalings.iter().all(|scaling| scaling.load == row.scalings[0].load) {
        sentences.push(format!(
            "{} is in a loop: its autoscaler switched {turns} times between adding and removing members; raise `min` \
             or `stabilize`",
            row.group
        ));
    }
    sentences
}

fn sentence(group: &str, failures: &Loop) -> String {
    let Loop { partition, times, .. } = failures;
    let place = failures.offset.map_or(format!("the start of {partition}"), |it| format!("{partition} offset {it}"));
    let what = match failures.cause {
        LoopCause::Crash => format!("the record at {place} crashed a member {times} times"),
        LoopCause::OutOfRange => {
            format!("{place} is out of range, which with auto.offset.reset=none crashed a member {times} times")
        }
        LoopCause::Eviction => {
            format!("a member that began at {place} exceeded max.poll.interval.ms and was evicted {times} times")
        }
    };
    let from = Seconds(failures.first_ns);
    match failures.ended_ns {
        None => format!("{group} is in a loop: from {from:.1} on {what}"),
        Some(at_ns) => format!("{group} was in a loop from {from:.1} to {:.1}: {what}", Seconds(at_ns)),
    }
}
