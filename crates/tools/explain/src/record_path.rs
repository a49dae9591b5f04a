//! Follows one record from its producer through the replicas to its acknowledgement or its consumer.

use std::ops::Range;
use std::time::Duration;

use cluster_checks::event::{Stamped, describe, nodes};
use collections::StableSort;
use history::hosts::node_name;
use history::{Read, SendOutcome, SendRef};
use protocol::run_time::Time;
use protocol::{ApiKey, ErrorCode, NodeId, Offset};
use runtime::Observation;
use runtime::observation::ReplicaRole;

use crate::NO_ERROR_CODE;
use crate::focus::is_event_of;
use crate::played::{Message, RecordedRun};

/// One stage of a record's latency.
pub struct Step {
    pub time: Range<u64>,
    /// Describes the event that ended the stage, such as "the leader b1 appends the record".
    pub until: String,
}

/// Divides a record's latency into steps. The steps follow each other without a gap, from the time for which the send
/// was scheduled to `end_ns`. If `read` is given, the path ends at that consumer instead of the acknowledgement.
pub fn steps(recorded: &RecordedRun, send: SendRef<'_>, read: Option<Read>, end_ns: u64) -> Vec<Step> {
    let start = Time(send.intended_ns);
    let end = Time(end_ns);
    let client = recorded.evidence.history.client(send.load, send.client);

    let mut step_ends = find_step_ends(recorded, send, read, &client, end_ns);
    step_ends.retain(|(at, _)| (start..=end).contains(at));
    step_ends.stable_sort_by_key(|(at, _)| *at);
    step_ends.dedup();
    step_ends.push((end, describe_last_step(recorded, send, read, &client, end_ns)));

    let mut steps = Vec::new();
    let mut from = start;
    for (at, until) in step_ends {
        steps.push(Step { time: from.0..at.0, until });
        from = at;
    }
    steps
}

/// Finds the events that the record waited for, each with its time and its description. The list is not sorted.
fn find_step_ends(
    recorded: &RecordedRun,
    send: SendRef<'_>,
    read: Option<Read>,
    client: &str,
    end_ns: u64,
) -> Vec<(Time, String)> {
    let history = &recorded.evidence.history;
    let offset = match (read, send.outcome) {
        (Some(read), _) => read.offset,
        (None, SendOutcome::Ok(offset)) => offset,
        (None, _) => Offset::NONE,
    };
    let consumer = read.map(|read| &history.loads[usize::from(read.load)]);
    let group = consumer.and_then(|load| load.group.as_ref()).map(|group| group.name.as_str());
    let mut events = recorded.events();
    events.retain(|event| match &event.what {
        _ if event.at_ns > end_ns => false,
        Observation::GroupState { group: name, .. } | Observation::GroupSeen { group: name, .. } => {
            Some(&**name) == group
        }
        _ => is_event_of(event, send.partition),
    });

    // A replica may have had another batch at this offset, which was truncated. The last batch contains the record.
    let crc = events.iter().rev().find_map(|event| match event.what {
        Observation::Appended { base, last, crc, .. } if (base..=last).contains(&offset) => Some(crc),
        _ => None,
    });
    let mut path = RecordPath {
        offset,
        crc,
        ends_at_consumer: read.is_some(),
        leader: None,
        isr: &[],
        metadata_offset: Offset::NONE,
        append: None,
        is_committed: false,
    };

    let mut steps = Vec::new();
    if send.sent_ns > send.intended_ns {
        steps.push((Time(send.sent_ns), format!("{client} sends the record's batch for the first time")));
    }
    for event in &events {
        if let Some(text) = path.apply_event(event) {
            steps.push((Time(event.at_ns), text));
        }
    }

    // The time at which the record's request was sent can be estimated only if no message was dropped from the
    // evidence.
    if let Some(append) = path.append
        && recorded.complete_from() == 0
        && let Some(in_flight) = find_unanswered_requests(recorded.messages(0..append.at_ns), client, &append.host)
        && in_flight.since >= Time(send.sent_ns) + Duration::from_millis(1)
    {
        let leader = &append.host;
        let text = match in_flight.requests {
            1 => format!("{client} sends the record to {leader}"),
            requests => {
                format!("{client} sends {leader} the first of {requests} Produce requests, one of which has the record")
            }
        };
        steps.push((in_flight.since, text));
    }
    steps
}

/// Describes the event with which the record's path ends at `end_ns`.
fn describe_last_step(
    recorded: &RecordedRun,
    send: SendRef<'_>,
    read: Option<Read>,
    client: &str,
    end_ns: u64,
) -> String {
    let consumer = read.map(|read| &recorded.evidence.history.loads[usize::from(read.load)]);
    let is_stopped = recorded.waits.work_stopped_ns.is_some_and(|stopped_ns| stopped_ns <= end_ns);
    match (consumer, send.outcome) {
        (Some(_), _) if is_stopped => "the run ends and stops the consumers".to_owned(),
        (None, SendOutcome::Ok(_)) if send.done_ns < end_ns => "the record's transaction is committed".to_owned(),
        (Some(load), _) => format!("a consumer of {} receives the record", load.name),
        (None, SendOutcome::Ok(_)) if send.acks == 0 => format!("{client} has written the record to the connection"),
        (None, SendOutcome::Ok(_)) => format!("{client} receives the response"),
        (None, SendOutcome::Unknown(NO_ERROR_CODE)) => format!("{client} gives up without a response"),
        (None, SendOutcome::Failed(code) | SendOutcome::Unknown(code)) => {
            format!("{client} gives up: {}", ErrorCode::from_code(code))
        }
        (None, SendOutcome::Unresolved) => "the run ends".to_owned(),
    }
}

/// The Produce requests that a client has sent to a broker since the last time at which none was in flight.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct UnansweredRequests {
    /// When the first of these requests was sent.
    since: Time,
    requests: u64,
}

/// Narrows down which Produce request carried a record. `messages` are all messages before the record's append.
///
/// The simulator does not record which records a request contains. But a request that was answered before the append
/// cannot have carried the record.
fn find_unanswered_requests<'a>(
    messages: impl Iterator<Item = Message<'a>>,
    client: &str,
    leader: &str,
) -> Option<UnansweredRequests> {
    let mut in_flight: Option<UnansweredRequests> = None;
    let mut responses = 0;
    for message in messages.filter(|it| it.frame.api == ApiKey::Produce) {
        if message.from == client && message.to == leader {
            in_flight.get_or_insert(UnansweredRequests { since: Time(message.at_ns), requests: 0 }).requests += 1;
        } else if message.from == leader && message.to == client {
            responses += 1;
            if in_flight.is_none_or(|in_flight| in_flight.requests == responses) {
                in_flight = None;
                responses = 0;
            }
        }
    }
    in_flight
}

/// Tracks the progress of one record while the events of its partition are replayed.
struct RecordPath<'a> {
    offset: Offset,
    /// The checksum of the record's batch.
    crc: Option<u32>,
    /// Whether the path ends at a consumer, and not at the acknowledgement.
    ends_at_consumer: bool,
    /// The partition's latest leader.
    leader: Option<NodeId>,
    isr: &'a [NodeId],
    /// The metadata offset of the partition's latest change. A restarted controller reports old changes again, and
    /// this offset filters them out.
    metadata_offset: Offset,
    /// The event in which the first replica appended the record.
    append: Option<&'a Stamped>,
    is_committed: bool,
}

impl<'a> RecordPath<'a> {
    /// Applies an event of the partition. Returns a description of the event if the record had to wait for it.
    fn apply_event(&mut self, event: &'a Stamped) -> Option<String> {
        let host = &event.host;
        let offset = self.offset;
        Some(match &event.what {
            Observation::PartitionCommitted { leader, leader_epoch, isr, offset: record, .. }
                if *record > self.metadata_offset =>
            {
                self.metadata_offset = *record;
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
            Observation::Acknowledged { base, last, .. }
                if (*base..=*last).contains(&offset) && !self.ends_at_consumer =>
            {
                format!("{host} acknowledges the record")
            }
            Observation::Served { from, to, .. } if (*from..*to).contains(&offset) && self.ends_at_consumer => {
                format!("{host} returns the record in a Fetch response to a consumer")
            }
            Observation::GroupState { .. } | Observation::GroupSeen { .. } if self.is_committed => {
                describe(&event.what)
            }
            _ => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use runtime::Frame;

    use super::*;

    #[derive(Clone, Copy, PartialEq)]
    enum Sent {
        Request,
        Response,
        RequestToOtherBroker,
    }
    use Sent::{Request, RequestToOtherBroker, Response};

    /// Finds the unanswered requests to the broker b1. Each message is sent at the time that equals its index.
    fn unanswered_after(sequence: &[Sent]) -> Option<UnansweredRequests> {
        let messages = sequence.iter().zip(0..).map(|(sent, at_ns)| {
            let frame = Frame { api: ApiKey::Produce, is_answer: *sent == Response, bytes: 100 };
            match sent {
                Request => Message { at_ns, from: "shop-1", to: "b1", frame },
                Response => Message { at_ns, from: "b1", to: "shop-1", frame },
                RequestToOtherBroker => Message { at_ns, from: "shop-1", to: "b2", frame },
            }
        });
        find_unanswered_requests(messages, "shop-1", "b1")
    }

    #[test]
    fn produce_requests_are_counted_since_the_leader_last_answered_all_of_them() {
        let only_last_in_flight = [Request, Response, Request, Response, RequestToOtherBroker, Request];
        assert_eq!(unanswered_after(&only_last_in_flight), Some(UnansweredRequests { since: Time(5), requests: 1 }));

        let overlapping = [Request, Response, Request, Request, Response, Request];
        assert_eq!(unanswered_after(&overlapping), Some(UnansweredRequests { since: Time(2), requests: 3 }));

        let all_answered = [Request, Request, Response, Response, RequestToOtherBroker];
        assert_eq!(unanswered_after(&all_answered), None);
    }
}
