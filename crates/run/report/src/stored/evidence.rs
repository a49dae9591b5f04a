//! The stored form of a violation's evidence: the rule's name is not a line of it, but has the key `rule`.

use check::RULE_LABEL;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

#[derive(Serialize, Deserialize)]
struct StoredEvidence {
    #[serde(skip_serializing_if = "Option::is_none")]
    rule: Option<String>,
    evidence: Vec<(String, String)>,
}

pub fn serialize<S: Serializer>(lines: &[(String, String)], serializer: S) -> Result<S::Ok, S::Error> {
    let (mut names, evidence): (Vec<_>, _) = lines.iter().cloned().partition(|(label, _)| label == RULE_LABEL);
    StoredEvidence { rule: names.pop().map(|(_, name)| name), evidence }.serialize(serializer)
}

pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<(String, String)>, D::Error> {
    let StoredEvidence { rule, mut evidence } = StoredEvidence::deserialize(deserializer)?;
    evidence.extend(rule.map(|name| (RULE_LABEL.to_owned(), name)));
    Ok(evidence)
}
