//! A page of `docs/` as its headings, tables and TOML examples.

use std::collections::BTreeSet;

/// What stands below one heading, up to the next.
pub struct Section {
    /// The heading, without its `#`s.
    pub title: String,
    /// Its tables.
    pub tables: Vec<Table>,
    /// The text of its TOML blocks.
    pub examples: Vec<String>,
}

/// A table; cells are trimmed.
pub struct Table {
    /// The titles of the columns.
    pub head: Vec<String>,
    /// The rows below them.
    pub rows: Vec<Vec<String>>,
}

/// The sections of a page, in order.
pub fn sections(text: &str) -> Vec<Section> {
    let mut sections: Vec<Section> = Vec::new();
    let mut lines = text.lines().peekable();
    while let Some(line) = lines.next() {
        if line.starts_with('#') {
            let title = line.trim_start_matches('#').trim().to_owned();
            sections.push(Section { title, tables: Vec::new(), examples: Vec::new() });
        } else if let Some(language) = line.strip_prefix("```") {
            let block: Vec<&str> = lines.by_ref().take_while(|line| !line.starts_with("```")).collect();
            if language == "toml" {
                sections.last_mut().expect("a page begins with a heading").examples.push(block.join("\n"));
            }
        } else if line.starts_with('|') {
            let mut rows = vec![cells(line)];
            while let Some(row) = lines.next_if(|line| line.starts_with('|')) {
                rows.push(cells(row));
            }
            let head = rows.remove(0);
            assert!(!rows.is_empty(), "a table without a line below its head: {head:?}");
            rows.remove(0);
            assert!(rows.iter().all(|row| row.len() == head.len()), "a row with other columns below {head:?}");
            sections.last_mut().expect("a page begins with a heading").tables.push(Table { head, rows });
        }
    }
    sections
}

/// The section of this heading.
pub fn section<'a>(sections: &'a [Section], title: &str) -> &'a Section {
    sections.iter().find(|section| section.title == title).unwrap_or_else(|| panic!("no heading `{title}`"))
}

fn cells(line: &str) -> Vec<String> {
    const BAR: &str = "\u{1}";
    let line = line.trim().replace("\\|", BAR);
    line.trim_matches('|').split('|').map(|cell| cell.trim().replace(BAR, "|")).collect()
}

/// Every piece of code in a text: what stands between backticks.
pub fn codes(text: &str) -> Vec<&str> {
    text.split('`').skip(1).step_by(2).collect()
}

/// The pieces of code in the first column of a table.
pub fn first_column(table: &Table) -> Vec<&str> {
    table.rows.iter().flat_map(|row| codes(&row[0])).collect()
}

/// Fails with what only one of the two has.
pub fn assert_same<'p, 'c>(
    what: &str,
    page: impl IntoIterator<Item = &'p str>,
    code: impl IntoIterator<Item = &'c str>,
) {
    let page: BTreeSet<String> = page.into_iter().map(str::to_owned).collect();
    let code: BTreeSet<String> = code.into_iter().map(str::to_owned).collect();
    let missing: Vec<_> = code.difference(&page).collect();
    let unknown: Vec<_> = page.difference(&code).collect();
    assert!(missing.is_empty() && unknown.is_empty(), "{what}: the page lacks {missing:?}, the code lacks {unknown:?}");
}
