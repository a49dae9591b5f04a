//! Collects a program's inputs and effects outside Kafka: printed lines, database rows and HTTP requests. Each becomes
//! an *item* that identifies one Kafka record.

use collections::SortedSet;
use history_checks::StoryLine;
use program_host::{Direction, Exit};
use scenario::{External, Identity, Pattern};
use serde_json::Value;

use crate::checks::undecodable;
use crate::model::instances::{LastExit, OutputClaim};
use crate::model::logs::LogId;
use crate::model::parts::{digest, identify_item};
use crate::model::records::RecordId;
use crate::model::traffic::Traffic;
use crate::view::ProgramView;
use crate::words::{last_words, shown};

/// How an item identifies a record.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Name<'a> {
    /// By the digest of the record's key, its value, or the part that `match` selects.
    Text(u64),
    /// By the record's position in the log.
    Place { offset: i64, partition: Option<i32>, topic: Option<&'a str> },
}

/// How items are observed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Medium {
    Lines,
    Rows,
    Http,
}

/// The inputs or effects of a program in one medium.
pub(crate) struct Items<'a> {
    pub view: ProgramView<'a>,
    pub medium: Medium,
    direction: Direction,
    /// The program's `inputs` or `effects` table. `None` for printed lines that only `says` describes.
    pub declared: Option<&'a External>,
    /// The items, in the order in which they happened or were listed.
    pub all: Vec<(Name<'a>, &'a OutputClaim)>,
    /// Set if `all` is incomplete, so that a missing item proves nothing. The text explains why.
    pub defect: Option<String>,
}

impl<'a> Items<'a> {
    /// Collects the program's inputs or effects, with one result for each source.
    pub fn of(view: ProgramView<'a>, direction: Direction) -> Vec<Self> {
        let instances = &view.traffic.instances;
        let is_input = direction == Direction::Input;
        let mut declared = if is_input { view.subject().inputs.as_ref() } else { view.subject().effects.as_ref() };
        let new = |medium, declared| Self { view, medium, direction, declared, all: Vec::new(), defect: None };

        let mut sources = Vec::new();
        if let Some(external) = declared.take_if(|it| it.rows.is_some()) {
            let mut items = new(Medium::Rows, Some(external));
            items.add_rows(external);
            sources.push(items);
        } else if let Some(external) = declared.take_if(|it| it.http.is_some()) {
            let mut items = new(Medium::Http, Some(external));
            for (_, request) in view.program().http.iter().filter(|(own, _)| *own == direction) {
                items.add(external, request);
            }
            if !is_input {
                items.defect = view.describe_unreadable_calls().or(items.defect);
            }
            sources.push(items);
        }

        for (index, program) in instances.programs.iter().enumerate() {
            let pattern = if is_input { &program.subject.says.accepted } else { &program.subject.says.done };
            let Some(pattern) = pattern else { continue };
            let mut items = new(Medium::Lines, declared);
            items.all.extend(program.said.iter().filter_map(|said| Some((name_in(&said.text, pattern)?, said))));
            let owner = if is_input && instances.is_driver(index) { items.driven_service() } else { Some(index) };
            if owner == Some(view.index) {
                sources.push(items);
            }
        }

        for items in &mut sources {
            if items.defect.is_none() {
                items.defect = items.describe_undecodable();
            }
        }
        sources
    }

    /// Describes the records that an item could identify only by a field which cannot be decoded.
    fn describe_undecodable(&self) -> Option<String> {
        let view = self.view;
        let mut found = Vec::new();
        if let Some(external) = self.declared {
            for topic in &external.topics {
                found.extend(undecodable::find(view, &topic.value, &external.by));
            }
        } else if let Some(pipeline) = &view.subject().pipeline {
            found.extend(undecodable::find(view, &pipeline.from, &pipeline.by));
            for topic in &pipeline.to {
                found.extend(undecodable::find(view, topic, &pipeline.output_by));
            }
        }

        found.retain(|it| match self.direction {
            Direction::Input => view.own_send(it.record.write).is_some(),
            Direction::Effect => view.fetched(it.record.log).is_some_and(|fetched| fetched.contains(it.record.offset)),
        });
        undecodable::describe(view, &found)
    }

    /// The index of the service to which a driver program sent the inputs that these lines report. That is the service
    /// that declares lines as its `inputs`, or else the first program that produced a record which the lines identify,
    /// or else the main service.
    fn driven_service(&self) -> Option<usize> {
        let Traffic { instances, sends, records, .. } = self.view.traffic;
        let expects_lines = |inputs: &External| inputs.rows.is_none() && inputs.http.is_none();
        let declared = instances.programs.iter().position(|it| it.subject.inputs.as_ref().is_some_and(expects_lines));

        let names: SortedSet<Name<'_>> = self.all.iter().map(|(name, _)| *name).collect();
        let is_named = |id: RecordId| {
            [records[id].key, records[id].value].into_iter().flatten().any(|it| names.contains(&Name::Text(it)))
        };
        let first_send = sends.all.iter().find(|send| send.records.clone().any(is_named));
        declared.or(first_send.map(|send| send.by.program)).or(instances.main_service())
    }

    fn add_rows(&mut self, external: &External) {
        let instances = &self.view.traffic.instances;
        for instance in &instances.all {
            let lister = &instances.programs[instance.process.program];
            let name = &lister.subject.name;
            if !external.is_listed_by(name) {
                continue;
            }

            for row in lister.said.iter().filter(|row| !row.text.trim().is_empty()) {
                self.add(external, row);
            }
            match &instance.exit {
                Some(LastExit { exit: Exit::Code(0), was_asked: false, .. }) => {}
                Some(LastExit { exit, was_asked: false, last_lines, .. }) => {
                    self.defect = Some(format!("`{name}` did not list the rows: it {exit}{}", last_words(last_lines)));
                }
                _ => self.defect = Some(format!("`{name}` did not finish listing the rows; see its `patience`")),
            }
        }
    }

    fn add(&mut self, external: &External, item: &'a OutputClaim) {
        let text = item.text.trim();

        // Taken as a whole, a broken JSON object would identify no record, and so its input would seem lost.
        let wants_field = matches!(external.item_by.as_ref().unwrap_or(&external.by), Identity::Json(_));
        let flaw = if wants_field && text.starts_with("{\"") && serde_json::from_str::<Value>(text).is_err() {
            "cannot be decoded: it is not JSON"
        } else if let Some(identity) = identify_item(external, text) {
            return self.all.push((Name::Text(identity), item));
        } else {
            "lacks the part that `as` selects"
        };
        if item.at < self.view.first_bad_input_at() {
            self.defect = Some(format!("the {} `{}` {flaw}", self.noun(), shown(text)));
        }
    }

    /// The name of the check that reports a lost item of this medium.
    pub fn slug(&self) -> &'static str {
        if self.medium == Medium::Lines { "said-lost" } else { "input-lost" }
    }

    pub const fn noun(&self) -> &'static str {
        match self.medium {
            Medium::Lines => "printed line",
            Medium::Rows => "row",
            Medium::Http => "HTTP request",
        }
    }

    /// Whether the program's `promise` and `filters` apply to these items. They do not apply to printed lines if the
    /// program has other effects, because such lines are only a log, which a rollback cannot undo.
    pub fn has_guarantees(&self) -> bool {
        let subject = self.view.subject();
        self.declared.is_some() || subject.pipeline.is_none() && subject.externals().next().is_none()
    }

    /// Describes an item as a line of a failure timeline.
    pub fn line(&self, item: &OutputClaim, more: &str) -> StoryLine {
        let verb = match (self.medium, self.direction) {
            (Medium::Lines, _) => "prints",
            (Medium::Rows, _) => "lists the row",
            (Medium::Http, Direction::Input) => "accepts the request",
            (Medium::Http, _) => "calls the endpoint with",
        };
        self.view.by(item.at, item.by, format!("{verb} `{}`{more}", shown(&item.text)))
    }

    /// All names by which an item may identify this record.
    pub fn names(&self, log: LogId, id: RecordId, offset: Option<i64>) -> impl Iterator<Item = Name<'a>> + use<'a> {
        let view = self.view;
        let log = &view.traffic.logs[log];
        let identity = |by: &Identity| view.records.identity(log.topic(), by, id);
        let texts = if let Some(external) = self.declared {
            [identity(&external.by), None, None]
        } else {
            let pipeline = view.subject().pipeline.as_ref();
            let by = pipeline.map(|it| if view.is_output(log.topic()) { &it.output_by } else { &it.by });
            [view.records[id].key, view.records[id].value, by.and_then(identity)]
        };

        let partition = Some(log.partition.partition);
        let topic = Some(log.topic());
        let places = [(partition, topic), (partition, None), (None, topic), (None, None)].into_iter();
        let places =
            places.filter_map(move |(partition, topic)| Some(Name::Place { offset: offset?, partition, topic }));
        texts.into_iter().flatten().map(Name::Text).chain(places)
    }

    /// Whether the program's progress is taken from its commits, and it has made none.
    fn has_no_commit(&self) -> bool {
        let view = self.view;
        let mut groups = view.groups.of(view.index).peekable();
        groups.peek().is_some() && groups.all(|(_, group)| group.advances.is_empty()) && !view.keeps_offsets_elsewhere()
    }

    /// The hint for the user when no item identifies any record.
    pub fn why_unmatched(&self) -> String {
        let name = self.view.name();
        let noun = self.noun();
        let is_input = self.direction == Direction::Input;
        let verb = if is_input { "sent" } else { "committed" };
        let says = if is_input { "says.accepted" } else { "says.done" };
        match (self.all.first().map(|(_, item)| shown(&item.text)), self.medium) {
            (None, Medium::Lines) => {
                format!("{name} has printed no line that `{says}` matches; it must flush each line")
            }
            (None, Medium::Rows) => format!("no rows were listed for {name}"),
            (None, Medium::Http) if is_input => {
                format!("{name} accepted no HTTP request: it must listen on $WAVETANK_PORT, and answer `body` with 2xx")
            }
            (None, Medium::Http) => format!("{name} never called the `http` path at $WAVETANK_ENDPOINT"),
            _ if !is_input && self.has_no_commit() => format!(
                "{name} never commits, so each restart repeats or skips records. If it stores its own offsets, set \
                 `offsets = \"elsewhere\"`"
            ),
            (Some(text), Medium::Lines) => {
                format!("no line like `{text}` names a record that {name} has {verb}: see `{says}`")
            }
            (Some(text), _) => {
                format!("no {noun} like `{text}` names a record that {name} has {verb}: see `topic`, `match` and `as`")
            }
        }
    }
}

/// The record that a printed line identifies, if the line matches the pattern.
fn name_in<'a>(text: &'a str, pattern: &Pattern) -> Option<Name<'a>> {
    let groups = pattern.regex().captures(text)?;
    let named = |name| groups.name(name).map(|found| found.as_str());
    if let Some(key) = named("key") {
        return Some(Name::Text(digest(key.as_bytes())));
    }
    let Some(offset) = named("offset") else {
        let first = groups.iter().skip(1).flatten().next()?;
        return Some(Name::Text(digest(first.as_str().as_bytes())));
    };
    let Ok(offset @ 0..) = offset.parse::<i64>() else { return None };
    let partition = named("partition").and_then(|it| it.parse().ok());
    Some(Name::Place { offset, partition, topic: named("topic") })
}
