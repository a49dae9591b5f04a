//! Counts the bytes that arrive over a link, by API.

use protocol::ApiKey;

/// The bytes of requests and responses that have arrived, without the headers of TCP and IP.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Carried {
    /// The bytes of Produce requests and responses.
    pub produce: u64,
    /// The bytes of Fetch requests and responses.
    pub fetch: u64,
    /// The bytes of all other APIs.
    pub other: u64,
}

impl Carried {
    pub(crate) const fn add(&mut self, api: Option<ApiKey>, bytes: usize) {
        match api {
            Some(ApiKey::Produce) => self.produce += bytes as u64,
            Some(ApiKey::Fetch) => self.fetch += bytes as u64,
            _ => self.other += bytes as u64,
        }
    }

    pub(crate) const fn add_all(&mut self, more: Self) {
        self.produce += more.produce;
        self.fetch += more.fetch;
        self.other += more.other;
    }
}
