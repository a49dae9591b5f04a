//! A run in this process, with the evidence that explains it.

use std::ops::Range;

use audit::event::Stamped;
use scenario::Scenario;
use sim::{Detail, Evidence, Options, Outcome, run_with_evidence};

/// What a run with a report keeps of its traffic. That is all of most runs, and some megabytes.
pub const USUAL: Detail = Detail { most: 1 << 16, until_ns: u64::MAX };
/// The time before and after an instant that is shown with it, in ns.
pub const AROUND: u64 = 250_000_000;

/// A run that has ended.
pub struct Played {
    /// The plan that the seed made of the scenario.
    pub plan: Scenario,
    pub outcome: Outcome,
    pub evidence: Evidence,
    /// What the black-box checks have read, if it was asked for.
    pub history: Option<history::Run<'static>>,
    options: Options,
    detail: Detail,
}

impl Played {
    /// Runs a scenario. `Err` says why the run did not end.
    pub fn run(
        scenario: &Scenario,
        options: Options,
        detail: Detail,
        progress: &mut dyn FnMut(u64),
    ) -> Result<Self, String> {
        Self::run_keeping(scenario, options, detail, false, progress)
    }

    /// The same, with a copy of the history if `keeps_history` is set.
    pub fn run_keeping(
        scenario: &Scenario,
        options: Options,
        detail: Detail,
        keeps_history: bool,
        progress: &mut dyn FnMut(u64),
    ) -> Result<Self, String> {
        let seed = options.seed;
        let sim::Finished { outcome, evidence, history, .. } =
            sim::carry_out(scenario, &options, detail, keeps_history, progress)
                .map_err(|why| format!("the run of {} with seed {seed} did not end: {why}", scenario.name))?;
        Ok(Self { plan: scenario.derive(seed), outcome, evidence, history, options, detail })
    }

    /// The time from which on the evidence has all traffic.
    pub fn complete_from(&self) -> u64 {
        let Evidence { traffic, messages, .. } = &self.evidence;
        let events = traffic.first().filter(|_| traffic.len() == self.detail.most).map(|event| event.at_ns);
        let messages = messages.first().filter(|_| messages.len() == self.detail.most).map(|it| it.at_ns);
        events.max(messages).unwrap_or(0)
    }

    /// Whether the evidence has all traffic of this time.
    pub fn has(&self, time: &Range<u64>) -> bool {
        self.complete_from() <= time.start && time.end <= self.detail.until_ns
    }

    /// Gets the traffic of this time, up to `most` events. If the run has not kept it, it is run once more.
    pub fn look_at(&mut self, time: Range<u64>, most: usize) {
        if self.has(&time) {
            return;
        }
        let detail = Detail { most, until_ns: time.end };
        let options = Options { trace: None, record: None, ..self.options.clone() };
        if let Ok((outcome, evidence)) = run_with_evidence(&self.plan, &options, detail, &mut |_| {})
            && outcome.result.trace_hash == self.outcome.result.trace_hash
        {
            self.evidence = evidence;
            self.detail = detail;
        }
    }

    /// All events that were kept, in their order.
    pub fn events(&self) -> Vec<&Stamped> {
        let mut events = Vec::new();
        let mut milestones = self.evidence.milestones.iter().peekable();
        for event in &self.evidence.traffic {
            events.extend(std::iter::from_fn(|| milestones.next_if(|milestone| milestone.id < event.id)));
            events.push(event);
        }
        events.extend(milestones);
        events
    }

    /// The requests and responses that left in this time.
    pub fn messages(&self, time: Range<u64>) -> impl Iterator<Item = Message<'_>> {
        let all = &self.evidence.messages;
        let name = |host: u32| self.evidence.hosts.get(&host).map_or("?", |(name, _)| name);
        let later = all[all.partition_point(|it| it.at_ns < time.start)..].iter();
        later.take_while(move |it| it.at_ns < time.end).map(move |it| Message {
            at_ns: it.at_ns,
            from: name(it.from.0),
            to: name(it.to.0),
            frame: it.frame,
        })
    }
}

/// A request or a response, at the time at which it left.
pub struct Message<'a> {
    pub at_ns: u64,
    pub from: &'a str,
    pub to: &'a str,
    pub frame: runtime::Frame,
}
