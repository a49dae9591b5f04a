//! A transactional client takes a new id when its own has been through a data-loss event, since the history of that is
//! not checked.

use protocol::Str;

use crate::record::Recorder;

/// How often a client goes on with its id after the data-loss event has closed, so that the brokers meet what the loss
/// has left.
const TURNS: u32 = 3;

#[derive(Default)]
pub struct Renaming {
    turns: u32,
}

impl Renaming {
    /// A client asks this between two transactions.
    pub fn is_due(&mut self, recorder: &Recorder, id: &Str) -> bool {
        if !recorder.is_past_loss_event(id) {
            return false;
        }
        self.turns = (self.turns + 1) % (TURNS + 1);
        self.turns == 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_id_that_is_past_a_data_loss_event_is_given_up_after_its_turns() {
        let recorder = Recorder::default();
        let mut renaming = Renaming::default();
        let mut asks = |id: &'static str| [(); 4].map(|()| renaming.is_due(&recorder, &id.into()));
        assert_eq!(asks("crossed"), [false; 4], "nothing is known of borders");
        recorder.follow_loss_events(|id| *id == "crossed");
        assert_eq!(asks("sound"), [false; 4]);
        assert_eq!(asks("crossed"), [false, false, false, true]);
    }
}
