//! A run in this process, with the evidence that explains it.

use std::ops::Range;

use audit::event::Stamped;
use scenario::Scenario;
use sim::{Detail, Evidence, Options, Outcome, run_with_evidence};
use transcript::Transcript;

/// What a run with a report keeps of its traffic. That is all of most runs, and some megabytes.
pub const USUAL: Detail = Detail { most: 1 << 16, until_ns: u64::MAX };
/// What a run with a transcript keeps.
pub const WHOLE: Detail = Detail { most: 1 << 18, until_ns: u64::MAX };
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
    /// What its messages, records and log lines said. It is empty until [`Self::transcribe`] makes it.
    pub transcript: Transcript,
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
                .map_err(|why| did_not_end(scenario, &options, &why))?;
        Ok(Self {
            plan: scenario.derive(seed),
            outcome,
            evidence,
            history,
            transcript: Transcript::default(),
            options,
            detail,
        })
    }

    /// Runs a plan, and makes its transcript at once.
    pub fn transcribed(plan: &Scenario, options: Options, detail: Detail) -> Result<Self, String> {
        let (sim::Finished { outcome, evidence, .. }, transcript) =
            sim::transcribe(plan, &options, detail).map_err(|why| did_not_end(plan, &options, &why))?;
        Ok(Self { plan: plan.clone(), outcome, evidence, history: None, transcript, options, detail })
    }

    /// Runs it once more for its transcript, unless it has that. Of a long run it keeps what led up to `until_ns`.
    pub fn transcribe(&mut self, until_ns: u64) {
        let is_short = self.outcome.result.requests < WHOLE.most as u64 / 4;
        let detail = if is_short { WHOLE } else { Detail { until_ns, ..WHOLE } };
        if self.detail == detail {
            return;
        }
        if let Ok(again) = Self::transcribed(&self.plan, self.untraced(), detail)
            && again.outcome.result.trace_hash == self.outcome.result.trace_hash
        {
            (self.evidence, self.transcript, self.detail) = (again.evidence, again.transcript, detail);
        }
    }

    fn untraced(&self) -> Options {
        Options { trace: None, record: None, ..self.options.clone() }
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
        if let Ok((outcome, evidence)) = run_with_evidence(&self.plan, &self.untraced(), detail, &mut |_| {})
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

fn did_not_end(scenario: &Scenario, options: &Options, why: &sim::RunError) -> String {
    format!("the run of {} with seed {} did not end: {why}", scenario.name, options.seed)
}
