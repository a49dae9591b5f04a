//! The answer of `simctl why` as JSON.

use explain::mechanisms::{Mechanism, SloExplanation};
use explain::played::RecordedRun;
use explain::setting::Setting;
use explain::waits::{Account, Interval, mechanisms_of};
use protocol::run_time::nanos;
use serde_json::{Value, json};

pub(crate) fn of_account(played: &RecordedRun, interval: &Interval, account: &Account) -> Value {
    let mechanisms = mechanisms_of(played, interval);
    let group_problems = mechanisms.iter().filter(|it| it.is_group_problem()).map(Mechanism::sentence);
    json!({
        "figure": interval.headline(played),
        "from_ns": interval.time.start.0,
        "length_ns": nanos(account.length()),
        "has_ended": interval.has_ended,
        "is_scale_artifact": interval.is_scale_artifact(played),
        "named_ns": nanos(account.named()),
        "line": account.line(),
        "shares": of_shares(account),
        "group_problems": Vec::from_iter(group_problems),
        "mechanisms": Vec::from_iter(mechanisms.iter().map(Mechanism::row)),
    })
}

pub fn of_slos(played: &RecordedRun, missed: &[SloExplanation]) -> Value {
    let mut slos = Vec::new();
    for explanation in missed {
        let row = &played.result.evaluation.slo[explanation.index];
        let causes = Vec::from_iter(explanation.causes.iter().map(Mechanism::row));
        slos.push(json!({ "expr": row.expr, "value": row.value, "mechanisms": causes }));
    }
    Value::Array(slos)
}

pub(crate) fn of_shares(account: &Account) -> Vec<Value> {
    let mut shares = Vec::new();
    for share in account.shares() {
        shares.push(json!({
            "name": share.name,
            "length_ns": nanos(share.length),
            "is_named": share.is_named,
            "setting": share.setting.as_ref().map(of_setting),
        }));
    }
    shares
}

fn of_setting(setting: &Setting) -> Value {
    match setting {
        Setting::Node { property } => json!({ "of": "nodes", "key": property }),
        Setting::Load { load, key } => json!({ "of": "load", "load": load, "key": key }),
        Setting::Fault { label } => json!({ "of": "fault", "label": label }),
    }
}
