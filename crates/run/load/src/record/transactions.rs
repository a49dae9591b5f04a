//! Transactions and their clients.

use std::sync::Arc;

use history::{Bookmark, ClientId, History, SendOutcome, Takeover, Transaction};
use protocol::Str;
use protocol::run_time::Time;

use crate::record::state::{LossEventQuery, Recorder};

impl Recorder {
    /// A load reads only what is committed.
    pub fn reads_committed(&self, load: u16) {
        self.with(|state| state.history.reading_committed.push(load));
    }

    /// The process of a transactional client starts, whose sends count for the load `writes_as`. What its last process
    /// has sent will get no response.
    pub fn transactor_started(&self, load: u16, client: u16, writes_as: u16, at: Time) {
        self.with(|state| {
            state.transacting.insert(ClientId::new(load, client));
            if !state.in_transactions.contains(&writes_as) {
                state.in_transactions.push(writes_as);
            }
            let History { transactions, sends, .. } = &mut state.history;
            let last = transactions.iter().rfind(|it| (it.load, it.client) == (load, client));
            for id in last.iter().flat_map(|it| &it.sends) {
                sends.change(*id as usize, |send| {
                    if send.outcome == SendOutcome::Unresolved {
                        send.done_ns = at.0;
                        send.outcome = SendOutcome::Unknown(-1);
                        state.pending -= 1;
                    }
                });
            }
        });
    }

    /// A transactional client has ended its last transaction.
    pub fn transactor_finished(&self, load: u16, client: u16) {
        self.with(|state| state.transacting.remove(&ClientId::new(load, client)));
    }

    /// Whether a transactional client has not finished.
    pub(crate) fn is_transacting(&self) -> bool {
        self.with(|state| !state.transacting.is_empty())
    }

    /// `is_past` tells whether a transactional id has been through a data-loss event, and none is open.
    pub fn follow_loss_events(&self, is_past: impl Fn(&Str) -> bool + Send + Sync + 'static) {
        self.with(|state| state.borders = Some(LossEventQuery(Arc::new(is_past))));
    }

    pub(crate) fn is_past_loss_event(&self, id: &Str) -> bool {
        self.with(|state| state.borders.clone()).is_some_and(|LossEventQuery(is_past)| is_past(id))
    }

    pub(crate) fn took_over(&self, takeover: Takeover) {
        self.with(|state| state.history.takeovers.push(takeover));
    }

    /// Adds a transaction, and returns its index.
    pub fn begin(&self, transaction: Transaction) -> usize {
        self.with(|state| {
            state.history.transactions.push(transaction);
            state.history.transactions.len() - 1
        })
    }

    /// The bookmarks, with the indexes of their transactions.
    pub(crate) fn bookmarks(&self) -> Vec<(usize, Bookmark)> {
        self.with(|state| {
            state
                .history
                .transactions
                .iter()
                .enumerate()
                .filter_map(|(index, it)| Some((index, it.bookmark.clone()?)))
                .collect()
        })
    }

    /// Notes a step of a transaction.
    pub fn amend(&self, transaction: usize, change: impl FnOnce(&mut Transaction)) {
        self.with(|state| change(&mut state.history.transactions[transaction]));
    }

    /// The load has decided that a transaction is not to be committed.
    pub(crate) fn abort_on_purpose(&self, transaction: usize) {
        self.with(|state| state.aborted_on_purpose.push(transaction));
    }

    /// The indexes of the transactions that their loads aborted or abandoned on purpose.
    pub fn aborted_on_purpose(&self) -> Vec<usize> {
        self.with(|state| state.aborted_on_purpose.clone())
    }

    /// The producer has heard that its transaction is committed.
    pub fn committed(&self, transaction: usize, at: Time) {
        self.with(|state| {
            let transaction = &mut state.history.transactions[transaction];
            transaction.committed_ns = Some(at.0);
            for id in transaction.sends.clone() {
                state.mark_readable(id);
            }
        });
    }
}
