//! Prints the document of a command that answers a question, and stores its files.

use std::io;
use std::path::Path;

use local_machine::{folder, lock, program};
use pages::page;
use report::Verdict;
use report::document::{Block, Document, Priority, Tone, csv, json, text};

use crate::shared::terminal::Terminal;

/// Prints the screen or the full text, writes the files into the folder `out`, and names the page.
///
/// The answer is printed first, so that the user gets it even if the files cannot be written.
pub fn publish(mut document: Document, out: &Path, verbose: bool, terminal: &mut Terminal) -> io::Result<()> {
    const PAGE_LINES: usize = 1;

    for omission in &terminal.omissions {
        document.add(Block::labelled(omission.label, &omission.excerpt()).with_priority(Priority::Decisive));
        document.add(Block::note(omission.sentence()));
    }
    terminal.print_result(&terminal.render(&document, verbose, PAGE_LINES));
    terminal.event("report", json::write(&document, &program::build()));

    store(&document, out)?;
    terminal.print_result(&format!("page   {}", out.join("report.html").display()));
    Ok(())
}

/// Writes a CSV file for each table, an SVG file for each chart, and the whole report as text, JSON and HTML.
pub fn store(document: &Document, out: &Path) -> io::Result<()> {
    let save = |name: &str, content: &str| folder::save(&out.join(name), content.as_bytes());
    for table in document.tables().filter(|table| !table.columns.is_empty()) {
        save(&format!("{}.csv", table.name), &csv::write(table))?;
    }
    for (name, svg) in document.charts() {
        save(&format!("{name}.svg"), &svg)?;
    }

    save("summary.txt", &text::write(document))?;
    save("report.json", &format!("{:#}\n", json::write(document, &program::build())))?;
    save("report.html", &page::of_document(document))
}

/// Sets the verdict to `FAIL`, because `count` runs violated an invariant. `why` and `command` describe the first of
/// those runs. Returns the exit code.
pub fn add_violation(document: &mut Document, count: usize, why: &str, command: &str) -> u8 {
    let violation = format!("An invariant was violated in {count} of the runs. First violation: {why}");
    document.set_verdict("FAIL", Tone::Bad);
    document.has_failure = true;
    document.prepend([
        Block::sentence(format!("{violation}. Reproduce it with {command}")).only_in_report(),
        Block::sentence(violation).only_on_screen(),
        Block::command("repro", command),
    ]);
    Verdict::Safety.exit_code()
}

/// A screen block for each data-loss risk that Apache Kafka would have in the runs.
pub(crate) fn kafka_risk_blocks(risks: &[String]) -> impl Iterator<Item = Block> {
    risks.iter().map(|risk| Block::labelled("risk", risk).with_priority(Priority::Caveat).counted_as("risk"))
}

/// Creates a file, and locks it against other `simctl` commands until this command ends.
#[expect(clippy::disallowed_types, reason = "the command line writes its own files")]
pub(crate) fn create_file(path: &Path) -> io::Result<impl io::Write> {
    lock::claim_file(path)?;
    std::fs::File::create(path).map(io::BufWriter::new).map_err(|error| folder::at(path, &error))
}
