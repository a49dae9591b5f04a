//! Follows one record from its producer through the replicas to its acknowledgement or its consumer.

use std::ops::Range;
use std::time::Duration;

use audit::event::{Stamped, describe, nodes, partition_of};
use collections::StableSort;
use history::hosts::node_name;
use history::topics::named;
use history::{Read, SendOutcome, SendRef};
use protocol::run_time::Time;
use protocol::{ApiKey, ErrorCode, NodeId, Offset};
use runtime::Observation;
use runtime::observation::ReplicaRole;

use crate::played::{Message, RecordedRun};

/// A part of a record's time.
pub struct Step {
    pub time: Range<u64>,
    /// What ended it.
    pub until: String,
}

/// The steps of a record. They follow each other without a gap, from the intended send to `end_ns`.
pub fn steps(played: &RecordedRun, send: SendRef<'_>, read: Option<Read>, end_ns: u64) -> Vec<Step> {
    let end = Time(end_ns);
    let history = &played.evidence.history;
    let client = history.client(send.load, send.client);
    let offset = match (read, send.outcome) {
        (Some(read), _) => read.offset,
        (None, SendOutcome::Ok(offset)) => offset,
        (None, _) => Offset::NONE,
    };
    let reader = read.map(|read| &history.loads[usize::from(read.load)]);
    let group = reader.and_then(|load| load.group.as_ref()).map(|group| group.name.as_str());
    let mut events = played.events();
    events.retain(|event| match &event.what {
        _ if event.at_ns > end_ns => false,
        Observation::GroupState { group: name, .. } => Some(&**name) == group,
        what => partition_of(what).is_some_and(|partition| named(partition) == *send.partition),
    });
    // A replica may have had another batch at this offset, which was truncated. The last one is the record's.
    let crc = events.iter().rev().find_map(|event| match event.what {
        Observation::Appended { base, last, crc, .. } if (base..=last).contains(&offset) => Some(crc),
        _ => None,
    });
    let mut way = RecordPath {
        offset,
        crc,
        is_read: read.is_some(),
        leader: None,
        isr: &[],
        last_offset: Offset::NONE,
        append: None,
        is_committed: false,
    };
    let mut steps = Vec::new();
    if send.sent_ns > send.intended_ns {
        steps.push((Time(send.sent_ns), format!("{client} sends the record's batch for the first time")));
    }
    for event in &events {
        if let Some(text) = way.step(event) {
            steps.push((Time(event.at_ns), text));
        }
    }
    // Requests and responses can be paired only if all of them were kept.
    if let Some(append) = way.append
        && played.complete_from() == 0
        && let Some(open) = unanswered(played.messages(0..append.at_ns), &client, &append.host)
        && open.since >= Time(send.sent_ns) + Duration::from_millis(1)
    {
        let leader = &append.host;
        let text = match open.requests {
            1 => format!("{client} sends the record to {leader}"),
            requests => {
                format!("{client} sends {leader} the first of {requests} Produce requests, one of which has the record")
            }
        };
        steps.push((open.since, text));
    }
    steps.retain(|(at, _)| (Time(send.intended_ns)..=end).contains(at));
    steps.stable_sort_by_key(|(at, _)| *at);
    steps.dedup();
    let is_stopped = played.waits.work_stopped_ns.is_some_and(|stopped_ns| stopped_ns <= end_ns);
    let last = match (reader, send.outcome) {
        (Some(_), _) if is_stopped => "the run ends and stops the consumers".to_owned(),
        (None, SendOutcome::Ok(_)) if send.done_ns < end_ns => "the record's transaction is committed".to_owned(),
        (Some(load), _) => format!("a consumer of {} receives the record", load.name),
        (None, SendOutcome::Ok(_)) if send.acks == 0 => format!("{client} has written the record to the connection"),
        (None, SendOutcome::Ok(_)) => format!("{client} receives the response"),
        (None, SendOutcome::Unknown(-1)) => format!("{client} gives up without a response"),
        (None, SendOutcome::Failed(code) | SendOutcome::Unknown(code)) => {
            format!("{client} gives up: {}", ErrorCode::from_code(code))
        }
        (None, SendOutcome::Unresolved) => "the run ends".to_owned(),
    };
    steps.push((end, last));
    let mut parts = Vec::new();
    let mut from = Time(send.intended_ns);
    for (at, until) in steps {
        parts.push(Step { time: from.0..at.0, until });
        from = at;
    }
    parts
}

/// The Produce requests of a client since a broker had last answered all of them.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Unanswered {
    /// When the first of them left.
    since: Time,
    requests: u64,
}

/// The world does not see which records a request has. But a request that was answered before an append has not brought
/// its record. `messages` are all up to the append.
fn unanswered<'a>(messages: impl Iterator<Item = Message<'a>>, client: &str, leader: &str) -> Option<Unanswered> {
    let mut open: Option<Unanswered> = None;
    let mut responses = 0;
    for message in messages.filter(|it| it.frame.api == ApiKey::Produce) {
        if message.from == client && message.to == leader {
            open.get_or_insert(Unanswered { since: Time(message.at_ns), requests: 0 }).requests += 1;
        } else if message.from == leader && message.to == client {
            responses += 1;
            if open.is_none_or(|open| open.requests == responses) {
                open = None;
                responses = 0;
            }
        }
    }
    open
}

/// How far a record has come.
struct RecordPath<'a> {
    offset: Offset,
    /// The checksum of its batch.
    crc: Option<u32>,
    /// Whether the way ends at a consumer.
    is_read: bool,
    /// The partition's latest leader.
    leader: Option<NodeId>,
    isr: &'a [NodeId],
    /// The offset of the last metadata record about the partition. A controller that restarts reports the past again.
    last_offset: Offset,
    /// The event in which the first replica appended it.
    append: Option<&'a Stamped>,
    is_committed: bool,
}

impl<'a> RecordPath<'a> {
    /// Takes an event of the partition. Returns a text if the record has waited for it.
    fn step(&mut self, event: &'a Stamped) -> Option<String> {
        let host = &event.host;
        let offset = self.offset;
        Some(match &event.what {
            Observation::PartitionCommitted { leader, leader_epoch, isr, offset: record, .. }
                if *record > self.last_offset =>
            {
                self.last_offset = *record;
                let old = std::mem::replace(&mut self.isr, isr);
                if self.leader == Some(*leader) {
                    if old == &isr[..] || self.is_committed {
                        return None;
                    }
                    return Some(format!("the controller changes the ISR from {} to {}", nodes(old), nodes(isr)));
                }
                self.leader = Some(*leader);
                if leader.is_none() {
                    return Some("the controller leaves the partition without a leader".to_owned());
                }
                format!("the controller elects {} (epoch {leader_epoch}, ISR {})", node_name(*leader), nodes(isr))
            }
            Observation::Appended { base, last, crc, .. }
                if (*base..=*last).contains(&offset) && Some(*crc) == self.crc && !self.is_committed =>
            {
                let is_first = self.append.get_or_insert(event).at_ns == event.at_ns;
                if is_first { format!("the leader {host} appends the record") } else { format!("{host} has a copy") }
            }
            Observation::Truncated { from, to, .. } if (*to..*from).contains(&offset) && self.append.is_some() => {
                format!("{host} truncates its copy")
            }
            Observation::HighWatermark { role: ReplicaRole::Leader, from, to, maximal_isr, .. }
                if (*from..*to).contains(&offset) && self.append.is_some() =>
            {
                self.is_committed = true;
                format!("the high watermark of {host} passes the record, with ISR {}", nodes(maximal_isr))
            }
            Observation::Acknowledged { base, last, .. } if (*base..=*last).contains(&offset) && !self.is_read => {
                format!("{host} acknowledges the record")
            }
            Observation::Served { from, to, .. } if (*from..*to).contains(&offset) && self.is_read => {
                format!("{host} returns the record in a Fetch response to a consumer")
            }
            Observation::GroupState { .. } if self.is_committed => describe(&event.what),
            _ => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use runtime::Frame;

    use super::*;

    /// Each letter is a message at its index: a request to b1 (`q`), a response of b1 (`a`), or a request to b2 (`o`).
    fn open(letters: &str) -> Option<Unanswered> {
        let messages = letters.chars().zip(0..).map(|(letter, at_ns)| {
            let frame = Frame { api: ApiKey::Produce, is_answer: letter == 'a', bytes: 100 };
            match letter {
                'q' => Message { at_ns, from: "shop-1", to: "b1", frame },
                'a' => Message { at_ns, from: "b1", to: "shop-1", frame },
                _ => Message { at_ns, from: "shop-1", to: "b2", frame },
            }
        });
        unanswered(messages, "shop-1", "b1")
    }

    #[test]
    fn a_request_that_was_answered_before_the_append_is_not_the_records() {
        assert_eq!(open("qaqaoq"), Some(Unanswered { since: Time(5), requests: 1 }));
        assert_eq!(open("qaqqaq"), Some(Unanswered { since: Time(2), requests: 3 }));
        assert_eq!(open("qqaao"), None);
    }
}
