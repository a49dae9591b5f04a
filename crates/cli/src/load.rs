//! Loads scenarios from files, or from the program if there is no such file.

use std::io::ErrorKind;
use std::path::Path;

use harness::scenario::{self, Files, Problems, Reading, Rejection, Scenario, Setting, Source, Spanned, code};
use server::properties::placeholders::{Providers, is_of_providers};

use crate::estimate::within_limits;
use crate::shipped;

/// The scenario of a text that this program has made, if it has no errors.
pub fn valid(text: &str) -> Option<Scenario> {
    scenario::read("plan.toml", text.as_bytes(), &[]).ok().map(|reading| reading.scenario)
}

/// Reads a scenario from a file or from the program.
#[expect(clippy::disallowed_methods, reason = "the command line reads its own files")]
pub fn load(path: &Path, sets: &[String]) -> Result<Reading, Box<Rejection>> {
    let file = shipped::file(path);
    let path = file.as_deref().unwrap_or(path);
    let name = path.display().to_string();
    if file.is_none()
        && let Some((name, text)) = shipped::find(path)
    {
        return of_text(name, text, sets);
    }
    if path.is_dir() {
        let inside = format!("give its files: {}", path.join("*.toml").display());
        return Err(Rejection::unreadable(&name, "this is a folder, not a scenario", Some(inside)));
    }
    let bytes = std::fs::read(path).map_err(|error| match error.kind() {
        ErrorKind::NotFound => {
            let known: Vec<&str> = shipped::names().collect();
            let best = path.file_stem().and_then(|stem| scenario::closest(stem.to_str()?, &known));
            let meant = best.map_or(String::new(), |best| format!("did you mean `{best}`? "));
            Rejection::unreadable(
                &name,
                "there is no such file",
                Some(format!("{meant}`simctl list` shows what there is")),
            )
        }
        _ => Rejection::unreadable(&name, format!("failed to read it: {error}"), None),
    })?;
    scenario::read_with(&name, &bytes, sets, Some(&Beside(path))).and_then(within_limits)
}

/// Reads a scenario that is in no file.
pub fn of_text(name: &str, text: &str, sets: &[String]) -> Result<Reading, Box<Rejection>> {
    scenario::read_with(name, text.as_bytes(), sets, Some(&Beside(Path::new("")))).and_then(within_limits)
}

/// Reads a scenario of the project. A unit test has no shipped ones.
#[cfg(test)]
pub fn of_project(name: &str) -> Scenario {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios").join(name);
    load(&file, &[]).expect("a good scenario").scenario
}

/// The largest file that a scenario may name.
const BYTES_MAX: u64 = 64 << 20;

/// The files beside a scenario, or else in the current folder.
struct Beside<'a>(&'a Path);

impl Files for Beside<'_> {
    #[expect(clippy::disallowed_methods, reason = "the command line reads its own files")]
    fn read(&self, name: &str) -> Result<(String, Vec<u8>), String> {
        let found = [self.0.with_file_name(name), name.into()].into_iter().find(|path| path.is_file());
        let path = found.ok_or("there is no such file beside the scenario or in the current folder")?;
        if path.metadata().is_ok_and(|known| known.len() > BYTES_MAX) {
            return Err("it is larger than 64 MiB".to_owned());
        }
        Ok((path.display().to_string(), std::fs::read(&path).map_err(|error| error.to_string())?))
    }

    fn settings(&self, source: &Source, problems: &mut Problems) -> Vec<Setting> {
        let mut found = server::problems::Problems::default();
        let mut properties = server::properties::read(&source.path, &source.text, 0, &mut found);
        let providers = Providers::of(&properties);
        properties.retain(|it| !is_of_providers(&it.name));
        let unresolved = properties.iter_mut().filter_map(|it| Some((code::UNRESOLVED, *providers.resolve(it).err()?)));
        for (code, it) in found.list.into_iter().map(|it| (code::SYNTAX, it)).chain(unresolved) {
            let own = problems.whole(code, it.title);
            own.severity = it.severity;
            own.place = it.place;
            own.label = it.label;
            own.notes = it.notes;
        }
        properties
            .into_iter()
            .map(|it| {
                (
                    Spanned::new(it.name, it.name_at.span.unwrap_or_default()),
                    Spanned::new(it.value, it.value_at.span.unwrap_or_default()),
                )
            })
            .collect()
    }
}
