//! Converts a protocol fuzzer's unexpected response into a violation.

use history::Seconds;
use history_checks::Violation;
use runtime::surprise::Surprise;

pub(crate) fn build_violation(client: &str, at_ns: u64, surprise: &Surprise) -> Violation {
    let Surprise { breach, subject, request, response, .. } = surprise;
    let mut violation = Violation::new(breach.claim).with("client", format!("{client} at {}", Seconds(at_ns)));
    violation.rule = Some(breach.rule);
    violation.site = breach.site;
    violation.at_ns = Some(at_ns);

    if let Some(group) = &subject.group {
        violation = violation.about_group(group).with("group", group.to_string());
    }
    if let Some(id) = &subject.transactional_id {
        violation = violation.about_transactional_id(id).with("transaction", id.to_string());
    }
    for partition in &subject.partitions {
        violation = violation.about_partition(partition).with("partition", partition.to_string());
    }

    violation
        .with_quote("request", request)
        .with_quote("expected", &breach.expected)
        .with_quote("response", response)
        .about_times([at_ns])
}
