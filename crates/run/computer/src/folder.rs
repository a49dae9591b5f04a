//! The folder of a run: `OUT/SCENARIO/SEED`, or `OUT/SCENARIO/SEED-MARK` if options change the run. A repeated run
//! replaces the folder when its own is complete. `OUT/latest` leads to the last run.

use std::io;
use std::path::{Path, PathBuf};

use report::{RunResult, options_mark};
use server::input;

/// Checks before the run that reports can be written.
#[expect(clippy::disallowed_methods, reason = "the command line writes its own files")]
pub fn prepare(out: &Path, scenario: &str, name: Option<&str>) -> io::Result<()> {
    let parent = out.join(scenario);
    std::fs::create_dir_all(&parent)?;
    // An existing folder will be replaced.
    let known = name.map(|name| parent.join(name)).filter(|folder| folder.exists());
    for folder in [parent].into_iter().chain(known) {
        let probe = folder.join(format!(".probe-{}", std::process::id()));
        std::fs::write(&probe, b"can this be written?\n")?;
        // A shard on another machine may have the same process id, and may have removed the file.
        drop(std::fs::remove_file(&probe));
    }
    Ok(())
}

/// A name in the scenario's folder. It ends with a mark if options change the run.
pub fn marked(name: &str, sets: &[String], plant: Option<&str>) -> String {
    options_mark(sets, plant).map_or(name.to_owned(), |mark| format!("{name}-{mark}"))
}

/// The name of a run's folder. `turn` counts the runs of a seed, if there are several.
pub fn run_name(seed: u64, turn: Option<u32>, sets: &[String], plant: Option<&str>) -> String {
    marked(&turn.map_or(seed.to_string(), |turn| format!("{seed}.{turn}")), sets, plant)
}

/// Where the files of a run are until [`write()`] completes its folder.
pub fn unfinished(out: &Path, scenario: &str, name: &str) -> PathBuf {
    out.join(scenario).join(format!(".{name}-{}", std::process::id()))
}

/// Writes every file of a run, and returns the folder.
pub fn write(
    out: &Path,
    result: &RunResult,
    turn: Option<u32>,
    files: &[(impl AsRef<str>, Vec<u8>)],
) -> io::Result<PathBuf> {
    let parent = out.join(&result.scenario);
    let name = run_name(result.seed, turn, &result.sets, result.plant.as_deref());
    let folder = write_as(out, &result.scenario, &name, files)?;
    point(&parent.join(result.seed.to_string()), &name);
    Ok(folder)
}

/// Writes a folder of this name in that of a scenario.
#[expect(clippy::disallowed_methods, reason = "the command line writes its own files")]
pub fn write_as(out: &Path, scenario: &str, name: &str, files: &[(impl AsRef<str>, Vec<u8>)]) -> io::Result<PathBuf> {
    let folder = out.join(scenario).join(name);
    let new = unfinished(out, scenario, name);
    let save = |name: &str, bytes: &[u8]| {
        let path = new.join(name);
        let parent = path.parent().unwrap_or(&new);
        let saved = std::fs::create_dir_all(parent).and_then(|()| std::fs::write(&path, bytes));
        saved.map_err(|error| at(&folder.join(name), &error))
    };
    let all = || {
        for (name, bytes) in files {
            save(name.as_ref(), bytes)?;
        }
        // A complete folder replaces the old one.
        match std::fs::remove_dir_all(&folder) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(at(&folder, &error)),
            _ => {}
        }
        std::fs::rename(&new, &folder).map_err(|error| at(&folder, &error))
    };
    if let Err(error) = all() {
        drop(std::fs::remove_dir_all(&new));
        return Err(error);
    }
    point(&out.join("latest"), &format!("{scenario}/{name}"));
    Ok(folder)
}

/// Writes a file under another name and then renames it, so that an interruption leaves the old or the new one.
#[expect(clippy::disallowed_methods, reason = "the command line writes its own files")]
pub fn save(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let beside = path.with_extension(format!("new-{}", std::process::id()));
    std::fs::write(&beside, bytes).and_then(|()| std::fs::rename(&beside, path)).map_err(|error| {
        drop(std::fs::remove_file(&beside));
        at(path, &error)
    })
}

/// Like [`save`]. If options have given the file another name than `plain`, a link of that name leads to it.
pub fn save_as(path: &Path, plain: &str, bytes: &[u8]) -> io::Result<()> {
    save(path, bytes)?;
    if let Some(name) = path.file_name().filter(|name| *name != plain) {
        point(&path.with_file_name(plain), &name.to_string_lossy());
    }
    Ok(())
}

/// A file that cannot be read.
#[derive(Debug, thiserror::Error)]
#[error("failed to read {}: {error}", path.display())]
#[non_exhaustive]
pub struct ReadError {
    pub path: PathBuf,
    pub error: io::Error,
}

/// Reads a file of a report.
pub fn read(path: &Path) -> Result<String, ReadError> {
    read_at_most(path, input::REPORT_MAX)
}

/// Like [`read`], with another size limit.
pub fn read_at_most(path: &Path, limit: u64) -> Result<String, ReadError> {
    let bytes = input::read(path, limit).map_err(|error| ReadError { path: path.to_owned(), error })?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// Copies the folder of a run, if there is one and `to` is another. Links are not followed.
pub fn copy(from: &Path, to: &Path) -> io::Result<()> {
    if !from.is_dir() || from.is_symlink() || from.canonicalize().ok() == to.canonicalize().ok() {
        return Ok(());
    }
    // Like a repeated run, the copy replaces an older folder.
    drop(std::fs::remove_dir_all(to));
    std::fs::create_dir_all(to).map_err(|error| at(to, &error))?;
    for entry in std::fs::read_dir(from)? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        if entry.file_type()?.is_file() {
            std::fs::copy(entry.path(), &target).map_err(|error| at(&target, &error))?;
        } else {
            copy(&entry.path(), &target)?;
        }
    }
    Ok(())
}

/// The error of a write, with its path.
pub fn at(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("failed to write {}: {error}", path.display()))
}

/// Makes the link `link` to `target` in the same folder, unless `link` is something else than a link. On systems
/// without links there is none.
pub fn point(link: &Path, target: &str) {
    match link.symlink_metadata() {
        Ok(known) if known.is_symlink() => drop(std::fs::remove_file(link)),
        Ok(_) => return,
        Err(_) => {}
    }
    #[cfg(unix)]
    drop(std::os::unix::fs::symlink(target, link));
}
