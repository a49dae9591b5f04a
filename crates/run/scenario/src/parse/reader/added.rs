//! Reads what is added to a scenario while it runs: a fault, an event to wait for, a program.

use config::directories::Layout;

use crate::derived::node;
use crate::fault::{self, TriggerEvent};
use crate::lint;
use crate::model::Scenario;
use crate::parse::key::context::Context;
use crate::parse::reader::program;
use crate::syntax::diagnostic::{Problems, Source, Spanned, code};
use crate::syntax::document::{self, Entry, Fields, TomlValue};
use crate::syntax::toml_text::{self, quoted};
use crate::syntax::tree;
use crate::syntax::units::show_duration;

/// What was to be added has errors. Its text shows them with their places.
#[derive(Debug, thiserror::Error)]
#[error("{}", problems.render(request, false).trim_end())]
pub struct BadAddition {
    problems: Problems,
    request: Source,
}

impl Scenario {
    /// Appends a fault that begins `at_ns` after the first phase did. `keys` are those of a line of `faults`, without
    /// `at`. After an error nothing has changed.
    pub fn add_fault(&mut self, keys: &str, at_ns: u64) -> Result<(), BadAddition> {
        let keys = keys.trim();
        let text = if keys.starts_with('{') { format!("fault = {keys}") } else { format!("fault = {{ {keys} }}") };
        let before = self.faults.len();
        let added = read(text, |mut entry, cx| {
            if let TomlValue::Table(entries) = &mut entry.node.value {
                if let Some(at) = entries.iter().find(|entry| entry.key == "at") {
                    cx.problems
                        .error(
                            code::UNKNOWN_KEY,
                            at.key_span.clone(),
                            "a fault that is added to a running cluster starts immediately",
                        )
                        .label("remove `at`, or use `on` to wait for an event");
                    return None;
                }
                entries.push(tree::entry("at", TomlValue::Text(show_duration(at_ns))));
            }
            let mut line = fault::read(&entry.node, cx.problems, cx.source)?;
            if line.label == line.action.word() {
                line.label = self.free_label(line.action.word());
            }
            let layouts = self.broker_layouts();
            self.faults.push(line);
            if self.broker_layouts() != layouts {
                let advice = "list several directories in `log.dirs`, or put this fault in the scenario file";
                cx.conflict(entry.node.span.clone(), "the running brokers have only one simulated disk", advice);
                return None;
            }
            lint::last_fault(self, cx.problems, cx.source);
            Some(())
        });
        if added.is_err() {
            self.faults.truncate(before);
        }
        added
    }

    fn broker_layouts(&self) -> Vec<Layout> {
        self.cluster.broker_hosts().iter().map(|host| node::layout(self, host)).collect()
    }

    /// The second `kill` is called `kill-2`.
    fn free_label(&self, word: &str) -> String {
        let mut number = self.faults.iter().filter(|fault| fault.action.word() == word).count();
        loop {
            number += 1;
            let label = if number == 1 { word.to_owned() } else { format!("{word}-{number}") };
            if self.faults.iter().all(|fault| fault.label != label) {
                return label;
            }
        }
    }

    /// Reads an event as `on` takes it. Returns it with the ns that are to pass after it.
    pub fn read_event(&self, text: &str) -> Result<(TriggerEvent, u64), BadAddition> {
        read(format!("event = {}", quoted(text)), |entry, cx| {
            let entries = [entry];
            let mut fields = Fields::new("a wait", 0..0, &entries);
            let Spanned { value: (event, delay), span } = fields.read("event", cx.problems, cx.source, fault::event)?;
            let event = Spanned::new(event, span);
            lint::event(self, &event, cx.problems, cx.source);
            Some((event.value, delay))
        })
    }

    /// Appends a program with one instance. `keys` are those of its table.
    pub fn add_program(&mut self, name: &str, keys: &str) -> Result<(), BadAddition> {
        let before = self.programs.len();
        let added = read(format!("{} = {{ {keys} }}", toml_text::key(name)), |entry, cx| {
            self.programs.push(program::read(&entry, cx)?);
            lint::programs(self, cx.problems, cx.source);
            Some(())
        });
        added.inspect_err(|_| self.programs.truncate(before))
    }
}

/// Reads a document with one key.
fn read<T>(text: String, read: impl FnOnce(Entry, &mut Context<'_>) -> Option<T>) -> Result<T, BadAddition> {
    let source = Source::new("request".to_owned(), text);
    let mut problems = Problems::default();
    let mut entries = document::parse(&source, &mut problems).into_iter();
    let first = entries.next();
    if let Some(second) = entries.next() {
        problems.error(code::SYNTAX, second.key_span, "each request can add only one fault");
    }
    if let Some(entry) = first
        && !problems.has_errors()
        && let Some(value) = read(entry, &mut Context::new(&mut problems, &source))
        && !problems.has_errors()
    {
        return Ok(value);
    }
    problems.sort();
    Err(BadAddition { problems, request: source })
}
