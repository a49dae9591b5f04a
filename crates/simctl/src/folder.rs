//! The folder of a run: `OUT/SCENARIO/SEED`, or `OUT/SCENARIO/SEED-MARK` if options change the run. A repeated run
//! replaces the folder when its own is complete. `OUT/latest` leads to the last run.

use std::io;
use std::path::{Path, PathBuf};

use harness::report::{Cost, RunResult, env_json, files, options_mark};

/// Checks before the run that reports can be written.
#[expect(clippy::disallowed_methods, reason = "the command line writes its own files")]
pub fn prepare(out: &Path, scenario: &str, name: Option<&str>) -> io::Result<()> {
    let parent = out.join(scenario);
    std::fs::create_dir_all(&parent)?;
    // An existing folder will be replaced.
    let known = name.map(|name| parent.join(name)).filter(|folder| folder.exists());
    for folder in [parent].into_iter().chain(known) {
        let probe = folder.join(format!(".probe-{}", std::process::id()));
        std::fs::write(&probe, b"can this be written?\n").and_then(|()| std::fs::remove_file(&probe))?;
    }
    Ok(())
}

/// A name in the scenario's folder. It ends with a mark if options change the run.
pub fn marked(name: &str, sets: &[String], plant: Option<&str>) -> String {
    options_mark(sets, plant).map_or(name.to_owned(), |mark| format!("{name}-{mark}"))
}

/// Writes every file of a run, and returns the folder.
#[expect(clippy::disallowed_methods, reason = "the command line writes its own files")]
pub fn write(
    out: &Path,
    result: &RunResult,
    resolved: &str,
    trace: Option<&[String]>,
    cost: &Cost,
) -> io::Result<PathBuf> {
    let parent = out.join(&result.scenario);
    let name = marked(&result.seed.to_string(), &result.sets, result.plant.as_deref());
    let (folder, new) = (parent.join(&name), parent.join(format!(".{name}-{}", std::process::id())));
    let save = |name: &str, bytes: &[u8]| {
        let path = new.join(name);
        let parent = path.parent().unwrap_or(&new);
        let saved = std::fs::create_dir_all(parent).and_then(|()| std::fs::write(&path, bytes));
        saved.map_err(|error| at(&folder.join(name), &error))
    };
    let all = || {
        for (name, bytes) in files(result, resolved) {
            save(name, &bytes)?;
        }
        save("env.json", &env_json(result, cost, std::env::consts::OS, std::env::consts::ARCH))?;
        if let Some(lines) = trace {
            let mut text = lines.join("\n");
            text.push('\n');
            save("trace.jsonl", text.as_bytes())?;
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
    point(&parent.join(result.seed.to_string()), &name);
    point(&out.join("latest"), &format!("{}/{name}", result.scenario));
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
