//! A request, and the error that it gets in its version.

use protocol::{ApiKey, Chunks, ErrorCode, Message, Request};
use runtime::WireMessage;

pub struct ForcedError<'a> {
    pub request: &'a WireMessage,
    pub error: ErrorCode,
}

impl<'a> ForcedError<'a> {
    /// A version that is older than an error gets the one that Kafka gives instead. `None` if there is none.
    pub fn new(request: &'a WireMessage, error: ErrorCode) -> Option<Self> {
        use {ApiKey as A, ErrorCode as E};
        let error = match (error, request.frame.api, request.version) {
            (E::KafkaStorageError, A::Produce, ..4) | (E::KafkaStorageError, A::Fetch, ..6) => E::NotLeaderOrFollower,
            (E::UnknownTopicId, _, ..13) => E::UnknownTopicOrPartition,
            (E::OffsetNotAvailable, _, ..5) => E::LeaderNotAvailable,
            (E::ProducerFenced, A::InitProducerId, ..4) | (E::ProducerFenced, _, ..2) => E::InvalidProducerEpoch,
            (E::TransactionAbortable, A::Produce, ..11) | (E::TransactionAbortable, _, ..4) => E::InvalidTxnState,
            (E::GroupIdNotFound, A::OffsetCommit, ..9) => E::IllegalGeneration,
            (E::StaleMemberEpoch, _, ..9) | (E::UnstableOffsetCommit, _, ..7) => return None,
            _ => error,
        };
        Some(Self { request, error })
    }

    pub const fn version(&self) -> i16 {
        self.request.version
    }

    /// The body of the response that `make` makes of the request and the code.
    pub fn of<R: Request>(&self, make: impl FnOnce(&R, i16) -> R::Response) -> Option<Chunks> {
        self.unless(|request, code| Some(make(request, code)))
    }

    /// The same, if `make` finds a place for the code.
    pub fn unless<R: Request>(&self, make: impl FnOnce(&R, i16) -> Option<R::Response>) -> Option<Chunks> {
        make(self.request.decode()?, self.error.code())?.to_chunks(self.version()).ok()
    }
}

/// A part of a response for each part of a request.
pub fn each<'a, T: 'a, U, L: FromIterator<U>>(
    parts: impl IntoIterator<Item = &'a T>,
    make: impl FnMut(&'a T) -> U,
) -> L {
    parts.into_iter().map(make).collect()
}
