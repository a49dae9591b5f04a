//! `simctl init`: writes a starter scenario, or a scenario that describes a running cluster. Both have comments on the
//! values that a user may want to change.

use std::fs::OpenOptions;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use real_cluster::describe::{Assumption, Description, Options, Progress, describe};
use report::document::{Block, Document, Priority};
use report::layout::{WIDTH, clip};
use report::{shell_word, words_of, wrap};
use scenario::Work;
use seed_search::sweep::groups::distinct;
use wording::counted;

use crate::arguments::target::On;
use crate::arguments::values::{ValueError, time};
use crate::shared::answers::racks;
use crate::shared::error::CommandError;
use crate::shared::terminal::Terminal;

const HEADING: &str = "Import a running cluster";

/// `simctl init`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl init first.toml         then: simctl check first.toml, simctl run first.toml --seed 42
  simctl init --from kafka:broker1:9092                     observe for a minute; write cluster.toml
  simctl init shop.toml --from kafka:broker1:9092 --topic 'shop.*' --sample-records

--from is read-only: it creates no topic, joins no group and commits nothing.
The exit code is 6 if the cluster cannot be read.")]
pub struct InitArguments {
    /// The file to write; an existing file is never overwritten
    #[arg(value_name = "FILE", required_unless_present = "from")]
    pub file: Option<PathBuf>,
    /// Import this cluster; FILE defaults to cluster.toml
    #[arg(long, value_name = "kafka:HOST:PORT", value_parser = cluster, help_heading = HEADING)]
    pub from: Option<On>,
    /// A client.properties with TLS and SASL settings
    #[arg(long, value_name = "FILE", requires = "from", help_heading = HEADING)]
    pub command_config: Option<PathBuf>,
    /// How long to observe traffic and groups [default: 1m]
    #[arg(long, value_name = "TIME", value_parser = watch, requires = "from", help_heading = HEADING)]
    pub watch: Option<Duration>,
    /// Only these topics and their groups; * is a wildcard
    #[arg(long = "topic", value_name = "PATTERN", requires = "from", help_heading = HEADING)]
    pub topics: Vec<String>,
    /// Only these groups and their topics; * is a wildcard
    #[arg(long = "group", value_name = "PATTERN", requires = "from", help_heading = HEADING)]
    pub groups: Vec<String>,
    /// Fetch records to measure sizes, keys and codecs; none is saved
    #[arg(long, requires = "from", help_heading = HEADING)]
    pub sample_records: bool,
    /// With --from: print every assumed value with its reason
    #[arg(short, long)]
    pub verbose: bool,
}

fn cluster(text: &str) -> Result<On, ValueError> {
    match On::read(text) {
        Ok(on @ On::Kafka(_)) => Ok(on),
        _ => Err(ValueError::Cluster),
    }
}

fn watch(text: &str) -> Result<Duration, ValueError> {
    let length = time(text)?;
    if (Duration::from_secs(1)..=Duration::from_secs(3_600)).contains(&length) {
        Ok(length)
    } else {
        Err(ValueError::Watch)
    }
}

const FIRST: &str = include_str!("first.toml");
const USUAL_FILE: &str = "cluster.toml";
const USUAL_WATCH: Duration = Duration::from_secs(60);

/// A scenario is named after its file.
fn name(file: &Path) -> String {
    let stem = file.file_stem().unwrap_or_default().to_string_lossy().to_lowercase();
    let plain = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit() || matches!(letter, '-' | '_');
    let name: String = stem.chars().map(|letter| if plain(letter) { letter } else { '-' }).take(80).collect();
    if name.is_empty() { "first".to_owned() } else { name }
}

fn create(file: &Path, text: &str) -> io::Result<()> {
    let written = OpenOptions::new().write(true).create_new(true).open(file)?.write_all(text.as_bytes());
    if written.is_err() {
        // A partial file would make the next attempt fail too.
        drop(std::fs::remove_file(file));
    }
    written
}

/// Says why a file cannot be written.
fn refusal(file: &Path, error: &io::Error) -> CommandError {
    let why = match error.kind() {
        io::ErrorKind::AlreadyExists => "the file already exists and was not overwritten".to_owned(),
        io::ErrorKind::NotFound => "the parent folder does not exist".to_owned(),
        _ => error.to_string(),
    };
    CommandError::unwritable(format!("{}: {why}", file.display()), error)
}

/// Runs the command.
pub fn init(arguments: &InitArguments, terminal: &mut Terminal) -> Result<u8, CommandError> {
    let file = arguments.file.as_deref().unwrap_or(Path::new(USUAL_FILE));
    if let Some(from) = &arguments.from {
        return init_from(arguments, from, file, terminal);
    }
    create(file, &FIRST.replace("NAME", &name(file))).map_err(|error| refusal(file, &error))?;
    let word = shell_word(&file.display().to_string());
    terminal.print(&format!("written  {word}\nnext     simctl check {word}\n         simctl run {word} --seed 42"))?;
    Ok(0)
}

fn init_from(arguments: &InitArguments, from: &On, file: &Path, terminal: &mut Terminal) -> Result<u8, CommandError> {
    // Check that the file can be written before the cluster is observed for a minute.
    create(file, "").and_then(|()| std::fs::remove_file(file)).map_err(|error| refusal(file, &error))?;
    let mut options = Options { name: name(file), ..Options::default() };
    if let On::Kafka(bootstrap) = from {
        options.bootstrap.clone_from(bootstrap);
    }
    options.command_config.clone_from(&arguments.command_config);
    options.watch = arguments.watch.unwrap_or(USUAL_WATCH);
    options.topics.clone_from(&arguments.topics);
    options.groups.clone_from(&arguments.groups);
    options.may_sample = arguments.sample_records;

    let is_brief = terminal.is_brief(arguments.verbose);
    let whole_s = options.watch.as_secs();
    let mut has_begun = false;
    let mut show = |progress: Progress| {
        if !has_begun {
            has_begun = true;
            let brokers = counted(progress.brokers, "broker");
            let topics = counted(progress.topics, "topic");
            let groups = if progress.has_offline_coordinators {
                "group coordinators offline".to_owned()
            } else {
                counted(progress.groups, "group")
            };
            let line = format!("watching {from} for {whole_s}s: {brokers}, {topics}, {groups}");
            terminal.error(&if is_brief { clip(&line, WIDTH) } else { line });
        }
        terminal.progress(&format!("         {}s of {whole_s}s", progress.watched.as_secs()));
    };
    let described = runtime::os::run(".", None, async |env| describe(&env, &options, &mut show).await);
    let described = described.map_err(|error| {
        if error.is_of_cluster() { CommandError::Unfit(error.to_string()) } else { CommandError::usage(error) }
    })?;
    create(file, &described.text).map_err(|error| refusal(file, &error))?;

    let file = shell_word(&file.display().to_string());
    terminal.print(&terminal.render(&summarize(&described, &file), arguments.verbose, 0))?;
    Ok(0)
}

/// What was seen, assumed and left out. The screen names only the keys of the assumed values, because the comments in
/// the file have the details.
fn summarize(described: &Description, file: &str) -> Document {
    let keys = distinct(described.assumptions.iter().map(|assumption| assumption.key.clone()));
    let values = counted(described.assumptions.len(), "value");
    let assumed_keys = format!("{values}; review the lines marked `# assumed` in the file: {}", keys.join(", "));
    let scale = report::Scale::of(&described.scenario).sentence();

    let mut document = Document::default();
    document.add(Block::command("written ", file).everywhere());
    document.add_all(items("seen", std::slice::from_ref(&described.summary)));
    document.add_all(Block::list(Priority::Caveat, "important warning", items("warning", &described.warnings)));
    document.add_all(items("scale", scale.as_slice()));
    document.add_all(items("assumed", &[assumed_keys]).map(Block::only_on_screen));
    document.add_all(items("assumed", &assumed(&described.assumptions)).map(Block::only_in_report));
    document.add_list("omission", items("left out", &described.left_out));
    for (index, command) in next_commands(described, file).iter().enumerate() {
        let label = if index == 0 { "next" } else { "" };
        document.add(Block::command(&format!("{label:<8}"), command).everywhere());
    }
    document
}

/// A paragraph for each text. Only the first has the label, so a hanging indent shows where each one begins.
fn items(label: &str, texts: &[String]) -> impl Iterator<Item = Block> {
    texts.iter().enumerate().map(move |(index, text)| {
        let head = format!("{:<9}", if index == 0 { label } else { "" });
        Block::lines(wrap(&head, &words_of(text), " ", WIDTH - 2).join("\n  ")).everywhere()
    })
}

/// Describes the assumed values. Values with the same key and the same reason share a sentence.
fn assumed(assumptions: &[Assumption]) -> Vec<String> {
    let mut sentences = Vec::new();
    for (index, first) in assumptions.iter().enumerate() {
        let is_alike = |other: &&Assumption| other.key == first.key && other.why == first.why;
        if assumptions[..index].iter().any(|other| is_alike(&other)) {
            continue;
        }
        let Assumption { table, key, value, why, .. } = first;
        sentences.push(match assumptions.iter().filter(is_alike).count() {
            1 => format!("{table}.{key} = {value}: {why}"),
            all => format!("{table}.{key} = {value}, and {} more: {why}", all - 1),
        });
    }
    sentences
}

fn next_commands(described: &Description, file: &str) -> Vec<String> {
    let mut commands = vec![format!("simctl run {file} --seed 1"), format!("simctl survive {file}")];
    if let Some(options) = racks::lost_rack(&described.scenario) {
        commands.push(format!("simctl run {file} {options}"));
    }
    if let Some(reader) = &described.reader {
        commands.push(format!("simctl size {file} --load {reader}"));
        if !described.scenario.racks_of_clients().is_empty() {
            commands.push(format!("simctl whatif {file} --own-faults --seeds 3 --set load.{reader}.rack=own"));
        }
    }
    let writer = described.scenario.loads.iter().find(|load| load.name.value == described.writer);
    if let Some(Work::Produce(produce)) = writer.map(|load| &load.work) {
        // The rate is in thousandths of a record a second.
        let twice = scenario::units::show_rate((2 * produce.pace.rate).next_multiple_of(1_000));
        commands
            .push(format!("simctl whatif {file} --own-faults --seeds 3 --set load.{}.rate={twice}", described.writer));
    }
    commands
}
