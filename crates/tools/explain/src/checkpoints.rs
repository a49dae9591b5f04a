//! `checkpoints.txt`: the trace hash at some moments of a run, so that a replay can stop early and still be verified.

use sim::{Checkpoint, TraceHash};

pub const FILE: &str = "checkpoints.txt";

/// The checkpoints are spread evenly over the events, so a replay does at most this share of the run too much: 1/256.
const MAX_STORED: usize = 256;

/// One line for each stored checkpoint: its time in ns, its number of events, and its hash.
pub fn write(all: &[Checkpoint]) -> String {
    let stored = all.iter().step_by(all.len().div_ceil(MAX_STORED).max(1));
    stored.map(|Checkpoint { at, events, hash }| format!("{at} {events} {hash}\n")).collect()
}

/// The checkpoints up to the first line that is not one. A replay that finds none plays the whole run.
pub fn read(text: &str) -> Vec<Checkpoint> {
    let parse = |line: &str| {
        let [at, events, hash] = line.split(' ').collect::<Vec<_>>()[..] else { return None };
        let hash = TraceHash(u128::from_str_radix(hash, 16).ok()?);
        Some(Checkpoint { at: at.parse().ok()?, events: events.parse().ok()?, hash })
    };
    // A file that was cut short has no line break at its end.
    text.split_inclusive('\n').map_while(|line| parse(line.strip_suffix('\n')?.trim_end())).collect()
}

/// The first checkpoint that verifies every event up to a time.
pub fn first_after(all: &[Checkpoint], at_ns: u64) -> Option<Checkpoint> {
    all.iter().find(|checkpoint| checkpoint.at > at_ns).copied()
}

#[test]
fn a_long_run_keeps_few_checkpoints_and_a_damaged_file_its_first_ones() {
    let all = Vec::from_iter((1..=1_000).map(|at| Checkpoint { at, events: 1_000 * at, hash: TraceHash(at.into()) }));
    let text = write(&all);
    let stored = read(&text);

    assert!(stored.len() <= MAX_STORED && stored.iter().all(|checkpoint| all.contains(checkpoint)));
    assert_eq!(first_after(&stored, 5).map(|checkpoint| checkpoint.at), Some(9));
    assert_eq!(read(&text[..text.len() - 5]), stored[..stored.len() - 1]);
}
