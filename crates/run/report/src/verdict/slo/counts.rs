//! Computes the SLO metrics that count lost records and events of consumer groups. A count that the run cannot know
//! exactly becomes a lower bound, or unknown.

use collections::SortedSet;
use protocol::run_time::Time;
use scenario::{Metric, Scenario, Scope, When, Work};
use wording::counted;

use super::value::Value;
use crate::measure::circumstances::AcksRow;
use crate::measure::{Delivery, Measured, ReaderRow, Window};

/// What a run knows about the loss of its records.
#[derive(Clone, Copy)]
pub(crate) enum Kept<'a> {
    /// The run has tracked each record. There is a row for every load that had records acknowledged.
    Records(&'a [AcksRow]),
    /// The run has only the counts of the load generator. `is_read_back` says that every log was read back to its end.
    Counts { is_read_back: bool },
}

/// The data from which the count of one SLO is computed.
pub(super) struct CountSources<'a> {
    pub scenario: &'a Scenario,
    pub measured: &'a Measured,
    pub delivery: &'a Delivery,
    pub windows: &'a [Window],
    pub kept: Kept<'a>,
    pub scope: Scope<'a>,
    pub when: &'a When,
}

impl CountSources<'_> {
    /// Computes a metric. `None` if it is not one of the counts of this module.
    pub(super) fn count(&self, metric: Metric) -> Option<Value> {
        match metric {
            Metric::Lost => Some(self.lost()),
            Metric::Evicted => Some(match self.kept {
                Kept::Records(_) => self.count_group_events(|row| (&row.evicted_at, row.evictions)),
                Kept::Counts { .. } => Value::unknown("the load generator does not count evictions"),
            }),
            Metric::Repeated => Some(self.repeated()),
            Metric::Redelivered => Some(self.count_share_group_events(|row| &row.redelivered_at)),
            Metric::Archived => Some(self.count_share_group_events(|row| &row.archived_at)),
            Metric::Rebalances => Some(self.rebalances()),
            _ => None,
        }
    }

    fn lost(&self) -> Value {
        let own = || self.measured.phases.iter().filter(|row| self.scope.has_writer(&row.load, &row.topic));
        match self.kept {
            Kept::Records(all) => {
                let is_whole_run = self.scope.topic.is_none() && self.scope.writer.is_none();
                let rows = || all.iter().filter(|row| is_whole_run || own().any(|own| own.load == row.load));
                let number = rows().map(AcksRow::gone).sum();
                let samples = rows().map(|row| row.acked).sum();
                let unread: u64 = rows().map(|row| row.unread).sum();
                if unread > 0 {
                    Value::at_least(number, format!("{} could not be read back", counted(unread, "record")))
                } else if samples == 0 {
                    Value::unknown("no record was acknowledged")
                } else {
                    Value::count(number, samples)
                }
            }
            Kept::Counts { is_read_back } => {
                let number = self.measured.lost;
                let samples = own().map(|row| row.acked).sum();
                let mut loads = self.scenario.loads.iter().filter(|it| own().any(|row| row.load == it.name.value));
                if number > 0 && own().count() < self.measured.phases.len() {
                    Value::unknown("the load generator counts lost records only for all loads together")
                } else if loads.any(|load| matches!(&load.work, Work::Produce(produce) if produce.acks == 0)) {
                    Value::at_least(number, "the load generator does not track records with acks=0".to_owned())
                } else if !is_read_back {
                    Value::at_least(number, "some logs may not have been read to their end".to_owned())
                } else if samples == 0 {
                    Value::unknown("no record was acknowledged")
                } else {
                    Value::count(number, samples)
                }
            }
        }
    }

    fn repeated(&self) -> Value {
        let number = self.groups().map(|row| row.repeated).sum();
        if matches!(self.kept, Kept::Records(_)) || number == 0 {
            self.count_group_events(|row| (&row.repeated_at, row.repeated))
        } else if self.scenario.phases.iter().all(|phase| covers_phase(self.when, &phase.name.value, phase.measure)) {
            Value::count(number, self.groups().map(|row| row.read).sum())
        } else {
            Value::unknown("the load generator counts repeated records only for all phases together")
        }
    }

    fn rebalances(&self) -> Value {
        let names: SortedSet<&str> = self.groups().map(|row| row.reader.as_str()).collect();
        let rows = || self.measured.groups.iter().filter(|row| names.contains(row.group.as_str()));
        let all = rows().flat_map(|row| &row.rebalances);
        let number = all.filter(|rebalance| self.covers_time(Time(rebalance.start_ns))).count() as u64;
        // Every group begins with a rebalance, so a group without any was not observed completely.
        match rows().find(|row| row.rebalances.is_empty()) {
            Some(row) => Value::at_least(number, format!("no rebalance of group {} was observed", row.group)),
            None => Value::count(number, names.len() as u64),
        }
    }

    /// Counts the events of consumer groups in the SLO's phases. `of` returns a group's event times and its total
    /// number of events, which in a scaled run exceeds the number of times.
    fn count_group_events(&self, of: fn(&ReaderRow) -> (&Vec<Time>, u64)) -> Value {
        let mut number = 0;
        for (times, total) in self.groups().map(of).filter(|(times, _)| !times.is_empty()) {
            let covered = times.iter().filter(|at| self.covers_time(**at)).count() as u64;
            number += covered.max(covered * total / times.len() as u64);
        }
        let samples = self.groups().map(|row| row.read).sum();
        if number == 0 && samples == 0 {
            return Value::unknown("no group consumed a record");
        }
        Value::count(number, samples)
    }

    fn count_share_group_events(&self, of: fn(&ReaderRow) -> &Vec<Time>) -> Value {
        let number = self.groups().flat_map(of).filter(|at| self.covers_time(**at)).count() as u64;
        match self.groups().flat_map(|row| &row.queue).map(|queue| queue.deliveries).sum::<u64>() {
            0 => Value::at_least(number, "no share group received a record".to_owned()),
            samples => Value::count(number, samples),
        }
    }

    /// The rows of the consumer groups and share groups that the SLO names, one for each group and topic.
    fn groups(&self) -> impl Iterator<Item = &ReaderRow> {
        self.delivery.readers.iter().filter(|row| {
            self.scope.reader.is_none_or(|reader| reader == row.reader)
                && self.scope.topic.is_none_or(|topic| topic == row.topic)
                && (row.queue.is_some() || self.measured.groups.iter().any(|group| group.group == row.reader))
        })
    }

    fn covers_time(&self, at: Time) -> bool {
        let mut phases = self.windows.iter().filter(|window| covers_phase(self.when, &window.name, window.measured));
        phases.any(|window| (window.start_ns..window.end_ns).contains(&at.0))
    }
}

/// Whether an SLO with this `when` includes a phase: either the SLO names the phase, or the SLO names no phase and the
/// phase is measured.
pub(crate) fn covers_phase(when: &When, phase: &str, is_measured: bool) -> bool {
    if let When::Phase(name) = when { name.value == phase } else { is_measured }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::measure::synthetic::S;
    use crate::measure::{GroupRow, PhaseRow, Rebalance};
    use crate::tests::window;

    const SCENARIO: &str = r#"
schema = 2
name = "counts"
about = "Two topics, each with a writer and a group."
cluster.brokers = 1
topics.orders = { partitions = 1, replicas = 1 }
topics.logs = { partitions = 1, replicas = 1 }
load.shop = { produce = "orders", rate = "10/s" }
load.agent = { produce = "logs", rate = "10/s", acks = 0 }
load.clerks = { consume = "orders", group = "billing" }
load.tails = { consume = "logs", group = "search" }
timeline.phases = [
  { name = "warmup", for = "10s", measure = false },
  { name = "calm", for = "10s" },
  { name = "rush", for = "10s" },
]
expect.safety = "all"
"#;

    /// Computes a metric for a run in which the group `billing` has one eviction, one repeated record and one rebalance
    /// in each phase. The group `search` never formed, and consumed nothing.
    fn count(metric: &str, kept: Kept<'_>, lost: u64) -> Value {
        let scenario = &scenario::good(SCENARIO);
        let slo = scenario::slo::read(&format!("{metric} == 0")).unwrap();
        let windows = &[window("warmup", 0..10, false), window("calm", 10..20, true), window("rush", 20..30, true)];
        let times = vec![Time(S), Time(11 * S), Time(21 * S)];
        let rebalance = |at: &Time| Rebalance { start_ns: at.0, end_ns: at.0 + S, generation: 1, members: 1 };
        let rebalances = times.iter().map(rebalance).collect();
        let phase = |load: &str, topic: &str| PhaseRow {
            load: load.into(),
            topic: topic.into(),
            acked: 300,
            ..PhaseRow::default()
        };
        let group = |name: &str| GroupRow { group: name.into(), ..GroupRow::default() };
        let measured = &Measured {
            phases: vec![phase("shop", "orders"), phase("agent", "logs")],
            groups: vec![GroupRow { rebalances, ..group("billing") }, group("search")],
            lost,
            ..Measured::default()
        };
        let reader =
            |name: &str, topic: &str| ReaderRow { reader: name.into(), topic: topic.into(), ..ReaderRow::default() };
        let billing = ReaderRow {
            read: 300,
            repeated: 3,
            repeated_at: times.clone(),
            evicted_at: times,
            ..reader("billing", "orders")
        };
        let delivery = &Delivery { readers: vec![billing, reader("search", "logs")], ..Delivery::default() };
        let scope = Scope::of(&slo, scenario).unwrap();
        CountSources { scenario, measured, delivery, windows, kept, scope, when: &slo.when }.count(slo.metric).unwrap()
    }

    fn shown(count: Value) -> String {
        match count {
            Value::Exact { number, .. } => number.to_string(),
            Value::AtLeast { number, .. } => format!("{number} or more"),
            Value::Unknown { .. } => "?".to_owned(),
        }
    }

    #[test]
    fn the_events_of_groups_count_in_their_scope_and_their_phases() {
        let of = |metric: &str| shown(count(metric, Kept::Records(&[]), 0));
        for name in ["evicted", "repeated", "rebalances"] {
            assert_eq!(of(&format!("{name}(billing)")), "2", "the warm-up is not measured");
            assert_eq!(of(&format!("{name}(clerks) in rush")), "1");
            assert_eq!(of(&format!("{name}(orders) in calm")), "1");
            assert_eq!(of(&format!("{name}(search)")), "?");
        }
        assert_eq!(["evicted", "rebalances"].map(of), ["2", "2 or more"]);
    }

    #[test]
    fn records_that_were_not_read_back_make_a_loss_a_lower_bound() {
        let row =
            |load: &str, there, unread| AcksRow { load: load.into(), acks: 1, acked: 300, there, unread, deleted: 0 };
        let rows = [row("shop", 293, 0), row("agent", 290, 10)];
        let of = |metric| shown(count(metric, Kept::Records(&rows), 7));
        assert_eq!(["lost(shop)", "lost(orders)", "lost", "lost(logs)"].map(of), ["7", "7", "7 or more", "?"]);
        assert_eq!(shown(count("lost", Kept::Records(&[]), 0)), "?");
    }

    #[test]
    fn what_the_load_generator_does_not_count_is_unknown() {
        let of = |metric, is_read_back, lost| shown(count(metric, Kept::Counts { is_read_back }, lost));
        assert_eq!(of("lost(shop)", true, 0), "0");
        assert_eq!(of("lost(shop)", false, 0), "?");
        assert_eq!(of("lost(shop)", true, 7), "?");
        assert_eq!(of("lost", true, 7), "7 or more");
        assert_eq!(of("evicted", true, 0), "?");
        assert_eq!(of("repeated", true, 0), "?");
        assert_eq!(of("rebalances(billing)", true, 0), "2");
    }
}
