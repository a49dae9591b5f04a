//! Follows one record from its producer through the replicas to its acknowledgement or its consumer.

use std::ops::Range;

use audit::event::{Stamped, describe, nodes, partition_of};
use history::hosts::node_name;
use history::topics::named;
use history::{Read, Send, SendOutcome};
use protocol::run_time::Time;
use protocol::{ApiKey, ErrorCode, NodeId, Offset};
use runtime::Observation;
use runtime::observation::ReplicaRole;

use crate::played::Played;

/// A part of a record's time.
pub struct Wait {
    pub time: Range<u64>,
    /// What ended it.
    pub until: String,
}

/// The waits of a record. They follow each other without a gap, from the intended send to `end_ns`.
pub fn waits(played: &Played, send: &Send, read: Option<&Read>, end_ns: u64) -> Vec<Wait> {
    let end = Time(end_ns);
    let history = &played.evidence.history;
    let client = history.member(send.load, send.client);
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
        what => partition_of(what).is_some_and(|partition| named(partition) == send.partition),
    });
    // A replica may have had another batch at this offset, which was truncated. The last one is the record's.
    let crc = events.iter().rev().find_map(|event| match event.what {
        Observation::Appended { base, last, crc, .. } if (base..=last).contains(&offset) => Some(crc),
        _ => None,
    });
    let mut way = Way {
        offset,
        crc,
        is_read: read.is_some(),
        leaders: Vec::new(),
        isr: &[],
        last_offset: Offset::NONE,
        stored_at: None,
        is_committed: false,
    };
    let mut steps = Vec::new();
    if send.sent_ns > send.intended_ns {
        steps.push((Time(send.sent_ns), format!("{client} sends its batch for the first time")));
    }
    for event in &events {
        if let Some(text) = way.step(event) {
            steps.push((Time(event.at_ns), text));
        }
    }
    // The world does not see which records a request has, so the first request to each new leader is named.
    for (index, &(since, leader)) in way.leaders.iter().enumerate() {
        if since <= Time(send.sent_ns) {
            continue;
        }
        let replaced_at = way.leaders.get(index + 1).map_or(end, |(at, _)| *at);
        let until = replaced_at.min(way.stored_at.unwrap_or(end));
        let leader = node_name(leader);
        let mut sent = played.messages(since.0..until.0);
        if let Some(request) = sent.find(|it| it.frame.api == ApiKey::Produce && it.from == client && it.to == leader) {
            steps.push((Time(request.at_ns), format!("{client} sends its next Produce request to {leader}")));
        }
    }
    steps.retain(|(at, _)| (Time(send.intended_ns)..=end).contains(at));
    steps.sort_by_key(|(at, _)| *at);
    steps.dedup();
    let last = match (reader, send.outcome) {
        (Some(load), _) => format!("a consumer of {} returns it", load.name),
        (None, SendOutcome::Ok(_)) if send.acks == 0 => format!("{client} has written it to the connection"),
        (None, SendOutcome::Ok(_)) => format!("{client} has the response"),
        (None, SendOutcome::Unknown(-1)) => format!("{client} gives up without a response"),
        (None, SendOutcome::Failed(code) | SendOutcome::Unknown(code)) => {
            format!("{client} gives up: {}", ErrorCode::from_code(code))
        }
        (None, SendOutcome::Unresolved) => "the run ends".to_owned(),
    };
    steps.push((end, last));
    let mut waits = Vec::new();
    let mut from = Time(send.intended_ns);
    for (at, until) in steps {
        waits.push(Wait { time: from.0..at.0, until });
        from = at;
    }
    waits
}

/// How far a record has come.
struct Way<'a> {
    offset: Offset,
    /// The checksum of its batch.
    crc: Option<u32>,
    /// Whether the way ends at a consumer.
    is_read: bool,
    /// The partition's leaders so far, each with the time of its election.
    leaders: Vec<(Time, NodeId)>,
    isr: &'a [NodeId],
    /// The offset of the last metadata record about the partition. A controller that restarts reports the past again.
    last_offset: Offset,
    /// When the first replica appended it.
    stored_at: Option<Time>,
    is_committed: bool,
}

impl<'a> Way<'a> {
    /// Takes an event of the partition. Returns a text if the record has waited for it.
    fn step(&mut self, event: &'a Stamped) -> Option<String> {
        let at = Time(event.at_ns);
        let host = &event.host;
        let offset = self.offset;
        Some(match &event.what {
            Observation::PartitionCommitted { leader, leader_epoch, isr, offset: record, .. }
                if *record > self.last_offset =>
            {
                self.last_offset = *record;
                let old = std::mem::replace(&mut self.isr, isr);
                if self.leaders.last().is_some_and(|(_, known)| known == leader) {
                    if old == &isr[..] || self.is_committed {
                        return None;
                    }
                    return Some(format!("the controller changes the ISR from {} to {}", nodes(old), nodes(isr)));
                }
                self.leaders.push((at, *leader));
                if leader.is_none() {
                    return Some("the controller leaves the partition without a leader".to_owned());
                }
                format!("the controller elects {} (epoch {leader_epoch}, ISR {})", node_name(*leader), nodes(isr))
            }
            Observation::Appended { base, last, crc, .. }
                if (*base..=*last).contains(&offset) && Some(*crc) == self.crc && !self.is_committed =>
            {
                let is_first = *self.stored_at.get_or_insert(at) == at;
                if is_first { format!("the leader {host} has appended it") } else { format!("{host} has a copy") }
            }
            Observation::Truncated { from, to, .. } if (*to..*from).contains(&offset) && self.stored_at.is_some() => {
                format!("{host} truncates its copy")
            }
            Observation::HighWatermark { role: ReplicaRole::Leader, from, to, maximal_isr, .. }
                if (*from..*to).contains(&offset) && self.stored_at.is_some() =>
            {
                self.is_committed = true;
                format!("the high watermark of {host} passes it, with ISR {}", nodes(maximal_isr))
            }
            Observation::Acknowledged { base, last, .. } if (*base..=*last).contains(&offset) && !self.is_read => {
                format!("{host} acknowledges it")
            }
            Observation::Served { from, to, .. } if (*from..*to).contains(&offset) && self.is_read => {
                format!("{host} responds to a consumer's Fetch with it")
            }
            Observation::GroupState { .. } if self.is_committed => describe(&event.what),
            _ => return None,
        })
    }
}
