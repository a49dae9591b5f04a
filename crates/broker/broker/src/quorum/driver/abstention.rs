//! Keeps a voter that has lost its log out of elections. [`Origin`](crate::quorum::origin::Origin) describes how a node
//! tells a lost log from a new cluster.

use protocol::Offset;
use raft::{ErrorCode, Event, Failure, Header, Request, Response, VoteResponse};
use runtime::lock;

use super::state::Driver;

impl Driver {
    /// Filters an event while this node is catching up with an existing cluster from an empty log. It rejects Vote
    /// requests, and turns votes for this node into rejections. Returns the event for the state machine, or `None` if
    /// the request has been answered here.
    pub(crate) fn abstain_until_caught_up(&mut self, mut event: Event) -> Option<Event> {
        if !self.is_catching_up(&event) {
            return Some(event);
        }

        // In a new cluster all logs are empty, so a node votes as long as it has no evidence of an older cluster.
        let epoch = self.machine.view().epoch;
        let own_id = self.voters.own_key().id;
        if !lock(&self.origin).look_for_existing_cluster(&event, epoch) {
            return Some(event);
        }

        match &mut event {
            // The response names this node as the leader, which it was before it lost its log. Treat the request as
            // failed until the other voters have elected a successor.
            Event::Response { result, .. } if result.as_ref().is_ok_and(|it| it.header().leader == Some(own_id)) => {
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

    /// Whether this node started with an empty log, and still lacks records that a leader has reported as committed. It
    /// may have acknowledged those records before it lost its log.
    fn is_catching_up(&mut self, event: &Event) -> bool {
        let Some(needed_end) = &mut self.catch_up_offset else { return false };
        if let Event::Response { result: Ok(Response::Fetch(fetch)), .. } = event
            && *needed_end == Offset::ZERO
        {
            *needed_end = fetch.high_watermark.unwrap_or(Offset::ZERO);
        }

        let end = self.log.log_end_offset();
        self.catch_up_offset.take_if(|needed_end| end > Offset::ZERO && end >= *needed_end).is_none()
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
