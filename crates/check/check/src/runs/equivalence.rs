//! A random history, folded into runs, has the same verdict.

use std::borrow::Cow;

use collections::SortedSet;
use history::sample::{self, orders};
use history::{Keep, SendOutcome, Setup};
use proptest::prelude::*;
use proptest::sample::Index;
use protocol::Offset;

use crate::judge::{Findings, judge};
use crate::runs::model::{Log, Observed, Reading, Run, Writer};

/// What becomes of a send.
#[derive(Clone, Copy, PartialEq, Debug)]
enum Sent {
    Acked,
    Failed,
    UnknownAndWritten,
    UnknownAndLost,
}

/// What a broken cluster does to a record of its log.
#[derive(Clone, Copy, Debug)]
enum Damage {
    None,
    Truncate,
    Remove,
    SwapWithLast,
    Repeat,
    /// It appends any record that was sent, even one that has failed.
    Append,
}

fn sends() -> impl Strategy<Value = Vec<Sent>> {
    let others = proptest::sample::select(vec![Sent::Failed, Sent::UnknownAndWritten, Sent::UnknownAndLost]);
    proptest::collection::vec(prop_oneof![3 => Just(Sent::Acked), 1 => others], 1..20)
}

fn damage() -> impl Strategy<Value = Damage> {
    use Damage::*;
    proptest::sample::select(vec![None, Truncate, Remove, SwapWithLast, Repeat, Append])
}

/// The ids of the sends in the log before the damage and after it.
fn logs(sends: &[Sent], damage: Damage, place: Index) -> [Vec<u64>; 2] {
    let is_written = |id: &u64| matches!(sends[*id as usize], Sent::Acked | Sent::UnknownAndWritten);
    let before: Vec<u64> = (0..sends.len() as u64).filter(is_written).collect();
    let mut after = before.clone();
    if !before.is_empty() {
        let at = place.index(before.len());
        match damage {
            Damage::None => {}
            Damage::Truncate => after.truncate(at),
            Damage::Remove => _ = after.remove(at),
            Damage::SwapWithLast => after.swap(at, before.len() - 1),
            Damage::Repeat => after.push(before[at]),
            Damage::Append => after.push(place.index(sends.len()) as u64),
        }
    }
    [before, after]
}

/// One idempotent producer with acks=all, and a consumer that has read `read`.
fn history(sends: &[Sent], written: &[u64], read: &[u64], kept: &[u64]) -> history::Run<'static> {
    let mut history = sample::history();
    history.loads[0].idempotent = true;
    for (id, sent) in (0..).zip(sends) {
        let outcome = match sent {
            Sent::Acked => SendOutcome::Ok(Offset(written.binary_search(&id).unwrap() as i64)),
            Sent::Failed => SendOutcome::Failed(7),
            Sent::UnknownAndWritten | Sent::UnknownAndLost => SendOutcome::Unknown(7),
        };
        history.sends.push(sample::send(id, -1, outcome));
    }
    history.reads = (0..).zip(read).map(|(offset, id)| sample::read(offset, *id)).collect();
    let mut run = history::Run::default();
    run.setup = Setup { topics: vec![sample::topic()], keep: Keep::Committed, ..Setup::default() };
    run.history = Cow::Owned(history);
    run.read_back.to_mut().partitions.insert(orders(), sample::read_back(kept));
    run
}

fn runs_of(ids: &[u64]) -> Vec<Run> {
    let mut runs = Vec::new();
    for (offset, id) in (0..).zip(ids) {
        Run::new(offset, 1, 0, *id).append_to(&mut runs);
    }
    runs
}

fn folded(run: &history::Run<'_>, read: &[u64], kept: &[u64]) -> Observed {
    let mut writer = Writer { is_durable: true, is_idempotent: true, ..Writer::default() };
    for send in run.history.sends.iter() {
        writer.sent += 1;
        match send.outcome {
            SendOutcome::Ok(offset) => Run::new(offset.0 as u64, 1, 0, send.id).append_to(&mut writer.acked),
            SendOutcome::Failed(_) => writer.failed.push(send.id..send.id + 1),
            SendOutcome::Unknown(_) | SendOutcome::Unresolved => {}
        }
    }
    let log = Log { read: 0..kept.len() as u64, is_complete: true, runs: runs_of(kept), ..Log::new(orders()) };
    let reading = Reading { runs: runs_of(read), ..Reading::default() };
    Observed { writers: vec![writer], logs: vec![log], readings: vec![reading] }
}

fn broken(findings: &Findings) -> SortedSet<&'static str> {
    findings.broken().map(|check| check.id).collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2_000, ..ProptestConfig::default() })]

    #[test]
    fn runs_have_the_verdict_of_their_history(sends in sends(), damage in damage(), place: Index, position: Index) {
        let [written, kept] = logs(&sends, damage, place);
        let read = &written[..position.index(written.len() + 1)];
        let run = history(&sends, &written, read, &kept);
        let (of_runs, _) = super::judge(&folded(&run, read, &kept));
        let of_history = judge(&run);
        prop_assert_eq!(of_runs.passed(), of_history.passed(), "{:?}, then {:?}", written, kept);
        // More checks of a history may report the same record, since they also compare acknowledgements with reads.
        let found = broken(&of_runs);
        let expected = broken(&of_history);
        prop_assert!(found.is_subset(&expected), "{found:?}, not {expected:?}");
        prop_assert_eq!(found.is_empty(), expected.is_empty());
        for id in ["C-ACK", "C-PHANTOM", "C-READ-HW"] {
            prop_assert_eq!(found.contains(id), expected.contains(id), "{}", id);
        }
    }
}
