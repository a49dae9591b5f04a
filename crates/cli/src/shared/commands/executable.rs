//! Finds out before a run whether a command can be started. A message names only its first word.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use collections::StableSort;
use report::shell_word;
use rustix::fs::{Access, access};

/// Why a command cannot be started. `shown` is its first word, quoted for a shell.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error("the command is empty")]
    Empty,
    #[error("the command begins with a variable assignment; write `-- env NAME=VALUE COMMAND`")]
    BeginsWithVariable,
    #[error("the command is a single argument that contains spaces; remove the quotes, or write `-- sh -c '...'`")]
    HasBlanks,
    #[error("{shown} is a folder, not a program")]
    Folder { shown: String },
    #[error("{shown} is not in $PATH; did you mean `./{shown}`?")]
    NotInPath { shown: String },
    #[error("{shown} is not executable; put its interpreter before it, or run `chmod +x {shown}`")]
    NotExecutable { shown: String },
    #[error("command not found: {shown}; did you mean `{meant}`?")]
    Misspelt { shown: String, meant: String },
    #[error("command not found: {shown}")]
    NotFound { shown: String },
}

/// Checks the first word of a command. `path` replaces `$PATH`.
pub fn check(program: &OsStr, path: Option<&str>) -> Result<(), StartError> {
    let path = path.map(Into::into).or_else(|| std::env::var_os("PATH")).unwrap_or_default();
    let folders: Vec<PathBuf> = std::env::split_paths(&path).collect();
    let file = Path::new(program);
    let name = program.to_string_lossy();
    let is_path = name.contains('/');
    let is_found =
        if is_path { is_executable(file) } else { folders.iter().any(|folder| is_executable(&folder.join(file))) };
    if is_found {
        return Ok(());
    }
    if !file.exists() && name.contains('=') {
        return Err(StartError::BeginsWithVariable);
    }
    if !file.exists() && name.contains(char::is_whitespace) {
        return Err(StartError::HasBlanks);
    }
    let shown = shell_word(&name.escape_debug().to_string());
    Err(if file.is_dir() {
        StartError::Folder { shown }
    } else if is_executable(file) {
        StartError::NotInPath { shown }
    } else if file.exists() {
        StartError::NotExecutable { shown }
    } else {
        let near = match file.parent() {
            Some(parent) if is_path => vec![parent.to_owned()],
            _ => folders,
        };
        match meant(file, &near) {
            Some(meant) => StartError::Misspelt { shown, meant },
            None => StartError::NotFound { shown },
        }
    })
}

/// Checks the first word of a line for `sh`, if that is a plain one.
pub fn check_line(line: &str, path: Option<&str>) -> Result<(), StartError> {
    let first = line.split_whitespace().next().ok_or(StartError::Empty)?;
    if shell_word(first) != first || first.contains('=') {
        return Ok(());
    }
    check(first.as_ref(), path).or_else(|why| {
        // It may be a word of the shell itself.
        let mut ask = Command::new("sh");
        ask.args(["-c", r#"command -v "$1""#, "sh", first]).stdout(Stdio::null());
        if !first.contains('/') && ask.status().is_ok_and(|status| status.success()) { Ok(()) } else { Err(why) }
    })
}

fn is_executable(file: &Path) -> bool {
    file.is_file() && access(file, Access::EXEC_OK).is_ok()
}

/// The file with its name replaced by the most similar one in these folders.
fn meant(file: &Path, folders: &[PathBuf]) -> Option<String> {
    let entries = folders.iter().flat_map(std::fs::read_dir).flatten().flatten();
    let mut names: Vec<String> = entries.filter_map(|entry| entry.file_name().into_string().ok()).collect();
    names.stable_sort();
    let best = scenario::closest(file.file_name()?.to_str()?, &names.iter().map(String::as_str).collect::<Vec<_>>())?;
    Some(file.with_file_name(best).display().to_string())
}
