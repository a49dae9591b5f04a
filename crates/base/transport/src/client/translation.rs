//! Lets a caller know only the newest form of an API whose fields have moved between versions.

use protocol::Request;

/// Both functions get the version that the connection has agreed on.
pub struct Translation<R: Request> {
    /// Makes a request of the newest form one that this version can encode.
    pub request: fn(R, i16) -> R,
    /// Gives a response of this version the newest form.
    pub response: fn(R::Response, i16) -> R::Response,
}

impl<R: Request> Translation<R> {
    /// For a request that is the same in all versions.
    pub const NONE: Self = Self::of_request(|request, _| request);

    /// For an API whose responses need none.
    pub const fn of_request(request: fn(R, i16) -> R) -> Self {
        Self { request, response: |response, _| response }
    }
}

// A derived implementation would demand the same of `R`.
impl<R: Request> Clone for Translation<R> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<R: Request> Copy for Translation<R> {}
