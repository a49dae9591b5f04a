//! Reads the files that a scenario names.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use scenario::deployed::Deployment;
use scenario::{CURRENT_FOLDER, FileError, Files, Problems, Setting, Source, Spanned, code};
use server::properties::placeholders::{Providers, is_of_providers};
use user_files::input;

/// The files beside a scenario, or else in the current folder.
pub struct Beside<'a>(pub &'a Path);

impl Beside<'_> {
    /// A path whose state cannot be read counts as found, so that the user learns of the error.
    fn find(&self, name: &str) -> Option<PathBuf> {
        let candidates = match name.strip_prefix(CURRENT_FOLDER) {
            Some(relative) => vec![std::path::absolute(relative).ok()?],
            None => vec![self.0.with_file_name(name), name.into()],
        };
        let is_missing = |error: io::Error| matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory);
        candidates.into_iter().find(|path| !path.symlink_metadata().is_err_and(is_missing))
    }
}

impl Files for Beside<'_> {
    fn read(&self, name: &str) -> Result<(String, Vec<u8>), FileError> {
        let path = self.find(name).filter(|path| !path.is_dir()).ok_or(FileError::NotFound)?;
        let bytes = input::read(&path, input::SCENARIO_MAX).map_err(|why| FileError::Unreadable(why.to_string()))?;
        Ok((path.display().to_string(), bytes))
    }

    fn locate(&self, name: &str) -> Option<String> {
        Some(std::path::absolute(self.find(name)?).ok()?.display().to_string())
    }

    fn settings(&self, source: &Source, problems: &mut Problems) -> Vec<Setting> {
        let mut found = server::problems::Problems::default();
        let mut properties = server::properties::read(&source.path, &source.text, 0, &mut found);
        let providers = Providers::of(&properties);
        properties.retain(|it| !is_of_providers(&it.name));
        let mut coded = Vec::new();
        for problem in found.list {
            coded.push((code::SYNTAX, problem));
        }
        let mut settings = Vec::new();
        for mut property in properties {
            if let Err(problem) = providers.resolve(&mut property) {
                coded.push((code::UNRESOLVED, *problem));
            }
            let name = Spanned::new(property.name, property.name_at.span.unwrap_or_default());
            let value = Spanned::new(property.value, property.value_at.span.unwrap_or_default());
            settings.push((name, value));
        }
        for (code, problem) in coded {
            let own = problems.whole(code, problem.title);
            own.severity = problem.severity;
            own.place = problem.place;
            own.label = problem.label;
            own.notes = problem.notes;
        }
        settings
    }

    fn deployment(&self, source: &Source, problems: &mut Problems) -> Option<Deployment> {
        deployment::read(source, self, problems)
    }
}
