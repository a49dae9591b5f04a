//! What a cluster must offer so that a timeline can be played on it.

use protocol::run_time::Time;
use protocol::{NodeId, TopicPartition};
use rand_chacha::ChaCha8Rng;
use report::measure::Window;
use report::meters::Utilization;
use scenario::{FaultLine, Phase, Sides};

use crate::timeline::Timeline;

/// A cluster on which phases pass and faults happen.
///
/// The methods with defaults are for targets whose faults take several steps or follow events, and for meters. A target
/// owns its timeline, so that it can end a fault by itself with [`crate::faults::end`].
#[expect(async_fn_in_trait, reason = "a timeline is played on one thread")]
pub trait Target<'a> {
    /// Why the run cannot go on.
    type Error;

    fn timeline(&mut self) -> &mut Timeline<'a>;

    /// The time of the history.
    fn now(&self) -> Time;

    /// Waits until this time. It may return earlier.
    async fn wait(&mut self, until: Time) -> Result<(), Self::Error>;

    /// The random stream of a name.
    fn rng(&self, name: &str) -> ChaCha8Rng;

    /// Starts the process of a host unless it runs.
    fn start(&mut self, host: &str);

    /// Finds out which nodes have which roles now.
    async fn with_roles<R>(&mut self, look: impl FnOnce(&dyn Roles) -> R) -> R;

    /// Begins a fault, or refuses it.
    fn begin(&mut self, fault: &Fault<'_>) -> Result<Begun, SkipReason>;

    /// Undoes the fault with this index. The runner then starts the hosts that it took down.
    fn end(&mut self, index: usize);

    /// The timeline has the fault that has just begun.
    fn after_begin(&mut self, _index: usize) {}

    /// The hosts of the fault that has just ended are started.
    fn after_end(&mut self, _index: usize) {}

    /// Whether a fault cannot end yet, because a host is still stopping.
    fn is_stopping(&self, _index: usize) -> bool {
        false
    }

    /// The time of a fault is over. Returns whether it goes on all the same; the target then ends it later.
    fn outlasts(&mut self, _index: usize) -> bool {
        false
    }

    /// Whether each client has a host of its own, which fails with its rack.
    fn has_client_hosts(&self) -> bool {
        false
    }

    /// Continues the faults that take several steps, and gives the timeline the events that faults have waited for.
    fn go_on(&mut self) {}

    /// Whether [`Self::go_on`] has to be called soon.
    fn is_busy(&self) -> bool {
        false
    }

    /// Ends the processes that cannot go on, so that they can be started again.
    fn reap_failed(&mut self) {}

    /// Lets the fault in this line wait for its event. A target that sees no events refuses such plans beforehand.
    fn await_event(&mut self, _line: usize) {}

    /// The faults in these lines no longer wait.
    fn forget_events(&mut self, _is_meant: &dyn Fn(usize) -> bool) {}

    /// Adds a line to the trace.
    fn note(&mut self, _what: String) {}

    /// Goes on with a phase that waits for a program or tries cases on it. Returns whether the phase is over.
    async fn follow_program(&mut self, _phase: &Phase, _end: Time) -> bool {
        true
    }

    /// Whether a phase with `until = "settled"` can end. A target that cannot tell lets it last its full length.
    fn has_settled(&mut self) -> bool {
        false
    }

    /// The pacer has begun a phase.
    fn phase_begins(&mut self) {}

    /// A step of a ramp is over. Returns what it has used.
    fn step_ends(&mut self) -> Option<Utilization> {
        None
    }

    fn phase_ends(&mut self, _window: &Window) {}

    /// Gives the recorder what it needs to know the consumer lag.
    fn update_lag(&mut self) {}
}

/// The roles of the nodes at one moment.
pub trait Roles {
    fn partition(&self, partition: &TopicPartition) -> Option<Placement<'_>>;

    /// The leader of each partition; [`NodeId::NONE`] if it has none.
    fn leaders(&self) -> Vec<NodeId>;

    fn coordinator(&self, _group: &str) -> Option<NodeId> {
        None
    }

    /// The active controller.
    fn controller(&self) -> Option<NodeId> {
        None
    }
}

/// The replicas of a partition.
pub struct Placement<'a> {
    /// [`NodeId::NONE`] if there is none.
    pub leader: NodeId,
    pub isr: &'a [NodeId],
    pub replicas: &'a [NodeId],
}

/// A fault that is due, with the hosts that its terms stand for now.
pub struct Fault<'a> {
    /// The index that it gets in the timeline.
    pub index: usize,
    pub line: &'a FaultLine,
    pub hosts: &'a [String],
    /// For a fault of a link.
    pub sides: Option<&'a Sides>,
    /// The hosts, or those of both sides.
    pub involved: &'a [String],
}

/// What a fault has done at its beginning.
pub struct Begun {
    /// The hosts that it took down.
    pub down: Vec<String>,
    /// The number of its effects so far.
    pub hits: u64,
    /// Whether it hit the active controller.
    pub hit_controller: bool,
}

/// Why a fault is left out.
pub struct SkipReason {
    /// One word, for the report's table.
    pub reason: &'static str,
    /// It is noted in the trace, so rewording it changes the trace hash of every run that skips such a fault.
    pub why: String,
}
