//! Tests that the checks on ranges of records reach the same verdict as the checks on a full history.

use std::borrow::Cow;

use collections::SortedSet;
use history::sample::{self, orders};
use history::{Keep, SendOutcome, Setup};
use proptest::prelude::*;
use proptest::sample::Index;
use protocol::Offset;

use crate::judge::{Findings, judge};
use crate::runs::model::{Log, Observed, Reading, RecordRange, Writer};

/// What happens to a sent record.
#[derive(Clone, Copy, PartialEq, Debug)]
enum SendFate {
    Acked,
    Failed,
    UnknownAndWritten,
    UnknownAndLost,
}

/// How a faulty cluster damages its log.
#[derive(Clone, Copy, Debug)]
enum Damage {
    None,
    Truncate,
    Remove,
    SwapWithLast,
    Duplicate,
    /// The log gains any record that was sent, even one whose send failed.
    AppendAnySend,
}

fn any_send_fates() -> impl Strategy<Value = Vec<SendFate>> {
    let others =
        proptest::sample::select(vec![SendFate::Failed, SendFate::UnknownAndWritten, SendFate::UnknownAndLost]);
    proptest::collection::vec(prop_oneof![3 => Just(SendFate::Acked), 1 => others], 1..20)
}

fn any_damage() -> impl Strategy<Value = Damage> {
    use Damage::*;
    proptest::sample::select(vec![None, Truncate, Remove, SwapWithLast, Duplicate, AppendAnySend])
}

/// The ids of the sends in the log before the damage and after it.
fn logs_before_and_after(send_fates: &[SendFate], damage: Damage, damaged_index: Index) -> [Vec<u64>; 2] {
    let is_written = |id: &u64| matches!(send_fates[*id as usize], SendFate::Acked | SendFate::UnknownAndWritten);
    let before: Vec<u64> = (0..send_fates.len() as u64).filter(is_written).collect();
    let mut after = before.clone();
    if !before.is_empty() {
        let at = damaged_index.index(before.len());
        match damage {
            Damage::None => {}
            Damage::Truncate => after.truncate(at),
            Damage::Remove => _ = after.remove(at),
            Damage::SwapWithLast => after.swap(at, before.len() - 1),
            Damage::Duplicate => after.push(before[at]),
            Damage::AppendAnySend => after.push(damaged_index.index(send_fates.len()) as u64),
        }
    }
    [before, after]
}

/// Builds the history of one idempotent producer with acks=all, and one consumer. The other arguments list record ids:
/// those that were first `written`, those that the consumer has `read`, and those in the `final_log`.
fn history(send_fates: &[SendFate], written: &[u64], read: &[u64], final_log: &[u64]) -> history::Run<'static> {
    let mut history = sample::history();
    history.loads[0].idempotent = true;
    for (id, sent) in (0..).zip(send_fates) {
        let outcome = match sent {
            SendFate::Acked => SendOutcome::Ok(Offset(written.binary_search(&id).unwrap() as i64)),
            SendFate::Failed => SendOutcome::Failed(7),
            SendFate::UnknownAndWritten | SendFate::UnknownAndLost => SendOutcome::Unknown(7),
        };
        history.sends.push(sample::send(id, -1, outcome));
    }
    history.reads = (0..).zip(read).map(|(offset, id)| sample::read(offset, *id)).collect();
    let mut run = history::Run {
        setup: Setup { topics: vec![sample::topic()], keep: Keep::Committed, ..Setup::default() },
        history: Cow::Owned(history),
        ..history::Run::default()
    };
    run.read_back.to_mut().partitions.insert(orders(), sample::read_back(final_log));
    run
}

fn ranges_of(ids: &[u64]) -> Vec<RecordRange> {
    let mut runs = Vec::new();
    for (offset, id) in (0..).zip(ids) {
        RecordRange::new(offset, 1, 0, *id).append_to(&mut runs);
    }
    runs
}

/// Converts a history to what the load generator would have observed.
fn as_ranges(run: &history::Run<'_>, read: &[u64], final_log: &[u64]) -> Observed {
    let mut writer = Writer { is_durable: true, is_idempotent: true, ..Writer::default() };
    for send in run.history.sends.iter() {
        writer.sent += 1;
        match send.outcome {
            SendOutcome::Ok(offset) => RecordRange::new(offset.0 as u64, 1, 0, send.id).append_to(&mut writer.acked),
            SendOutcome::Failed(_) => writer.failed.push(send.id..send.id + 1),
            SendOutcome::Unknown(_) | SendOutcome::Unresolved => {}
        }
    }
    let log =
        Log { read: 0..final_log.len() as u64, is_complete: true, runs: ranges_of(final_log), ..Log::new(orders()) };
    let reading = Reading { runs: ranges_of(read), ..Reading::default() };
    Observed { writers: vec![writer], logs: vec![log], readings: vec![reading] }
}

fn violated_checks(findings: &Findings) -> SortedSet<&'static str> {
    findings.broken().map(|check| check.id).collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2_000, ..ProptestConfig::default() })]

    #[test]
    fn checking_ranges_gives_the_same_verdict_as_checking_the_full_history(send_fates in any_send_fates(), damage in any_damage(), damaged_index: Index, consumed_count: Index) {
        let [written, final_log] = logs_before_and_after(&send_fates, damage, damaged_index);
        let read = &written[..consumed_count.index(written.len() + 1)];
        let run = history(&send_fates, &written, read, &final_log);
        let (of_ranges, _) = super::judge(&as_ranges(&run, read, &final_log));
        let of_history = judge(&run);
        prop_assert_eq!(of_ranges.passed(), of_history.passed(), "{:?}, then {:?}", written, final_log);
        // With a full history, more checks may report the same record, because they also compare acknowledgements with
        // reads.
        let found = violated_checks(&of_ranges);
        let expected = violated_checks(&of_history);
        prop_assert!(found.is_subset(&expected), "{found:?}, not {expected:?}");
        prop_assert_eq!(found.is_empty(), expected.is_empty());
        for id in ["C-ACK", "C-PHANTOM", "C-READ-HW"] {
            prop_assert_eq!(found.contains(id), expected.contains(id), "{}", id);
        }
    }
}
