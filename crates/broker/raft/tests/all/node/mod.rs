//! One quorum node under test, with its clock and helpers that send it events.

use std::time::Duration;

use log::{LeaderEpochCache, Retention};
use protocol::{Chunks, LeaderEpoch, Monotonic, NodeId, Now, Offset, Timestamp};
use raft::{
    BatchHeader, Config, Effect, Effects, Election, EpochEnd, Event, FetchRequest, FetchResponse, Header, Quorum,
    Records, Request, Response, Restored, RestoredLog, RoleName, VoteRequest, VoteResponse, VoterKey,
};
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

/// Node 1 with its clock. The voters are 1, 2 and 3, unless a test says otherwise.
pub struct Node {
    id: NodeId,
    pub quorum: Quorum,
    pub now: Now,
    pub out: Effects,
    requests: u64,
}

pub fn epoch(epoch: i32) -> LeaderEpoch {
    LeaderEpoch(epoch)
}

pub fn offset(offset: i64) -> Offset {
    Offset(offset)
}

/// A durable log that ends at `end`. Each pair in `epochs` is an epoch and its start offset.
pub fn log(epochs: &[(i32, i64)], end: i64) -> RestoredLog {
    let mut cache = LeaderEpochCache::new();
    for (epoch, start) in epochs {
        cache.assign(LeaderEpoch(*epoch), Offset(*start));
    }
    RestoredLog { end: Some(offset(end)), flushed: Some(offset(end)), epochs: cache, ..RestoredLog::default() }
}

/// The content of `quorum-state`. An id of 0 means no leader or no vote.
pub fn election(epoch: i32, leader: i32, voted: i32) -> Election {
    let known = |id: i32| (id > 0).then_some(NodeId(id));
    Election { epoch: LeaderEpoch(epoch), leader: known(leader), voted: known(voted).map(VoterKey::of) }
}

impl Node {
    pub fn start(voters: std::ops::RangeInclusive<i32>, election: Option<Election>, log: RestoredLog) -> Self {
        Self::start_as(1, voters, election, log)
    }

    pub fn start_as(
        id: i32,
        voters: std::ops::RangeInclusive<i32>,
        election: Option<Election>,
        log: RestoredLog,
    ) -> Self {
        Self::start_with(Config::new(NodeId(id), voters.map(NodeId)), election, log)
    }

    /// A lone voter with this retention.
    pub fn start_with_retention(retention: Retention, log: RestoredLog) -> Self {
        Self::start_with(Config { retention, ..Config::new(NodeId(1), [NodeId(1)]) }, None, log)
    }

    pub fn start_with(config: Config, election: Option<Election>, log: RestoredLog) -> Self {
        let now = Now { mono: Monotonic(1_000_000_000), wall: Timestamp(1_000) };
        let mut out = Effects::new();
        let id = config.node;
        let random = ChaCha8Rng::seed_from_u64(7);
        let quorum = Quorum::new(config, Restored { election, log }, random, now, &mut out);
        quorum.check_invariants();
        Self { id, quorum, now, out, requests: 0 }
    }

    /// One of three voters, which was elected in epoch 1 with an empty log and has flushed everything.
    pub fn leader() -> Self {
        let mut node = Self::start(1..=3, None, log(&[], 0));
        node.advance_ms(2_000);
        node.respond_to_all(|request| vote_response(request, true));
        node.respond_to_all(|request| vote_response(request, true));
        assert_eq!(node.role(), RoleName::Leader);
        node.complete_writes(1);
        node
    }

    /// One of three voters, which follows node 2 in epoch 3 and has fetched from it.
    pub fn follower(end: i64, high_watermark: i64) -> Self {
        let mut node = Self::start(1..=3, Some(election(3, 2, 0)), log(&[(1, 0), (3, 10)], end));
        node.respond_to_fetch(fetch_response(3, 2, Some(high_watermark), None, Records::None));
        assert_eq!(node.role(), RoleName::Follower);
        node
    }

    pub fn role(&self) -> RoleName {
        self.quorum.view().role
    }

    pub fn step(&mut self, event: Event) -> &Effects {
        self.out.clear();
        self.quorum.step(self.now, event, &mut self.out);
        if !self.out.iter().any(|effect| matches!(effect, Effect::Fatal { .. })) {
            self.quorum.check_invariants();
        }
        &self.out
    }

    /// Asserts that the last step has stopped the node with a fatal error that contains `words`.
    #[track_caller]
    pub fn assert_fatal_error(&self, words: &str) {
        index_of_effect(&self.out, |effect| matches!(effect, Effect::Fatal { why, .. } if why.contains(words)));
    }

    /// Advances the clock by `ms` milliseconds and sends a tick.
    pub fn advance_ms(&mut self, ms: u64) -> &Effects {
        self.now.mono = self.now.mono + Duration::from_millis(ms);
        self.step(Event::Tick)
    }

    /// Sends a request and returns the response, if the node responds at once.
    pub fn call(&mut self, request: Request) -> Option<Response> {
        self.requests += 1;
        let from = self.requests;
        self.step(Event::Request { from, request });
        self.replies().into_iter().find(|(to, _)| *to == from).map(|(_, response)| response)
    }

    pub fn replies(&self) -> Vec<(u64, Response)> {
        let reply = |effect: &Effect| match effect {
            Effect::Reply { to, response } => Some((*to, response.clone())),
            _ => None,
        };
        self.out.iter().filter_map(reply).collect()
    }

    /// The requests that the last step has sent, each with its receiver and correlation id.
    pub fn sent_requests(&self) -> Vec<(NodeId, u64, Request)> {
        let send = |effect: &Effect| match effect {
            Effect::Send { node, correlation, request } => Some((*node, *correlation, request.clone())),
            _ => None,
        };
        self.out.iter().filter_map(send).collect()
    }

    /// Responds to all requests of the last step.
    pub fn respond_to_all(&mut self, respond: impl Fn(&Request) -> Response) {
        let mut all = Effects::new();
        for (_, correlation, request) in self.sent_requests() {
            let result = Ok(respond(&request));
            self.quorum.step(self.now, Event::Response { correlation, result }, &mut all);
        }
        self.out = all;
    }

    pub fn respond_to_fetch(&mut self, response: Response) -> &Effects {
        let sent = self.sent_requests();
        let (_, correlation, _) = sent.into_iter().find(|(_, _, request)| is_fetch(request)).expect("a fetch was sent");
        self.step(Event::Response { correlation, result: Ok(response) })
    }

    /// Reports that all records below `end` are written and flushed.
    pub fn complete_writes(&mut self, end: i64) {
        for event in
            [Event::Appended { generation: 0, end: offset(end) }, Event::Flushed { generation: 0, end: offset(end) }]
        {
            self.step(event);
        }
    }

    /// Sends this node a fetch from replica `node` at offset `at`. Returns `None` if the fetch is delayed.
    pub fn fetch(&mut self, node: i32, at: i64, last_epoch: i32) -> Option<Response> {
        let view = self.quorum.view();
        self.call(Request::Fetch(FetchRequest {
            replica: VoterKey::of(NodeId(node)),
            epoch: view.epoch,
            offset: offset(at),
            last_epoch: epoch(last_epoch),
            high_watermark: view.high_watermark,
            max_wait_ms: 500,
            max_bytes: 1 << 20,
        }))
    }

    /// Asks this node to vote for candidate `of`. `last` is the last epoch and the end offset of the candidate's log.
    pub fn request_vote(&mut self, of: i32, in_epoch: i32, last: (i32, i64), pre_vote: bool) -> VoteResponse {
        let request = VoteRequest {
            epoch: epoch(in_epoch),
            candidate: VoterKey::of(NodeId(of)),
            voter_key: VoterKey::of(self.id),
            last_epoch: epoch(last.0),
            last_offset: offset(last.1),
            pre_vote,
        };
        match self.call(Request::Vote(request)) {
            Some(Response::Vote(response)) => response,
            other => panic!("a vote is answered at once: {other:?}"),
        }
    }
}

fn is_fetch(request: &Request) -> bool {
    matches!(request, Request::Fetch(_) | Request::FetchSnapshot(_))
}

/// The response to a Vote request.
pub fn vote_response(request: &Request, granted: bool) -> Response {
    let Request::Vote(request) = request else { panic!("asked for a vote: {request:?}") };
    Response::Vote(VoteResponse { header: Header { error: None, epoch: request.epoch, leader: None }, granted })
}

/// A successful Fetch response. `diverging` is an epoch and its end offset.
pub fn fetch_response(
    in_epoch: i32,
    leader: i32,
    high_watermark: Option<i64>,
    diverging: Option<(i32, i64)>,
    records: Records,
) -> Response {
    Response::Fetch(FetchResponse {
        header: Header { error: None, epoch: epoch(in_epoch), leader: Some(NodeId(leader)) },
        high_watermark: high_watermark.map(Offset),
        diverging: diverging.map(|(of, end)| EpochEnd { epoch: epoch(of), end: offset(end) }),
        snapshot: None,
        log_start: offset(0),
        records,
    })
}

/// Records for a Fetch response. Each batch is its base offset, last offset and epoch.
pub fn batches(list: &[(i64, i64, i32)]) -> Records {
    let header = |(base, last, of): &(i64, i64, i32)| BatchHeader {
        base: offset(*base),
        last: offset(*last),
        epoch: epoch(*of),
        bytes: 1,
    };
    Records::Batches { batches: list.iter().map(header).collect(), bytes: Chunks::from(vec![0; list.len()]) }
}

/// The index of the first effect that matches. Panics if there is none.
pub fn index_of_effect(effects: &Effects, what: impl Fn(&Effect) -> bool) -> usize {
    effects.iter().position(what).unwrap_or_else(|| panic!("not among {effects:?}"))
}
