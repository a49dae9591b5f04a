//! Counts the bytes that arrive over a link, by what they belong to.

use protocol::ApiKey;

/// The bytes of requests and responses that have arrived, without the headers of TCP and IP.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Carried {
    /// Of Produce.
    pub produce: u64,
    /// Of Fetch.
    pub fetch: u64,
    /// Of all other APIs.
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
