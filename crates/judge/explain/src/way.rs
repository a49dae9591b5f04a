//! Follows one record from its producer through the replicas to its acknowledgement or its consumer.

use std::ops::Range;

use audit::event::{Stamped, describe, nodes, partition_of};
use history::hosts::node_name;
use history::topics::named;
use history::{Read, Send, SendOutcome};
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
        stored_ns: None,
        is_committed: false,
    };
    let mut steps = Vec::new();
    if send.sent_ns > send.intended_ns {
        steps.push((send.sent_ns, format!("{client} sends its batch for the first time")));
    }
    steps.extend(events.iter().filter_map(|event| Some((event.at_ns, way.step(event)?))));
    // The world does not see which records a request has, so the first request to each new leader is named.
    for (index, (since_ns, leader)) in way.leaders.iter().enumerate().filter(|(_, (at_ns, _))| *at_ns > send.sent_ns) {
        let until_ns =
            way.leaders.get(index + 1).map_or(end_ns, |(at_ns, _)| *at_ns).min(way.stored_ns.unwrap_or(end_ns));
        let leader = node_name(*leader);
        let mut sent = played.messages(*since_ns..until_ns);
        let request = sent.find(|it| it.frame.api == ApiKey::Produce && it.from == client && it.to == leader);
        steps.extend(request.map(|it| (it.at_ns, format!("{client} sends its next Produce request to {leader}"))));
    }
    steps.retain(|(at_ns, _)| (send.intended_ns..=end_ns).contains(at_ns));
    steps.sort_by_key(|(at_ns, _)| *at_ns);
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
    steps.push((end_ns, last));
    let mut from_ns = send.intended_ns;
    steps
        .into_iter()
        .map(|(at_ns, until)| Wait { time: std::mem::replace(&mut from_ns, at_ns)..at_ns, until })
        .collect()
}

/// How far a record has come.
struct Way<'a> {
    offset: Offset,
    /// The checksum of its batch.
    crc: Option<u32>,
    /// Whether the way ends at a consumer.
    is_read: bool,
    /// The partition's leaders so far, each with the time of its election.
    leaders: Vec<(u64, NodeId)>,
    isr: &'a [NodeId],
    /// The offset of the last metadata record about the partition. A controller that restarts reports the past again.
    last_offset: Offset,
    /// When the first replica appended it.
    stored_ns: Option<u64>,
    is_committed: bool,
}

impl<'a> Way<'a> {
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
                if self.leaders.last().is_some_and(|(_, known)| known == leader) {
                    let matters = old != &isr[..] && !self.is_committed;
                    return matters
                        .then(|| format!("the controller changes the ISR from {} to {}", nodes(old), nodes(isr)));
                }
                self.leaders.push((event.at_ns, *leader));
                if leader.is_none() {
                    return Some("the controller leaves the partition without a leader".to_owned());
                }
                format!("the controller elects {} (epoch {leader_epoch}, ISR {})", node_name(*leader), nodes(isr))
            }
            Observation::Appended { base, last, crc, .. }
                if (*base..=*last).contains(&offset) && Some(*crc) == self.crc && !self.is_committed =>
            {
                let is_first = *self.stored_ns.get_or_insert(event.at_ns) == event.at_ns;
                if is_first { format!("the leader {host} has appended it") } else { format!("{host} has a copy") }
            }
            Observation::Truncated { from, to, .. } if (*to..*from).contains(&offset) && self.stored_ns.is_some() => {
                format!("{host} truncates its copy")
            }
            Observation::HighWatermark { role: ReplicaRole::Leader, from, to, maximal_isr, .. }
                if (*from..*to).contains(&offset) && self.stored_ns.is_some() =>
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
