//! The answer of `simctl why` for programs.

use explain::played::Played;
use explain::setting::Setting;
use explain::waits::{Account, Figure};
use protocol::run_time::nanos;
use serde_json::{Value, json};

pub fn of_account(played: &Played, figure: &Figure, account: &Account) -> Value {
    json!({
        "figure": figure.headline(played),
        "from_ns": figure.time.start.0,
        "length_ns": nanos(account.length()),
        "has_ended": figure.has_ended,
        "named_ns": nanos(account.named()),
        "line": account.line(),
        "shares": of_shares(account),
    })
}

pub fn of_shares(account: &Account) -> Vec<Value> {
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
