//! C-API on real brokers. Their events are not visible, so nothing is excused. A surprise is not judged if an event
//! that would explain it may have happened, by what its client saw and by what was done to the cluster.

use std::sync::Arc;

use check::{Findings, Reason, Tally};
use protocol::Str;
use runtime::surprise::{Exchange, Excuse, Surprise};

use super::violation::violation;

const CHANGED: Reason = Reason::unjudged("a change of leaders would explain the response, and there may have been one");
const DELAYED: Reason = Reason::unjudged("a delay would explain the response, and the client has seen one");
const EXPIRED: Reason = Reason::unjudged("an expiry would explain the response, and the scenario shortens a lifetime");

/// What may have happened in a real cluster beside the requests of its clients.
#[derive(Clone, Copy, Default, Debug)]
#[non_exhaustive]
pub struct ClusterChanges {
    /// From when on leaders may have changed: the time of the first fault, or of the first change that was seen.
    pub from_ns: Option<u64>,
    /// Whether an offset, a transactional id or a producer can expire within the run.
    pub has_short_lifetimes: bool,
}

/// Adds the judgement of `responses` responses, among which are the surprises, each with its client. Returns
/// all surprises as a text, since a report shows only the first.
pub fn judge_from_outside(
    responses: u64,
    surprises: &[(Str, Arc<Surprise>)],
    changes: ClusterChanges,
    findings: &mut Findings,
) -> String {
    let mut text = String::new();
    let mut tally = Tally::default();
    tally.judged = responses;
    for (client, surprise) in surprises {
        let at_ns = surprise.exchanges.last().map_or(0, |last| last.heard_ns);
        let doubt = surprise.breach.excuses.iter().find_map(|excuse| doubt(*excuse, surprise, at_ns, changes));
        let violation = violation(client, at_ns, surprise);
        match doubt {
            Some(reason) => text += &format!("not judged: {} ({})\n", violation.claim, reason.why),
            None => text += &format!("FAIL: {}\n", violation.claim),
        }
        for (label, words) in &violation.evidence {
            text += &format!("  {label:<12}{words}\n");
        }
        tally.breach_unless(doubt, || violation);
    }
    let judgement = tally.verdict("no unusual client got a response");
    findings.add("C-API", judgement, tally.excused);
    text
}

/// Why an event of this kind may have happened.
fn doubt(excuse: Excuse, surprise: &Surprise, at_ns: u64, changes: ClusterChanges) -> Option<Reason> {
    let since_ns = surprise.breach.since_ns;
    let mut exchanges = surprise.exchanges.iter().filter(|exchange| exchange.heard_ns >= since_ns);
    let is_delayed = match excuse {
        Excuse::Expiry => return changes.has_short_lifetimes.then_some(EXPIRED),
        Excuse::LateRequest | Excuse::RepeatedForward => exchanges.any(|exchange| !exchange.is_answered),
        Excuse::SlowRequest => exchanges.any(|exchange| took_ns(exchange) > Exchange::PROMPT_NS),
        // A process that was late for a response may have been as late for a timer.
        Excuse::SlowTimer { due_ns, seen_ns, .. } | Excuse::SlowSession { due_ns, seen_ns, .. } => {
            exchanges.any(|exchange| exchange.heard_ns >= due_ns && seen_ns <= due_ns + took_ns(exchange))
        }
        _ => false,
    };
    if is_delayed {
        return Some(DELAYED);
    }
    changes.from_ns.is_some_and(|from_ns| from_ns <= at_ns).then_some(CHANGED)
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

    /// Whether a surprise at 1 s fails, after a request that took so long.
    fn fails(excuses: &[Excuse], took_ms: u64, changes: ClusterChanges) -> bool {
        let mut breach = Breach::new("it is wrong", String::new());
        breach.excuses = excuses.to_vec();
        let exchanges = vec![Exchange::new(NodeId(1), (1_000 - took_ms) * MS, 1_000 * MS, true)];
        let surprise = Surprise::new(breach, Subject::default(), exchanges, Default::default());
        let mut findings = Findings::default();
        judge_from_outside(5, &[("odd-1".into(), Arc::new(surprise))], changes, &mut findings);
        let has_failed = findings.broken().next().is_some();
        if !has_failed {
            assert_eq!(findings.checks[0].judgement, Judgement::Held { judged: 4 });
            assert!(findings.excused.is_empty() && findings.set_aside.len() == 1);
        }
        has_failed
    }

    #[test]
    fn a_surprise_fails_unless_its_own_explanation_may_have_happened() {
        let calm = ClusterChanges::default();
        let from = |ms| ClusterChanges { from_ns: Some(ms * MS), ..calm };
        assert!(fails(&[], 900, from(0)));
        assert!(fails(&[Excuse::Failover], 900, calm));
        assert!(fails(&[Excuse::Failover], 1, from(1_001)));
        assert!(!fails(&[Excuse::Failover], 1, from(1_000)));
        assert!(fails(&[Excuse::Expiry], 1, from(0)));
        assert!(!fails(&[Excuse::Expiry], 1, ClusterChanges { has_short_lifetimes: true, ..calm }));
        assert!(fails(&[Excuse::LateRequest], 900, calm));
        assert!(fails(&[Excuse::SlowRequest], 100, calm));
        assert!(!fails(&[Excuse::SlowRequest], 101, calm));
        let late = Excuse::SlowTimer { from_ns: 0, due_ns: 500 * MS, seen_ns: 700 * MS };
        assert!(fails(&[late], 199, calm));
        assert!(!fails(&[late], 200, calm));
    }
}
