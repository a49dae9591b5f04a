//! [`LogReports`]: what a broker says in each heartbeat about its logs, so that an election can
//! [compare](super::log_comparison) them. They are a tagged field, which Kafka's controllers ignore.

use collections::SortedMap;
use protocol::codec::RawTaggedField;
use protocol::messages::BrokerHeartbeatRequest;
use protocol::{LeaderEpoch, Offset, TopicIdPartition, Uuid};

/// The number of the tagged field, behind that of the [`CorruptReplicas`](super::CorruptReplicas).
const TAG: u32 = 16_002;

/// The state of one replica's log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogReport {
    /// Whether the log may lack records that it had before its broker started.
    pub is_in_doubt: bool,
    /// The leader epoch in which the replica has seen the partition without a leader. The log does not change during
    /// that epoch. [`LeaderEpoch::NONE`] while there is a leader; the other fields then mean nothing.
    pub leaderless_in: LeaderEpoch,
    pub end: Offset,
    pub high_watermark: Offset,
    /// The newest leader epochs that have records in the log, each with its first offset. The oldest comes first, and
    /// there are at most [`Self::MAX_EPOCHS`].
    pub epochs: Vec<(LeaderEpoch, Offset)>,
}

impl LogReport {
    /// Keeps heartbeats small. Logs that have diverged before so many elections are compared only by their ends.
    pub const MAX_EPOCHS: usize = 8;

    /// The report for a log in doubt, while its partition has a leader.
    pub const IN_DOUBT: Self = Self {
        is_in_doubt: true,
        leaderless_in: LeaderEpoch::NONE,
        end: Offset::NONE,
        high_watermark: Offset::NONE,
        epochs: Vec::new(),
    };

    fn write(&self, data: &mut Vec<u8>) {
        data.push(self.is_in_doubt.into());
        data.extend(self.leaderless_in.0.to_be_bytes());
        data.extend(self.end.0.to_be_bytes());
        data.extend(self.high_watermark.0.to_be_bytes());
        data.push(self.epochs.len() as u8);
        for (epoch, start) in &self.epochs {
            data.extend(epoch.0.to_be_bytes());
            data.extend(start.0.to_be_bytes());
        }
    }

    fn read(data: &mut &[u8]) -> Option<Self> {
        let is_in_doubt = take(data)? != [0];
        let leaderless_in = LeaderEpoch(i32::from_be_bytes(take(data)?));
        let end = Offset(i64::from_be_bytes(take(data)?));
        let high_watermark = Offset(i64::from_be_bytes(take(data)?));

        let mut epochs = Vec::new();
        for _ in 0..u8::from_be_bytes(take(data)?) {
            epochs.push((LeaderEpoch(i32::from_be_bytes(take(data)?)), Offset(i64::from_be_bytes(take(data)?))));
        }
        Some(Self { is_in_doubt, leaderless_in, end, high_watermark, epochs })
    }
}

/// The reports of one broker: for each log that is in doubt, and for each partition without a leader.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct LogReports(pub(super) SortedMap<TopicIdPartition, LogReport>);

impl LogReports {
    pub fn set(&mut self, replica: TopicIdPartition, report: Option<LogReport>) {
        match report {
            Some(report) => self.0.insert(replica, report),
            None => self.0.remove(&replica),
        };
    }

    /// The field for a heartbeat; `None` if there is nothing to report.
    pub fn field(&self) -> Option<RawTaggedField> {
        let mut data = Vec::new();
        for (replica, report) in &self.0 {
            data.extend(replica.topic_id.0);
            data.extend(replica.partition.to_be_bytes());
            report.write(&mut data);
        }
        (!data.is_empty()).then(|| RawTaggedField { tag: TAG, data: data.into() })
    }

    /// Reads the reports of a heartbeat. An incomplete one at the end is ignored.
    pub(super) fn of(request: &BrokerHeartbeatRequest) -> Self {
        let mut reports = Self::default();
        for field in request.unknown_tagged_fields.iter().filter(|field| field.tag == TAG) {
            let mut data = &field.data[..];
            while let Some(topic_id) = take(&mut data).map(Uuid)
                && let Some(partition) = take(&mut data).map(i32::from_be_bytes)
                && let Some(report) = LogReport::read(&mut data)
            {
                reports.0.insert(TopicIdPartition { topic_id, partition }, report);
            }
        }
        reports
    }
}

/// Removes the first bytes from `data`. `None` if it has too few.
fn take<const BYTES: usize>(data: &mut &[u8]) -> Option<[u8; BYTES]> {
    data.split_off(..BYTES)?.try_into().ok()
}
