//! The files of one scenario of a sweep. The journal and `sweep.csv` get a line as each run ends. When the sweep has
//! ended they are sorted, and the other files are written too ([`export`]).

use std::io::{self, Write};
use std::path::Path;

use local_machine::folder;

use super::export::{self, About};
use super::groups::Group;
use super::journal::{self, json_line};
use super::part::Part;
use super::record::{Record, title};
use super::row::Columns;
use crate::nightly::past_sweeps::NightlySweep;

/// Appends the runs of a sweep to its files as they end.
pub struct Appender {
    journal: Box<dyn Write>,
    table: Box<dyn Write>,
    /// Those of the head that was written. The columns of further loads and SLOs come when the sweep ends.
    columns: Columns,
}

impl Appender {
    /// Writes the files with the runs that the part has already, so that a sweep that is killed leaves none that
    /// shows the verdict of an earlier one.
    pub fn begin(out: &Path, part: &Part) -> io::Result<Self> {
        finish(out, part, &[], &[], None)?;
        let open = |plain: &str| -> io::Result<Box<dyn Write>> {
            Ok(Box::new(std::fs::OpenOptions::new().append(true).open(part.path(out, plain))?))
        };
        Ok(Self { journal: open("sweep.jsonl")?, table: open("sweep.csv")?, columns: Columns::of(&part.records) })
    }

    /// Adds a run. After an error no run may be added, because only the last line of a journal may be incomplete.
    pub fn add(&mut self, record: &Record) -> io::Result<()> {
        self.journal.write_all(json_line(record).as_bytes())?;
        self.table.write_all(self.columns.row(record, "").csv().as_bytes())
    }
}

/// Writes all files of a sorted part. `gaps` says what the sweep lacks beyond this part.
pub fn finish(
    out: &Path,
    part: &Part,
    groups: &[Group<'_>],
    gaps: &[String],
    nightly: Option<&NightlySweep<'_>>,
) -> io::Result<()> {
    let mut ids = vec![""; part.records.len()];
    for group in groups {
        for member in group.members.iter().filter(|member| std::ptr::eq(member.part, part)) {
            ids[part.records.partition_point(|record| record.key() < member.record.key())] = &group.id;
        }
    }
    let columns = Columns::of(&part.records);
    let rows = || part.records.iter().zip(&ids).map(|(record, group)| columns.row(record, group));
    let about = About {
        metrics: part.head.order.metrics.clone(),
        schema_version: 1,
        scenario: part.head.scenario.clone(),
        command: part.head.order.command(),
        build: part.head.build.clone(),
        broker: part.head.broker.clone(),
        timers: part.head.timers.clone(),
        hardware: part.head.hardware_name().to_owned(),
        incomplete: [&part.gaps(), gaps].concat(),
    };
    folder::save_with(&part.path(out, "sweep.jsonl"), &|file| journal::write(part, file))?;

    let save = |plain: &str, write: folder::Writing<'_>| folder::save_with_as(&part.path(out, plain), plain, write);
    save("sweep.csv", &|file| {
        file.write_all(columns.csv_head().as_bytes())?;
        rows().try_for_each(|row| file.write_all(row.csv().as_bytes()))
    })?;
    save("sweep.json", &|file| {
        export::write_json(&about, &part.records, || rows().map(|row| columns.json(&row)), file)
    })?;

    // CI systems keep only one of the tests that have the same names.
    let suite = format!("{}{}", about.scenario, part.head.order.options());
    save("junit.xml", &|file| {
        let cases = part.records.iter().map(|record| (title(record.key()), record));
        export::write_junit(&suite, cases, &about.incomplete, &about.command, nightly, file)
    })
}
