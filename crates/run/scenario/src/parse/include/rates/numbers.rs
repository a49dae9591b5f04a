//! Reads numbers with a decimal point or a decimal comma, and with marks between thousands.

use super::grid::{Grid, Row};
use super::mistake::Mistake;
use super::unit::split;

/// Marks that only ever stand between thousands.
const GROUPING: [char; 6] = [' ', '\u{a0}', '\u{202f}', '\u{2009}', '\'', '’'];

/// How a file writes its numbers.
#[derive(Clone, Copy)]
pub(super) struct Notation {
    /// The decimal mark, if the numbers that can be read in one way only agree on it.
    decimal: Option<char>,
    /// Whether commas separate the cells and no number has a decimal comma, so that a point is a decimal one.
    is_english: bool,
}

/// The decimal mark that a number proves. `None` if it has no mark, or is like `1.200`.
fn decimal_mark(number: &str) -> Option<char> {
    let at = number.rfind(['.', ','])?;
    let whole = &number[..at];
    let rest = &number[at + 1..];
    let (mark, other) = if number[at..].starts_with('.') { ('.', ',') } else { (',', '.') };
    if whole.contains(mark) {
        // So many marks may also be a date.
        return (rest.len() == 3).then_some(other);
    }
    let is_group = |digits: &str| digits.bytes().all(|byte| byte.is_ascii_digit());
    let is_doubtful = rest.len() == 3
        && (1..=3).contains(&whole.len())
        && !whole.starts_with('0')
        && is_group(whole)
        && is_group(rest);
    (!is_doubtful).then_some(mark)
}

/// A number without marks between its thousands. `None` if these do not stand there.
fn without_groups(whole: &str, mark: char) -> Option<String> {
    let groups: Vec<&str> = whole.split(|letter| letter == mark || GROUPING.contains(&letter)).collect();
    let is_grouped = match groups[..] {
        [first, ref middle @ .., last] => {
            (1..=3).contains(&first.len()) && middle.iter().all(|it| (2..=3).contains(&it.len())) && last.len() == 3
        }
        _ => true,
    };
    is_grouped.then(|| groups.concat())
}

impl Notation {
    /// That of the numbers in these columns.
    pub fn of(grid: &Grid, places: &[usize]) -> Self {
        let cells = grid.rows.iter().flat_map(|row| places.iter().map(|place| row.cell(*place)));
        let marks = cells.filter(|cell| !cell.contains(':')).filter_map(|cell| decimal_mark(split(cell).0));
        let [has_point, has_comma] =
            marks.fold([false; 2], |[point, comma], mark| [point || mark == '.', comma || mark == ',']);
        let decimal = (has_point != has_comma).then_some(if has_point { '.' } else { ',' });
        Self { decimal, is_english: grid.delimiter == b',' && !has_comma }
    }

    /// Reads the number of a cell of this row, and returns it with the text behind it.
    pub fn read<'a>(self, row: &Row, cell: &'a str) -> Result<(f64, &'a str), Mistake> {
        let (number, suffix) = split(cell.strip_prefix('+').unwrap_or(cell));
        let assumed = (!number.contains(',') && (self.is_english || !number.contains('.'))).then_some('.');
        let Some(decimal) = decimal_mark(number).or(self.decimal).or(assumed) else {
            let title = format!("the separator in `{cell}` could be a decimal point or a thousands separator");
            return Err(row.mistake(
                title,
                "export numbers without thousands separators, or with more or fewer than three decimals",
            ));
        };
        let plain = number.replace('_', "");
        let (whole, fraction) = plain.split_once(decimal).map_or((&*plain, None), |(whole, rest)| (whole, Some(rest)));
        let whole = without_groups(whole, if decimal == '.' { ',' } else { '.' });
        let plain = whole.map(|whole| fraction.map_or(whole.clone(), |fraction| format!("{whole}.{fraction}")));
        match plain.and_then(|plain| plain.parse::<f64>().ok()) {
            Some(value) if value.is_finite() => Ok((value, suffix)),
            _ => Err(row.mistake(format!("`{cell}` is not a non-negative number"), "for example 1500 or 0.5")),
        }
    }
}
