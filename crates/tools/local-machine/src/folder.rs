//! The folder of a run: `OUT/SCENARIO/SEED`, or `OUT/SCENARIO/SEED-MARK` if options change the run. A repeated run
//! first removes the earlier verdict, and replaces the folder when its own is complete. `OUT/latest` leads to the last
//! run.

use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use report::options_mark;
use user_files::input;

use crate::lock::{self, Lock};
use crate::machine::random_seed;

/// Ends the names of temporary files. The process id alone is not unique among containers that share a folder.
static UNIQUE: LazyLock<String> = LazyLock::new(|| format!("{}-{}", std::process::id(), random_seed()));

const VERDICT_FILES: [&str; 5] = ["result.json", "report.json", "report.html", "summary.txt", "junit.xml"];

/// Checks before the run that reports can be written.
#[expect(clippy::disallowed_methods, reason = "the command line writes its own files")]
pub fn prepare(out: &Path, scenario: &str, name: Option<&str>) -> io::Result<()> {
    let parent = out.join(scenario);
    std::fs::create_dir_all(&parent)?;
    // An existing folder will be replaced.
    let known = name.map(|name| parent.join(name)).filter(|folder| folder.exists());
    for folder in [parent].into_iter().chain(known) {
        let probe = folder.join(format!(".probe-{}", *UNIQUE));
        let written = std::fs::write(&probe, b"can this be written?\n");
        drop(std::fs::remove_file(&probe));
        written?;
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

/// `NAME`, `NAME_2`, `NAME_3` and so on: the folders of simultaneous commands.
fn alternative(name: &str, number: u32) -> String {
    if number == 1 { name.to_owned() } else { format!("{name}_{number}") }
}

/// Makes and reserves the report folder `OUT/NAME`, or an alternative if another command is using that folder.
pub fn claim(out: &Path, name: &str) -> io::Result<PathBuf> {
    std::fs::create_dir_all(out)?;
    let mut number = 1;
    loop {
        let name = alternative(name, number);
        match lock::claim(&out.join(&name)) {
            Ok(()) => {
                remove_verdict(|file| out.join(&name).join(file));
                return prepare(out, &name, None).map(|()| out.join(name));
            }
            Err(error) if error.kind() == io::ErrorKind::ResourceBusy => number += 1,
            Err(error) => return Err(error),
        }
    }
}

/// Removes the files that state the verdict of an earlier command, so that it does not outlast a command that is
/// killed. `path_of` gives the path of each.
pub fn remove_verdict(path_of: impl Fn(&str) -> PathBuf) {
    for name in VERDICT_FILES {
        // Most of them do not exist.
        drop(std::fs::remove_file(path_of(name)));
    }
}

/// The folder that a run will write. It replaces the folder of an earlier run, but not that of a simultaneous one.
pub struct RunFolder {
    out: PathBuf,
    scenario: String,
    name: String,
    /// Whether the folder must get exactly this name, because a parent process refers to it.
    is_name_fixed: bool,
}

impl RunFolder {
    pub fn new(out: &Path, scenario: &str, name: &str, is_name_fixed: bool) -> Self {
        Self { out: out.to_owned(), scenario: scenario.to_owned(), name: name.to_owned(), is_name_fixed }
    }

    /// Must be called before a run begins that may write its folder.
    pub fn remove_earlier_verdict(&self) {
        let folder = self.path(&self.name);
        if !folder.is_symlink() {
            remove_verdict(|name| folder.join(name));
        }
        // In a sweep, the link leads to the last run that has failed.
        if !self.is_name_fixed {
            drop(std::fs::remove_file(self.out.join("latest")));
        }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.out.join(&self.scenario).join(name)
    }

    /// Where the files of the run are until [`Self::write`] completes its folder.
    pub fn unfinished(&self) -> PathBuf {
        self.path(&format!(".{}-{}", self.name, *UNIQUE))
    }

    /// Writes every file of the run, and returns the folder. A link named `seed` leads to it, if that name is free.
    pub fn write(&self, files: &[(String, Vec<u8>)], seed: Option<u64>) -> io::Result<PathBuf> {
        let written =
            self.fill(files).and_then(|()| self.publish(seed).map_err(|error| at(&self.path(&self.name), &error)));
        drop(std::fs::remove_dir_all(self.unfinished()));
        written
    }

    #[expect(clippy::disallowed_methods, reason = "the command line writes its own files")]
    fn fill(&self, files: &[(String, Vec<u8>)]) -> io::Result<()> {
        let unfinished = self.unfinished();
        for (name, bytes) in files {
            let path = unfinished.join(name);
            let parent = path.parent().unwrap_or(&unfinished);
            let saved = std::fs::create_dir_all(parent).and_then(|()| std::fs::write(&path, bytes));
            saved.map_err(|error| at(&self.path(&self.name).join(name), &error))?;
        }
        Ok(())
    }

    /// Gives the complete folder its name.
    fn publish(&self, seed: Option<u64>) -> io::Result<PathBuf> {
        let _lock = Lock::wait(&self.path("runs"))?;
        let unfinished = self.unfinished();
        let mut name = self.name.clone();

        // A result in that place is from a simultaneous command.
        if self.path(&name).is_symlink() || !self.path(&name).join("result.json").exists() {
            replace(&unfinished, &self.path(&name))?;
        } else if !are_equal_runs(&unfinished, &self.path(&name)) {
            // Both results are kept, and one of them gets an alternative name.
            let mut names = (2..).map(|number| alternative(&self.name, number));
            let free = names.find(|name| !self.path(name).exists()).expect("a folder is finite");
            if self.is_name_fixed {
                std::fs::rename(self.path(&name), self.path(&free))?;
            } else {
                name = free;
            }
            std::fs::rename(&unfinished, self.path(&name))?;
        }

        if let Some(seed) = seed {
            point(&self.path(&seed.to_string()), &name);
        }
        point(&self.out.join("latest"), &format!("{}/{name}", self.scenario));
        Ok(self.path(&name))
    }
}

fn replace(new: &Path, old: &Path) -> io::Result<()> {
    match std::fs::remove_dir_all(old) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => std::fs::rename(new, old),
    }
}

/// Whether two run folders have the same result, and the same output of `--trace`.
fn are_equal_runs(one: &Path, other: &Path) -> bool {
    ["result.json", "trace.jsonl"].iter().all(|name| read(&one.join(name)).ok() == read(&other.join(name)).ok())
}

/// Writes a file under another name and then renames it, so that an interruption leaves the old or the new one.
pub fn save(path: &Path, bytes: &[u8]) -> io::Result<()> {
    save_with(path, &|file| file.write_all(bytes))
}

/// Writes the content of a file.
pub type Writing<'a> = &'a dyn Fn(&mut dyn Write) -> io::Result<()>;

/// Like [`save`], for a content that is too large to be kept in memory.
#[expect(clippy::disallowed_types, reason = "the command line writes its own files")]
pub fn save_with(path: &Path, write: Writing<'_>) -> io::Result<()> {
    let beside = path.with_extension(format!("new-{}", *UNIQUE));
    let written = std::fs::File::create(&beside).map(BufWriter::new).and_then(|mut file| {
        write(&mut file)?;
        file.flush()
    });
    written.and_then(|()| std::fs::rename(&beside, path)).map_err(|error| {
        drop(std::fs::remove_file(&beside));
        at(path, &error)
    })
}

/// Like [`save`]. If options have given the file another name than `plain`, a link of that name leads to it.
pub fn save_as(path: &Path, plain: &str, bytes: &[u8]) -> io::Result<()> {
    save_with_as(path, plain, &|file| file.write_all(bytes))
}

/// Like [`save_as`], for a content that is too large to be kept in memory.
pub fn save_with_as(path: &Path, plain: &str, write: Writing<'_>) -> io::Result<()> {
    save_with(path, write)?;
    if let Some(name) = path.file_name().filter(|name| *name != plain) {
        point(&path.with_file_name(plain), &name.to_string_lossy());
    }
    Ok(())
}

/// A file that cannot be read.
#[derive(Debug, thiserror::Error)]
#[error("failed to read {}: {error}", path.display())]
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
