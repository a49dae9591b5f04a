//! Writes CSV (RFC 4180). Every table of the project is written here, so that no cell is taken for a formula.

/// A table with its head.
pub(crate) fn csv(head: &[&str], rows: impl Iterator<Item = Vec<String>>) -> Vec<u8> {
    let mut writer = writer();
    writer.write_record(head).expect("a Vec takes everything");
    for row in rows {
        assert_eq!(row.len(), head.len(), "a row of {head:?}");
        write(&mut writer, &row);
    }
    writer.into_inner().expect("a Vec takes everything")
}

/// A row of a table with its line end.
pub fn csv_line(cells: &[String]) -> String {
    let mut writer = writer();
    write(&mut writer, cells);
    String::from_utf8(writer.into_inner().expect("a Vec takes everything")).expect("cells are text")
}

/// A text for a cell. A spreadsheet does not take it for a formula.
pub fn as_text(text: &str) -> String {
    let is_formula = text.starts_with(['\t', '\r']) || text.trim_start().starts_with(['=', '+', '-', '@']);
    if is_formula { format!("'{text}") } else { text.to_owned() }
}

fn writer() -> csv::Writer<Vec<u8>> {
    csv::WriterBuilder::new().terminator(csv::Terminator::CRLF).from_writer(Vec::new())
}

fn write(writer: &mut csv::Writer<Vec<u8>>, cells: &[String]) {
    let is_negative_number = |cell: &str| cell.starts_with('-') && cell.parse().is_ok_and(f64::is_finite);
    let cells = cells.iter().map(|cell| if is_negative_number(cell) { cell.clone() } else { as_text(cell) });
    writer.write_record(cells).expect("a Vec takes everything");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_stays_text_and_numbers_stay_numbers() {
        let cells = ["+50ms link", "-1 broker", "@home", " =1+1", "+5", "-inf", "-0.25", "7", "a-b"].map(str::to_owned);
        let line = "'+50ms link,'-1 broker,'@home,' =1+1,'+5,'-inf,-0.25,7,a-b\r\n";
        assert_eq!(csv_line(&cells), line);
        assert!(csv(&["column"; 9], [cells.to_vec()].into_iter()).ends_with(line.as_bytes()));
    }
}
