//! Keeps a voter that has lost its log out of elections: see [`Origin`](crate::quorum::origin::Origin).

use protocol::Offset;
use raft::{ErrorCode, Event, Failure, Header, Request, Response, VoteResponse};
use runtime::lock;

use super::state::Driver;

impl Driver {
    /// Refuses a request for this node's vote, or discards a vote for it. Returns what the machine is to get.
    pub fn abstain_until_copied(&mut self, mut event: Event) -> Option<Event> {
        if !self.is_copying_log(&event) {
            return Some(event);
        }
        let epoch = self.machine.view().epoch;
        let own = self.voters.own_key().id;
        if !lock(&self.origin).observe(&event, epoch) {
            return Some(event);
        }

        match &mut event {
            // This node led before it lost its log. The others will elect a successor.
            Event::Response { result, .. } if result.as_ref().is_ok_and(|it| it.header().leader == Some(own)) => {
                *result = Err(Failure::Disconnected);
            }
            Event::Request { from, request: Request::Vote(_) } => {
                self.report_abstention();
                let header = Header { error: Some(ErrorCode::BrokerNotAvailable), epoch, leader: None };
                self.reply(*from, Response::Vote(VoteResponse { header, granted: false }));
                return None;
            }
            Event::Response { result: Ok(Response::Vote(vote)), .. } if vote.granted => {
                self.report_abstention();
                vote.granted = false;
            }
            _ => {}
        }
        Some(event)
    }

    /// Whether this node began with an empty log, and lacks records that a leader has reported as committed. It may
    /// have acknowledged them before it lost its log.
    fn is_copying_log(&mut self, event: &Event) -> bool {
        let Some(needed_end) = &mut self.end_to_copy else { return false };
        if let Event::Response { result: Ok(Response::Fetch(fetch)), .. } = event
            && *needed_end == Offset::ZERO
        {
            *needed_end = fetch.high_watermark.unwrap_or(Offset::ZERO);
        }

        let end = self.log.log_end_offset();
        self.end_to_copy.take_if(|needed_end| end > Offset::ZERO && end >= *needed_end).is_none()
    }

    fn report_abstention(&mut self) {
        instrument::sometimes!("empty_voter_abstained");
        instrument::guards::acted("empty-voter", &format_args!("node {}", self.voters.own_key().id.0));
        if self.abstention_warning.allows(self.env.mono()) {
            tracing::warn!(
                "the metadata log was empty although the cluster exists, so this controller does not vote until it has \
                 copied the log from a leader. Start the other controllers, or mount its disk\n  if a majority of the \
                 controllers has no log for good, stop all and copy the folder __cluster_metadata-0 from the node with \
                 the newest one"
            );
        }
    }
}
