//! `simctl clean`: removes what interrupted runs have left on real clusters.

use std::io;
use std::path::{Path, PathBuf};

use clap::Args;
use computer::exit::UNFIT;
use real_cluster::clean::{CleanError, finish};
use real_cluster::manifest::{Entries, Manifest};
use server::paths::typed;

use crate::shared::terminal::Terminal;

/// `simctl clean`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl clean                   remove what real runs have left, for example after kill -9
  simctl clean --dry-run         only list it
  simctl clean --out elsewhere   for runs with this --out

It ends their faults, and deletes their topics, groups and local data.
Runs that go on are left alone. The exit code is 6 if something is left.")]
pub struct CleanArguments {
    /// The folder for reports that the runs had
    #[arg(long, value_name = "DIR", default_value = "results/runs", value_parser = typed())]
    pub out: PathBuf,
    /// Print what the manifests list; change nothing
    #[arg(long)]
    pub dry_run: bool,
}

/// Runs the command.
pub fn clean(arguments: &CleanArguments, terminal: &mut Terminal) -> io::Result<u8> {
    let paths = Manifest::all(&arguments.out);
    if paths.is_empty() {
        terminal.print(&format!("nothing to clean: {} has no manifest", arguments.out.display()))?;
    }
    let mut code = 0;
    for path in paths {
        match clean_one(&path, arguments.dry_run) {
            Ok(what) => terminal.print(&format!("{}: {what}", path.display()))?,
            Err(why) => {
                terminal.error(&format!("error: {}: {why}", path.display()));
                code = UNFIT;
            }
        }
    }
    Ok(code)
}

/// Returns what has become of the run of a manifest, in words.
fn clean_one(path: &Path, is_dry_run: bool) -> Result<String, CleanError> {
    match Manifest::open(path)? {
        None => Ok("its run goes on, and is left alone".to_owned()),
        Some(manifest) if is_dry_run => Ok(format!("would {}", plan(&manifest.entries))),
        Some(manifest) => runtime::os::run(".", None, async |env| finish(&env, manifest).await),
    }
}

fn plan(entries: &Entries) -> String {
    let mut steps: Vec<String> = entries.faults.iter().map(|it| format!("end {} of {}", it.word, it.host)).collect();
    steps.extend(entries.topics.keys().map(|name| format!("delete the topic {name} if it exists")));
    steps.extend(entries.bootstrap.first().map(|at| format!("delete the groups {}* at {at}", entries.prefix)));
    steps.extend(entries.scratch.iter().map(|path| format!("remove {}", path.display())));
    steps.join(", ")
}
