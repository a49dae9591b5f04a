//! Checks before a run whether a command can be started. Errors show only the first word, because the arguments may
//! hold secrets.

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
    HasSpaces,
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
        return Err(StartError::HasSpaces);
    }
    let shown = shell_word(&name.escape_debug().to_string());
    if file.is_dir() {
        return Err(StartError::Folder { shown });
    }
    if file.exists() {
        return Err(if is_executable(file) {
            StartError::NotInPath { shown }
        } else {
            StartError::NotExecutable { shown }
        });
    }
    let folders = match file.parent() {
        Some(parent) if is_path => vec![parent.to_owned()],
        _ => folders,
    };
    match find_similar(file, &folders) {
        Some(meant) => Err(StartError::Misspelt { shown, meant }),
        None => Err(StartError::NotFound { shown }),
    }
}

/// Checks the first word of a shell command line, unless that word has shell syntax.
pub(crate) fn check_line(line: &str, path: Option<&str>) -> Result<(), StartError> {
    let first = line.split_whitespace().next().ok_or(StartError::Empty)?;
    if shell_word(first) != first || first.contains('=') {
        return Ok(());
    }
    check(first.as_ref(), path).or_else(|why| {
        // The word may be a shell builtin or keyword, which is not in `$PATH`.
        let mut lookup = Command::new("sh");
        lookup.args(["-c", r#"command -v "$1""#, "sh", first]).stdout(Stdio::null());
        if !first.contains('/') && lookup.status().is_ok_and(|status| status.success()) { Ok(()) } else { Err(why) }
    })
}

fn is_executable(file: &Path) -> bool {
    file.is_file() && access(file, Access::EXEC_OK).is_ok()
}

/// The path of `file`, with its name replaced by the most similar name in these folders.
fn find_similar(file: &Path, folders: &[PathBuf]) -> Option<String> {
    let entries = folders.iter().flat_map(std::fs::read_dir).flatten().flatten();
    let mut names: Vec<String> = entries.filter_map(|entry| entry.file_name().into_string().ok()).collect();
    names.stable_sort();
    let best = scenario::closest(file.file_name()?.to_str()?, &names.iter().map(String::as_str).collect::<Vec<_>>())?;
    Some(file.with_file_name(best).display().to_string())
}
