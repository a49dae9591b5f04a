//! `simctl init`: writes a first scenario, with comments on the values that a user may want to change.

use std::fs::OpenOptions;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use clap::Args;
use computer::exit::USAGE;
use report::shell_word;
use server::paths::typed;

use crate::shared::terminal::Terminal;

/// `simctl init`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl init first.toml         then: simctl check first.toml, simctl run first.toml --seed 42")]
pub struct InitArguments {
    /// The file to write; an existing file is not changed
    #[arg(value_name = "FILE", value_parser = typed())]
    pub file: PathBuf,
}

const FIRST: &str = include_str!("first.toml");

/// The first scenario, named after its file.
fn text(file: &Path) -> String {
    let stem = file.file_stem().unwrap_or_default().to_string_lossy().to_lowercase();
    let plain = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit() || matches!(letter, '-' | '_');
    let name: String = stem.chars().map(|letter| if plain(letter) { letter } else { '-' }).take(80).collect();
    FIRST.replace("NAME", if name.is_empty() { "first" } else { &name })
}

/// Runs the command.
pub fn init(arguments: &InitArguments, terminal: &mut Terminal) -> io::Result<u8> {
    let file = &arguments.file;
    let text = text(file);
    let written =
        OpenOptions::new().write(true).create_new(true).open(file).and_then(|mut to| to.write_all(text.as_bytes()));
    if let Err(error) = written {
        let why = match error.kind() {
            io::ErrorKind::AlreadyExists => "it is there already, and is not written over".to_owned(),
            io::ErrorKind::NotFound => "there is no such folder".to_owned(),
            _ => error.to_string(),
        };
        terminal.error(&format!("error: {}: {why}", file.display()));
        return Ok(USAGE);
    }
    let word = shell_word(&file.display().to_string());
    terminal.print(&format!("written  {word}\nnext     simctl check {word}\n         simctl run {word} --seed 42"))?;
    Ok(0)
}
