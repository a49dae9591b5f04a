//! Checks that each record that a program has finished processing had its effect outside Kafka.

use collections::{SortedMap, SortedSet};
use history_checks::StoryLine;
use program_host::Direction;
use protocol::run_time::Time;

use crate::checks::accepts::Accepted;
use crate::checks::commits::rule_of_skip;
use crate::checks::external::{Items, Medium, Name};
use crate::checks::given_up;
use crate::checks::guarantees::{self, Handled};
use crate::checks::positions::{self, EARLY_POSITION};
use crate::checks::reading::Reading;
use crate::findings::Findings;
use crate::model::log::BatchOutcome;
use crate::view::{ProgramView, StoredRecord};
use crate::words::{Evidence, line, share};

history_checks::rules! {
    EARLY_COMMIT = "said-lost/early-commit",
        "Commit an offset only after its record is processed; auto-commit does not wait for processing. Flush each \
         printed line.", tags: [DataLoss];
    EARLY_ACCEPT = "said-lost/early-accept",
        "Accept a record only after it is processed; by default the next poll accepts it. Flush each printed line.",
        tags: [DataLoss];
    NO_EFFECT = "input-lost/no-effect",
        "Commit or accept a record only after its effect is durable; auto-commit does not wait for that. Retry an \
         effect that fails, or exit. A dead letter topic must be in `dead_letters`. If the program drops inputs on \
         purpose, set `filters = true`.", tags: [DataLoss];
}

/// The evidence that a program has finished processing a record.
#[derive(Clone, Copy)]
enum Completion<'a> {
    Commit(&'a Reading<'a>),
    Accept(&'a Accepted<'a>),
    /// The program stores its own offsets, and a later record of the partition had an effect.
    Passed,
}

/// A consumed record, which must have had an effect.
struct Input<'a> {
    settled: Completion<'a>,
    record: StoredRecord<'a>,
}

impl Input<'_> {
    /// When the program finished the record. If that is unknown, when the record was written.
    fn at(&self) -> Time {
        match self.settled {
            Completion::Commit(reading) => reading.passing(self.record.offset).at,
            Completion::Accept(accepted) => accepted.acknowledgement.at,
            Completion::Passed => self.record.write.at,
        }
    }

    fn story_of_loss(&self, items: &Items<'_>) -> Vec<StoryLine> {
        let view = items.view;
        let noun = items.noun();
        let StoredRecord { log, offset, .. } = self.record;
        match self.settled {
            Completion::Commit(reading) => {
                let commit = reading.passing(offset);
                let mut story = vec![view.commit_line(commit, log, &format!("; no {noun} mentions offset {offset}"))];
                story.extend(reading.what_followed(view, commit, offset));
                story
            }
            Completion::Accept(accepted) => accepted.story(view, &format!("no {noun} mentions the record")),
            Completion::Passed => {
                let mut story = vec![line(self.at(), "", format!("the input is written; no {noun} mentions it"))];
                story.extend(positions::restart_around(view, &self.record));
                story
            }
        }
    }
}

/// The finished records, by group and topic.
type Inputs<'a> = SortedMap<(&'a str, &'a str), Vec<Input<'a>>>;

struct Effects<'a> {
    items: Items<'a>,
    /// The indexes of the items with each name.
    by_name: SortedMap<Name<'a>, Vec<usize>>,
}

pub(crate) fn judge<'a>(
    view: ProgramView<'a>,
    findings: &mut Findings,
    readings: &'a [Reading<'a>],
    accepted: &'a [Accepted<'a>],
    has_caught_up: bool,
) {
    let sources = Items::of(view, Direction::Effect);
    if sources.is_empty() && view.subject().pipeline.is_none() && view.is_reader() {
        findings.unchecked(
            "said-lost",
            "whether the program processed every record that it committed; set `says.done` to identify processed \
             records",
        );
    }

    for items in sources {
        let slug = items.slug();
        let has_own_offsets = view.keeps_offsets_elsewhere() && (items.declared.is_some() || readings.is_empty());
        if let Some(defect) = &items.defect {
            // A program may lock its database while it runs, so any row may be missing.
            findings.missing_effects += usize::from(items.medium == Medium::Rows);
            findings.mark_inconclusive(slug, defect.clone());
        } else if has_own_offsets && !has_caught_up {
            findings.mark_inconclusive(slug, format!("{} commits no offsets, and had not caught up", view.name()));
        } else {
            let effects = Effects::new(items);
            let inputs = if has_own_offsets { effects.passed(findings) } else { effects.committed(readings, accepted) };
            effects.check(findings, inputs);
        }
    }
}

impl<'a> Effects<'a> {
    fn new(items: Items<'a>) -> Self {
        let mut by_name: SortedMap<Name<'a>, Vec<usize>> = SortedMap::new();
        for (index, (name, _)) in items.all.iter().enumerate() {
            by_name.entry(*name).or_default().push(index);
        }
        Self { items, by_name }
    }

    /// The name by which the record's effects identify it, or `None` if the record had no effect.
    fn name_of(&self, record: &StoredRecord<'_>) -> Option<Name<'a>> {
        self.items.names(record.log, record.id, Some(record.offset)).find(|name| self.by_name.contains_key(name))
    }

    /// Whether the records of this topic are expected to have effects.
    fn covers(&self, topic: &str) -> bool {
        self.items.declared.map_or_else(|| self.items.view.subject().must_handle(topic), |it| it.has_topic(topic))
    }

    /// The records that the program has committed in a consumer group or accepted in a share group.
    fn committed(&self, readings: &'a [Reading<'a>], accepted: &'a [Accepted<'a>]) -> Inputs<'a> {
        let view = self.items.view;
        let mut inputs = Inputs::new();
        for reading in readings.iter().filter(|reading| reading.is_exclusive_to(view.subject())) {
            let records = reading.records.iter().map(|&record| Input { settled: Completion::Commit(reading), record });
            inputs.entry((reading.name, view.traffic.logs[reading.log].topic())).or_default().extend(records);
        }
        for it in accepted {
            let input = Input { settled: Completion::Accept(it), record: it.record };
            inputs.entry((it.group, view.traffic.logs[it.record.log].topic())).or_default().push(input);
        }
        inputs
    }

    /// The finished records of a program that stores its own offsets: in each partition, those between the first and
    /// the last record that had an effect.
    fn passed(&self, findings: &mut Findings) -> Inputs<'a> {
        let view = self.items.view;
        let mut inputs = Inputs::new();
        for (log, _) in view.traffic.fetches.of(view.index).filter(|(log, _)| !view.has_lost(*log)) {
            let mut records =
                Vec::from_iter(positions::retained(view, log).skip_while(|it| self.name_of(it).is_none()));
            let end = records.iter().rposition(|it| self.name_of(it).is_some()).map_or(0, |last| last + 1);
            let mut tail = records.split_off(end);
            for part in [&mut records, &mut tail] {
                part.retain(|record| record.write.at < positions::due_before(view, log));
            }
            if self.covers(view.logs[log].topic()) {
                positions::check_tail(view, findings, &tail);
            }

            let records = records.into_iter().map(|record| Input { settled: Completion::Passed, record });
            inputs.entry(("", view.traffic.logs[log].topic())).or_default().extend(records);
        }
        inputs
    }

    fn check(&self, findings: &mut Findings, mut inputs: Inputs<'a>) {
        let Self { items, .. } = self;
        let view = items.view;
        inputs.retain(|(_, topic), _| self.covers(topic));

        // The printed lines may cover only one of several topics, and other topics may share some keys with it. So keep
        // only the topics in which most records had an effect.
        let with_effect = |inputs: &[Input<'_>]| inputs.iter().filter(|it| self.name_of(&it.record).is_some()).count();
        if items.declared.is_none() && inputs.len() > 1 {
            inputs.retain(|_, inputs| 2 * with_effect(inputs) > inputs.len());
        }

        let inputs = Vec::from_iter(inputs.into_values().flatten());
        if with_effect(&inputs) > 0 {
            self.check_loss(findings, &inputs);
            if items.has_guarantees() {
                guarantees::judge(view, findings, &self.handled());
            }
        } else if view.lossy_partition(&[]).is_some()
            || findings.entries.get("skipped").is_some_and(|it| it.why_idle.is_some())
        {
            findings.unchecked(items.slug(), items.why_unmatched());
        } else {
            findings.missing_effects += inputs.len();
            findings.mark_inconclusive(items.slug(), items.why_unmatched());
        }
    }

    /// The fetched records that had an effect. Uncommitted and aborted records are included, because the program may
    /// have processed them.
    fn handled(&self) -> Vec<Handled> {
        let Self { items, by_name } = self;
        let view = items.view;
        let logs = view.traffic.fetches.of(view.index).filter(|(log, _)| self.covers(view.logs[*log].topic()));
        let mut handled: Vec<Handled> = Vec::new();
        let mut known: SortedMap<Name<'a>, usize> = SortedMap::new();
        for record in logs.flat_map(|(log, _)| view.written(log)) {
            let Some(name) = self.name_of(&record) else { continue };
            if record.outcome == BatchOutcome::Truncated {
                continue;
            }
            if let Some(index) = known.get(&name) {
                handled[*index].namesakes += 1;
                continue;
            }

            let indexes = &by_name[&name];
            let story = view.deliveries(&record);
            let effects = Vec::from_iter(indexes.iter().map(|index| items.line(items.all[*index].1, "")));
            // Rows are listed only at the end of the run, so use the time of the record's last delivery instead.
            let last_step = if items.medium == Medium::Rows { story.last() } else { effects.last() };
            known.insert(name, handled.len());
            handled.push(Handled {
                at: last_step.map_or(record.write.at, |step| Time(step.at_ns)),
                input: view.place(&record),
                story,
                namesakes: 1,
                lane: view.records[record.id].key.map(|key| (record.log, key)),
                position: indexes[0] as i64,
                effects,
            });
        }
        handled
    }

    fn check_loss(&self, findings: &mut Findings, inputs: &[Input<'_>]) {
        let Self { items, by_name } = self;
        let view = items.view;

        // Skip the records that no item could identify. For example, if lines contain keys, a record without a key
        // cannot appear in them.
        let mut keys = inputs.iter().filter_map(|input| view.records[input.record.id].key);
        let by_keys = keys.any(|key| by_name.contains_key(&Name::Text(key)));
        let can_be_named = |record: &StoredRecord<'_>| match by_name.keys().next() {
            Some(Name::Text(_)) if items.declared.is_some() => {
                items.names(record.log, record.id, None).next().is_some()
            }
            Some(Name::Text(_)) if by_keys => view.records[record.id].key.is_some(),
            Some(Name::Text(_)) => view.records[record.id].value.is_some(),
            _ => true,
        };
        let mut names = SortedSet::new();
        let mut excused = 0;
        let mut checked = 0;
        let mut lost = Vec::new();
        for input in inputs {
            if let Some(name) = self.name_of(&input.record) {
                checked += 1;
                names.insert(name);
            } else if !view.is_due(&input.record) {
                excused += 1;
            } else if can_be_named(&input.record) {
                checked += 1;
                lost.push(input);
            }
        }

        if items.declared.is_some() && names.len() + lost.len() + excused < inputs.len() {
            findings.unchecked(items.slug(), "inputs whose `match` value is missing or not unique");
        }
        checked -= given_up::remove(view, findings, &mut lost, |input| input.record);
        if items.has_guarantees() && view.subject().filters {
            return findings.count("inputs without an effect", lost.len());
        }
        if findings.confirm_missing(view, items.slug(), lost.len()) {
            findings.count_checked(items.slug(), checked);
            report_loss(items, findings, &lost, checked);
        }
    }
}

fn report_loss(items: &Items<'_>, findings: &mut Findings, lost: &[&Input<'_>], checked: usize) {
    let view = items.view;
    let Some(first) = lost.iter().min_by_key(|it| it.at()) else { return };
    let slug = if matches!(first.settled, Completion::Passed) { "input-lost" } else { items.slug() };
    for input in lost {
        findings.add_affected(view, slug, view.place(&input.record), input.story_of_loss(items));
    }

    let verb = match first.settled {
        Completion::Commit(_) => "committed",
        Completion::Accept(_) => "accepted",
        Completion::Passed => "passed",
    };
    let lack = match items.medium {
        Medium::Lines => "it never reported as done".to_owned(),
        Medium::Rows | Medium::Http => format!("have no {}", items.noun()),
    };
    let records = share(lost.len(), checked, "record");
    let claim = format!("{} {verb} {records} that {lack}, the first is {}", view.name(), view.place(&first.record));
    let story = view.with_incidents(first.story_of_loss(items));
    let evidence = Evidence { claim, count: lost.len(), at: first.at(), story };
    if let Completion::Commit(reading) = first.settled
        && slug == "input-lost"
        && let Some(rule) = rule_of_skip(reading, first.record.offset)
    {
        return findings.report(slug, evidence.fix(rule));
    }

    let violation = match (first.settled, items.medium) {
        (Completion::Passed, _) => evidence.fix(EARLY_POSITION),
        (Completion::Commit(_), Medium::Lines) => evidence.fix(EARLY_COMMIT),
        (Completion::Accept(_), Medium::Lines) => evidence.fix(EARLY_ACCEPT),
        (_, Medium::Rows | Medium::Http) => evidence.fix(NO_EFFECT),
    };
    findings.report(slug, violation);
}
