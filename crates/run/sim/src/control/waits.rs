//! Commands that wait for an event, or for a state of the cluster.

use std::task::Poll;
use std::time::Duration;

use protocol::run_time::{Time, nanos};
use scenario::units::show_duration;
use scenario::{EventTerm, ReachKind, Scenario, TriggerEvent, closest};

use crate::control::group_states::{self, GroupState};
use crate::control::log::{Log, Mark, WORLD};
use crate::control::messages::{Error, ErrorKind, Event, Response, Since};

const WHOLE: &str = "whole";
const PHASES_ENDED: &str = "phases_ended";
/// States and probes are looked at so often.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// A state must last for so long, so that brokers and members have heard of the last change.
const SETTLE: Duration = Duration::from_millis(100);
/// The most events of one response.
const EVENTS_MAX: usize = 1_000;

/// What a wait needs to know of the run.
#[derive(Clone, Copy)]
pub(crate) struct Moment<'a> {
    pub now: Time,
    pub log: &'a Log,
    pub is_whole: &'a dyn Fn() -> bool,
    pub have_phases_ended: bool,
}

enum Awaited {
    AnyEvent,
    /// With the time that is to pass after it.
    Event(TriggerEvent, Duration),
    Whole,
    Group(GroupState),
    PhasesEnded,
}

/// From where a wait looks on.
enum Start {
    At(Mark),
    /// The fault with this label has not begun yet.
    WithFault(String),
}

pub(crate) struct Wait {
    text: String,
    awaited: Awaited,
    from: Start,
    /// What it has found, and when it is over.
    found: Option<(Event, Time)>,
    timeout: Duration,
    due: Time,
}

impl Wait {
    /// A wait for an event or a state. A fault that `since` names must exist.
    pub fn new(
        text: &str,
        since: Since,
        timeout: Duration,
        scenario: &Scenario,
        at: Moment<'_>,
    ) -> Result<Self, Error> {
        let awaited = match (text, GroupState::read(text)?) {
            (WHOLE, _) => Awaited::Whole,
            (PHASES_ENDED, _) => Awaited::PhasesEnded,
            (_, Some(state)) => Awaited::Group(state),
            _ => {
                let (event, delay) = scenario.read_event(text).map_err(|error| {
                    let word = text.split('(').next().unwrap_or(text);
                    let state = closest(word, &[[WHOLE, PHASES_ENDED], group_states::WORDS].concat());
                    let hint = state.map(|state| format!("there is no event `{text}`: did you mean `{state}`?"));
                    ErrorKind::Invalid.because(hint.unwrap_or_else(|| error.to_string()))
                })?;
                Awaited::Event(event, Duration::from_nanos(delay))
            }
        };
        let from = match since {
            Since::Now => Start::At(at.log.mark()),
            Since::Fault(label) => Start::WithFault(label),
            Since::Event(_) if probe_of(&awaited).is_some() => {
                return Err(ErrorKind::Invalid
                    .because("to wait for a probe, `since` must be a fault label, not an event number"));
            }
            Since::Event(after) => Start::At(Mark { after, ..at.log.mark() }),
        };
        Ok(Self { text: text.to_owned(), awaited, from, found: None, timeout, due: at.now + timeout })
    }

    /// A wait for the events after the one with this number. It never fails.
    pub fn for_any(after: u64, timeout: Duration, at: Moment<'_>) -> Self {
        let from = Start::At(Mark { after, ..at.log.mark() });
        let due = at.now + timeout;
        Self { text: String::new(), awaited: Awaited::AnyEvent, from, found: None, timeout, due }
    }

    /// When [`Self::examine`] must be called at the latest, if no event comes.
    pub fn deadline(&self, now: Time) -> Time {
        let looks = matches!(self.awaited, Awaited::Whole | Awaited::Group(_)) || probe_of(&self.awaited).is_some();
        let over = self.found.as_ref().map_or(Time::NEVER, |(_, over)| *over);
        self.due.min(over).min(if looks { now + POLL_INTERVAL } else { Time::NEVER })
    }

    /// The response, once the wait is over.
    pub fn examine(&mut self, at: Moment<'_>) -> Poll<Result<Response, Error>> {
        if let Start::WithFault(label) = &self.from
            && let Some(mark) = at.log.began.get(label)
        {
            self.from = Start::At(mark.clone());
        }
        if let (Awaited::AnyEvent, Start::At(from)) = (&self.awaited, &self.from) {
            let events: Vec<Event> = at.log.after(from.after).take(EVENTS_MAX).cloned().collect();
            if events.is_empty() && at.now < self.due {
                return Poll::Pending;
            }
            return Poll::Ready(Ok(Response::Events(events)));
        }
        let is_interrupted = match &self.awaited {
            Awaited::Whole => !(at.is_whole)(),
            Awaited::Group(state @ GroupState::Stable { .. }) => !state.holds(at.log),
            _ => false,
        };
        if is_interrupted {
            self.found = None;
        } else if self.found.is_none() {
            self.found = self.search(at);
        }
        if let Some((event, _)) = self.found.take_if(|(_, over)| *over <= at.now) {
            return Poll::Ready(Ok(Response::Event(event)));
        }
        if at.now < self.due {
            return Poll::Pending;
        }
        let mut why = format!("no `{}` within {}", self.text, show_duration(nanos(self.timeout)));
        if let Start::WithFault(label) = &self.from {
            why.push_str(&format!(": the fault {label} has not begun"));
        } else if let Awaited::Group(state) = &self.awaited {
            why.push_str(&format!(": {}", state.instead(at.log)));
        }
        Poll::Ready(Err(ErrorKind::Timeout.because(why)))
    }

    fn search(&mut self, at: Moment<'_>) -> Option<(Event, Time)> {
        let Start::At(from) = &mut self.from else { return None };
        let now = Event { number: at.log.last(), at_ns: at.now.0, host: WORLD.to_owned(), text: self.text.clone() };
        let (event, delay) = match (&self.awaited, probe_of(&self.awaited)) {
            (Awaited::Event(_, delay), Some(name)) => {
                let before = from.probes.get(name).copied().unwrap_or(0);
                if probe::times(name)? <= before {
                    return None;
                }
                (now, *delay)
            }
            (Awaited::Event(meant, delay), None) => {
                let found = at.log.find(from.after, meant);
                from.after = from.after.max(at.log.last());
                (found?.clone(), *delay)
            }
            (Awaited::Whole | Awaited::Group(GroupState::Stable { .. }), _) => (now, SETTLE.min(self.due - at.now)),
            (Awaited::Group(state), _) => state.holds(at.log).then_some((now, Duration::ZERO))?,
            (Awaited::PhasesEnded | Awaited::AnyEvent, _) if at.have_phases_ended => (now, Duration::ZERO),
            (Awaited::PhasesEnded | Awaited::AnyEvent, _) => return None,
        };
        let over = Time(event.at_ns) + delay;
        Some((event, over))
    }
}

const fn probe_of(awaited: &Awaited) -> Option<&'static str> {
    match awaited {
        Awaited::Event(TriggerEvent::Reached(EventTerm { kind: ReachKind::Probe(name), .. }), _) => Some(name),
        _ => None,
    }
}
