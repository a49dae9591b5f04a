//! The files of one scenario of a sweep. The journal and `sweep.csv` get a line as each run ends. When the sweep has
//! ended they are sorted, and the other files are written too ([`export`]).

use std::io::{self, Write};
use std::path::Path;

use computer::folder;
use report::{csv_line, seconds};

use super::export::{self, About, Failure};
use super::groups::Group;
use super::part::{Part, json_line};
use super::record::{Record, title};
use super::verdict::SweepVerdict;

/// The faults that have a column: all that scenarios can use.
pub fn fault_words() -> impl Iterator<Item = &'static str> {
    scenario::fault_words().filter(|word| scenario::fault_is_here(word) && *word != "heal")
}

/// Appends the runs of a sweep to its files as they end.
pub struct Appender {
    journal: Box<dyn Write>,
    table: Box<dyn Write>,
}

impl Appender {
    /// Writes the files with the runs that the part has already, so that a sweep that is killed leaves none that
    /// shows the verdict of an earlier one.
    pub fn begin(out: &Path, part: &Part) -> io::Result<Self> {
        finish(out, part, &[], &[])?;
        let open = |plain: &str| -> io::Result<Box<dyn Write>> {
            Ok(Box::new(std::fs::OpenOptions::new().append(true).open(part.path(out, plain))?))
        };
        Ok(Self { journal: open("sweep.jsonl")?, table: open("sweep.csv")? })
    }

    /// Adds a run. If the disk is full, the sweep continues, and [`finish`] reports the error.
    pub fn add(&mut self, record: &Record) {
        drop(self.journal.write_all(json_line(record).as_bytes()));
        drop(self.table.write_all(row(record, "").as_bytes()));
    }
}

/// Writes all files of a sorted part. `gaps` says what the sweep lacks beyond this part.
pub fn finish(out: &Path, part: &Part, groups: &[Group<'_>], gaps: &[String]) -> io::Result<()> {
    let mut ids = vec![""; part.records.len()];
    for group in groups {
        for member in group.members.iter().filter(|member| std::ptr::eq(member.part, part)) {
            ids[part.records.partition_point(|record| record.key() < member.record.key())] = &group.id;
        }
    }
    let table = head() + &part.records.iter().zip(ids).map(|(record, group)| row(record, group)).collect::<String>();
    let failures: Vec<Failure> =
        part.records.iter().filter(|it| it.verdict != SweepVerdict::Pass).map(Failure::of).collect();
    let about = About {
        schema_version: 1,
        scenario: part.head.scenario.clone(),
        command: part.head.order.command(),
        build: part.head.build.clone(),
        timers: part.head.timers.clone(),
        hardware: part.head.hardware_name().to_owned(),
        incomplete: [&part.gaps(), gaps].concat(),
    };
    let save = |plain: &str, bytes: &[u8]| folder::save_as(&part.path(out, plain), plain, bytes);
    folder::save(&part.path(out, "sweep.jsonl"), part.journal().as_bytes())?;
    save("sweep.csv", table.as_bytes())?;
    save("sweep.json", &export::json(&about, &table, &failures))?;
    let cases = part.records.iter().map(|record| (title(record.key()), record));
    save("junit.xml", &export::junit(&about.scenario, cases, &about.incomplete, &about.command))
}

fn head() -> String {
    let mut head = "seed,verdict,signature,trace_hash,virtual_s,wall_ms,cpu_ms,peak_bytes,events,acked,thr_per_s,\
                    p50_us,p99_us,p999_us,unavailable_s,recover_s,stuck"
        .to_owned();
    for word in fault_words() {
        head.push_str(",faults_");
        head.push_str(word);
    }
    head.push_str(",reached,group,mutated\r\n");
    head
}

/// A row of the table. A cell is empty if there is no value, for example for a fault that did not begin. A fault
/// without effect has 0.
fn row(record: &Record, group: &str) -> String {
    let line = record.line.as_ref();
    let cost = line.filter(|_| record.wall_ms.is_some());
    let mut cells = vec![record.seed.to_string(), record.verdict.name().to_owned(), record.signature().to_owned()];
    let mut cell = |text: Option<String>| cells.push(text.unwrap_or_default());
    cell(line.map(|line| line.trace.clone()));
    cell(line.map(|line| seconds(line.virtual_ns)));
    cell(record.wall_ms.map(|ms| ms.to_string()));
    cell(cost.map(|line| format!("{:.0}", line.cpu_s * 1e3)));
    cell(cost.map(|line| line.peak_bytes.to_string()));
    cell(line.map(|line| line.events.to_string()));
    cell(line.map(|line| line.acked.to_string()));
    cell(line.and_then(|line| line.throughput).map(|rate| format!("{rate:.3}")));
    for index in 0..3 {
        cell(line.and_then(|line| line.latency_us).map(|latency| latency[index].to_string()));
    }
    cell(line.and_then(|line| line.unavailable_ns).map(seconds));
    cell(line.and_then(|line| line.recover_ns).map(seconds));
    cell(line.and_then(|line| line.stuck.clone()));
    for word in fault_words() {
        cell(line.and_then(|line| line.faults.get(word)).map(u64::to_string));
    }
    cell(line.map(|line| line.reached.len().to_string()));
    cells.extend([group.to_owned(), u8::from(record.mutated).to_string()]);
    csv_line(&cells)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::line::Line;
    use crate::sweep::part::tests::part;

    #[test]
    fn each_row_has_every_column() {
        let line = Line { signature: "a, \"b\"".into(), faults: [("kill".to_owned(), 0)].into(), ..Line::default() };
        for line in [None, Some(line)] {
            let row = row(&part(vec![line]).records[0], "").replace("\"a, \"\"b\"\"\"", "ab");
            assert_eq!(row.matches(',').count(), head().matches(',').count(), "{row}");
            assert!(row.starts_with("1,"), "{row}");
        }
    }
}
