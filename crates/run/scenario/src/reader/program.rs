//! Reads `[program.NAME]`.

use std::collections::BTreeMap;

use regex_lite::Regex;

use crate::diagnostic::{Spanned, Suggest, code};
use crate::document::{Entry, Fields, duration, read_at, table};
use crate::model::program::{Copies, Identity, Life, Pattern, Program, Promise, Says};
use crate::reader::context::{Context, file_name};
use crate::reader::{avro, racks};
use crate::units::ParseError;

const STARTUP: u64 = 30_000_000_000;
const PATIENCE: u64 = 60_000_000_000;

pub(super) fn read(entry: &Entry, cx: &mut Context<'_>) -> Option<Program> {
    let entries = table(&entry.node, &entry.key, cx.problems)?;
    let mut fields = Fields::new(format!("[program.{}]", entry.key), entry.key_span.clone(), entries);
    let name = read_at(&entry.key, entry.key_span.clone(), cx.problems, cx.source, file_name);
    if let Some(command) = entries.iter().find(|entry| entry.key == "command") {
        cx.problems
            .error(code::NOT_TOGETHER, command.key_span.clone(), "a scenario never holds a command")
            .label("give it on the command line: simctl test FILE -- COMMAND");
    }
    fields.hint("clients", "instances");
    fields.hint("replicas", "instances");
    let instances = fields.integer("instances", 1..=64, cx.problems);
    let racks = racks::of_clients(&mut fields, cx);
    let life = life(&mut fields, cx);
    let env = env(&mut fields, cx);
    let group = fields.text("group", cx.problems);
    let folder = fields.word("folder", &[("shared", false), ("own", true)], &[], cx.problems);
    let offsets = fields.word("offsets", &[("kafka", false), ("elsewhere", true)], &[], cx.problems);
    let copies = copies(&mut fields, cx);
    let promises = promises(&mut fields, cx);
    let filters = fields.boolean("filters", cx.problems);
    let says = says(&mut fields, cx);
    let startup = duration(&mut fields, "startup", cx.problems, cx.source);
    let patience = duration(&mut fields, "patience", cx.problems, cx.source);
    let mut of_copies =
        promises.iter().map(|it| &it.span).chain(filters.iter().filter(|it| it.value).map(|it| &it.span));
    if let Some(span) = of_copies.next()
        && !fields.has("copies")
    {
        cx.problems
            .error(code::NOT_TOGETHER, span.clone(), "this is about copies, and the program has none")
            .label("add `copies = { from = \"orders\", to = \"invoices\", match = \"key\" }`");
    }
    let mut promises: Vec<Promise> = promises.into_iter().map(|found| found.value).collect();
    if copies.is_some() && !fields.has("promise") {
        promises.push(Promise::AtLeastOnce);
    }
    fields.finish_except(cx.problems, |key| key == "command");
    Some(Program {
        name: name?,
        instances: instances.and_then(|found| u32::try_from(found.value).ok()).unwrap_or(1),
        racks,
        life,
        env,
        group: group.map(|found| found.value.to_owned()),
        has_own_folder: folder.is_some_and(|found| found.value),
        keeps_offsets_elsewhere: offsets.is_some_and(|found| found.value),
        copies,
        promises,
        filters: filters.is_some_and(|found| found.value),
        says,
        startup: startup.map_or(if life == Life::Service { STARTUP } else { 0 }, |found| found.value),
        patience: patience.map_or(PATIENCE, |found| found.value),
    })
}

fn life(fields: &mut Fields<'_>, cx: &mut Context<'_>) -> Life {
    let mut given = Vec::new();
    for (key, life) in [("once", Life::Once), ("at_start", Life::AtStart), ("at_end", Life::AtEnd)] {
        if let Some(Spanned { value: true, span }) = fields.boolean(key, cx.problems) {
            given.push((Spanned::new(key, span), life));
        }
    }
    if let [(first, _), .., (last, _)] = &given[..] {
        cx.problems
            .error(code::NOT_TOGETHER, first.span.clone(), format!("`{}` runs once anyway", last.value))
            .label(format!("take `{}` out", first.value));
    }
    given.last().map_or(Life::Service, |(_, life)| *life)
}

fn env(fields: &mut Fields<'_>, cx: &mut Context<'_>) -> BTreeMap<String, String> {
    let mut env = BTreeMap::new();
    for Entry { key, key_span, node } in fields.table("env", cx.problems).map_or(&[][..], |(_, entries)| entries) {
        let mut refuse = |title: String, label: &str| {
            cx.problems.error(code::OUT_OF_RANGE, key_span.clone(), title).label(label);
        };
        match node.value.as_property() {
            _ if key.is_empty() || key.contains(['=', '\0']) => {
                refuse(format!("`{key}` is no name of an environment variable"), "like `KAFKA_BROKERS`");
            }
            Some(value) if value == "{password}" => drop(env.insert(key.clone(), value)),
            _ if problem::secret::is_secret(key) => refuse(
                format!("`{key}` may be a secret, and every report has the scenario"),
                "export it in the shell: programs inherit the environment of simctl",
            ),
            Some(value) if !value.contains('\0') => drop(env.insert(key.clone(), value)),
            _ => refuse(format!("`{key}` has no value that an environment can hold"), "text, a number, true or false"),
        }
    }
    env
}

fn copies(fields: &mut Fields<'_>, cx: &mut Context<'_>) -> Option<Copies> {
    let (entry, entries) = fields.table("copies", cx.problems)?;
    let mut fields = Fields::new("`copies`", entry.key_span.clone(), entries);
    let [from, to] = ["from", "to"].map(|key| {
        let topic = fields.text(key, cx.problems);
        fields.require(key, topic, cx.problems).map(|found| Spanned::new(found.value.to_owned(), found.span))
    });
    let by = fields.read("match", cx.problems, cx.source, identity);
    let by = fields.require("match", by, cx.problems);
    let output_by = fields.read("as", cx.problems, cx.source, identity).or(by.clone());
    let avro = avro::read(&mut fields, cx).map(|found| found.value);
    fields.finish(cx.problems);
    Some(Copies { from: from?, to: to?, by: by?.value, output_by: output_by?.value, avro })
}

fn identity(text: &str) -> Result<Identity, ParseError> {
    if let Some(place) = text.strip_prefix("number:")
        && let Ok(place @ 1..) = place.parse()
    {
        return Ok(Identity::Number(place));
    }
    match (text, text.split_once(':')) {
        ("key", _) => Ok(Identity::Key),
        ("value", _) => Ok(Identity::Value),
        (_, Some(("header", name))) if !name.is_empty() => Ok(Identity::Header(name.to_owned())),
        (_, Some(("json", pointer))) if pointer.starts_with('/') => Ok(Identity::Json(pointer.to_owned())),
        _ => Err(ParseError::new(code::OUT_OF_RANGE, 0..text.len(), format!("`{text}` is no part of a record"))
            .label("`key`, `value`, `header:NAME`, `number:1`, or a JSON pointer like `json:/id`")),
    }
}

fn promises(fields: &mut Fields<'_>, cx: &mut Context<'_>) -> Vec<Spanned<Promise>> {
    let mut promises = Vec::new();
    for Spanned { value, span } in fields.texts("promise", cx.problems) {
        if let Some((_, promise)) = Promise::WORDS.iter().find(|(word, _)| *word == value) {
            promises.push(Spanned::new(*promise, span));
        } else {
            let known = Promise::WORDS.iter().map(|(word, _)| *word);
            let title = format!("there is no promise `{value}`");
            cx.problems.error(code::OUT_OF_RANGE, span, title).suggest(&value, "promises", known);
        }
    }
    promises
}

fn says(fields: &mut Fields<'_>, cx: &mut Context<'_>) -> Says {
    let Some((entry, entries)) = fields.table("says", cx.problems) else { return Says::default() };
    let mut fields = Fields::new("`says`", entry.key_span.clone(), entries);
    let [accepted, done] =
        ["accepted", "done"].map(|key| fields.read(key, cx.problems, cx.source, pattern).map(|found| found.value));
    fields.finish(cx.problems);
    Says { accepted, done }
}

fn pattern(text: &str) -> Result<Pattern, ParseError> {
    let error = |title: String| ParseError::new(code::OUT_OF_RANGE, 0..text.len(), title);
    match Regex::new(text) {
        Ok(regex) if regex.captures_len() > 1 => Ok(Pattern(regex)),
        Ok(_) => Err(error("this pattern names no record".to_owned()).label(r"put a group around it: 'sent (\S+)'")),
        Err(why) => Err(error("this is no regular expression".to_owned()).label(why.to_string())),
    }
}
