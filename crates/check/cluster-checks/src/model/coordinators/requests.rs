//! What the requests on the wire show about groups and transactions: late arrivals, members' hosts, and joins.
//!
//! With transaction version 1, consecutive transactions of a producer share one epoch. A delayed request of one
//! transaction can then take effect in the next, and no broker can keep the guarantees of the transactions involved.
//! Such a transaction is recorded as an [`Upset`].

use std::sync::Arc;
use std::time::Duration;

use collections::SortedMap;
use history::{Upset, UpsetBy};
use protocol::messages::{ConsumerGroupHeartbeatRequest, EndTxnRequest, JoinGroupRequest, WriteTxnMarkersRequest};
use protocol::run_time::Time;
use protocol::{ApiKey, Str};
use runtime::WireMessage;

use crate::event::MessageTimes;

/// From this version on, EndTxn bumps the producer epoch (transaction version 2).
const FIRST_EPOCH_BUMPING_END_TXN: i16 = 5;

/// For each producer id: when a coordinator began each transaction, and with which producer epoch.
#[derive(Default)]
pub struct BegunTransactions(SortedMap<i64, Vec<(Time, i16)>>);

impl BegunTransactions {
    pub fn add(&mut self, (id, epoch): (i64, i16), at: Time) {
        self.0.entry(id).or_default().push((at, epoch));
    }

    /// An [`Upset`] that names the last transaction which the producer had begun by `at`.
    pub(crate) fn upset_at(&self, id: i64, at: Time, by: UpsetBy) -> Option<Upset> {
        let all = self.0.get(&id)?;
        let (began_at, epoch) = all[..all.partition_point(|(began_at, _)| *began_at <= at)].last()?;
        Some(Upset::new((id, *epoch), began_at.0, by))
    }
}

#[derive(Default)]
pub struct CoordinatorRequests {
    /// The transactions that a late request has affected.
    pub upsets: Vec<Upset>,
    /// By group: when a heartbeat was read after a newer one from the same host, and that host.
    pub late_heartbeats: SortedMap<Str, Vec<(Time, Arc<str>)>>,
    /// By group and member id (KIP-848): the host that sends the member's heartbeats.
    pub member_hosts: SortedMap<(Str, Str), Arc<str>>,
    /// By group: the shortest rebalance timeout, and when it was first read.
    pub rebalance_timeouts: SortedMap<Str, (Duration, Time)>,
    /// By client host: the send time and producer id of the newest EndTxn (transaction version 1) that has arrived.
    latest_end_txn: SortedMap<Arc<str>, (Time, i64)>,
    /// By client host: the send time of the newest heartbeat that has arrived.
    latest_heartbeat: SortedMap<Arc<str>, Time>,
    /// By group: until when a client that has asked to join may keep the group from expiring.
    joining_until: SortedMap<Str, Time>,
}

impl CoordinatorRequests {
    /// Whether the coordinator model may need this message.
    pub(crate) const fn needs_message(message: &WireMessage) -> bool {
        use ApiKey as A;
        match message.frame.api {
            A::DeleteGroups | A::OffsetDelete => true,
            A::EndTxn | A::Produce | A::TxnOffsetCommit | A::WriteTxnMarkers => !message.frame.is_answer,
            A::ConsumerGroupHeartbeat | A::JoinGroup => !message.frame.is_answer,
            _ => false,
        }
    }

    pub(crate) fn is_joining(&self, group: &Str, at: Time) -> bool {
        self.joining_until.get(group).is_some_and(|until| at <= *until)
    }

    fn record_rebalance_timeout(&mut self, group: &Str, timeout_ms: i32, at: Time) {
        if let Ok(timeout_ms) = u64::try_from(timeout_ms) {
            let timeout = (Duration::from_millis(timeout_ms), at);
            self.rebalance_timeouts
                .entry(group.clone())
                .and_modify(|known| *known = timeout.min(*known))
                .or_insert(timeout);
        }
    }

    /// Applies a request that a broker reads at `at`. The result only serves early returns.
    pub(crate) fn observe_request(&mut self, request: &WireMessage, at: Time, begun: &BegunTransactions) -> Option<()> {
        let client = &request.route.from;
        let written_at = request.written_at();
        let upset = |id, at| begun.upset_at(id, at, UpsetBy::LateRequest);
        match request.frame.api {
            // A late EndTxn ends the producer's latest transaction, which the coordinator may be about to begin.
            ApiKey::EndTxn if request.version < FIRST_EPOCH_BUMPING_END_TXN => {
                let end: &EndTxnRequest = request.decode()?;
                if self.latest_end_txn.get(client).is_some_and(|(latest, _)| written_at < *latest) {
                    self.upsets.push(Upset::new((end.producer_id, end.producer_epoch), at.0, UpsetBy::LateRequest));
                } else {
                    self.latest_end_txn.insert(Arc::clone(client), (written_at, end.producer_id));
                }
            }
            // Records or offsets that were sent before their transaction ended become part of the current one.
            ApiKey::Produce | ApiKey::TxnOffsetCommit => {
                let (_, id) = self.latest_end_txn.get(client).filter(|(ended_at, _)| written_at < *ended_at)?;
                let (intended, current) = upset(*id, written_at).zip(upset(*id, at))?;
                if intended != current && intended.producer == current.producer {
                    self.upsets.extend([intended, current]);
                }
            }
            // A marker that was sent before the current transaction began ends that transaction if the epochs match.
            ApiKey::WriteTxnMarkers => {
                for marker in &request.decode::<WriteTxnMarkersRequest>()?.markers {
                    let current = upset(marker.producer_id, at);
                    let is_affected =
                        |it: &Upset| written_at < Time(it.at_ns) && it.producer.1 == marker.producer_epoch;
                    self.upsets.extend(current.filter(is_affected));
                }
            }
            ApiKey::ConsumerGroupHeartbeat => {
                let heartbeat: &ConsumerGroupHeartbeatRequest = request.decode()?;
                self.record_rebalance_timeout(&heartbeat.group_id, heartbeat.rebalance_timeout_ms, at);
                let member = (heartbeat.group_id.clone(), heartbeat.member_id.clone());
                self.member_hosts.entry(member).or_insert_with(|| Arc::clone(client));
                let latest = self.latest_heartbeat.entry(Arc::clone(client)).or_default();
                *latest = written_at.max(*latest);
                if written_at < *latest {
                    let group = heartbeat.group_id.clone();
                    self.late_heartbeats.entry(group).or_default().push((at, Arc::clone(client)));
                }
            }
            ApiKey::JoinGroup => {
                let join: &JoinGroupRequest = request.decode()?;
                self.record_rebalance_timeout(&join.group_id, join.rebalance_timeout_ms, at);
                let session = Duration::from_millis(u64::try_from(join.session_timeout_ms).ok()?);
                // Allow twice the session timeout, because the coordinator's clock may be slow.
                let kept = 2 * session;
                let until = self.joining_until.entry(join.group_id.clone()).or_default();
                *until = (at + kept).max(*until);
            }
            _ => {}
        }
        Some(())
    }
}
