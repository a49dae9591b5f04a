//! C-API on real brokers. Their events are not visible, so nothing is exempted. A surprise is not checked if an event
//! that would explain it may have happened, by what its client saw and by what was done to the cluster.

use std::ops::RangeInclusive;
use std::sync::Arc;

use check::{Findings, Reason, Tally};
use protocol::Str;
use runtime::surprise::{Exchange, Excuse, Surprise};

use crate::checks::conformance::violation::violation;

check::reasons! {
    /// Used by `api-conduct` on a real cluster. Covers one unexpected response.
    CHANGED: Unchecked = "possible-leader-change",
        "a leader change may have happened, which would explain the response";
    /// Used by `api-conduct` on a real cluster. Covers one unexpected response.
    DAMAGED: Unchecked = "possible-data-loss", "a fault may have caused data loss, which would explain the response";
    /// Used by `api-conduct` on a real cluster. Covers one unexpected response.
    DELAYED: Unchecked = "possible-delay", "the client observed a delay, which would explain the response";
    /// Used by `api-conduct` on a real cluster. Covers one unexpected response.
    EXPIRED: Unchecked = "possible-expiry",
        "the scenario shortens an expiration time, which would explain the response";
}

/// What may have happened in a real cluster beside the requests of its clients.
#[derive(Clone, Default, Debug)]
#[non_exhaustive]
pub struct ClusterChanges {
    /// The times in which leaders may have changed: around each fault, and around each change that was seen.
    pub unsettled_ns: Vec<RangeInclusive<u64>>,
    /// The beginning of the first fault that may lose or damage committed records.
    pub lossy_from_ns: Option<u64>,
    /// Whether an offset, a transactional id or a producer can expire within the run.
    pub has_short_lifetimes: bool,
}

/// Adds the judgement of `responses` responses, among which are the surprises, each with its client. Returns
/// all surprises as a text, since a report shows only the first.
pub fn check_from_outside(
    responses: u64,
    surprises: &[(Str, Arc<Surprise>)],
    changes: &ClusterChanges,
    findings: &mut Findings,
) -> String {
    let mut text = String::new();
    let mut tally = Tally::default();
    tally.judged = responses;
    for (client, surprise) in surprises {
        let at_ns = surprise.exchanges.last().map_or(0, |last| last.heard_ns);
        let doubt = surprise.breach.excuses.iter().find_map(|exemption| doubt(*exemption, surprise, at_ns, changes));
        let violation = violation(client, at_ns, surprise);
        match doubt {
            Some(reason) => text += &format!("not checked: {} ({})\n", violation.claim, reason.why),
            None => text += &format!("FAIL: {}\n", violation.claim),
        }
        for (label, words) in violation.details() {
            text += &format!("  {label:<12}{words}\n");
        }
        tally.violation_unless(doubt, || violation);
    }
    let judgement = tally.verdict("the protocol fuzzer received no response");
    findings.add("C-API", judgement, tally.excused);
    text
}

/// Why an event of this kind may have happened.
fn doubt(exemption: Excuse, surprise: &Surprise, at_ns: u64, changes: &ClusterChanges) -> Option<Reason> {
    let since_ns = surprise.breach.since_ns;
    let mut exchanges = surprise.exchanges.iter().filter(|exchange| exchange.heard_ns >= since_ns);
    let changed_since = |from_ns: u64| {
        let mut times = changes.unsettled_ns.iter();
        times.any(|time| *time.start() <= at_ns && from_ns <= *time.end()).then_some(CHANGED)
    };
    match exemption {
        Excuse::Expiry => changes.has_short_lifetimes.then_some(EXPIRED),
        // The client would have seen a refusal that arrived.
        Excuse::LateRequest | Excuse::TurnedAway { .. } => exchanges.any(|it| !it.is_answered).then_some(DELAYED),
        // A broker forwards a request again when the controller changes.
        Excuse::RepeatedForward => {
            exchanges.any(|it| !it.is_answered).then_some(DELAYED).or_else(|| changed_since(since_ns))
        }
        Excuse::SlowRequest => exchanges.any(|it| took_ns(it) > Exchange::PROMPT_NS).then_some(DELAYED),
        // A process that was late for a response may have been as late for a timer, and a new leader sets it again.
        Excuse::SlowTimer { from_ns, due_ns, seen_ns } | Excuse::SlowSession { from_ns, due_ns, seen_ns } => {
            let was_late = exchanges.any(|it| it.heard_ns >= due_ns && seen_ns <= due_ns + took_ns(it));
            was_late.then_some(DELAYED).or_else(|| changed_since(from_ns))
        }
        Excuse::Failover
        | Excuse::FormerLeader
        | Excuse::FormerLeaderEarlier
        | Excuse::FormerCoordinatorAsked
        | Excuse::NewLeader
        | Excuse::LostRecordServed { .. } => changed_since(since_ns),
        Excuse::NewLeaderEarlier { sent_ns: from_ns }
        | Excuse::SessionRenewed { from_ns, .. }
        | Excuse::LeaveUndone { from_ns } => changed_since(from_ns),
        Excuse::Loss
        | Excuse::EpochBehind { .. }
        | Excuse::EpochReused { .. }
        | Excuse::EpochRepeated { .. }
        | Excuse::EpochOpen { .. }
        | Excuse::MarkerLost { .. }
        | Excuse::DamagedSegment => changes.lossy_from_ns.is_some_and(|from_ns| from_ns <= at_ns).then_some(DAMAGED),
        // Brokers and clients share one clock, which no fault moves. A kind that is not named here explains nothing.
        _ => None,
    }
}

const fn took_ns(exchange: &Exchange) -> u64 {
    exchange.heard_ns.saturating_sub(exchange.sent_ns)
}

#[cfg(test)]
mod tests {
    use check::Judgement;
    use protocol::NodeId;
    use protocol::run_time::MILLISECOND as MS;
    use runtime::surprise::{Breach, Subject};

    use super::*;

    /// Whether a surprise at 1 s about the time since 300 ms fails, after a request that took so long.
    fn fails(exemptions: &[Excuse], took_ms: u64, changes: &ClusterChanges) -> bool {
        let mut violation = Breach::new("it is wrong", String::new());
        violation.excuses = exemptions.to_vec();
        violation.since_ns = 300 * MS;
        let exchanges = vec![Exchange::new(NodeId(1), (1_000 - took_ms) * MS, 1_000 * MS, true)];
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
    fn a_surprise_fails_unless_its_own_explanation_may_have_happened() {
        let calm = &ClusterChanges::default();
        assert!(fails(&[Excuse::Failover], 900, calm));
        assert!(!fails(&[Excuse::Expiry], 1, &ClusterChanges { has_short_lifetimes: true, ..calm.clone() }));
        assert!(fails(&[Excuse::LateRequest], 900, calm));
        assert!(fails(&[Excuse::SlowRequest], 100, calm));
        assert!(!fails(&[Excuse::SlowRequest], 101, calm));
        let late = Excuse::SlowTimer { from_ns: 0, due_ns: 500 * MS, seen_ns: 700 * MS };
        assert!(fails(&[late], 199, calm));
        assert!(!fails(&[late], 200, calm));
    }

    #[test]
    fn a_change_of_leaders_explains_only_its_own_kinds_within_its_time() {
        let during =
            |from: u64, to: u64| ClusterChanges { unsettled_ns: vec![from * MS..=to * MS], ..Default::default() };
        assert!(fails(&[Excuse::Failover], 1, &during(1_001, 2_000)));
        assert!(!fails(&[Excuse::Failover], 1, &during(1_000, 2_000)));
        assert!(fails(&[Excuse::Failover], 1, &during(0, 299)));
        assert!(!fails(&[Excuse::Failover], 1, &during(0, 300)));
        assert!(fails(&[], 900, &during(0, 2_000)));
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
            assert!(fails(&[other], 1, &during(0, 2_000)), "{other:?}");
        }
    }

    #[test]
    fn a_loss_needs_an_earlier_fault_that_can_cause_one() {
        let from = |ms: u64| ClusterChanges { lossy_from_ns: Some(ms * MS), ..Default::default() };
        assert!(fails(&[Excuse::Loss], 1, &from(1_001)));
        assert!(!fails(&[Excuse::Loss], 1, &from(1_000)));
        assert!(fails(&[Excuse::Failover], 1, &from(0)));
    }
}
