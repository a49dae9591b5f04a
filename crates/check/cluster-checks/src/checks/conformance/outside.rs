//! C-API on real brokers. Their events are not visible, so no response is exempted. Instead, an unexpected response
//! counts as unchecked if an event that would explain it may have happened, judging by what the client saw and by the
//! faults that were injected.

use std::ops::RangeInclusive;
use std::sync::Arc;

use history_checks::{Findings, Reason, Tally};
use protocol::Str;
use runtime::surprise::{Exchange, Excuse, Surprise};

use crate::checks::conformance::violation::build_violation;

history_checks::reasons! {
    /// Used by `api-conduct` on a real cluster. Covers one unexpected response.
    POSSIBLE_LEADER_CHANGE: Unchecked = "possible-leader-change",
        "a leader change may have happened, which would explain the response";
    /// Used by `api-conduct` on a real cluster. Covers one unexpected response.
    POSSIBLE_DATA_LOSS: Unchecked = "possible-data-loss",
        "a fault may have caused data loss, which would explain the response";
    /// Used by `api-conduct` on a real cluster. Covers one unexpected response.
    POSSIBLE_DELAY: Unchecked = "possible-delay", "the client observed a delay, which would explain the response";
    /// Used by `api-conduct` on a real cluster. Covers one unexpected response.
    POSSIBLE_EXPIRY: Unchecked = "possible-expiry",
        "the scenario shortens an expiration time, which would explain the response";
}

/// What may have happened in a real cluster, apart from its clients' requests.
#[derive(Clone, Default, Debug)]
pub struct ClusterChanges {
    /// The intervals in which leaders may have changed: around each fault, and around each observed leader change.
    pub unsettled_ns: Vec<RangeInclusive<u64>>,
    /// The start time of the first fault that can lose or corrupt committed records.
    pub lossy_from_ns: Option<u64>,
    /// Whether an offset, a transactional id or a producer can expire within the run.
    pub has_short_lifetimes: bool,
}

/// Adds the result of C-API to `findings`. `responses` is the number of responses that the fuzzers checked, and
/// `surprises` are the unexpected ones, each with its client. Returns a description of all unexpected responses,
/// because a report shows only the first.
pub fn check_from_outside(
    responses: u64,
    surprises: &[(Str, Arc<Surprise>)],
    changes: &ClusterChanges,
    findings: &mut Findings,
) -> String {
    let mut text = String::new();
    let mut tally = Tally::default();
    tally.checked = responses;

    for (client, surprise) in surprises {
        let at_ns = surprise.exchanges.last().map_or(0, |last| last.heard_ns);
        let unchecked_reason =
            surprise.breach.excuses.iter().find_map(|cause| why_unchecked(*cause, surprise, at_ns, changes));
        let violation = build_violation(client, at_ns, surprise);
        match unchecked_reason {
            Some(reason) => text += &format!("not checked: {} ({})\n", violation.claim, reason.why),
            None => text += &format!("FAIL: {}\n", violation.claim),
        }
        for (label, words) in &violation.evidence {
            text += &format!("  {label:<12}{words}\n");
        }
        tally.violation_unless(unchecked_reason, || violation);
    }

    let judgement = tally.take_judgement("the protocol fuzzer received no response");
    findings.add("C-API", judgement, tally.exempted);
    text
}

/// Why an event of the kind `cause` may have happened before the response at `at_ns`. `None` if nothing suggests that.
fn why_unchecked(cause: Excuse, surprise: &Surprise, at_ns: u64, changes: &ClusterChanges) -> Option<Reason> {
    let since_ns = surprise.breach.since_ns;
    let mut exchanges = surprise.exchanges.iter().filter(|exchange| exchange.heard_ns >= since_ns);
    let leader_change_since = |from_ns: u64| {
        let mut times = changes.unsettled_ns.iter();
        times.any(|time| *time.start() <= at_ns && from_ns <= *time.end()).then_some(POSSIBLE_LEADER_CHANGE)
    };

    match cause {
        Excuse::Expiry => changes.has_short_lifetimes.then_some(POSSIBLE_EXPIRY),
        // Both need a request whose response the client never got.
        Excuse::LateRequest | Excuse::TurnedAway { .. } => {
            exchanges.any(|it| !it.is_answered).then_some(POSSIBLE_DELAY)
        }
        // A broker forwards a request again when the controller changes.
        Excuse::RepeatedForward => {
            exchanges.any(|it| !it.is_answered).then_some(POSSIBLE_DELAY).or_else(|| leader_change_since(since_ns))
        }
        Excuse::SlowRequest => exchanges.any(|it| latency_ns(it) > Exchange::PROMPT_NS).then_some(POSSIBLE_DELAY),
        // A broker that delayed a response may have delayed a timer just as long. A new leader also restarts the timer.
        Excuse::SlowTimer { from_ns, due_ns, seen_ns } | Excuse::SlowSession { from_ns, due_ns, seen_ns } => {
            let was_late = exchanges.any(|it| it.heard_ns >= due_ns && seen_ns <= due_ns + latency_ns(it));
            was_late.then_some(POSSIBLE_DELAY).or_else(|| leader_change_since(from_ns))
        }
        Excuse::Failover
        | Excuse::FormerLeader
        | Excuse::FormerLeaderEarlier
        | Excuse::FormerCoordinatorAsked
        | Excuse::NewLeader
        | Excuse::LostRecordServed { .. } => leader_change_since(since_ns),
        Excuse::NewLeaderEarlier { sent_ns: from_ns }
        | Excuse::SessionRenewed { from_ns, .. }
        | Excuse::LeaveUndone { from_ns } => leader_change_since(from_ns),
        Excuse::Loss
        | Excuse::EpochBehind { .. }
        | Excuse::EpochReused { .. }
        | Excuse::EpochRepeated { .. }
        | Excuse::EpochOpen { .. }
        | Excuse::MarkerLost { .. }
        | Excuse::DamagedSegment => {
            changes.lossy_from_ns.is_some_and(|from_ns| from_ns <= at_ns).then_some(POSSIBLE_DATA_LOSS)
        }
        // The other causes explain nothing here. For example, brokers and clients share one clock that no fault
        // changes.
        _ => None,
    }
}

const fn latency_ns(exchange: &Exchange) -> u64 {
    exchange.heard_ns.saturating_sub(exchange.sent_ns)
}

#[cfg(test)]
mod tests {
    use history_checks::Judgement;
    use protocol::NodeId;
    use protocol::run_time::MILLISECOND as MS;
    use runtime::surprise::{Breach, Subject};

    use super::*;

    /// Whether an unexpected response with these possible causes is a violation. The response arrives at 1,000 ms,
    /// after a round trip of `latency_ms`, and contradicts what the client has relied on since 300 ms.
    fn is_violation(causes: &[Excuse], latency_ms: u64, changes: &ClusterChanges) -> bool {
        let mut violation = Breach::new("it is wrong", String::new());
        violation.excuses = causes.to_vec();
        violation.since_ns = 300 * MS;
        let exchanges = vec![Exchange::new(NodeId(1), (1_000 - latency_ms) * MS, 1_000 * MS, true)];
        let surprise = Surprise::new(violation, Subject::default(), exchanges, Default::default());
        let mut findings = Findings::default();
        check_from_outside(5, &[("odd-1".into(), Arc::new(surprise))], changes, &mut findings);
        let has_failed = findings.broken().next().is_some();
        if !has_failed {
            assert_eq!(findings.checks[0].judgement, Judgement::Held { judged: 4 });
            assert!(findings.excused.is_empty() && findings.set_aside.len() == 1);
        }
        has_failed
    }

    #[test]
    fn an_unexpected_response_is_a_violation_unless_one_of_its_listed_causes_may_have_happened() {
        let no_changes = &ClusterChanges::default();
        assert!(is_violation(&[Excuse::Failover], 900, no_changes));
        assert!(!is_violation(
            &[Excuse::Expiry],
            1,
            &ClusterChanges { has_short_lifetimes: true, ..no_changes.clone() }
        ));
        assert!(is_violation(&[Excuse::LateRequest], 900, no_changes));

        // A request counts as slow after 100 ms.
        assert!(is_violation(&[Excuse::SlowRequest], 100, no_changes));
        assert!(!is_violation(&[Excuse::SlowRequest], 101, no_changes));

        // A timer that is 200 ms late needs a response that took as long.
        let late = Excuse::SlowTimer { from_ns: 0, due_ns: 500 * MS, seen_ns: 700 * MS };
        assert!(is_violation(&[late], 199, no_changes));
        assert!(!is_violation(&[late], 200, no_changes));
    }

    #[test]
    fn a_possible_leader_change_explains_only_failover_effects_in_an_overlapping_interval() {
        let leader_change_during = |from: u64, to: u64| {
            let unsettled = from * MS..=to * MS;
            ClusterChanges { unsettled_ns: vec![unsettled], ..Default::default() }
        };
        assert!(is_violation(&[Excuse::Failover], 1, &leader_change_during(1_001, 2_000)));
        assert!(!is_violation(&[Excuse::Failover], 1, &leader_change_during(1_000, 2_000)));
        assert!(is_violation(&[Excuse::Failover], 1, &leader_change_during(0, 299)));
        assert!(!is_violation(&[Excuse::Failover], 1, &leader_change_during(0, 300)));
        assert!(is_violation(&[], 900, &leader_change_during(0, 2_000)));
        for other in [
            Excuse::Expiry,
            Excuse::Loss,
            Excuse::DamagedSegment,
            Excuse::SlowRequest,
            Excuse::LateRequest,
            Excuse::turned_away("m"),
            Excuse::FastTimer { from_ns: 0, due_ns: 900 * MS, seen_ns: 700 * MS },
            Excuse::ClockMoved { from_ns: 0, seen_ns: 900 * MS, by_ns: 1 },
        ] {
            assert!(is_violation(&[other], 1, &leader_change_during(0, 2_000)), "{other:?}");
        }
    }

    #[test]
    fn data_loss_explains_a_response_only_after_a_fault_that_can_lose_records() {
        let from = |ms: u64| ClusterChanges { lossy_from_ns: Some(ms * MS), ..Default::default() };
        assert!(is_violation(&[Excuse::Loss], 1, &from(1_001)));
        assert!(!is_violation(&[Excuse::Loss], 1, &from(1_000)));
        assert!(is_violation(&[Excuse::Failover], 1, &from(0)));
    }
}
