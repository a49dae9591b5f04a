//! The steps of a case that is about one request: what brings its state about, and what strikes it.

use std::time::Duration;

use protocol::{ApiKey, ErrorCode};
use report::GroupProtocol;
use scenario::{ProgramState, RequestFault, can_retry};

use crate::errors::must_get_over;
use crate::profile::Profile;
use crate::script::{AWAIT_RESTART, Step, keys, restarting, sleep};

/// The seconds by which a response is late, and by which it is later than the 30 s that most clients wait.
const LATE: u64 = 2;
const TIMEOUT: u64 = 35;

/// `None` if the program never is in this state.
pub(crate) fn script(profile: &Profile, api: ApiKey, fault: RequestFault, state: ProgramState) -> Option<Vec<Step>> {
    let instance = profile.instance(1);
    let is_job = profile.activity.is_job();
    let strike = strike(profile, api, fault);
    let mut steps = match state {
        ProgramState::Steady => vec![Step::Fault(strike)],
        ProgramState::Start if is_job => vec![Step::Fault(strike)],
        ProgramState::Start => vec![Step::Fault(restarting("stop", &instance)), Step::Fault(strike)],
        ProgramState::Rejoin => vec![Step::Fault(call_to_rejoin(profile)?), Step::OnStrike(Duration::ZERO, strike)],
        ProgramState::Failover => vec![Step::Fault(restarting("stop", &broker_of(profile, api)?)), Step::Fault(strike)],
    };
    if matches!(fault, RequestFault::KillBefore | RequestFault::KillAfter) {
        if is_job {
            return None;
        }
        steps.push(Step::OnStrike(Duration::ZERO, restarting("kill", &instance)));
    }
    match state {
        ProgramState::Start => steps.extend([AWAIT_RESTART, Step::AwaitEffectOrWork]),
        _ => steps.push(Step::AwaitEffect),
    }
    steps.push(match fault {
        RequestFault::Late => sleep(LATE),
        RequestFault::Timeout => sleep(TIMEOUT),
        _ => Step::Sleep(Duration::from_millis(500)),
    });
    if matches!(fault, RequestFault::Error(code) if !must_get_over(api, code)) {
        steps.extend([Step::Heal, Step::AwaitWhole, Step::AwaitWorkOrRestart]);
    }
    Some(steps)
}

fn strike(profile: &Profile, api: ApiKey, fault: RequestFault) -> String {
    let strike = |word: &str, more: &str| {
        let keys = keys(word, &profile.responses(api), more);
        if matches!(api, ApiKey::Fetch | ApiKey::ShareFetch) { format!(r#"{keys}, with = "records""#) } else { keys }
    };
    match fault {
        // The second request is often the retry.
        RequestFault::Error(code) => force(profile, api, code, if can_retry(api, code) { 2 } else { 1 }),
        RequestFault::Lost | RequestFault::KillAfter => strike("lost_message", ""),
        RequestFault::Late => strike("late_message", &format!(r#"by = "{LATE}s""#)),
        RequestFault::Timeout => strike("late_message", &format!(r#"by = "{TIMEOUT}s""#)),
        RequestFault::KillBefore => keys("lost_message", &profile.requests(api), ""),
    }
}

fn force(profile: &Profile, api: ApiKey, code: ErrorCode, times: u32) -> String {
    keys("force_error", &profile.requests(api), &format!("code = \"{}\", times = {times}", code.name()))
}

pub(crate) fn call_to_rejoin(profile: &Profile) -> Option<String> {
    Some(match profile.group()?.protocol {
        GroupProtocol::Consumer => force(profile, ApiKey::ConsumerGroupHeartbeat, ErrorCode::FencedMemberEpoch, 1),
        GroupProtocol::Share => force(profile, ApiKey::ShareGroupHeartbeat, ErrorCode::FencedMemberEpoch, 1),
        _ => force(profile, ApiKey::Heartbeat, ErrorCode::RebalanceInProgress, 1),
    })
}

/// The broker whose restart makes the program send this request.
fn broker_of(profile: &Profile, api: ApiKey) -> Option<String> {
    match api {
        ApiKey::FindCoordinator => profile.group_coordinator().or(profile.transaction_coordinator()),
        _ => Some(profile.input().or(profile.output())?.leader()),
    }
}
