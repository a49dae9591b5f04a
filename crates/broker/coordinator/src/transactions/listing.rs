//! The filters of ListTransactions by state, producer and pattern.
//!
//! They need only what is listed. So a broker reads them once for all its coordinators, and applies them outside of its
//! shards.

use std::collections::VecDeque;
use std::time::Duration;

use collections::SortedSet;
use protocol::messages::list_transactions_response::TransactionState as Listed;
use protocol::messages::{ListTransactionsRequest, ListTransactionsResponse};
use protocol::{ErrorCode, Str};

use super::record::Phase;
use crate::pattern::{Alphabet, PAUSE, Pattern, TURN};

/// States that Kafka knows and that no transaction has for longer than a moment.
const PASSING: [&str; 2] = ["Dead", "PrepareEpochFence"];

/// A response to ListTransactions that is being made.
#[derive(Debug)]
pub struct Listing {
    pattern: Option<Pattern>,
    /// The transactions on which the pattern is still to be tried.
    left: VecDeque<Listed>,
    response: ListTransactionsResponse,
}

impl Listing {
    /// Begins to filter these transactions. An empty filter lets all pass.
    pub fn new(request: &ListTransactionsRequest, mut listed: Vec<Listed>) -> Self {
        let is_known = |name: &str| Phase::ALL.iter().map(|phase| phase.name()).chain(PASSING).any(|it| it == name);
        let (known, unknown): (Vec<Str>, _) = request.state_filters.iter().cloned().partition(|name| is_known(name));
        let states: SortedSet<Str> = known.into_iter().collect();
        let producers: SortedSet<i64> = request.producer_id_filters.iter().copied().collect();
        listed.retain(|it| {
            (request.state_filters.is_empty() || states.contains(&it.transaction_state))
                && (producers.is_empty() || producers.contains(&it.producer_id))
        });
        let pattern = request.transactional_id_pattern.as_deref().filter(|pattern| !pattern.is_empty());
        let compile = |pattern| Pattern::new(pattern, &Alphabet::of(listed.iter().map(|it| &*it.transactional_id)));
        let mut response = ListTransactionsResponse::default();
        let Ok(pattern) = pattern.map(compile).transpose() else {
            response.error_code = ErrorCode::InvalidRegularExpression.code();
            return Self { pattern: None, left: VecDeque::new(), response };
        };
        response.unknown_state_filters = unknown;
        Self { pattern, left: listed.into(), response }
    }

    /// Works for a few milliseconds. If that is not enough, returns the time to leave to others before the next call.
    pub fn advance(&mut self) -> Option<Duration> {
        let mut budget = TURN;
        while let Some(first) = self.left.front() {
            let matches =
                self.pattern.as_mut().map_or(Some(true), |it| it.matches(&first.transactional_id, &mut budget));
            let Some(matches) = matches else { return Some(PAUSE) };
            if let Some(listed) = self.left.pop_front()
                && matches
            {
                self.response.transaction_states.push(listed);
            }
        }
        None
    }

    /// Does the work that is left.
    pub fn finish(mut self) -> ListTransactionsResponse {
        while self.advance().is_some() {}
        self.response
    }
}
