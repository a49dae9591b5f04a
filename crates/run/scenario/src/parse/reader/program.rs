//! The keys of `[program.NAME]`.

use std::collections::BTreeMap;

use regex_lite::Regex;

use crate::model::program::{Copies, DeadLetters, External, Guarantee, Identity, Life, Pattern, Program, Says};
use crate::parse::key::context::Context;
use crate::parse::key::declaration::{Place, field};
use crate::parse::key::format::{Format, boolean, custom, duration, integer, list_of, parsed, string, words};
use crate::parse::key::table::{keys, nested};
use crate::parse::reader::avro;
use crate::parse::reader::common::file_name;
use crate::parse::reader::racks::client_racks;
use crate::syntax::diagnostic::{Spanned, Suggest, code};
use crate::syntax::document::{self, Entry, Fields, TomlNode, TomlValue, read_at};
use crate::syntax::toml_text::{self, quoted};
use crate::syntax::tree;
use crate::syntax::units::ParseError;

keys! {
    static PROGRAM: Program = "Programs";

    /// The number of processes. They run as the hosts `app-1`, `app-2`, …
    "instances": integer(1..=64) => field!(instances), default(1), always, hint("clients"), hint("replicas");
    /// The instances are spread over these [racks](docs/guides/zones.md) in turn.
    "racks": client_racks() => field!(racks), unset("none"), hint("zone"), hint("zones");
    /// A test suite: the run ends with it, and its exit code counts. Other programs restart 1 s after they exit.
    "once": boolean() => LIFE, default(false);
    /// A step that runs before the other programs start. If it fails, the run has no verdict.
    "at_start": boolean() => LIFE, default(false);
    /// A check that runs after the other programs have ended. Its exit code counts.
    "at_end": boolean() => LIFE, default(false);
    /// A [server that the other programs use](docs/guides/effects.md#databases). It starts first and stops last.
    "supporting": boolean() => LIFE, default(false);
    /// Additional environment variables. `{bootstrap}`, `{instance}` and `{dir}` stand for the brokers, the instance
    /// number and the run's empty folder, and `{broker}` for a single address. [Effects](docs/guides/effects.md) add
    /// `{run}`, `{port}`, `{port:NAME}` and `{endpoint}`. Export secrets in the shell instead.
    "env": custom("table", |fields, _, cx| Some(env(fields, cx)), show_env) => field!(env);
    /// The program's consumer group, so that random faults can target its coordinator.
    "group": string().optional() => field!(group);
    /// The program's [working folder](docs/guides/programs.md#files-and-databases).
    "folder": words(&[("shared", false), ("own", true)]) => field!(has_own_folder), default("shared");
    /// Whether committed offsets show what the program has processed, or it
    /// [stores its own](docs/reference/program-checks.md#offsets-stored-outside-kafka).
    "offsets": words(&[("kafka", false), ("elsewhere", true)]) => field!(keeps_offsets_elsewhere), default("kafka");
    /// The program writes one record for each record that it reads.
    "copies": nested(&COPIES, read_copies).optional() => field!(copies);
    /// The program writes one record for each [input from outside Kafka](docs/guides/effects.md).
    "inputs": nested(&EXTERNAL, read_external).optional() => field!(inputs);
    /// The program has one [effect outside Kafka](docs/guides/effects.md) for each record that it reads.
    "effects": nested(&EXTERNAL, read_external).optional() => field!(effects);
    /// The topics in which the program stores the [inputs that it gives up](docs/guides/effects.md#dead-letters).
    "dead_letters": nested(&DEAD_LETTERS, |fields, _, cx| DEAD_LETTERS.read_all(DeadLetters::default(), fields, cx))
        .optional() => field!(dead_letters);
    /// Whether the program continues after a [bad record](docs/guides/programs.md#bad-records), or stops on purpose.
    "bad_records": words(&[("continue", false), ("stop", true)]) => field!(stops_at_bad_records), default("continue");
    /// The partitions that the program reads of each input topic, such as `[0, 1]`.
    "partitions": list_of(read_partition, |index| index.to_string()) => field!(partitions), unset("all");
    /// The program only feeds another program, and need not connect to Kafka.
    "driver": boolean() => field!(is_driver), default(false);
    /// Whether a consumer may pass its test cases although none of its effects is checked.
    "progress_only": boolean() => field!(is_progress_enough), default(false);
    /// Whether each run has [its own database](docs/guides/effects.md#parallel-runs), so that runs can be parallel.
    "state": words(&[("shared", false), ("per-run", true)]) => field!(has_state_per_run), default("shared");
    /// The guarantees for each input: `"at-least-once"`, `"exactly-once"` and `"order"`.
    "promise": list_of(read_promise, |promise| quoted(promise.word())) => field!(promises),
        derived("`[\"at-least-once\"]` with `copies`, `inputs` or `effects`"),
        written_if(|program| maps_inputs(program) || !program.promises.is_empty());
    /// Whether the program may drop input records without producing an output.
    "filters": boolean() => field!(filters), default(false), always, written_if(maps_inputs);
    /// Patterns for the lines in which the program reports a record as stored or processed. The program must flush
    /// these lines.
    "says": nested(&SAYS, |fields, _, cx| SAYS.read_all(Says::default(), fields, cx)) => field!(says);
    /// How long the phases wait for each instance's first request. With `once`, they do not wait by default. With
    /// `supporting`, how long the program may take to listen.
    "startup": duration() => field!(startup), default("30s"), always;
    /// How long the program may take to catch up after the faults. With `once`, `at_start` or `at_end`, how long it
    /// may take to exit.
    "patience": duration() => field!(patience), default("60s"), always;
}

keys! {
    static COPIES: Copies = "Copies";

    /// The input topic.
    "from": string().spanned() => field!(from), required;
    /// The output topic, or a list of topics of which any may have the output. After the first topic, `"*"` stands for
    /// every topic that the program writes and does not read.
    "to": topics() => OUTPUT_TOPICS, required;
    /// What input and output have in common: `"key"`, `"value"`, `"header:NAME"`, `"json:/id"`, or `"number:2"` for the
    /// second run of digits in the value. `json:` also reads Avro.
    "match": parsed("text", identity, |it| it.to_string()) => field!(by), required;
    /// The schema of the outputs.
    "avro": avro::schema() => field!(avro);
    /// Where the `match` value is in the output record, if it differs from the input.
    "as": parsed("text", identity, |it| it.to_string()) => field!(output_by), derived("as in `match`"),
        written_if(|copies| copies.output_by != copies.by);
}

keys! {
    static DEAD_LETTERS: DeadLetters = "Dead letters";

    /// The dead letter topic, or a list of them. Do not list a retry topic.
    "topic": topics() => field!(topics), required;
    /// The part of a dead letter that has the `match` value of its input, or the input's whole value.
    "as": parsed("text", identity, |it| it.to_string()).optional() => field!(by),
        derived("as in `match`, else `\"value\"`");
}

keys! {
    static SAYS: Says = "Says";

    /// Matches the lines that report a record as stored.
    "accepted": line_pattern() => field!(accepted);
    /// Matches the lines that report a record as processed.
    "done": line_pattern() => field!(done);
}

keys! {
    static EXTERNAL: External = "Inputs and effects";

    /// The topics that the program writes its `inputs` to, or whose records cause its `effects`.
    "topic": topics() => field!(topics), required;
    /// The part of a record that identifies it, as in `copies`.
    "match": parsed("text", identity, |it| it.to_string()) => field!(by), required;
    /// The name of a command that prints one row per line. Give the command with `--program NAME=COMMAND`.
    "rows": parsed("name", file_name, |name| name).spanned().optional() => field!(rows);
    /// For `inputs`, the path that `simctl` posts to. For `effects`, the path prefix of the calls that count.
    "http": parsed("path", http_path, |path| path).optional() => field!(http);
    /// The JSON that `simctl` posts. `{id}` is a unique number, and `{key}` is one of ten numbers.
    "body": string().optional() => field!(body), derived("`{\"id\": {id}}`");
    /// Where a row or request has the identifier: `"value"` for the whole text, `"json:/id"` or `"number:2"`.
    "as": parsed("text", identity, |it| it.to_string()).optional() => field!(item_by),
        derived("the JSON field of `match`, else `id`, else the whole text");
}

const OUTPUT_TOPICS: Place<Copies, Vec<Spanned<String>>> = Place::Computed(
    |copies| Some([&copies.to].into_iter().chain(&copies.also_to).cloned().collect()),
    |copies, mut topics| {
        copies.to = topics.remove(0);
        copies.also_to = topics;
    },
);

const LIVES: [(&str, Life); 4] =
    [("supporting", Life::Supporting), ("once", Life::Once), ("at_start", Life::AtStart), ("at_end", Life::AtEnd)];

const LIFE: Place<Program, bool> = Place::Named(
    |program, key| Some(LIVES.contains(&(key, program.life))),
    |program, key, is_set| program.life = LIVES.iter().find(|it| is_set && it.0 == key).map_or(program.life, |it| it.1),
);

pub(super) fn read(entry: &Entry, cx: &mut Context<'_>) -> Option<Program> {
    let mut fields = Fields::of(entry, format!("[program.{}]", entry.key), cx.problems)?;
    let name = read_at(&entry.key, entry.key_span.clone(), cx.problems, cx.source, file_name);
    let mut program = Program::default();
    PROGRAM.read(&mut program, &mut fields, cx);
    fields.finish_except(cx.problems, |key| key == "command");

    if let Some(command) = tree::find(std::slice::from_ref(entry), &[&entry.key, "command"]) {
        let advice = "give it on the command line: simctl test FILE -- COMMAND";
        cx.conflict(command.key_span.clone(), "a scenario file cannot contain the program's command", advice);
    }
    let lives = LIVES.iter().filter(|(key, _)| fields.value(key) == Some(&TomlValue::Boolean(true)));
    if let [(first, _), .., (last, _)] = Vec::from_iter(lives)[..] {
        cx.conflict(
            fields.place_of(first)?,
            format!("a program with `{last}` already runs only once"),
            format!("remove `{first}`"),
        );
    }
    if program.filters && !["copies", "inputs", "effects"].iter().any(|key| fields.has(key)) {
        let advice = "add `copies = { from = \"orders\", to = \"invoices\", match = \"key\" }`";
        let title = "this key applies only to a program with `copies`, `inputs` or `effects`";
        cx.conflict(fields.place_of("filters")?, title, advice);
    }
    if let Some(effects) = &program.effects {
        let span = fields.place_of("effects")?;
        if effects.body.is_some() {
            cx.conflict(span, "`body` applies only to `inputs`", "remove `body`");
        } else if effects.rows.is_none() && effects.http.is_none() && program.says.done.is_none() {
            cx.conflict(
                span,
                "`effects` does not say where the effects are",
                "add `rows` or `http`, or set `says.done`",
            );
        }
    }

    if maps_inputs(&program) && !fields.has("promise") {
        program.promises.push(Guarantee::AtLeastOnce);
    }
    if program.life == Life::Supporting && program.instances > 1 {
        let advice = "add a table for each server";
        cx.conflict(fields.place_of("instances")?, "a supporting program has one instance", advice);
    }
    let is_awaited = matches!(program.life, Life::Service | Life::Supporting) && !program.is_driver;
    if !is_awaited && fields.valid("startup").is_none() {
        program.startup = 0;
    }
    Some(Program { name: name?, ..program })
}

fn maps_inputs(program: &Program) -> bool {
    program.copies.is_some() || program.externals().next().is_some()
}

/// Adds the programs that `rows` names and the file does not declare. Each inherits the variables of its service.
pub(super) fn add_listers(programs: &mut Vec<Program>, cx: &mut Context<'_>) {
    for service in programs.clone() {
        for name in service.externals().filter_map(|external| external.rows.clone()) {
            match programs.iter().find(|program| program.name.value == name.value) {
                Some(lister) if lister.life == Life::AtEnd && lister.instances == 1 => {}
                Some(_) => cx.conflict(
                    name.span,
                    "a program that lists rows must have one instance and `at_end = true`",
                    "choose another name",
                ),
                None => {
                    let defaults = PROGRAM.with_defaults(Program::default());
                    programs.push(Program {
                        name,
                        life: Life::AtEnd,
                        startup: 0,
                        env: service.env.clone(),
                        ..defaults
                    });
                }
            }
        }
    }
}

fn read_external(fields: &mut Fields<'_>, _: &Fields<'_>, cx: &mut Context<'_>) -> Option<External> {
    let external = EXTERNAL.read_all(External::default(), fields, cx)?;
    if external.rows.is_some() && external.http.is_some() {
        let advice = "remove one of them; `{endpoint}` in `env` also works without `http`";
        cx.conflict(fields.place_of("http")?, "`rows` and `http` exclude each other", advice);
    }
    if matches!(external.item_by, Some(Identity::Key | Identity::Header(_))) {
        cx.conflict(fields.place_of("as")?, "only a record has this part", "use `value`, `json:/id` or `number:1`");
    }
    if external.body.as_ref().is_some_and(|body| !fields.has("http") || !body.contains("{id}")) {
        let advice = "for example: http = \"/orders\", body = '{\"id\": {id}}'";
        cx.conflict(fields.place_of("body")?, "`body` needs `http`, and must contain `{id}`", advice);
    }
    Some(external)
}

/// One topic, or a list that is not empty.
fn topics() -> Format<Vec<Spanned<String>>> {
    custom(
        "text or list",
        |fields, key, cx| {
            let names = fields.one_or_more(key, cx.problems);
            let topics = Vec::from_iter(names.into_iter().map(|name| Spanned::new(name.value.to_owned(), name.span)));
            (!topics.is_empty()).then_some(topics)
        },
        |topics: Vec<Spanned<String>>| match &topics[..] {
            [only] => quoted(&only.value),
            _ => toml_text::list(topics.iter().map(|topic| quoted(&topic.value))),
        },
    )
}

fn http_path(text: &str) -> Result<String, ParseError> {
    if text.starts_with('/') && text.chars().all(|it| it.is_ascii_graphic()) {
        return Ok(text.to_owned());
    }
    Err(ParseError::new(code::OUT_OF_RANGE, 0..text.len(), format!("`{text}` is not the path of a URL"))
        .label("for example `/orders`; the host is always 127.0.0.1"))
}

fn env(fields: &mut Fields<'_>, cx: &mut Context<'_>) -> BTreeMap<String, String> {
    let mut env = BTreeMap::new();
    for Entry { key, key_span, node } in fields.entries("env", cx.problems) {
        let mut refuse = |title: String, label: &str| {
            cx.problems.error(code::OUT_OF_RANGE, key_span.clone(), title).label(label);
        };
        match node.value.as_property() {
            _ if key.is_empty() || key.contains(['=', '\0']) => {
                refuse(format!("`{key}` is not a valid environment variable name"), "for example `KAFKA_BROKERS`");
            }
            Some(value) if value == "{password}" => drop(env.insert(key.clone(), value)),
            _ if problem::secret::is_secret(key) => refuse(
                format!("`{key}` looks like a secret, and the scenario is copied into every report"),
                "export it in the shell: programs inherit the environment of simctl",
            ),
            Some(value) if !value.contains('\0') => drop(env.insert(key.clone(), value)),
            _ => refuse(
                format!("the value of `{key}` is not valid for an environment variable"),
                "expected a string, a number or a boolean",
            ),
        }
    }
    env
}

fn show_env(env: BTreeMap<String, String>) -> String {
    let variables = env.iter().map(|(name, value)| format!("{} = {}", toml_text::key(name), quoted(value)));
    toml_text::table(&Vec::from_iter(variables))
}

fn read_copies(fields: &mut Fields<'_>, _: &Fields<'_>, cx: &mut Context<'_>) -> Option<Copies> {
    let copies = COPIES.read_all(Copies::default(), fields, cx)?;
    Some(if fields.valid("as").is_some() { copies } else { Copies { output_by: copies.by.clone(), ..copies } })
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
        _ => Err(ParseError::new(
            code::OUT_OF_RANGE,
            0..text.len(),
            format!("`{text}` does not select a part of a record"),
        )
        .label("`key`, `value`, `header:NAME`, `number:1`, or a JSON pointer like `json:/id`")),
    }
}

fn read_promise(node: &TomlNode, key: &str, cx: &mut Context<'_>) -> Option<Guarantee> {
    let Spanned { value, span } = document::text(node, key, cx.problems)?;
    let known = Guarantee::WORDS.iter().find(|(word, _)| *word == value);
    if known.is_none() {
        let problem = cx.problems.error(code::OUT_OF_RANGE, span, format!("unknown guarantee `{value}`"));
        problem.suggest(value, "promises", Guarantee::WORDS.iter().map(|(word, _)| *word));
    }
    known.map(|(_, guarantee)| *guarantee)
}

fn read_partition(node: &TomlNode, _: &str, cx: &mut Context<'_>) -> Option<i32> {
    if let TomlValue::Integer(index @ 0..) = node.value
        && let Ok(index) = i32::try_from(index)
    {
        return Some(index);
    }
    cx.problems.error(code::OUT_OF_RANGE, node.span.clone(), "this is not a partition number").label("for example `0`");
    None
}

fn line_pattern() -> Format<Option<Pattern>> {
    parsed("regular expression", pattern, |pattern| pattern.regex().as_str().to_owned()).optional()
}

fn pattern(text: &str) -> Result<Pattern, ParseError> {
    let error = |title: String| ParseError::new(code::OUT_OF_RANGE, 0..text.len(), title);
    match Regex::new(text) {
        Ok(regex) if regex.captures_len() > 1 => Ok(Pattern(regex)),
        Ok(_) => Err(error("this pattern has no capture group for the record id".to_owned())
            .label(r"put parentheses around the id: 'sent (\S+)'")),
        Err(why) => Err(error("this is not a valid regular expression".to_owned()).label(why.to_string())),
    }
}
