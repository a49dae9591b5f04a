//! Formats the candidate lines of a failure timeline, and chooses among them. Repetitions are folded into one line, and
//! the lines nearest to the important moments of the failure (the "anchors") are preferred.

use std::time::Duration;

use cluster_checks::event::{Stamped, describe};
use collections::{SortedMap, StableSort};
use protocol::run_time::SECOND;
use protocol::{ApiKey, TopicPartition};
use report::{StoryRow, story_time};
use transcript::{Cleaning, Exchange, LogLine, Moment, Written};

use super::run_index::{moment, time};

/// If a response or the commit of a record takes longer than this, its line shows both the start and the end time.
const SLOW_THRESHOLD: Duration = Duration::from_millis(100);

/// The kind of a timeline line. A line's distance from an anchor is counted among the lines of its own class, and is
/// multiplied by the class's number. So fewer lines are chosen from a class with a higher number.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum LineClass {
    /// Always shown.
    Pinned = 0,
    /// A write or a removal of a record.
    Record = 2,
    /// A request with its response, or a replica's frequent event such as an append.
    Message = 3,
    /// A change of a partition's leader, of a log, or of a group's state.
    Transition = 4,
    /// A line of a node's application log.
    Log = 6,
    /// A compaction pass.
    Cleaning = 7,
    /// Something that happens all the time, such as a successful heartbeat.
    Routine = 8,
}

/// Identifies repetitions. Consecutive lines with the same series name and the same outcome are folded into one line.
#[derive(Clone, PartialEq, Eq)]
pub struct Series {
    pub name: String,
    pub outcome: String,
}

/// A candidate line for a failure timeline.
#[derive(Clone)]
pub struct Line {
    pub at: Moment,
    pub host: String,
    pub text: String,
    pub class: LineClass,
    pub series: Option<Series>,
    /// Whether folded repetitions are represented by their first line, rather than by their last.
    pub shows_first: bool,
}

impl Line {
    pub fn new(at: Moment, host: &str, text: String, class: LineClass) -> Self {
        Self { at, host: host.to_owned(), text, class, series: None, shows_first: false }
    }

    pub fn of_event(event: &Stamped, class: LineClass) -> Self {
        Self::new(moment(event), &event.host, describe(&event.what), class)
    }

    pub(crate) fn of_written(record: &Written, class: LineClass) -> Self {
        let mut text = record.text();
        if let Some(committed) = record.committed.filter(|at| time(*at) - time(record.at) > SLOW_THRESHOLD) {
            text += &format!("; committed only at {}", story_time(committed.at_ns));
        }
        Self::new(record.at, &record.host, text, class)
    }

    pub(crate) fn of_cleaning(cleaning: &Cleaning, offsets: &[i64], class: LineClass) -> Self {
        Self::new(cleaning.at, &cleaning.host, cleaning.text(offsets), class)
    }

    pub fn of_log(line: &LogLine) -> Self {
        let series = line.text.replace(|letter: char| letter.is_ascii_digit(), "");
        let own = Self::new(line.at, &line.host, format!("log: {}", line.text), LineClass::Log);
        Self { shows_first: true, ..own.in_series(series, "") }
    }

    /// Describes a request with its response, at the time of the response. If `only` is not empty, other partitions are
    /// left out.
    pub(crate) fn of_exchange(exchange: &Exchange, only: &[TopicPartition], class: LineClass) -> Self {
        let Exchange { api, from, to, request, response, .. } = exchange;
        let request_text = request.content.brief(only);
        let request_text = if request_text.is_empty() { request_text } else { format!(" ({request_text})") };
        let series = format!("{api} {from} {to}");

        let Some(response) = response else {
            let delivery = if request.read.is_some() { "no response" } else { "never received" };
            let line = Self::new(request.sent, from, format!("{api} to {to}{request_text}: {delivery}"), class);
            return Self { shows_first: true, ..line.in_series(series, "") };
        };

        let error = response.content.error(only);
        let response_text = response.content.brief(only);
        let response_text = if response_text.is_empty() { "ok".to_owned() } else { response_text };
        let is_slow = time(response.sent) - time(request.sent) > SLOW_THRESHOLD && *api != ApiKey::Fetch;
        let sent = if is_slow { format!(", sent at {}", story_time(request.sent.at_ns)) } else { String::new() };
        let delivery = if response.read.is_none() { "; the response is never received" } else { "" };
        let line = Self::new(
            response.sent,
            to,
            format!("{api} by {from}{sent}{request_text}: {response_text}{delivery}"),
            class,
        );

        // The outcome decides which exchanges count as repetitions, so it leaves out what changes every time.
        let outcome = match (error, api) {
            (Some(error), _) => error.name().to_owned(),
            (_, ApiKey::Fetch) => response.content.has("diverging").to_string(),
            (_, ApiKey::Heartbeat | ApiKey::OffsetCommit) => {
                request.content.number("generation").unwrap_or(-1).to_string()
            }
            (_, ApiKey::Produce | ApiKey::ListOffsets) => String::new(),
            _ => response_text + &request_text,
        };
        Self { shows_first: error.is_some(), ..line.in_series(series, &outcome) }
    }

    /// Marks the line as part of its host's series with this name, so that repetitions can be folded.
    pub fn in_series(self, series: impl AsRef<str>, outcome: &str) -> Self {
        let name = format!("{} {}", self.host, series.as_ref());
        Self { series: Some(Series { name, outcome: outcome.to_owned() }), ..self }
    }

    /// Removes a field, such as `group billing`, from the text, together with its punctuation.
    pub(crate) fn omit_field(&mut self, field: &str) {
        for pattern in [format!("{field}, "), format!("{field}; "), format!(" ({field})")] {
            self.text = self.text.replace(&pattern, "");
        }
        if let Some(head) = self.text.strip_suffix(&format!(": {field}")) {
            self.text = format!("{head}: ok");
        }
    }

    pub fn row(self) -> StoryRow {
        let Self { at, host, text, .. } = self;
        StoryRow { at_ns: at.at_ns, host, text, first_wrong: false, id: at.id(), by_check: false }
    }
}

/// Whether the response to a Fetch has the record at `offset`, or takes the fetcher past that offset.
pub(crate) fn fetches_offset(fetch: &Exchange, partition: &TopicPartition, offset: i64) -> bool {
    let Some(response) = fetch.response.as_ref().and_then(|it| it.content.part(partition)) else { return false };
    let batches @ [.., last] = response.batches() else { return false };
    let requested = fetch.request.content.part(partition).and_then(|it| it.number("offset"));
    (requested.unwrap_or(batches[0].base)..=last.last).contains(&offset)
}

/// Chooses the pinned lines and at most `max_lines` others, the most important first. The `anchors` are the moments
/// near which lines are preferred, and the first anchor matters most.
pub fn choose(mut lines: Vec<Line>, anchors: &[Moment], max_lines: usize) -> Vec<Line> {
    lines.stable_sort_by_key(|line| (line.at, line.class));
    lines.dedup_by(|line, known| line.at == known.at && line.host == known.host);
    let lines = fold_repetitions(lines, anchors);

    let mut classes: SortedMap<LineClass, Vec<&Line>> = SortedMap::new();
    for line in &lines {
        classes.entry(line.class).or_default().push(line);
    }
    let mut chosen = classes.remove(&LineClass::Pinned).unwrap_or_default();

    let mut by_cost: Vec<(usize, &Line)> = Vec::new();
    for (class, lines) in classes {
        for (index, line) in lines.iter().enumerate() {
            by_cost.push((distance_to_nearest_anchor(&lines, index, anchors) * class as usize, line));
        }
    }
    by_cost.stable_sort_by_key(|(cost, line)| (*cost, line.at));

    chosen.extend(by_cost.into_iter().take(max_lines).map(|(_, line)| line));
    chosen.into_iter().cloned().collect()
}

/// How far the line at `index` is from its nearest anchor. The distance combines the number of lines and the number of
/// seconds between the two. `lines` are those of one class, in order of time.
fn distance_to_nearest_anchor(lines: &[&Line], index: usize, anchors: &[Moment]) -> usize {
    // A line after an anchor explains less than a line that leads up to it, so it counts as further away.
    const COST_PER_LINE_BEFORE: usize = 2;
    const COST_PER_LINE_AFTER: usize = 5;
    const MAX_SECONDS_BEFORE: usize = 2;
    const MAX_SECONDS_AFTER: usize = 30;
    const FIRST_ANCHOR_FACTOR: usize = 2;
    const OTHER_ANCHOR_FACTOR: usize = 3;

    let distances = anchors.iter().enumerate().map(|(rank, anchor)| {
        let lines_until_anchor = lines.partition_point(|line| line.at <= *anchor);
        let seconds = (anchor.at_ns.abs_diff(lines[index].at.at_ns) / SECOND) as usize;
        let distance = if index < lines_until_anchor {
            COST_PER_LINE_BEFORE * (lines_until_anchor - index) + seconds.min(MAX_SECONDS_BEFORE)
        } else {
            COST_PER_LINE_AFTER * (index - lines_until_anchor + 1) + seconds.min(MAX_SECONDS_AFTER)
        };
        distance * if rank == 0 { FIRST_ANCHOR_FACTOR } else { OTHER_ANCHOR_FACTOR }
    });
    distances.min().unwrap_or(0)
}

/// Replaces three or more repetitions by one line. Repetitions on different sides of an anchor are not folded together.
fn fold_repetitions(lines: Vec<Line>, anchors: &[Moment]) -> Vec<Line> {
    // Group the lines into runs of repetitions. `open` has the index of the latest run of each series.
    let mut runs: Vec<Vec<Line>> = Vec::new();
    let mut open: SortedMap<String, usize> = SortedMap::new();
    for line in lines {
        let series = match &line.series {
            Some(series) if line.class != LineClass::Pinned => series.name.clone(),
            _ => {
                runs.push(vec![line]);
                continue;
            }
        };
        let is_repetition_of =
            |last: &Line| last.series == line.series && !anchors.iter().any(|at| (last.at..line.at).contains(at));
        match open.get(&series).map(|index| &mut runs[*index]).filter(|run| run.last().is_some_and(is_repetition_of)) {
            Some(run) => run.push(line),
            None => {
                open.insert(series, runs.len());
                runs.push(vec![line]);
            }
        }
    }

    let mut lines = Vec::new();
    for run in runs {
        match &run[..] {
            [first, _, .., last] => {
                let (line, word, other) =
                    if first.shows_first { (first, "until", last) } else { (last, "since", first) };
                let text = format!("{} [{} times {word} {}]", line.text, run.len(), story_time(other.at.at_ns));
                lines.push(Line { text, ..line.clone() });
            }
            _ => lines.extend(run),
        }
    }
    lines.stable_sort_by_key(|line| line.at);
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A line of the host b1 at this second, whose text is its outcome. All such lines belong to one series.
    fn line_at(second: u64, outcome: &str) -> Line {
        Line::new(Moment::end_of(second * SECOND), "b1", outcome.to_owned(), LineClass::Message).in_series("", outcome)
    }

    /// The texts of the chosen lines, in order of time.
    fn chosen_texts(lines: Vec<Line>, anchor_second: u64, max_lines: usize) -> Vec<String> {
        let mut chosen = choose(lines, &[Moment::end_of(anchor_second * SECOND)], max_lines);
        chosen.stable_sort_by_key(|line| line.at);
        chosen.into_iter().map(|line| line.text).collect()
    }

    #[test]
    fn repeated_timeline_lines_are_not_folded_across_a_different_outcome_or_the_moment_of_the_failure() {
        // There is one line per second, and only that of second 4 is an error.
        let lines = (1..=9).map(|second| line_at(second, if second == 4 { "error" } else { "ok" })).collect();
        let anchor_second = 6;
        let max_lines = 9;

        let expected = ["ok [3 times since 1.000s]", "error", "ok", "ok", "ok [3 times since 7.000s]"];
        assert_eq!(chosen_texts(lines, anchor_second, max_lines), expected);
    }

    #[test]
    fn a_full_timeline_keeps_more_lines_from_before_the_moment_of_the_failure_than_from_after_it() {
        // The text of each line is its second.
        let lines = (1..=20).map(|second| line_at(second, &second.to_string())).collect();
        let anchor_second = 10;
        let max_lines = 5;

        assert_eq!(chosen_texts(lines, anchor_second, max_lines), ["7", "8", "9", "10", "11"]);
    }
}
