//! `simctl clean`: removes what interrupted runs have left on real clusters.

use std::path::{Path, PathBuf};

use clap::Args;
use local_machine::exit::UNFIT;
use real_cluster::clean::{CleanError, finish};
use real_cluster::manifest::{Entries, Manifest};
use report::document::{Block, Document};
use wording::counted;

use crate::shared::error::CommandError;
use crate::shared::terminal::Terminal;

/// `simctl clean`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl clean                   remove what real runs left behind, for example after kill -9
  simctl clean --dry-run         only list it
  simctl clean --out elsewhere   for runs with this --out

This heals the faults of those runs, and deletes their topics, groups and local data.
Active runs are skipped. The exit code is 6 if something could not be removed.")]
pub struct CleanArguments {
    /// The report folder that the runs used
    #[arg(long, value_name = "DIR", default_value = "results/runs")]
    pub out: PathBuf,
    /// Print what would be cleaned up; change nothing
    #[arg(long)]
    pub dry_run: bool,
    /// Print every run and every step in full
    #[arg(short, long)]
    pub verbose: bool,
}

/// Runs the command.
pub fn clean(arguments: &CleanArguments, terminal: &mut Terminal) -> Result<u8, CommandError> {
    let paths = Manifest::all(&arguments.out);
    if paths.is_empty() {
        terminal
            .print(&format!("nothing to clean: no unfinished real runs are recorded in {}", arguments.out.display()))?;
        return Ok(0);
    }

    let is_brief = terminal.is_brief(arguments.verbose);
    let mut cleaned = 0;
    let mut outcomes = Vec::new();
    let mut errors = Vec::new();
    for (index, path) in paths.iter().enumerate() {
        terminal.progress(&format!("run {} of {}", index + 1, paths.len()));
        let name = if is_brief { path.strip_prefix(&arguments.out).unwrap_or(path) } else { path }.display();
        match clean_one(path, arguments.dry_run) {
            Ok(steps) => {
                cleaned += usize::from(steps.is_some());
                let line =
                    format!("{name}: {}", steps.as_deref().unwrap_or("skipped, because the run is still active"));
                if !is_brief {
                    terminal.print(&line)?;
                }
                outcomes.push(line);
            }
            Err(why) => {
                if !is_brief {
                    terminal.error(&format!("error: {name}: {why}"));
                }
                errors.push(format!("{name}: {why}"));
            }
        }
    }

    if is_brief {
        let verb = if arguments.dry_run { "would clean up" } else { "cleaned up" };
        terminal.print(&format!("{verb} {cleaned} of {}", counted(paths.len(), "run")))?;
        if !errors.is_empty() {
            terminal.error(&render_list("error: ", "error", &errors, terminal));
        }
        if !outcomes.is_empty() {
            terminal.print(&render_list("  ", "run", &outcomes, terminal))?;
        }
    }
    Ok(if errors.is_empty() { 0 } else { UNFIT })
}

/// As many paragraphs as fit on the screen.
fn render_list(head: &str, noun: &'static str, texts: &[String], terminal: &Terminal) -> String {
    let mut document = Document::default();
    document.add_list(noun, texts.iter().map(|text| Block::paragraph(head, text)));
    terminal.render(&document, false, 0)
}

/// Cleans up after the run of a manifest, and describes the steps. `None` if the run is still active.
fn clean_one(path: &Path, is_dry_run: bool) -> Result<Option<String>, CleanError> {
    let Some(manifest) = Manifest::open(path)? else { return Ok(None) };
    if is_dry_run {
        return Ok(Some(format!("would {}", plan(&manifest.entries))));
    }
    runtime::os::run(".", None, async |env| finish(&env, manifest).await).map(Some)
}

/// Describes the steps that a clean-up would take.
fn plan(entries: &Entries) -> String {
    let mut steps: Vec<String> =
        entries.faults.iter().map(|it| format!("heal the {} fault on {}", it.word, it.host)).collect();
    steps.extend(entries.topics.keys().map(|name| format!("delete the topic {name} if it exists")));
    steps.extend(entries.bootstrap.first().map(|at| format!("delete the groups {}* at {at}", entries.prefix)));
    steps.extend(entries.scratch.iter().map(|path| format!("remove {}", path.display())));
    steps.join(", ")
}
