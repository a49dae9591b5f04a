//! Reads service-level objectives: `METRIC[(scope)] [in PHASE | after LABEL] OP VALUE`.

use std::fmt;

use crate::diagnostic::{Spanned, code};
use crate::units::{self, ParseError};

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Slo {
    /// As written.
    pub text: Spanned<String>,
    pub metric: Metric,
    /// The name of a topic, a group or a load, with its place in the text.
    pub scope: Option<Placed<String>>,
    pub when: When,
    pub op: Op,
    pub value: Limit,
}

impl Slo {
    /// Whether it is about records that expired unread. They share [`Metric::Lag`] with those that are still to be
    /// read.
    pub fn counts_expired(&self) -> bool {
        self.text.value.trim_start().starts_with("expired")
    }
}

/// A part of an objective with its place in the text.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Placed<T> {
    pub value: T,
    /// Bytes within the objective's text.
    pub at: std::ops::Range<usize>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Metric {
    /// The latency of a produce, from the intended send to the acknowledgement.
    Produce(Statistic),
    /// The latency from the intended send to the record's arrival at a consumer.
    EndToEnd(Statistic),
    /// The latency of an echo, from the intended send.
    Echo(Statistic),
    /// Acknowledged operations per second.
    Throughput,
    /// The longest time between two acknowledgements while a send was pending, in the worst partition of the scope.
    Unavailable,
    /// The time from the beginning of a fault until rate and latency are normal again.
    Recover,
    /// The number of operations that failed or got no response.
    Errors,
    /// The share of the time in which partitions were available: without gaps as in [`Metric::Unavailable`] that
    /// count as outages.
    Availability,
    /// The rate of the last step of a ramp that was not saturated.
    Capacity,
    /// How long a phase with `until` took.
    DrainTime,
    /// Records that consumers have not read: the most that they had still to read (`lag`), or those that were deleted
    /// before they read them (`expired`).
    Lag,
    /// Acknowledged records of the whole run that are gone at its end.
    Lost,
    /// How often a member left its group, because a poll took longer than `max.poll.interval.ms`.
    Evicted,
    /// How often a group processed a record again.
    Repeated,
    /// How often a group began to share out its partitions.
    Rebalances,
    /// How often a share group got a record with a delivery count above 1.
    Redelivered,
    /// Records that a share group gave up although no member had accepted or rejected them.
    Archived,
}

impl Metric {
    /// Whether its value is a number of records or events.
    pub const fn is_count(self) -> bool {
        matches!(self, Self::Errors | Self::Lag | Self::Lost) || self.is_of_groups() || self.is_of_queues()
    }

    /// Whether only a share group has it.
    pub(crate) const fn is_of_queues(self) -> bool {
        matches!(self, Self::Redelivered | Self::Archived)
    }

    /// Whether only a group has it.
    pub(crate) const fn is_of_groups(self) -> bool {
        matches!(self, Self::Evicted | Self::Repeated | Self::Rebalances)
    }
}

/// A statistic of a distribution.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Statistic {
    /// A quantile in thousandths: 990 is p99.
    Quantile(u16),
    Max,
    Mean,
}

/// The time that an objective covers.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum When {
    /// All measured phases.
    Run,
    /// One phase.
    Phase(Placed<String>),
    /// From the beginning of a fault on.
    After(Placed<String>),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Op {
    /// `<=`
    AtMost,
    /// `>=`
    AtLeast,
    /// `<`
    Below,
    /// `>`
    Above,
    /// `==`
    Equal,
}

/// What a metric is compared with.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Limit {
    /// ns.
    Duration(u64),
    /// Thousandths of an operation per second.
    Rate(u64),
    Count(u64),
    /// Parts per million.
    Share(u32),
    /// This number of hundredths of a percent of the same metric in another phase.
    PercentOf(u64, Placed<String>),
    /// The bound that follows from the configuration.
    Bound,
}

impl fmt::Display for Op {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::AtMost => "<=",
            Self::AtLeast => ">=",
            Self::Below => "<",
            Self::Above => ">",
            Self::Equal => "==",
        })
    }
}

impl fmt::Display for Metric {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (name, statistic) = match self {
            Self::Produce(statistic) => ("produce", statistic),
            Self::EndToEnd(statistic) => ("e2e", statistic),
            Self::Echo(statistic) => ("echo", statistic),
            Self::Throughput => return f.write_str("throughput"),
            Self::Unavailable => return f.write_str("unavailable"),
            Self::Recover => return f.write_str("recover"),
            Self::Errors => return f.write_str("errors"),
            Self::Capacity => return f.write_str("capacity"),
            Self::DrainTime => return f.write_str("drain_time"),
            Self::Lag => return f.write_str("lag"),
            Self::Lost => return f.write_str("lost"),
            Self::Evicted => return f.write_str("evicted"),
            Self::Repeated => return f.write_str("repeated"),
            Self::Redelivered => return f.write_str("redelivered"),
            Self::Archived => return f.write_str("archived"),
            Self::Rebalances => return f.write_str("rebalances"),
            Self::Availability => return f.write_str("availability"),
        };
        let statistic = STATISTICS.iter().find(|(_, known)| known == statistic).map_or("?", |(word, _)| word);
        write!(f, "{name}.{statistic}")
    }
}

const STATISTICS: &[(&str, Statistic)] = &[
    ("p50", Statistic::Quantile(500)),
    ("p90", Statistic::Quantile(900)),
    ("p95", Statistic::Quantile(950)),
    ("p99", Statistic::Quantile(990)),
    ("p999", Statistic::Quantile(999)),
    ("p99.9", Statistic::Quantile(999)),
    ("max", Statistic::Max),
    ("mean", Statistic::Mean),
];

const METRICS: &[&str] = &[
    "produce.p50",
    "produce.p95",
    "produce.p99",
    "produce.p999",
    "produce.max",
    "e2e.p99",
    "echo.p99",
    "throughput",
    "availability",
    "outage",
    "recovered",
    "errors",
    "capacity",
    "drain_time",
    "lag",
    "expired",
    "lost",
    "evicted",
    "repeated",
    "rebalances",
    "redelivered",
    "archived",
];

const OPERATORS: &[(&str, Op)] =
    &[("<=", Op::AtMost), (">=", Op::AtLeast), ("==", Op::Equal), ("<", Op::Below), (">", Op::Above)];

/// Reads words and remembers the position.
struct Words<'a> {
    text: &'a str,
    at: usize,
}

impl<'a> Words<'a> {
    fn next(&mut self) -> Option<Placed<&'a str>> {
        let rest = &self.text[self.at..];
        let start = self.at + (rest.len() - rest.trim_start().len());
        let word = self.text[start..].split_whitespace().next()?;
        self.at = start + word.len();
        Some(Placed { value: word, at: start..self.at })
    }
}

/// Reads an objective. The caller sets the span of its [`Slo::text`], which is empty.
pub fn read(text: &str) -> Result<Slo, ParseError> {
    let refuse = |at: std::ops::Range<usize>, title: String| ParseError::new(code::BAD_SLO, at, title);
    let Some((symbol_at, symbol, op)) = OPERATORS
        .iter()
        .filter_map(|(symbol, op)| text.find(symbol).map(|at| (at, *symbol, *op)))
        .min_by_key(|(at, symbol, _)| (*at, usize::MAX - symbol.len()))
    else {
        return Err(refuse(0..text.len(), format!("`{text}` compares with nothing"))
            .label("METRIC [in PHASE | after LABEL] <= VALUE"));
    };
    let mut words = Words { text: &text[..symbol_at], at: 0 };
    let Some(head) = words.next() else {
        return Err(refuse(0..text.len(), "an SLO needs a metric".to_owned()).suggest("", "metrics", METRICS));
    };
    let (name, scope) = match head.value.split_once('(') {
        Some((name, rest)) => {
            let Some(scope) = rest.strip_suffix(')').filter(|scope| !scope.is_empty()) else {
                return Err(refuse(
                    head.at,
                    format!("`{}` needs a topic, a group or a load in parentheses", head.value),
                ));
            };
            let start = head.at.start + name.len() + 1;
            (name, Some(Placed { value: scope.to_owned(), at: start..start + scope.len() }))
        }
        None => (head.value, None),
    };
    let name_at = head.at.start..head.at.start + name.len();
    let metric = metric(name, name_at.clone())?;
    if scope.is_some() && matches!(metric, Metric::Echo(_) | Metric::Capacity | Metric::DrainTime) {
        return Err(refuse(head.at, format!("`{name}` has no scope")));
    }
    let when = match words.next() {
        None => When::Run,
        Some(word) => {
            let Some(place) = words.next() else {
                return Err(
                    refuse(word.at.clone(), format!("`{}` of what?", word.value)).label("`in PHASE` or `after LABEL`")
                );
            };
            let owned = Placed { value: place.value.to_owned(), at: place.at };
            match word.value {
                "in" => When::Phase(owned),
                "after" => When::After(owned),
                other => {
                    return Err(refuse(word.at, format!("`{other}` is neither `in` nor `after`")));
                }
            }
        }
    };
    if let Some(more) = words.next() {
        return Err(refuse(more.at, format!("`{}` is one word too many", more.value)));
    }
    if metric == Metric::Recover && !matches!(when, When::After(_)) {
        return Err(refuse(name_at, format!("`{name}` is measured after a fault"))
            .label(format!("`{name} after LABEL <= 10s`")));
    }
    // A fault of one phase loses the records of another, and only the end of the run shows which.
    if metric == Metric::Lost && (when != When::Run || text[symbol_at..].contains(" of ")) {
        return Err(refuse(name_at, "`lost` is counted at the end of the run, and has no phase".to_owned())
            .label("like `lost == 0`"));
    }
    if matches!(when, When::After(_)) && metric != Metric::Recover {
        return Err(refuse(name_at, format!("`{name}` is measured in a phase")).label(format!("`{name} in PHASE`")));
    }
    let behind = symbol_at + symbol.len();
    let trimmed = text[behind..].trim();
    let start = behind + (text[behind..].len() - text[behind..].trim_start().len());
    let value = limit(trimmed, start, name, metric)?;
    Ok(Slo { text: Spanned::new(text.to_owned(), 0..0), metric, scope, when, op, value })
}

fn metric(name: &str, at: std::ops::Range<usize>) -> Result<Metric, ParseError> {
    let statistic = |word: &str| STATISTICS.iter().find(|(known, _)| *known == word).map(|(_, statistic)| *statistic);
    match name {
        "throughput" => return Ok(Metric::Throughput),
        "outage" | "unavailable" => return Ok(Metric::Unavailable),
        "recovered" | "recover" => return Ok(Metric::Recover),
        "errors" => return Ok(Metric::Errors),
        "capacity" => return Ok(Metric::Capacity),
        "drain_time" => return Ok(Metric::DrainTime),
        "lag" | "expired" => return Ok(Metric::Lag),
        "lost" => return Ok(Metric::Lost),
        "evicted" => return Ok(Metric::Evicted),
        "repeated" => return Ok(Metric::Repeated),
        "redelivered" => return Ok(Metric::Redelivered),
        "archived" => return Ok(Metric::Archived),
        "rebalances" => return Ok(Metric::Rebalances),
        "availability" => return Ok(Metric::Availability),
        _ => {}
    }
    // `p99` alone means the latency of a produce.
    if let Some(statistic) = statistic(name) {
        return Ok(Metric::Produce(statistic));
    }

    let found = name.split_once(['.', '-']).and_then(|(of, word)| {
        let statistic = statistic(word)?;
        match of {
            "produce" => Some(Metric::Produce(statistic)),
            "e2e" => Some(Metric::EndToEnd(statistic)),
            "echo" => Some(Metric::Echo(statistic)),
            _ => None,
        }
    });
    found.ok_or_else(|| {
        ParseError::new(code::BAD_SLO, at, format!("unknown metric `{name}`")).suggest(name, "metrics", METRICS)
    })
}

fn limit(text: &str, start: usize, name: &str, metric: Metric) -> Result<Limit, ParseError> {
    let at = start..start + text.len();
    let refuse = |label: &str| {
        ParseError::new(code::BAD_SLO, at.clone(), format!("`{text}` cannot be compared with `{name}`")).label(label)
    };
    if let Some((percent, phase)) = text.split_once(" of ") {
        let Some(hundredths) = units::percent(percent.trim()) else {
            return Err(refuse("like `98% of steady`"));
        };
        let phase = phase.trim();
        let from = start + text.len() - phase.len();
        return Ok(Limit::PercentOf(hundredths, Placed { value: phase.to_owned(), at: from..from + phase.len() }));
    }
    match metric {
        Metric::Unavailable if text == "bound" => Ok(Limit::Bound),
        Metric::Throughput | Metric::Capacity => {
            units::rate(text).map(Limit::Rate).map_err(|_| refuse("a rate like `2k/s`, or `98% of steady`"))
        }
        _ if metric.is_count() => text.parse().map(Limit::Count).map_err(|_| refuse("a whole number")),
        Metric::Availability => {
            units::share(text).map(Limit::Share).map_err(|_| refuse("a share like `99.9%`, or `98% of steady`"))
        }
        Metric::Unavailable => units::duration(text)
            .map(Limit::Duration)
            .map_err(|_| refuse("a duration like `5s`, `bound`, or `150% of steady`")),
        _ => units::duration(text)
            .map(Limit::Duration)
            .map_err(|_| refuse("a duration like `25ms`, or `150% of steady`")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn usual_objectives_are_read() {
        let slo = read("produce.p99 in steady <= 25ms").unwrap();
        assert_eq!(slo.metric, Metric::Produce(Statistic::Quantile(990)));
        assert_eq!(slo.value, Limit::Duration(25_000_000));
        let slo = read("unavailable(orders) in failover <= bound").unwrap();
        assert_eq!(slo.scope, Some(Placed { value: "orders".into(), at: 12..18 }));
        assert_eq!(slo.value, Limit::Bound);
        let slo = read("throughput in after >= 98% of steady").unwrap();
        assert_eq!(slo.value, Limit::PercentOf(9_800, Placed { value: "steady".into(), at: 30..36 }));
        let slo = read("recover after powercut <= 15s").unwrap();
        assert_eq!(slo.when, When::After(Placed { value: "powercut".into(), at: 14..22 }));
    }

    #[test]
    fn every_statistic_is_read() {
        for (word, statistic) in STATISTICS {
            assert_eq!(read(&format!("produce.{word} <= 25ms")).unwrap().metric, Metric::Produce(*statistic));
            assert_eq!(read(&format!("{word} in steady <= 25ms")).unwrap().metric, Metric::Produce(*statistic));
            assert_eq!(read(&format!("e2e.{word} <= 25ms")).unwrap().metric, Metric::EndToEnd(*statistic));
        }
        let slo = read("availability(orders) in failover >= 99.95%").unwrap();
        assert_eq!((slo.metric, slo.value), (Metric::Availability, Limit::Share(999_500)));
        assert_eq!(read("availability >= 5s").unwrap_err().at, 16..18);
    }

    #[test]
    fn a_figure_has_the_name_of_the_reports_and_keeps_its_other_names() {
        let metric = |text: &str| read(text).unwrap().metric;
        assert_eq!(metric("outage <= bound"), metric("unavailable <= bound"));
        assert_eq!(metric("recovered after kill <= 1s"), metric("recover after kill <= 1s"));
        assert_eq!(metric("e2e-p99 <= 1s"), metric("e2e.p99 <= 1s"));
        assert!(read(" expired(logs) in away == 0").unwrap().counts_expired());
        assert!(!read("lag(expired) == 0").unwrap().counts_expired());
    }

    #[test]
    fn losses_and_the_figures_of_groups_are_counts() {
        for name in ["lost", "evicted", "repeated", "rebalances"] {
            let slo = read(&format!("{name}(billing) <= 2")).unwrap();
            assert_eq!(slo.metric.to_string(), name);
            assert_eq!(slo.value, Limit::Count(2));
            assert!(read(&format!("{name} <= 2s")).is_err());
            assert_eq!(read(&format!("{name} in steady <= 2")).is_ok(), name != "lost");
            assert_eq!(read(&format!("{name} <= 50% of steady")).is_ok(), name != "lost");
        }
    }

    #[test]
    fn a_wrong_objective_is_reported_at_its_place() {
        assert_eq!(read("produce.p98 <= 1s").unwrap_err().at, 0..11);
        assert_eq!(read("throughput >= fast").unwrap_err().at, 14..18);
        assert_eq!(read("throughput").unwrap_err().code, code::BAD_SLO);
        assert_eq!(read("capacity >= 1k/s").unwrap().metric, Metric::Capacity);
        assert_eq!(read("recover in x <= 1s").unwrap_err().at, 0..7);
    }

    proptest! {
        #[test]
        fn no_text_makes_the_reader_panic(text in "(produce|throughput|\\PC{0,4})( in | after |\\()?\\PC{0,6}[<>=]{0,2}\\PC{0,6}") {
            let _ = read(&text);
        }
    }
}
