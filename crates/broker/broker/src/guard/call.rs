//! [`Call`]: a request together with its handler, and the ways in which a guard can filter the request and its
//! response.

use collections::SortedMap;
use protocol::{Decoder, ErrorCode, Message, Request};
use transport::server::{Reply, RequestContext, RequestFrame, ServiceResponse};

use crate::authorizer::{Decision, Permissions};
use crate::{handlers, refusal};

/// The result of a guard function. `Err` refuses the whole request with that error code.
pub type GuardResult = Result<ServiceResponse, ErrorCode>;

/// A request that has not been passed to its handler yet.
pub struct Call<'a> {
    pub context: &'a RequestContext,
    pub frame: &'a RequestFrame,
    pub permissions: &'a Permissions,
    /// Serves the request, or a copy from which unauthorized entries were removed.
    pub handler: &'a dyn Fn(&RequestFrame) -> ServiceResponse,
}

impl Call<'_> {
    /// Decodes the request. If that fails, no error response can be built either, so the error closes the connection.
    pub(crate) fn decode_request<R: Request>(&self) -> Result<R, ErrorCode> {
        handlers::decode_request(self.context, self.frame).ok_or(ErrorCode::InvalidRequest)
    }

    /// Passes the unchanged request to its handler.
    pub(crate) fn run_handler(&self) -> ServiceResponse {
        (self.handler)(self.frame)
    }

    /// Refuses the whole request without running its handler.
    pub fn refuse(&self, code: ErrorCode) -> ServiceResponse {
        refusal::reply(self.context, self.frame.body(), code).into()
    }

    /// Passes only the allowed entries of a request to the handler, and answers the others with errors.
    ///
    /// `entries` selects a list in the request, `results` selects the corresponding list in the response, and `decide`
    /// checks one entry. For example, if a client asks for the topics A, B and C but is not authorized for B:
    ///
    /// 1. The request is encoded again with only A and C, and passed to the handler.
    /// 2. A request with only B is refused, which yields the error entry for B.
    /// 3. That entry is appended to the handler's response, which then lists A, C and B.
    pub(crate) fn filter_entries<R: Request, E, O: Send + 'static>(
        &self,
        mut request: R,
        entries: fn(&mut R) -> &mut Vec<E>,
        results: fn(&mut R::Response) -> &mut Vec<O>,
        mut decide: impl FnMut(&E) -> Decision,
    ) -> ServiceResponse {
        let decisions: Vec<_> = entries(&mut request).iter().map(&mut decide).collect();
        if decisions.iter().all(Result::is_ok) {
            return self.run_handler();
        }

        // Group the entries by their error codes. The allowed entries have the code 0.
        let mut by_code = SortedMap::<i16, Vec<usize>>::new();
        for (index, decision) in decisions.iter().enumerate() {
            by_code.entry(decision.err().map_or(0, ErrorCode::code)).or_default().push(index);
        }

        // Encode one request for each error code, and either handle it or refuse it.
        let mut all_entries: Vec<_> = entries(&mut request).drain(..).map(Some).collect();
        let version = self.context.api_version;
        let mut allowed = None;
        let mut refused = Vec::new();
        for (code, indexes) in by_code {
            *entries(&mut request) = indexes.into_iter().filter_map(|index| all_entries[index].take()).collect();
            let Ok(partial_request) = request.to_chunks(version) else { return ServiceResponse::CLOSE };
            if code == 0 {
                allowed = Some((self.handler)(&self.frame.with_body(partial_request)));
            } else if let Some(mut response) =
                decode_response(refusal::reply(self.context, partial_request, ErrorCode::from_code(code)), version)
            {
                refused.append(results(&mut response));
            }
        }

        // If no entry was allowed, the errors are added to an empty response.
        let allowed = allowed.unwrap_or_else(|| self.context.respond(&R::Response::default()));
        self.edit_response(allowed, move |response, _| results(response).extend(refused))
    }

    /// Decodes the handler's response when it is ready, applies `change`, and encodes it again. If the handler sends no
    /// response, the connection is closed.
    pub(crate) fn edit_response<M: Message>(
        &self,
        response: ServiceResponse,
        change: impl FnOnce(&mut M, &Permissions) + Send + 'static,
    ) -> ServiceResponse {
        let context = self.context.clone();
        let permissions = self.permissions.clone();
        response.map(Box::new(move |reply| {
            let Some(mut response) = decode_response(reply, context.api_version) else { return Reply::Close };
            change(&mut response, &permissions);
            context.reply(&response)
        }))
    }
}

fn decode_response<M: Message>(reply: Reply, version: i16) -> Option<M> {
    let Reply::Response(body) = reply else { return None };
    M::decode(&mut Decoder::new(body), version).ok()
}
