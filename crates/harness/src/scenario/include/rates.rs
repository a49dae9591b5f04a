//! Reads a CSV file of rates with the columns `second`, `records` and `bytes`.

use crate::scenario::diagnostic::{Problems, code};
use crate::scenario::model::shape::RateStep;

const COLUMNS: [&str; 3] = ["second", "records", "bytes"];
const ROWS_MAX: usize = 1_000_000;
const RECORDS_MAX: f64 = 1e8;
/// With this many errors the rest of a file is not read.
const ERRORS_MAX: usize = 10;
/// No Unix time in seconds is as large, and every one in milliseconds is.
const SECOND_MAX: f64 = 1e10;

/// What is wrong with a row, and what to do.
type Mistake = (String, &'static str);

struct Table {
    delimiter: u8,
    /// The place of each of [`COLUMNS`] in a row, and the number of cells. It is known after the first row.
    layout: Option<([usize; 3], usize)>,
    origin: Option<f64>,
    steps: Vec<RateStep>,
}

/// Times count from the first row. A row holds until the next one, and the last one as long as the one before it.
pub(super) fn read(text: &str, problems: &mut Problems) -> Vec<RateStep> {
    let first =
        text.split(['\n', '\r']).find(|line| !line.trim().is_empty() && !line.starts_with('#')).unwrap_or_default();
    let delimiter = [b';', b','].into_iter().find(|it| first.as_bytes().contains(it)).unwrap_or(b'\t');
    let mut table = Table { delimiter, layout: None, origin: None, steps: Vec::new() };
    let mut reader = csv::ReaderBuilder::new();
    reader.delimiter(delimiter).has_headers(false).flexible(true);
    for row in reader.from_reader(text.as_bytes()).records() {
        let row = row.expect("rows of any length are read from a text");
        let Err((title, label)) = table.add(&row.iter().map(str::trim).collect::<Vec<_>>()) else { continue };
        let rest = text[row.position().map_or(0, |at| at.byte() as usize)..].trim_start();
        let at = text.len() - rest.len();
        problems.error(code::BAD_RATE, at..at + rest.find(['\n', '\r']).unwrap_or(rest.len()), title).label(label);
        if table.layout.is_none() || table.steps.len() == ROWS_MAX || problems.list.len() == ERRORS_MAX {
            break;
        }
    }
    let mut steps = table.steps;
    match steps[..] {
        _ if problems.has_errors() => {}
        [] => drop(problems.whole(code::BAD_RATE, "this file has no rates").label("its rows are second,records,bytes")),
        [only] => steps.push(RateStep { from: only.from + 1_000_000_000, ..RateStep::default() }),
        [.., before, last] => steps.push(RateStep { from: 2 * last.from - before.from, ..RateStep::default() }),
    }
    steps
}

impl Table {
    fn add(&mut self, cells: &[&str]) -> Result<(), Mistake> {
        let width = cells.iter().rposition(|cell| !cell.is_empty()).map_or(0, |last| last + 1);
        // Spreadsheets may begin with a line that names the delimiter.
        if width == 0 || cells[0].starts_with('#') || cells[0].starts_with("sep=") {
            return Ok(());
        }
        if self.layout.is_none() && !cells[0].starts_with(|first: char| first.is_ascii_digit()) {
            self.layout = Some((head(cells)?, width));
            return Ok(());
        }
        let (places, most) = *self.layout.get_or_insert(([0, 1, 2], COLUMNS.len()));
        if width > most {
            return Err((
                format!("this row has {width} cells, the table {most}"),
                "numbers have no separators of thousands",
            ));
        }
        let [second, records, bytes] = places.map(|place| self.number(cells.get(place).copied().unwrap_or_default()));
        let (Some(second), Some(records)) = (second?, records?) else {
            return Err(("this row lacks its second or its records".to_owned(), "rows are second,records,bytes"));
        };
        let since = second - *self.origin.get_or_insert(second);
        let from = (since.min(SECOND_MAX / 10.0) * 1e3).round() as u64 * 1_000_000;
        let record = bytes?.filter(|_| records > 0.0).map(|bytes| (bytes / records).round() as u64);
        if let Some(size @ (..16 | 0x10_0001..)) = record {
            return Err((
                format!("a record would have {size} bytes, not 16B to 1MiB"),
                "`bytes` are those of all records in a second",
            ));
        } else if second > SECOND_MAX {
            return Err((format!("{second} is no time in seconds"), "divide milliseconds by 1000"));
        } else if self.steps.last().is_some_and(|last| last.from >= from) {
            return Err((format!("second {second} is not later than that of the row before"), "sort the rows"));
        } else if records > RECORDS_MAX || self.steps.len() == ROWS_MAX {
            return Err((
                "this load is too large".to_owned(),
                "at most 1,000,000 rows and 100,000,000 records a second",
            ));
        }
        self.steps.push(RateStep { from, rate: (records * 1e3).round() as u64, record });
        Ok(())
    }

    /// The number in a cell; `None` if it is empty.
    fn number(&self, cell: &str) -> Result<Option<f64>, Mistake> {
        if cell.is_empty() {
            return Ok(None);
        }
        // `1,000` is one or a thousand, and so is `1.000` in a file of a country with decimal commas.
        let marks: &[char] = if self.delimiter == b';' { &[',', '.'] } else { &[','] };
        let is_doubtful =
            cell.split_once(marks).is_some_and(|(whole, rest)| rest.len() == 3 && whole.len() <= 3 && whole != "0");
        match cell.replace(',', ".").replace('_', "").parse::<f64>() {
            Ok(number) if number.is_finite() && number >= 0.0 && !is_doubtful => Ok(Some(number)),
            _ => Err((
                format!("`{cell}` is no plain number from 0 on"),
                "like 1500 or 0.5, without a unit or separators of thousands",
            )),
        }
    }
}

/// The place of each of [`COLUMNS`]. That of `bytes` lies behind the row if there is none.
fn head(cells: &[&str]) -> Result<[usize; 3], Mistake> {
    let place =
        |column: &str| cells.iter().position(|cell| cell.to_lowercase().starts_with(column.trim_end_matches('s')));
    match COLUMNS.map(place) {
        [Some(second), Some(records), Some(bytes)] => Ok([second, records, bytes]),
        [Some(second), Some(records), None] if cells.iter().filter(|cell| !cell.is_empty()).count() == 2 => {
            Ok([second, records, usize::MAX])
        }
        _ => Err((
            "this head does not name the columns".to_owned(),
            "`second,records,bytes` or `second,records`; a title needs a `#` before it",
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::formula::{show_steps, steps};

    fn outcome(text: &str) -> Result<String, (&str, String)> {
        let mut problems = Problems::default();
        let steps = read(text, &mut problems);
        let first = problems.list.into_iter().next();
        first.map_or(Ok(show_steps(&steps)), |it| {
            Err((&text[it.place.and_then(|place| place.span).unwrap_or(0..0)], it.title))
        })
    }

    #[test]
    fn a_table_means_the_same_however_it_was_saved() {
        for text in [
            "second,records,bytes\n0,100,10000\n10,0.5,\n",
            "# traffic\n0, 100, 1e4\n\n10, 0.5",
            "sep=;\r\nBytes;Seconds;Records/s;note\r\n10000;0;100;calm\r\n;10;0,5;\r\n;;;\r\n",
            "\"second\"\t\"records\"\t\"bytes\"\r1800000000\t100\t10000\r1800000010\t0.5\t",
        ] {
            assert_eq!(outcome(text).as_deref(), Ok("steps(0s: 100/s of 100B, 10s: 0.500/s, 20s: 0/s)"), "{text}");
        }
    }

    #[test]
    fn a_wrong_row_is_shown() {
        for (row, words) in [
            ("0,5", "not later"),
            ("1,\"1,000\"", "no plain number"),
            ("1,1,000,50000", "4 cells"),
            ("1,100,300", "3 bytes"),
            ("1", "lacks"),
            ("1800000000000,5", "in seconds"),
        ] {
            let text = format!("second,records,bytes\r\n0,1,20\r\n{row}\r\n");
            assert!(outcome(&text).is_err_and(|(place, title)| place == row && title.contains(words)), "{row}");
        }
    }

    proptest::proptest! {
        #[test]
        fn any_text_gives_valid_steps_or_a_problem(text in "([0-9]{1,12}[,;]([0-9]{1,9}|1e99|\"|\\PC)(,[0-9]{1,9})?(\r\n|\n|\r)){0,4}\\PC?") {
            proptest::prop_assert!(outcome(&text).map_or(true, |shown| steps(&shown).is_ok()));
        }
    }
}
