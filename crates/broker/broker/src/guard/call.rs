//! A request on its way to its handler.

use collections::SortedMap;
use protocol::{Decoder, ErrorCode, Message, Request};
use transport::server::{Reply, RequestContext, RequestFrame, ServiceResponse};

use crate::authorizer::{Decision, Rights};
use crate::{handlers, refusal};

/// `Err` refuses the whole request.
pub type Guarded = Result<ServiceResponse, ErrorCode>;

pub struct Call<'a> {
    pub context: &'a RequestContext,
    pub frame: &'a RequestFrame,
    pub rights: &'a Rights,
    pub handler: &'a dyn Fn(&RequestFrame) -> ServiceResponse,
}

impl Call<'_> {
    /// A request that cannot be read has no refusal either, so its connection is closed.
    pub fn read<R: Request>(&self) -> Result<R, ErrorCode> {
        handlers::read(self.context, self.frame).ok_or(ErrorCode::InvalidRequest)
    }

    pub fn pass(&self) -> ServiceResponse {
        (self.handler)(self.frame)
    }

    pub fn refuse(&self, code: ErrorCode) -> ServiceResponse {
        refusal::reply(self.context, self.frame.body(), code).into()
    }

    /// Passes the request with those of its `entries` that are allowed, and adds the others to the `results`.
    pub fn each<R: Request, E, O: Send + 'static>(
        &self,
        mut request: R,
        entries: fn(&mut R) -> &mut Vec<E>,
        results: fn(&mut R::Response) -> &mut Vec<O>,
        mut decide: impl FnMut(&E) -> Decision,
    ) -> ServiceResponse {
        let decisions: Vec<_> = entries(&mut request).iter().map(&mut decide).collect();
        if decisions.iter().all(Result::is_ok) {
            return self.pass();
        }
        let mut by_code = SortedMap::<i16, Vec<usize>>::new();
        for (index, decision) in decisions.iter().enumerate() {
            by_code.entry(decision.err().map_or(0, ErrorCode::code)).or_default().push(index);
        }
        let mut all: Vec<_> = entries(&mut request).drain(..).map(Some).collect();
        let version = self.context.api_version;
        let mut allowed = None;
        let mut refused = Vec::new();
        for (code, indexes) in by_code {
            *entries(&mut request) = indexes.into_iter().filter_map(|index| all[index].take()).collect();
            let Ok(part) = request.to_chunks(version) else { return ServiceResponse::CLOSE };
            if code == 0 {
                allowed = Some((self.handler)(&self.frame.with_body(part)));
            } else if let Some(mut response) =
                decoded(refusal::reply(self.context, part, ErrorCode::from_code(code)), version)
            {
                refused.append(results(&mut response));
            }
        }
        let allowed = allowed.unwrap_or_else(|| self.context.respond(&R::Response::default()));
        self.amend(allowed, move |response, _| results(response).extend(refused))
    }

    /// Changes the response. If there is none, the connection is closed.
    pub fn amend<M: Message>(
        &self,
        response: ServiceResponse,
        change: impl FnOnce(&mut M, &Rights) + Send + 'static,
    ) -> ServiceResponse {
        let context = self.context.clone();
        let rights = self.rights.clone();
        response.map(Box::new(move |reply| {
            let Some(mut response) = decoded(reply, context.api_version) else { return Reply::Close };
            change(&mut response, &rights);
            context.reply(&response)
        }))
    }
}

fn decoded<M: Message>(reply: Reply, version: i16) -> Option<M> {
    let Reply::Response(body) = reply else { return None };
    M::decode(&mut Decoder::new(body), version).ok()
}
