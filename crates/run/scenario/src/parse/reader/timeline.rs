//! The keys of `[timeline]` and of its phases.

use crate::fault;
use crate::model::case::{Case, Cases};
use crate::model::shape::{Pacing, PhaseRate};
use crate::model::{Phase, Scenario};
use crate::parse::key::context::Context;
use crate::parse::key::declaration::{Place, field};
use crate::parse::key::format::{Format, KeyValue, boolean, custom, integer, list_of, parsed, string, words};
use crate::parse::key::table::keys;
use crate::parse::reader::common::{folder_name, show_names};
use crate::syntax::diagnostic::{Spanned, code};
use crate::syntax::document::{self, Fields, TomlNode, TomlValue, read_at, text};
use crate::syntax::formula;
use crate::syntax::toml_text::{list, quoted};
use crate::syntax::units::{self, ParseError, show_duration};

const MAX_REPEATED_FAULTS: u64 = 2_000;

keys! {
    static TIMELINE: Scenario = "Timeline";

    /// The [phases](#phases) run one after the other. The report has a row for each.
    "phases": rows(read_phase, show_phase) => field!(phases), required;
    /// The [faults](docs/reference/faults.md#faults) that are injected, and when.
    "faults": rows(|node, _, cx| fault::read(node, cx.problems, cx.source), |it| it.to_toml()) => field!(faults);
    /// Injects all faults again at this interval until the phases end. The repetitions stay within the fault budget,
    /// and need not have an effect. `simctl shrink` may set this key.
    "repeat_faults": parsed("time", parse_length, show_duration).optional() => field!(repeat_faults), unset("never");
    /// How many faults with `within_budget` can be active at a time.
    "max_concurrent": integer(1..=99).optional() => field!(max_concurrent), unset("no limit");
    /// Whether the final recovery has [two steps](docs/reference/random-faults.md#chaos-random-faults).
    "core_first": boolean() => field!(core_first), default(false);
    /// After the final recovery, this node becomes the leader of each partition that has it in the ISR, and the active
    /// controller if it is a voter. The final read-back then [tests its disk](docs/reference/random-faults.md#focus).
    /// Simulated clusters only.
    "final_leader": string() => field!(stated_final_leader), unset("none");
    /// Ends the final recovery as soon as every broker serves and all replicas are in sync. `progress` does not see a
    /// later relapse of the idle cluster. Whatever changes during the final read-back is
    /// [read again](docs/internals/checks.md#the-end-of-a-run). `simctl shrink` sets this key. Large runs always end
    /// early.
    "early_end": boolean() => field!(early_end), default(false);
    /// With `early_end`, also waits while the consumers catch up, so that end-to-end latency includes the last records.
    "await_consumers": boolean() => field!(await_consumers), default(false);
    /// Stops the run at the first crash or violation. Nothing is read back then, and the other checks do not run.
    /// `simctl shrink` sets this key.
    "fail_fast": boolean() => field!(fail_fast), default(false);
}

keys! {
    static PHASE: Phase = "Phases";

    /// Faults and SLOs refer to this name.
    "name": folder_name().spanned() => field!(name), required;
    /// The length of the phase. With `until`, its maximum length.
    "for": parsed("time", parse_length, show_duration) => field!(length), required;
    /// Whether the phase is included in metrics and SLOs.
    "measure": boolean() => field!(measure), default(true), always;
    /// These loads stop when the phase begins.
    "pause": load_names() => field!(pause), unset("none");
    /// These loads continue when the phase begins.
    "resume": load_names() => field!(resume), unset("none");
    /// Ends the phase early. `"lag == 0"` and `"lag < 1000"` wait for the
    /// [lag](docs/reference/reports.md#lag-and-expired-records). `"rolled"` waits for each `roll` of the phase, and the
    /// run is inconclusive if one does not finish. `"reassigned"` does the same for `add_broker`, `drain`, and
    /// `reassign` with `to` or `throttle`. `"working"` waits until each [program](docs/guides/programs.md) has
    /// joined, written and committed. `"settled"` waits until a simulated cluster has worked without its stopped nodes
    /// for two broker sessions.
    "until": parsed("condition", parse_end, show_end) => UNTIL;
    /// The [cases](docs/reference/program-checks.md) to try on a program: the listed ones, `"all"` that fit, or all in
    /// `"random"` order. The phase ends with the last case that begins within `for`.
    "cases": custom("list or word", read_cases, show_cases).optional() => field!(pacing.cases);
    /// The rate of the loads with `rate = "phase"`. It can also be `"70% of capacity"`, `"max"`, `"sustainable"` or a
    /// [ramp](docs/reference/scenarios.md#rates-that-vary).
    "rate": phase_rate().spanned().optional() => field!(pacing.rate), unset("the previous rate");
    /// Ends the phase when its ramp saturates the cluster.
    "stop_when": words(&[("saturated", true)]) => field!(pacing.stops_when_saturated), unset("never");
}

pub(super) fn read(mut fields: Fields<'_>, scenario: &mut Scenario, cx: &mut Context<'_>) {
    TIMELINE.read(scenario, &mut fields, cx);
    fields.finish(cx.problems);
    number_labels(&mut scenario.faults);

    let length = scenario.phase_starts().pop().unwrap_or(0);
    let rounds = scenario.repeat_faults.map_or(0, |interval| length / interval);
    if rounds.saturating_mul(scenario.faults.len() as u64) > MAX_REPEATED_FAULTS {
        let title = format!("`repeat_faults` would inject more than {MAX_REPEATED_FAULTS} faults");
        cx.problems.error(code::OUT_OF_RANGE, fields.span.clone(), title).label("use a longer interval");
    }
    if fields.value("phases").is_some_and(|phases| !matches!(phases, TomlValue::List(list) if !list.is_empty())) {
        cx.problems
            .error(code::OUT_OF_RANGE, fields.span, "the timeline has no phases")
            .label("at least one is needed");
    }
}

impl Scenario {
    /// The host of `timeline.final_leader`. `None` also after a tool has removed that node from the scenario.
    pub fn final_leader(&self) -> Option<String> {
        let host = self.stated_final_leader.clone();
        self.cluster.hosts().contains(&host).then_some(host)
    }

    pub(crate) fn set_final_leader(&mut self, host: Option<&str>) {
        host.unwrap_or_default().clone_into(&mut self.stated_final_leader);
    }

    /// The value of `timeline.faults`, in one line.
    pub fn resolved_faults(&self) -> String {
        list(self.faults.iter().map(fault::FaultLine::to_toml))
    }
}

/// A list that is written with one item on each line.
fn rows<V: KeyValue>(
    read: fn(&TomlNode, &str, &mut Context<'_>) -> Option<V>,
    show: fn(V) -> String,
) -> Format<Vec<V>> {
    let show = move |items: Vec<V>| {
        format!("[\n{}]", String::from_iter(items.into_iter().map(|item| format!("  {},\n", show(item)))))
    };
    Format { show: Box::new(show), ..list_of(read, |_| String::new()) }
}

/// Numbers faults without a label: the second `kill` is called `kill-2`.
fn number_labels(faults: &mut [fault::FaultLine]) {
    for index in 0..faults.len() {
        let word = faults[index].action.word();
        if faults[index].label == word {
            let before = faults[..index].iter().filter(|fault| fault.action.word() == word).count();
            if before > 0 && faults[..index].iter().any(|fault| fault.label == word) {
                faults[index].label = format!("{word}-{}", before + 1);
            }
        }
    }
}

fn read_phase(node: &TomlNode, key: &str, cx: &mut Context<'_>) -> Option<Phase> {
    let mut fields = Fields::new("a phase", node.span.clone(), document::table(node, key, cx.problems)?);
    PHASE.read_all(Phase::default(), &mut fields, cx)
}

fn show_phase(mut phase: Phase) -> String {
    PHASE.write_inline(&mut phase)
}

fn parse_length(text: &str) -> Result<u64, ParseError> {
    match units::duration(text)? {
        0 => Err(ParseError::new(code::OUT_OF_RANGE, 0..text.len(), "this time must be longer than zero")),
        length => Ok(length),
    }
}

fn phase_rate() -> Format<PhaseRate> {
    custom(
        "rate",
        |fields, key, cx| {
            let record = cx.phase_record_size;
            Some(fields.read(key, cx.problems, cx.source, |text| formula::phase_rate(text, record))?.value)
        },
        |rate| quoted(&formula::show_phase_rate(rate)),
    )
}

fn load_names() -> Format<Vec<Spanned<String>>> {
    custom("list of loads", |fields, key, cx| Some(fields.texts(key, cx.problems)), show_names)
}

/// `until` of a phase.
#[derive(Clone, Copy, PartialEq, Eq)]
enum PhaseEnd {
    Lag(u64),
    Working,
    Rolled,
    Reassigned,
    Settled,
}

const UNTIL: Place<Phase, PhaseEnd> = Place::Computed(
    |phase| match phase.pacing {
        Pacing { until_rolled: true, .. } => Some(PhaseEnd::Rolled),
        Pacing { until_reassigned: true, .. } => Some(PhaseEnd::Reassigned),
        Pacing { until_settled: true, .. } => Some(PhaseEnd::Settled),
        Pacing { until_working: true, .. } => Some(PhaseEnd::Working),
        Pacing { lag_max, .. } => phase.until_no_lag.then_some(PhaseEnd::Lag(lag_max)),
    },
    |phase, end| match end {
        PhaseEnd::Rolled => phase.pacing.until_rolled = true,
        PhaseEnd::Reassigned => phase.pacing.until_reassigned = true,
        PhaseEnd::Settled => phase.pacing.until_settled = true,
        PhaseEnd::Working => phase.pacing.until_working = true,
        PhaseEnd::Lag(max) => {
            phase.until_no_lag = true;
            phase.pacing.lag_max = max;
        }
    },
);

fn parse_end(text: &str) -> Result<PhaseEnd, ParseError> {
    let plain = text.replace([' ', '_'], "");
    let limit = |head: &str| plain.strip_prefix(head)?.parse::<u64>().ok();
    let max_lag = limit("lag==").filter(|lag| *lag == 0).or(limit("lag<=")).or_else(|| limit("lag<")?.checked_sub(1));
    match (text.trim(), max_lag) {
        ("working", _) => Ok(PhaseEnd::Working),
        ("rolled", _) => Ok(PhaseEnd::Rolled),
        ("reassigned", _) => Ok(PhaseEnd::Reassigned),
        ("settled", _) => Ok(PhaseEnd::Settled),
        (_, Some(max)) => Ok(PhaseEnd::Lag(max)),
        _ => Err(ParseError::new(code::UNKNOWN_WORD, 0..text.len(), format!("invalid `until` condition `{text}`"))
            .label("`lag == 0`, `lag < 1000`, `rolled`, `reassigned`, `settled`, or for a program `working`")),
    }
}

fn show_end(end: PhaseEnd) -> String {
    match end {
        PhaseEnd::Lag(0) => "lag == 0".to_owned(),
        PhaseEnd::Lag(max) => format!("lag <= {max}"),
        PhaseEnd::Working => "working".to_owned(),
        PhaseEnd::Settled => "settled".to_owned(),
        PhaseEnd::Rolled => "rolled".to_owned(),
        PhaseEnd::Reassigned => "reassigned".to_owned(),
    }
}

fn read_cases(fields: &mut Fields<'_>, key: &'static str, cx: &mut Context<'_>) -> Option<Cases> {
    let node = &fields.get(key)?.node;
    let names = match &node.value {
        TomlValue::Text(word) if word == "all" => return Some(Cases::All),
        TomlValue::Text(word) if word == "random" => return Some(Cases::Random),
        TomlValue::List(names) if !names.is_empty() => names,
        _ => {
            cx.problems
                .error(code::OUT_OF_RANGE, node.span.clone(), "invalid `cases` value")
                .label(r#"`"all"`, `"random"`, or names like `["lost-leader", "Produce-late"]`"#);
            return None;
        }
    };
    let mut cases = Vec::new();
    for name in names {
        if let Some(name) = text(name, key, cx.problems)
            && let Some(case) = read_at(name.value, name.span, cx.problems, cx.source, Case::read)
        {
            cases.push(case.value);
        }
    }
    Some(Cases::Named(cases))
}

fn show_cases(cases: Cases) -> String {
    match cases {
        Cases::All => quoted("all"),
        Cases::Random => quoted("random"),
        Cases::Named(cases) => list(cases.iter().map(|case| quoted(&case.to_string()))),
    }
}
