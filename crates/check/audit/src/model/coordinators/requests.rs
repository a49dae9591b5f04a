//! What the wire shows of groups and transactions: requests that arrive late, and those that join.

use std::sync::Arc;
use std::time::Duration;

use collections::SortedMap;
use history::{Upset, UpsetBy};
use protocol::messages::{ConsumerGroupHeartbeatRequest, EndTxnRequest, JoinGroupRequest, WriteTxnMarkersRequest};
use protocol::run_time::Time;
use protocol::{ApiKey, Str};
use runtime::WireMessage;

use crate::event::MessageTimes;

/// From this version on, EndTxn gives its producer the next epoch.
const EPOCH_EACH_FROM: i16 = 5;

/// When coordinators began the transactions of each producer id, and in which epoch.
#[derive(Default)]
pub struct Begun(SortedMap<i64, Vec<(Time, i16)>>);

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
    pub late_heartbeats: SortedMap<Str, Vec<(Time, Arc<str>)>>,
    /// By group and member id (KIP-848): the host that sends its heartbeats.
    pub hosts: SortedMap<(Str, Str), Arc<str>>,
    /// By group: the shortest rebalance timeout, and when it was first read.
    pub rebalance_timeouts: SortedMap<Str, (Duration, Time)>,
    /// By the host of a client: when it wrote the latest EndTxn of version 1 that has arrived, and for which producer.
    ends: SortedMap<Arc<str>, (Time, i64)>,
    /// The same for heartbeats.
    heartbeats: SortedMap<Arc<str>, Time>,
    /// By group: until when a client that asked to join may keep it.
    joining: SortedMap<Str, Time>,
}

impl Requests {
    /// Whether the checks of groups may need a message.
    pub const fn follows(message: &WireMessage) -> bool {
        use ApiKey as A;
        match message.frame.api {
            A::DeleteGroups | A::OffsetDelete => true,
            A::EndTxn | A::Produce | A::TxnOffsetCommit | A::WriteTxnMarkers => !message.frame.is_answer,
            A::ConsumerGroupHeartbeat | A::JoinGroup => !message.frame.is_answer,
            _ => false,
        }
    }

    pub fn is_joining(&self, group: &Str, at: Time) -> bool {
        self.joining.get(group).is_some_and(|until| at <= *until)
    }

    fn has_timeout(&mut self, group: &Str, timeout_ms: i32, at: Time) {
        if let Ok(timeout_ms) = u64::try_from(timeout_ms) {
            let own = (Duration::from_millis(timeout_ms), at);
            self.rebalance_timeouts.entry(group.clone()).and_modify(|known| *known = own.min(*known)).or_insert(own);
        }
    }

    pub fn arrived(&mut self, request: &WireMessage, at: Time, begun: &Begun) -> Option<()> {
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
