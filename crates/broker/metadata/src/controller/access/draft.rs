//! The records of one request, and what it may read to make them.

use protocol::{ErrorCode, MetadataRecord as Record, Request, Str};
use rand_chacha::ChaCha8Rng;

use crate::controller::state::State;

/// A request that changes ACLs, quotas or users.
pub trait AccessChange: Request {
    fn apply(&self, draft: &mut Draft<'_>) -> Self::Response;
}

pub struct Draft<'a> {
    /// Before the request.
    pub(super) state: &'a State,
    pub(super) rng: &'a mut ChaCha8Rng,
    pub(in crate::controller) records: Vec<Record>,
}

pub(super) type ApiError = (ErrorCode, &'static str);

impl<'a> Draft<'a> {
    pub(in crate::controller) const fn new(state: &'a State, rng: &'a mut ChaCha8Rng) -> Self {
        Self { state, rng, records: Vec::new() }
    }

    /// Adds all of these records, or none. A request has at most one batch.
    pub(super) fn add(&mut self, records: Vec<Record>) -> Result<(), ApiError> {
        if self.records.len() + records.len() > 10_000 {
            return Err((ErrorCode::PolicyViolation, "a request may make 10000 changes at most"));
        }
        self.records.extend(records);
        Ok(())
    }
}

pub(super) fn outcome(result: Result<(), ApiError>) -> (i16, Option<Str>) {
    result.err().map_or((0, None), |(code, why)| (code.code(), Some(Str::from_static(why))))
}

pub(super) const fn invalid(why: &'static str) -> ApiError {
    (ErrorCode::InvalidRequest, why)
}
