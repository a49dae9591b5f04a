//! Reads the shards of earlier releases, which stored a violation's message but not its rule.

use report::{CheckOutcome, CheckRow};
use serde::{Deserialize, Deserializer};

/// The rules that a shard can violate, with the messages of those releases. Never reword these.
const OLD_MESSAGES: &[(&str, &str)] = &[
    ("gone", "an acknowledged record is gone"),
    ("deleted-early", "an acknowledged record was deleted within the retention of its topic"),
    ("there-twice", "a record is there twice"),
    ("step-back", "a consumer stepped back"),
    ("skipped-offsets", "a consumer skipped offsets"),
    ("never-sent", "a record was read that nobody has sent there"),
    ("failed-send", "a record was read whose send had certainly failed"),
    ("two-counted-records", "an offset has had two different records"),
    ("behind-later-record", "a record lies behind one that its producer sent later"),
    ("read-record-gone", "a record that a consumer has read is gone"),
    ("read-above", "a consumer has read a record above the high watermark"),
];

pub(super) fn read_checks<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<CheckRow>, D::Error> {
    let mut checks = Vec::<CheckRow>::deserialize(deserializer)?;
    for check in &mut checks {
        if let CheckOutcome::Violated(violation) = &mut check.outcome
            && violation.rule_name().is_none()
            && let Some((name, _)) = OLD_MESSAGES.iter().find(|(_, message)| *message == violation.claim)
        {
            violation.rule = Some(format!("{}/{name}", check.slug));
        }
    }
    Ok(checks)
}

#[test]
fn a_violation_in_an_old_shard_gets_its_rule() {
    let text = r#"[{"id": "C-ACK1", "slug": "acks-one", "outcome": "violated", "count": 1, "allowed": false,
        "claim": "an acknowledged record is gone", "evidence": [], "story": []}]"#;
    let checks = read_checks(&mut serde_json::Deserializer::from_str(text)).unwrap();
    assert!(matches!(&checks[0].outcome, CheckOutcome::Violated(it) if it.rule_name() == Some("acks-one/gone")));
}
