//! The cost of a byte of record data in a scaled run, which simulates a large load with proportionally less data.
//!
//! Such a run has fewer record bytes, but just as many heartbeats and empty fetches. These alone would saturate a link
//! with proportionally less bandwidth. So the network keeps its real bandwidth, and the size of record data is
//! multiplied. Drives do get less bandwidth, so there the size of all other files is divided.

use protocol::ApiKey;

/// The typical size of a message before its first record.
const PRODUCE_HEADER_BYTES: usize = 120;
const FETCH_HEADER_BYTES: usize = 140;

#[derive(Clone, Copy, Default)]
pub(crate) struct DataScale {
    /// Real bytes per byte of record data; 0 in a run that is not scaled.
    pub factor: usize,
    /// The port of the brokers. The quorum's fetches use another one.
    pub port: u16,
    /// Whether record data costs no CPU or disk time, and only its simulated size on the network.
    pub is_suspended: bool,
}

impl DataScale {
    /// The size that `bytes` of a file count as on a scaled drive. Only the log segments of user topics count in full.
    pub fn drive_bytes(self, path: &str, bytes: u64) -> u64 {
        if self.factor <= 1 || path.contains(".log") && !path.starts_with("__") {
            return bytes;
        }
        bytes / self.factor as u64
    }

    /// The real size of `bytes` of a message on a connection to `port`.
    pub fn real_bytes(self, port: u16, api: Option<ApiKey>, is_request: bool, bytes: usize) -> usize {
        if self.factor <= 1 || self.is_suspended || port != self.port {
            return bytes;
        }
        let headers = match api {
            Some(ApiKey::Produce) if is_request => PRODUCE_HEADER_BYTES,
            Some(ApiKey::Fetch | ApiKey::ShareFetch) if !is_request => FETCH_HEADER_BYTES,
            _ => return bytes,
        };
        bytes.saturating_sub(headers).saturating_mul(self.factor - 1).saturating_add(bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_log_segments_of_user_topics_count_in_full_on_a_scaled_drive() {
        let scale = DataScale { factor: 100, ..DataScale::default() };
        assert_eq!(scale.drive_bytes("orders-0/00000000000000000000.log", 5_000), 5_000);
        assert_eq!(scale.drive_bytes("orders-0/00000000000000000000.index", 5_000), 50);
        assert_eq!(scale.drive_bytes("__cluster_metadata-0/00000000000000000000.log", 5_000), 50);
    }

    #[test]
    fn only_the_record_data_of_produce_and_fetch_is_multiplied_on_the_network() {
        let scale = DataScale { factor: 100, port: 9092, is_suspended: false };
        assert_eq!(scale.real_bytes(9092, Some(ApiKey::Produce), true, 1_120), 100_120);
        assert_eq!(scale.real_bytes(9092, Some(ApiKey::Fetch), false, 60), 60);
        assert_eq!(scale.real_bytes(9092, Some(ApiKey::Fetch), true, 900), 900);
        assert_eq!(scale.real_bytes(9092, Some(ApiKey::Metadata), false, 900), 900);
        assert_eq!(scale.real_bytes(9093, Some(ApiKey::Fetch), false, 900), 900);
    }
}
