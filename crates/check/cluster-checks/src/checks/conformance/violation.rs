//! Converts a protocol fuzzer's unexpected response into a violation.

use history::Seconds;
use history_checks::Violation;
use runtime::surprise::Surprise;

pub fn build_violation(client: &str, at_ns: u64, surprise: &Surprise) -> Violation {
    let Surprise { breach, subject, request, response, .. } = surprise;
    let mut violation = Violation::new(breach.claim).with("client", format!("{client} at {}", Seconds(at_ns)));
    violation.rule = Some(breach.rule);
    violation.site = breach.site;
    violation.at_ns = Some(at_ns);
    let partitions = subject.partitions.iter().map(|partition| ("partition", partition.to_string()));
    violation.evidence.extend(subject.group.iter().map(|group| ("group", group.to_string())));
    violation.evidence.extend(subject.transactional_id.iter().map(|id| ("transaction", id.to_string())));
    violation.evidence.extend(partitions);
    violation
        .with("request", request)
        .with("expected", &breach.expected)
        .with("response", response)
        .about_times([at_ns])
}
