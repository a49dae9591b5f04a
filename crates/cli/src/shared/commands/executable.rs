//! Finds out before a run whether a command can be started. A message names only its first word.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use report::shell_word;
use rustix::fs::{Access, access};

/// Checks the first word of a command. `path` replaces `$PATH`.
pub fn check(program: &OsStr, path: Option<&str>) -> Result<(), String> {
    let path = path.map(Into::into).or_else(|| std::env::var_os("PATH")).unwrap_or_default();
    let folders: Vec<PathBuf> = std::env::split_paths(&path).collect();
    let (file, name) = (Path::new(program), program.to_string_lossy());
    let is_path = name.contains('/');
    if if is_path { is_executable(file) } else { folders.iter().any(|folder| is_executable(&folder.join(file))) } {
        return Ok(());
    }
    if !file.exists() && name.contains('=') {
        return Err("the command begins with a variable; write `-- env NAME=VALUE COMMAND`".to_owned());
    }
    if !file.exists() && name.contains(char::is_whitespace) {
        return Err("the command is one word with blanks; leave out its quotes, or write `-- sh -c '...'`".to_owned());
    }
    let shown = shell_word(&name.escape_debug().to_string());
    Err(if file.is_dir() {
        format!("{shown} is a folder, not a program")
    } else if is_executable(file) {
        format!("{shown} is not in $PATH; did you mean `./{shown}`?")
    } else if file.exists() {
        format!("{shown} is not executable; put its interpreter before it, or run `chmod +x {shown}`")
    } else {
        let near = file.parent().filter(|_| is_path).map(Path::to_owned);
        let meant = meant(file, &near.map_or(folders, |near| vec![near]));
        format!("there is no command {shown}{}", meant.map_or(String::new(), |it| format!("; did you mean `{it}`?")))
    })
}

/// Checks the first word of a line for `sh`, if that is a plain one.
pub fn check_line(line: &str, path: Option<&str>) -> Result<(), String> {
    let first = line.split_whitespace().next().ok_or("the command is empty")?;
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
    names.sort();
    let best = scenario::closest(file.file_name()?.to_str()?, &names.iter().map(String::as_str).collect::<Vec<_>>())?;
    Some(file.with_file_name(best).display().to_string())
}
