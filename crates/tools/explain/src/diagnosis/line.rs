//! The lines that a failure timeline may have, and the choice among them: repetitions become one line, and those win
//! that are nearest to the moments that matter.

use std::time::Duration;

use audit::event::{Stamped, describe};
use collections::{SortedMap, StableSort};
use protocol::run_time::SECOND;
use protocol::{ApiKey, TopicPartition};
use report::{StoryRow, story_time};
use transcript::{Cleaning, Exchange, LogLine, Moment, Written};

use super::run_index::{moment, time};

/// If a response or the commit of a record takes longer, its line has both times.
const SLOW: Duration = Duration::from_millis(100);

/// Lines compete with those of their own class. Its number says how fast they lose with their distance.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Class {
    /// Always shown.
    Pinned = 0,
    Record = 2,
    Message = 3,
    /// A change of leaders, of a log or of a group.
    Transition = 4,
    Log = 6,
    Cleaning = 7,
    Routine = 8,
}

/// Lines of one series that follow each other with one outcome become one line.
#[derive(Clone, PartialEq, Eq)]
pub struct Series {
    pub name: String,
    pub outcome: String,
}

#[derive(Clone)]
pub struct Line {
    pub at: Moment,
    pub host: String,
    pub text: String,
    pub class: Class,
    pub series: Option<Series>,
    /// Whether the first of its repetitions stays, and not the last.
    pub shows_first: bool,
}

impl Line {
    pub fn new(at: Moment, host: &str, text: String, class: Class) -> Self {
        Self { at, host: host.to_owned(), text, class, series: None, shows_first: false }
    }

    pub fn of_event(event: &Stamped, class: Class) -> Self {
        Self::new(moment(event), &event.host, describe(&event.what), class)
    }

    pub fn of_written(record: &Written, class: Class) -> Self {
        let mut text = record.text();
        if let Some(committed) = record.committed.filter(|at| time(*at) - time(record.at) > SLOW) {
            text += &format!("; committed only at {}", story_time(committed.at_ns));
        }
        Self::new(record.at, &record.host, text, class)
    }

    pub fn of_cleaning(cleaning: &Cleaning, offsets: &[i64], class: Class) -> Self {
        Self::new(cleaning.at, &cleaning.host, cleaning.text(offsets), class)
    }

    pub fn of_log(line: &LogLine) -> Self {
        let series = line.text.replace(|letter: char| letter.is_ascii_digit(), "");
        let own = Self::new(line.at, &line.host, format!("log: {}", line.text), Class::Log);
        Self { shows_first: true, ..own.in_series(series, "") }
    }

    /// A request with its response, at the time of that. Other partitions than `only` are left out.
    pub fn of_exchange(exchange: &Exchange, only: &[TopicPartition], class: Class) -> Self {
        let Exchange { api, from, to, request, response, .. } = exchange;
        let asked = request.content.brief(only);
        let asked = if asked.is_empty() { asked } else { format!(" ({asked})") };
        let series = format!("{api} {from} {to}");
        let Some(response) = response else {
            let delivery = if request.read.is_some() { "no response" } else { "never received" };
            let line = Self::new(request.sent, from, format!("{api} to {to}{asked}: {delivery}"), class);
            return Self { shows_first: true, ..line.in_series(series, "") };
        };
        let error = response.content.error(only);
        let answer = response.content.brief(only);
        let answer = if answer.is_empty() { "ok".to_owned() } else { answer };
        let is_old = time(response.sent) - time(request.sent) > SLOW && *api != ApiKey::Fetch;
        let sent = if is_old { format!(", sent at {}", story_time(request.sent.at_ns)) } else { String::new() };
        let delivery = if response.read.is_none() { "; the response is never received" } else { "" };
        let line = Self::new(response.sent, to, format!("{api} by {from}{sent}{asked}: {answer}{delivery}"), class);
        let outcome = match (error, api) {
            (Some(error), _) => error.name().to_owned(),
            (_, ApiKey::Fetch) => response.content.has("diverging").to_string(),
            (_, ApiKey::Heartbeat | ApiKey::OffsetCommit) => {
                request.content.number("generation").unwrap_or(-1).to_string()
            }
            (_, ApiKey::Produce | ApiKey::ListOffsets) => String::new(),
            _ => answer + &asked,
        };
        Self { shows_first: error.is_some(), ..line.in_series(series, &outcome) }
    }

    pub fn in_series(self, series: impl AsRef<str>, outcome: &str) -> Self {
        let name = format!("{} {}", self.host, series.as_ref());
        Self { series: Some(Series { name, outcome: outcome.to_owned() }), ..self }
    }

    /// Leaves out a field with which other fields begin.
    pub fn omit(&mut self, field: &str) {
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
pub fn fetches_offset(fetch: &Exchange, partition: &TopicPartition, offset: i64) -> bool {
    let Some(response) = fetch.response.as_ref().and_then(|it| it.content.part(partition)) else { return false };
    let batches @ [.., last] = response.batches() else { return false };
    let requested = fetch.request.content.part(partition).and_then(|it| it.number("offset"));
    (requested.unwrap_or(batches[0].base)..=last.last).contains(&offset)
}

/// At most `most` lines beside the pinned ones, the most important first. The first of the `anchors` matters most.
pub fn choose(mut lines: Vec<Line>, anchors: &[Moment], most: usize) -> Vec<Line> {
    lines.stable_sort_by_key(|line| (line.at, line.class));
    lines.dedup_by(|line, known| line.at == known.at && line.host == known.host);
    let lines = fold(lines, anchors);
    let mut classes: SortedMap<Class, Vec<&Line>> = SortedMap::new();
    for line in &lines {
        classes.entry(line.class).or_default().push(line);
    }
    let mut chosen = classes.remove(&Class::Pinned).unwrap_or_default();
    let mut priced: Vec<(usize, &Line)> = Vec::new();
    for (class, lines) in classes {
        let places: Vec<usize> = anchors.iter().map(|at| lines.partition_point(|line| line.at <= *at)).collect();
        for (index, line) in lines.iter().enumerate() {
            let mut least = None;
            for (rank, (&place, anchor)) in places.iter().zip(anchors).enumerate() {
                let seconds = (anchor.at_ns.abs_diff(line.at.at_ns) / SECOND) as usize;
                // What follows a moment explains less than what leads to it.
                let distance = if index < place {
                    2 * (place - index) + seconds.min(2)
                } else {
                    5 * (index - place + 1) + seconds.min(30)
                };
                let weight = if rank == 0 { 2 } else { 3 };
                if least.is_none_or(|least| distance * weight < least) {
                    least = Some(distance * weight);
                }
            }
            let distance = least.unwrap_or(0);
            priced.push((distance * class as usize, line));
        }
    }
    priced.stable_sort_by_key(|(price, line)| (*price, line.at));
    chosen.extend(priced.into_iter().take(most).map(|(_, line)| line));
    chosen.into_iter().cloned().collect()
}

/// Replaces three or more repetitions by one line. None reaches across an anchor.
fn fold(lines: Vec<Line>, anchors: &[Moment]) -> Vec<Line> {
    let mut runs: Vec<Vec<Line>> = Vec::new();
    let mut open: SortedMap<String, usize> = SortedMap::new();
    for line in lines {
        let series = match &line.series {
            Some(series) if line.class != Class::Pinned => series.name.clone(),
            _ => {
                runs.push(vec![line]);
                continue;
            }
        };
        let goes_on =
            |last: &Line| last.series == line.series && !anchors.iter().any(|at| (last.at..line.at).contains(at));
        match open.get(&series).map(|index| &mut runs[*index]).filter(|run| run.last().is_some_and(goes_on)) {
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

    fn line(second: u64, outcome: &str) -> Line {
        Line::new(Moment::end_of(second * SECOND), "b1", outcome.to_owned(), Class::Message).in_series("", outcome)
    }

    fn texts(lines: Vec<Line>, anchor: u64, most: usize) -> Vec<String> {
        let mut chosen = choose(lines, &[Moment::end_of(anchor * SECOND)], most);
        chosen.stable_sort_by_key(|line| line.at);
        chosen.into_iter().map(|line| line.text).collect()
    }

    #[test]
    fn repetitions_end_at_another_outcome_and_at_an_anchor() {
        let lines = (1..=9).map(|second| line(second, if second == 4 { "error" } else { "ok" })).collect();
        let expected = ["ok [3 times since 1.000s]", "error", "ok", "ok", "ok [3 times since 7.000s]"];
        assert_eq!(texts(lines, 6, 9), expected);
    }

    #[test]
    fn the_lines_before_an_anchor_win() {
        let lines = (1..=20).map(|second| line(second, &second.to_string())).collect();
        assert_eq!(texts(lines, 10, 5), ["7", "8", "9", "10", "11"]);
    }
}
