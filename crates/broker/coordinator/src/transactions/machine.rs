//! [`Coordinator`]: passes events to what handles them.

use std::sync::Arc;

use collections::SortedSet;
use instrument::{Timer, TimerKind, inject};
use metadata::Image;
use protocol::{ErrorCode, LeaderEpoch, Monotonic, Now, Offset, Str};

use super::config::Config;
use super::core::Core;
use super::event::{Effects, Event, View};
use super::held::Held;
use super::load::{LoadError, load};
use super::markers::Markers;
use super::record::Phase;
use super::request::{Request, Response};
use super::table::Found;
use super::{add, admin, end, init, upkeep};
use crate::journal::{Oversized, Token};

const HOLD: Timer = Timer::of(
    TimerKind::Timeout,
    "add.partitions.to.txn.retry.backoff.max.ms",
    "a producer's previous transaction to complete",
);

/// The coordinator of the transactional ids whose records are in one partition of `__transaction_state`. See the
/// module's documentation.
#[derive(Debug)]
pub struct Coordinator {
    core: Core,
    markers: Markers,
    held: Held,
    open: upkeep::Open,
    phase: Serving,
    /// When transactions are next checked for their timeout.
    timeouts_at: Monotonic,
    /// Whether the last check for timeouts has left a transaction open because its producer needs a new id.
    abort_lacks_id: bool,
    /// When expired ids are next removed.
    expiry_at: Monotonic,
    /// The ids whose change the log has refused. Only an injected bug uses it.
    still_pending: SortedSet<Str>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Serving {
    /// The log is being read.
    Loading,
    /// The log cannot be read, or another broker leads. The next election needs a new coordinator.
    Ended,
    In(LeaderEpoch),
}

impl Coordinator {
    /// The coordinator of a partition whose log is still to be loaded.
    pub fn new(config: Config, image: Arc<Image>, now: Now) -> Self {
        Self {
            core: Core::new(config, image, now),
            markers: Markers::new(),
            held: Held::default(),
            open: upkeep::Open::default(),
            phase: Serving::Loading,
            timeouts_at: now.mono,
            abort_lacks_id: false,
            expiry_at: now.mono,
            still_pending: SortedSet::new(),
        }
    }

    /// The same coordinator with the responses of Apache Kafka: a request for a transactional id that is changing gets
    /// CONCURRENT_TRANSACTIONS at once.
    #[must_use]
    pub const fn like_kafka(mut self) -> Self {
        self.core.config.hold = std::time::Duration::ZERO;
        self.core.joins_early = false;
        self
    }

    /// Takes a new configuration. Its `hold` and `append_timeout` are ignored: requests wait in the order of their
    /// deadlines.
    pub fn configure(&mut self, config: Config) {
        self.core.configure(config);
    }

    /// The last operation since the call before that was refused for its size.
    pub const fn take_oversized(&mut self) -> Option<Oversized> {
        self.core.take_oversized()
    }

    /// Handles one event. An error means that the log cannot be loaded.
    pub fn step(&mut self, now: Now, event: Event, out: &mut Effects) -> Result<(), LoadError> {
        self.core.now = now;
        let mut result = Ok(());
        match event {
            Event::Request { token, request } => self.request(token, *request, now.mono + self.core.config.hold),
            _ if self.phase == Serving::Ended => {}
            Event::Load { batches } => {
                result = batches.iter().try_for_each(|batch| load(&mut self.core.table, batch));
                if result.is_err() {
                    self.phase = Serving::Ended;
                }
            }
            Event::Elected { epoch, start, high_watermark } => self.elected(epoch, start, high_watermark),
            Event::Committed { high_watermark } => self.committed(high_watermark),
            Event::AppendFailed { from } => {
                for id in self.core.append_failed(from) {
                    inject!(failed_change_stays_pending, {
                        if self.core.table.committed(&id).is_none_or(|it| !it.phase.is_prepared()) {
                            self.still_pending.insert(id.clone());
                        }
                    });
                    self.markers.refused(&self.core, id);
                }
            }
            Event::Lost => {
                self.core.refuse_all(ErrorCode::NotCoordinator);
                self.markers = Markers::new();
                self.phase = Serving::Ended;
                self.release_until(Monotonic::NEVER);
            }
            Event::ProducerId(id) => {
                self.core.spare_id = Some(id);
                if self.abort_lacks_id {
                    self.abort_lacks_id = upkeep::end_overdue(&mut self.core, &mut self.open);
                }
            }
            Event::MarkersAnswered { flight, response } => self.markers.on_response(&mut self.core, flight, response),
            Event::Metadata { image } => {
                inject!(markers_dropped_after_deletion, {
                    self.core.saw_deletion |= self.core.image.topics().any(|topic| image.topic(topic.id).is_none());
                });
                self.core.image = image;
                self.markers.metadata_changed(&mut self.core);
            }
            Event::Flush => self.core.flush(),
            Event::Tick => self.tick(),
        }
        self.markers.send(&mut self.core);
        out.append(&mut self.core.take_effects());
        result
    }

    fn elected(&mut self, epoch: LeaderEpoch, start: Offset, high_watermark: Offset) {
        // A leader that is elected again has the same log, and goes on.
        if let Serving::In(before) = self.phase {
            assert!(before < epoch, "elected in epoch {epoch} after {before}");
        } else {
            self.core.elected(start);
            self.timeouts_at = self.core.now.mono + self.core.config.timeout_check;
            self.expiry_at = self.core.now.mono + self.core.config.expiration_check;
        }
        self.phase = Serving::In(epoch);
        self.markers.elected(&mut self.core, epoch);
        self.committed(high_watermark);
    }

    fn committed(&mut self, high_watermark: Offset) {
        for id in self.core.committed(high_watermark) {
            // The next transaction may have the same epoch and, if the wall clock stands still, the same start.
            if self.core.table.committed(&id).is_none_or(|it| it.phase != Phase::Ongoing) {
                self.open.remove(&id);
            }
            self.markers.committed(&mut self.core, id.clone());
            self.release(id);
        }
    }

    /// Takes the requests that wait for an id again.
    fn release(&mut self, id: Str) {
        let Some((until, requests)) = self.held.take(id) else { return };
        for (token, request) in requests {
            self.request(token, request, until);
        }
    }

    /// Responds to the requests whose wait ends by then.
    fn release_until(&mut self, time: Monotonic) {
        while let Some((_, id)) = self.held.first().filter(|(until, _)| *until <= time) {
            self.release(id.clone());
        }
    }

    /// The id whose change a request has to wait for.
    fn obstacle(&self, request: &Request) -> Option<Str> {
        let id = match request {
            Request::Init(request) => request.transactional_id.as_ref()?,
            Request::Add { transaction, .. }
                if !transaction.verify_only && add::growing(&self.core, transaction).is_none() =>
            {
                &transaction.transactional_id
            }
            Request::End { request, .. } => &request.transactional_id,
            _ => return None,
        };
        matches!(self.core.table.find(id), Found::Changing).then(|| id.clone())
    }

    /// Why a request cannot be served, whatever is known of its transactional id.
    fn check(&self, request: &Request) -> Result<(), ErrorCode> {
        match request {
            Request::Init(request) => init::check(&self.core, request)?,
            Request::Add { transaction, .. } if transaction.transactional_id.is_empty() => {
                return Err(ErrorCode::InvalidRequest);
            }
            Request::End { request, .. } if request.transactional_id.is_empty() => {
                return Err(ErrorCode::InvalidRequest);
            }
            _ => {}
        }
        match self.phase {
            Serving::In(_) => {
                inject!(failed_change_stays_pending, self.check_not_pending(request)?);
                inject!(earlier_start_stays_pending, self.check_not_pending(request)?);
                Ok(())
            }
            Serving::Loading => Err(ErrorCode::CoordinatorLoadInProgress),
            Serving::Ended => Err(ErrorCode::NotCoordinator),
        }
    }

    /// The wrong check of two injected bugs: it refuses a request that would change an id in `still_pending`.
    fn check_not_pending(&self, request: &Request) -> Result<(), ErrorCode> {
        let id = match request {
            Request::Init(request) => request.transactional_id.as_ref(),
            Request::Add { transaction, .. } if !transaction.verify_only => Some(&transaction.transactional_id),
            Request::End { request, .. } => Some(&request.transactional_id),
            _ => None,
        };
        if id.is_some_and(|id| self.still_pending.contains(id)) {
            Err(ErrorCode::ConcurrentTransactions)
        } else {
            Ok(())
        }
    }

    /// Serves a request, which may wait until `until`.
    fn request(&mut self, token: Token, request: Request, until: Monotonic) {
        inject!(earlier_start_stays_pending, {
            if let Request::Add { transaction, .. } = &request
                && !transaction.verify_only
                && let Found::Settled(last) = self.core.table.find(&transaction.transactional_id)
                && last.phase.is_idle()
                && last.started > self.core.now.wall.0
            {
                self.still_pending.insert(transaction.transactional_id.detached());
            }
        });
        match self.check(&request) {
            Ok(()) => match self.obstacle(&request) {
                Some(id) if self.core.now.mono < until => self.held.keep(id, until, token, request),
                _ => self.serve(token, request),
            },
            Err(error) => self.core.reply(token, request.refused(error)),
        }
        self.core.end_operation();
    }

    fn serve(&mut self, token: Token, request: Request) {
        let core = &mut self.core;
        match request {
            Request::Init(request) => init::init(core, token, request),
            Request::Add { transaction, epoch_each } => add::add(core, token, &transaction, epoch_each),
            Request::End { request, epoch_each } => end::end(core, token, request, epoch_each),
            Request::List(request) => {
                let listed = admin::list(core, &request);
                core.reply(token, Response::List(listed));
            }
            Request::Describe(id) => {
                let described = admin::describe(core, &id);
                core.reply(token, Response::Describe(described));
            }
        }
    }

    fn tick(&mut self) {
        self.core.give_up();
        if !matches!(self.phase, Serving::In(_)) {
            return;
        }
        let now = self.core.now.mono;
        if self.held.first().is_some_and(|(until, _)| *until <= now) {
            HOLD.ran_out(self.core.config.hold);
        }
        self.release_until(now);
        if self.timeouts_at <= now {
            self.timeouts_at = now + self.core.config.timeout_check;
            self.abort_lacks_id = upkeep::end_overdue(&mut self.core, &mut self.open);
        }
        if self.expiry_at <= now {
            self.expiry_at = now + self.core.config.expiration_check;
            upkeep::expire(&mut self.core);
        }
        self.markers.tick(&mut self.core);
    }

    /// Whether the host was asked to append everything that was written.
    pub fn is_flushed(&self) -> bool {
        self.core.journal().is_flushed()
    }

    /// Whether the abort of a transaction that has timed out waits for [`Event::ProducerId`].
    pub const fn abort_lacks_id(&self) -> bool {
        self.abort_lacks_id && matches!(self.phase, Serving::In(_))
    }

    /// When [`Event::Tick`] is due.
    pub fn deadline(&self) -> Option<Monotonic> {
        let upkeep = matches!(self.phase, Serving::In(_)).then(|| self.timeouts_at.min(self.expiry_at));
        let held = self.held.first().map(|(until, _)| *until);
        upkeep.into_iter().chain(held).chain(self.core.deadline()).chain(self.markers.deadline()).min()
    }

    pub fn view(&self) -> View {
        let journal = self.core.journal();
        View {
            epoch: if let Serving::In(epoch) = self.phase { Some(epoch) } else { None },
            next_offset: journal.next(),
            high_watermark: journal.high_watermark(),
            waiting: journal.waiting(),
            wants_producer_id: self.core.spare_id.is_none(),
        }
    }

    /// The number of transactional ids, for metrics.
    pub fn ids(&self) -> usize {
        self.core.table.len()
    }

    /// The state of each transactional id, for metrics.
    pub fn phases(&self) -> impl Iterator<Item = Phase> {
        self.core.table.all_committed().map(|(_, transaction)| transaction.phase)
    }

    /// Checks all invariants, and panics if one does not hold.
    pub fn check_invariants(&self) {
        self.core.check_invariants();
        if matches!(self.phase, Serving::In(_)) {
            self.markers.check_invariants(&self.core);
        }
    }
}
