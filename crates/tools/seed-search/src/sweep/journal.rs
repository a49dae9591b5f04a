//! The journal of a part, `sweep.jsonl`: a line that describes the sweep, and then a line for each run.
//!
//! It grows as runs end, so a sweep that was killed can be resumed or merged.

use std::io::{self, BufRead, BufReader, Write};
use std::path::{Path, PathBuf};

use local_machine::folder::ReadError;
use serde::{Deserialize, Serialize};
use user_files::input;

use super::part::{Head, Part, SCHEMA_VERSION, probe_names};
use super::record::Record;

/// Why a journal cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum JournalError {
    /// The file cannot be read. `why` names it.
    #[error(transparent)]
    Unreadable(#[from] ReadError),
    #[error("{}:1: cannot parse this file as sweep results: {cause}", file.display())]
    NoJournal { file: PathBuf, cause: serde_json::Error },
    #[error("{}:1: another version of simctl wrote these sweep results", file.display())]
    OtherVersion { file: PathBuf },
    #[error("{}:{line}:{column}: this line is damaged; delete it, and --resume runs its seed again", file.display())]
    Damaged { file: PathBuf, line: usize, column: usize },
}

/// A line of a journal.
pub(super) fn json_line(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("plain data") + "\n"
}

/// Writes the journal of a part.
pub(super) fn write(part: &Part, out: &mut dyn Write) -> io::Result<()> {
    out.write_all(json_line(&part.head).as_bytes())?;
    part.records.iter().try_for_each(|record| out.write_all(json_line(record).as_bytes()))
}

/// Reads a journal.
pub fn read(file: &Path) -> Result<Part, JournalError> {
    let opened = input::open(file, input::JOURNAL_MAX).map_err(|error| ReadError { path: file.to_owned(), error })?;
    parse(file, BufReader::new(opened))
}

/// A last line that is cut short was being written when the sweep was killed, and is left out.
fn parse(file: &Path, mut input: impl BufRead) -> Result<Part, JournalError> {
    let mut read_line = || {
        let mut line = Vec::new();
        input.read_until(b'\n', &mut line).map_err(|error| ReadError { path: file.to_owned(), error })?;
        Ok::<_, ReadError>(line)
    };
    let mut head = parse_head(file, String::from_utf8_lossy(&read_line()?).trim_start_matches('\u{feff}'))?;
    // Another build may have other branches. For each of the journal's, this has its index in this build.
    let stored_probes = std::mem::replace(&mut head.probes, probe_names());
    let own_indexes: Vec<Option<usize>> =
        stored_probes.iter().map(|name| head.probes.iter().position(|own| own == name)).collect();
    let mut records = Vec::new();
    for number in 2.. {
        let text = read_line()?;
        if text.is_empty() {
            break;
        }
        if text.trim_ascii().is_empty() {
            continue;
        }
        let damaged = |column| JournalError::Damaged { file: file.to_owned(), line: number, column };
        let mut record: Record = match serde_json::from_slice(&text) {
            Ok(record) => record,
            Err(_) if !text.ends_with(b"\n") => break,
            Err(error) => return Err(damaged(error.column())),
        };
        if let Some(line) = &mut record.line {
            if line.reached.iter().any(|index| *index >= own_indexes.len()) {
                return Err(damaged(1));
            }
            line.reached = line.reached.iter().filter_map(|index| own_indexes[*index]).collect();
        }
        records.push(record);
    }
    Ok(Part { head, records })
}

fn parse_head(file: &Path, text: &str) -> Result<Head, JournalError> {
    #[derive(Deserialize)]
    struct Version {
        schema_version: u32,
    }
    // The version is read first, because another one may have other keys.
    if serde_json::from_str::<Version>(text).is_ok_and(|head| head.schema_version != SCHEMA_VERSION) {
        return Err(JournalError::OtherVersion { file: file.to_owned() });
    }
    let head: Head =
        serde_json::from_str(text).map_err(|cause| JournalError::NoJournal { file: file.to_owned(), cause })?;
    let is_name = head.scenario.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_".contains(letter));
    if !is_name {
        return Err(JournalError::OtherVersion { file: file.to_owned() });
    }
    Ok(head)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run_summary::RunSummary;
    use crate::sweep::part::HardwareProfile;
    use crate::sweep::part::tests::part;

    fn parsed(text: &str) -> Result<Part, JournalError> {
        parse(Path::new("file"), text.as_bytes())
    }

    fn text(part: &Part) -> String {
        let mut bytes = Vec::new();
        write(part, &mut bytes).unwrap();
        String::from_utf8(bytes).unwrap()
    }

    /// The journal of a build with two branches, whose second run has reached these.
    fn journal(reached: Vec<usize>) -> String {
        let mut part = part(vec![None, Some(RunSummary { reached, ..RunSummary::default() })]);
        part.head.probes = vec!["of_another_build".to_owned(), probe::PROBES[5].name.to_owned()];
        text(&part)
    }

    #[test]
    fn a_journal_that_is_cut_keeps_its_whole_lines_and_a_damaged_one_names_the_line() {
        let text = journal(vec![0, 1]);
        assert_eq!(parsed(&text).unwrap().records[1].line.as_ref().unwrap().reached, [5]);
        for at in 0..text.len() {
            let whole = text[..=at].matches('\n').count();
            assert_eq!(parsed(&text[..at]).ok().map(|part| part.records.len()), whole.checked_sub(1));
            let error = parsed(&[&text[..at], "\0", &text[at..]].concat()).unwrap_err().to_string();
            assert!(error.starts_with(&format!("file:{}:", text[..at].matches('\n').count() + 1)), "{error}");
        }
    }

    #[test]
    fn a_branch_that_the_head_does_not_name_is_damage() {
        assert!(matches!(parsed(&journal(vec![0, 2])), Err(JournalError::Damaged { line: 3, .. })));
    }

    #[test]
    fn a_later_version_is_recognized_whatever_its_other_keys_are() {
        assert!(matches!(parsed("{\"schema_version\":2}\n"), Err(JournalError::OtherVersion { .. })));
        assert!(matches!(parsed("{\"schema_version\":1}\n"), Err(JournalError::NoJournal { .. })));
    }

    #[test]
    fn the_hardware_is_stored_as_a_list() {
        let mut part = part(Vec::new());
        part.head.hardware = Some(HardwareProfile { name: "nvme".to_owned(), trust: "measured".to_owned() });
        let text = text(&part);
        assert!(text.contains(r#""hardware":["nvme","measured"]"#), "{text}");
        assert_eq!(parsed(&text).unwrap().head.hardware_name(), "nvme");
    }
}
