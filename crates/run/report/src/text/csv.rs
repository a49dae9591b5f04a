//! Writes CSV (RFC 4180). Every CSV file of the project is written here, so that every cell is protected against being
//! evaluated as a spreadsheet formula.

/// Formats rows, each with its line end.
pub(crate) fn csv_text(rows: impl IntoIterator<Item = Vec<String>>) -> String {
    let is_negative_number = |cell: &str| cell.starts_with('-') && cell.parse().is_ok_and(f64::is_finite);
    let mut writer = csv::WriterBuilder::new().flexible(true).terminator(csv::Terminator::CRLF).from_writer(Vec::new());
    for row in rows {
        let cells = row.iter().map(|cell| if is_negative_number(cell) { cell.clone() } else { as_text(cell) });
        writer.write_record(cells).expect("writing to a Vec cannot fail");
    }
    String::from_utf8(writer.into_inner().expect("writing to a Vec cannot fail")).expect("cells are text")
}

/// Formats one row with its line end.
pub fn csv_line(cells: &[String]) -> String {
    csv_text([cells.to_vec()])
}

/// Puts an apostrophe before a text that a spreadsheet would otherwise evaluate as a formula.
pub fn as_text(text: &str) -> String {
    let is_formula = text.starts_with(['\t', '\r']) || text.trim_start().starts_with(['=', '+', '-', '@']);
    if is_formula { format!("'{text}") } else { text.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cells_that_look_like_formulas_get_an_apostrophe_but_negative_numbers_do_not() {
        let cells = ["+50ms link", "-1 broker", "@home", " =1+1", "+5", "-inf", "-0.25", "7", "a-b"].map(str::to_owned);
        let line = "'+50ms link,'-1 broker,'@home,' =1+1,'+5,'-inf,-0.25,7,a-b\r\n";
        assert_eq!(csv_line(&cells), line);
        assert!(csv_text([vec!["column".to_owned(); 9], cells.to_vec()]).ends_with(line));
    }
}
