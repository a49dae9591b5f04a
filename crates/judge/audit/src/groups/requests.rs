//! What the wire shows of groups and transactions: requests that arrive late, and those that delete or join.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use history::{Upset, UpsetBy};
use protocol::messages::{
    ConsumerGroupHeartbeatRequest, DeleteGroupsRequest, DeleteGroupsResponse, EndTxnRequest, JoinGroupRequest,
    OffsetDeleteRequest, OffsetDeleteResponse, WriteTxnMarkersRequest,
};
use protocol::run_time::Time;
use protocol::{ApiKey, ErrorCode, Str};
use runtime::{Fact, WireMessage};

use crate::event::{MessageTimes, StampedFact};

/// From this version on, EndTxn gives its producer the next epoch.
const EPOCH_EACH_FROM: i16 = 5;

/// When coordinators began the transactions of each producer id, and in which epoch.
#[derive(Default)]
pub struct Begun(BTreeMap<i64, Vec<(Time, i16)>>);

impl Begun {
    pub fn add(&mut self, (id, epoch): (i64, i16), at: Time) {
        self.0.entry(id).or_default().push((at, epoch));
    }

    /// The upset of the last transaction that a producer had begun by a time.
    pub fn upset(&self, id: i64, at: Time, by: UpsetBy) -> Option<Upset> {
        let all = self.0.get(&id)?;
        let (began_at, epoch) = all[..all.partition_point(|(began_at, _)| *began_at <= at)].last()?;
        Some(Upset::new((id, *epoch), began_at.0, by))
    }
}

#[derive(Default)]
pub struct Requests {
    pub upsets: Vec<Upset>,
    /// By group: when a heartbeat was read behind a later one, and the host that wrote both.
    pub late_heartbeats: BTreeMap<Str, Vec<(Time, Arc<str>)>>,
    /// By group and member id (KIP-848): the host that sends its heartbeats.
    pub hosts: BTreeMap<(Str, Str), Arc<str>>,
    /// By group: the shortest rebalance timeout, and when it was first read.
    pub rebalance_timeouts: BTreeMap<Str, (Duration, Time)>,
    /// By the host of a client: when it wrote the latest EndTxn of version 1 that has arrived, and for which producer.
    ends: BTreeMap<Arc<str>, (Time, i64)>,
    /// The same for heartbeats.
    heartbeats: BTreeMap<Arc<str>, Time>,
    /// By broker and group: the requests to delete something that have no response yet.
    deleting: BTreeMap<(Arc<str>, Str), i64>,
    /// The same for those that timed out. Their tombstones may still wait for the log.
    timed_out: BTreeMap<(Arc<str>, Str), u32>,
    /// By group: until when a client that asked to join may keep it.
    joining: BTreeMap<Str, Time>,
}

impl Requests {
    /// Whether [`Self::observe`] may need a message.
    pub const fn follows(message: &WireMessage) -> bool {
        use ApiKey as A;
        match message.frame.api {
            A::DeleteGroups | A::OffsetDelete => true,
            A::EndTxn | A::Produce | A::TxnOffsetCommit | A::WriteTxnMarkers => !message.frame.is_answer,
            A::ConsumerGroupHeartbeat | A::JoinGroup => !message.frame.is_answer,
            _ => false,
        }
    }

    pub fn observe(&mut self, fact: &StampedFact, begun: &Begun) {
        match &fact.what {
            _ if fact.is_forced => {}
            Fact::MessageRead(request) if !request.frame.is_answer => {
                self.count_deleting(request, 1);
                self.arrived(request, fact.at(), begun);
            }
            Fact::MessageWritten(response) => {
                if let Some(it) = &response.request {
                    self.count_deleting(it, -1);
                    self.note_timeouts(it, response);
                }
            }
            _ => {}
        }
    }

    pub fn is_deleting(&self, broker: &Arc<str>, group: &Str) -> bool {
        let key = (Arc::clone(broker), group.clone());
        self.deleting.get(&key) > Some(&0) || self.timed_out.get(&key) > Some(&0)
    }

    /// A broker has written a batch with tombstones that only a request explains. One that timed out explains one.
    pub fn deleted(&mut self, broker: &Arc<str>, group: &Str) {
        if let Some(requests) = self.timed_out.get_mut(&(Arc::clone(broker), group.clone())) {
            *requests = requests.saturating_sub(1);
        }
    }

    fn note_timeouts(&mut self, request: &WireMessage, response: &WireMessage) {
        let timeout = ErrorCode::CoordinatorNotAvailable.code();
        let mut note = |group: &Str| {
            *self.timed_out.entry((Arc::clone(&request.route.to), group.detached())).or_default() += 1;
        };
        match request.frame.api {
            ApiKey::DeleteGroups => {
                let results = response.decode().map(|it: &DeleteGroupsResponse| &it.results[..]);
                for result in results.unwrap_or_default().iter().filter(|it| it.error_code == timeout) {
                    note(&result.group_id);
                }
            }
            ApiKey::OffsetDelete => {
                if response.decode().is_some_and(|it: &OffsetDeleteResponse| it.error_code == timeout)
                    && let Some(request) = request.decode::<OffsetDeleteRequest>()
                {
                    note(&request.group_id);
                }
            }
            _ => {}
        }
    }

    pub fn is_joining(&self, group: &Str, at: Time) -> bool {
        self.joining.get(group).is_some_and(|until| at <= *until)
    }

    fn count_deleting(&mut self, request: &WireMessage, more: i64) {
        let groups = match request.frame.api {
            ApiKey::DeleteGroups => request.decode().map(|it: &DeleteGroupsRequest| &it.groups_names[..]),
            ApiKey::OffsetDelete => request.decode().map(|it: &OffsetDeleteRequest| std::slice::from_ref(&it.group_id)),
            _ => None,
        };
        for group in groups.unwrap_or_default() {
            *self.deleting.entry((Arc::clone(&request.route.to), group.clone())).or_default() += more;
        }
    }

    fn has_timeout(&mut self, group: &Str, timeout_ms: i32, at: Time) {
        if let Ok(timeout_ms) = u64::try_from(timeout_ms) {
            let own = (Duration::from_millis(timeout_ms), at);
            self.rebalance_timeouts.entry(group.clone()).and_modify(|known| *known = own.min(*known)).or_insert(own);
        }
    }

    fn arrived(&mut self, request: &WireMessage, at: Time, begun: &Begun) -> Option<()> {
        let client = &request.route.from;
        let written_at = request.written_at();
        let upset = |id, at| begun.upset(id, at, UpsetBy::LateRequest);
        match request.frame.api {
            // It ends the transaction that its producer has begun last, which the coordinator may just be adding.
            ApiKey::EndTxn if request.version < EPOCH_EACH_FROM => {
                let end: &EndTxnRequest = request.decode()?;
                if self.ends.get(client).is_some_and(|(latest, _)| written_at < *latest) {
                    self.upsets.push(Upset::new((end.producer_id, end.producer_epoch), at.0, UpsetBy::LateRequest));
                } else {
                    self.ends.insert(Arc::clone(client), (written_at, end.producer_id));
                }
            }
            // What belongs to a transaction that has ended joins the present one.
            ApiKey::Produce | ApiKey::TxnOffsetCommit => {
                let (_, id) = self.ends.get(client).filter(|(ended_at, _)| written_at < *ended_at)?;
                let (own, present) = upset(*id, written_at).zip(upset(*id, at))?;
                if own != present && own.producer == present.producer {
                    self.upsets.extend([own, present]);
                }
            }
            ApiKey::WriteTxnMarkers => {
                for marker in &request.decode::<WriteTxnMarkersRequest>()?.markers {
                    let present = upset(marker.producer_id, at);
                    self.upsets.extend(
                        present.filter(|it| written_at < Time(it.at_ns) && it.producer.1 == marker.producer_epoch),
                    );
                }
            }
            ApiKey::ConsumerGroupHeartbeat => {
                let heartbeat: &ConsumerGroupHeartbeatRequest = request.decode()?;
                self.has_timeout(&heartbeat.group_id, heartbeat.rebalance_timeout_ms, at);
                let member = (heartbeat.group_id.clone(), heartbeat.member_id.clone());
                self.hosts.entry(member).or_insert_with(|| Arc::clone(client));
                let latest = self.heartbeats.entry(Arc::clone(client)).or_default();
                *latest = written_at.max(*latest);
                if written_at < *latest {
                    let group = heartbeat.group_id.clone();
                    self.late_heartbeats.entry(group).or_default().push((at, Arc::clone(client)));
                }
            }
            ApiKey::JoinGroup => {
                let join: &JoinGroupRequest = request.decode()?;
                self.has_timeout(&join.group_id, join.rebalance_timeout_ms, at);
                let session = Duration::from_millis(u64::try_from(join.session_timeout_ms).ok()?);
                // The coordinator's clock may be slow.
                let kept = 2 * session;
                let until = self.joining.entry(join.group_id.clone()).or_default();
                *until = (at + kept).max(*until);
            }
            _ => {}
        }
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use protocol::{Encoder, Message, NodeId};
    use runtime::{Frame, Outgoing, Route};

    use super::*;

    #[test]
    fn a_request_whose_response_is_forced_deletes_nothing() {
        let is_deleting = |is_forced| {
            let mut body = Encoder::new();
            DeleteGroupsRequest { groups_names: vec!["g".into()], ..Default::default() }.encode(&mut body, 2).unwrap();
            let body = body.finish();
            let outgoing = Outgoing::new(Frame { api: ApiKey::DeleteGroups, is_answer: false, bytes: 0 }, 2, 0, &body);
            let mut route = Route::default();
            route.to = "b1".into();
            let read = Fact::MessageRead(Arc::new(WireMessage::new(&outgoing, route, 0)));
            let mut fact = StampedFact::new(0, 1, "b1".into(), NodeId(1), read);
            fact.is_forced = is_forced;
            let mut requests = Requests::default();
            requests.observe(&fact, &Begun::default());
            requests.is_deleting(&"b1".into(), &"g".into())
        };
        assert_eq!([true, false].map(is_deleting), [false, true]);
    }

    #[test]
    fn a_deletion_that_timed_out_explains_one_later_batch() {
        let wire = |is_answer, body: Encoder| {
            let body = body.finish();
            let mut route = Route::default();
            route.to = "b1".into();
            let frame = Frame { api: ApiKey::OffsetDelete, is_answer, bytes: 0 };
            WireMessage::new(&Outgoing::new(frame, 0, 0, &body), route, 0)
        };
        for (error, is_open) in [(ErrorCode::CoordinatorNotAvailable, true), (ErrorCode::NonEmptyGroup, false)] {
            let mut request = Encoder::new();
            OffsetDeleteRequest { group_id: "g".into(), ..Default::default() }.encode(&mut request, 0).unwrap();
            let mut response = Encoder::new();
            OffsetDeleteResponse { error_code: error.code(), ..Default::default() }.encode(&mut response, 0).unwrap();
            let mut requests = Requests::default();
            requests.note_timeouts(&wire(false, request), &wire(true, response));
            assert_eq!(requests.is_deleting(&"b1".into(), &"g".into()), is_open);
            requests.deleted(&"b1".into(), &"g".into());
            assert!(!requests.is_deleting(&"b1".into(), &"g".into()));
        }
    }
}
