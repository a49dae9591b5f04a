//! A fault that is drawn, and the ways to make one.

pub(crate) use protocol::run_time::{MILLISECOND as MS, SECOND as S};

use crate::fault::{Action, Awaited, Details, NetworkAction, ProcessAction, TopicAction, TopicOrder, Until};
use crate::generate::dice::Dice;
use crate::generate::messages::Exchange;
use crate::generate::targets::placeless;

/// A drawn fault without its time and its name.
pub(crate) struct DrawnFault {
    pub action: Action,
    pub lasts: Option<u64>,
    pub restart_after: Option<u64>,
    pub details: Details,
}

impl DrawnFault {
    /// The same fault of a disk, for these files only.
    pub fn of_files(mut self, files: Option<&str>) -> Self {
        self.details.files = files.map(str::to_owned);
        self
    }
}

/// A fault without a duration.
pub(crate) fn at_once(action: impl Into<Action>) -> DrawnFault {
    DrawnFault { action: action.into(), lasts: None, restart_after: None, details: Details::default() }
}

/// A fault with a duration.
pub(crate) fn lasting(action: impl Into<Action>, lasts: u64) -> DrawnFault {
    DrawnFault { lasts: Some(lasts), ..at_once(action) }
}

/// A fault after which its hosts are started again.
pub(crate) fn returning(action: ProcessAction, restart_after: u64) -> DrawnFault {
    DrawnFault { restart_after: Some(restart_after), ..at_once(action) }
}

/// Messages are held until a state.
pub(crate) fn held(exchange: Exchange, state: Awaited, nth: Option<u64>, lasts: u64, dice: &mut Dice) -> DrawnFault {
    let Exchange { of, mut details, .. } = exchange;
    // At once, while nodes learn of the state, or when they have acted on it.
    let delay = match dice.below(5) {
        0 => 0,
        1 | 2 => dice.log(MS, 200 * MS),
        _ => dice.log(200 * MS, 3 * S),
    };
    details.until = Some(placeless(Until { state, delay }));
    DrawnFault { details, ..lasting(NetworkAction::LateMessage { of, nth, by: dice.log(6 * S, 15 * S) }, lasts) }
}

/// An administrator orders an election.
pub(crate) fn elect(topic: String, unclean: bool) -> DrawnFault {
    let mut fault = at_once(TopicAction { topic: placeless(topic), order: TopicOrder::ElectLeaders });
    fault.details.unclean = unclean;
    fault
}
