//! Tests of the writers, with documents that are built by hand.

use unicode_width::UnicodeWidthStr;

use crate::document::{Block, Cell, Document, Priority, Table, Tone, csv, screen, text};
use crate::metrics::{Amount, Unit};
use crate::text::style::Style;

#[test]
fn a_lower_bound_in_a_table_is_marked_in_csv_text_and_json() {
    let mut table = Table::new("", "", 0, &[("A", ""), ("B", "")]);
    table.rows.push([Amount::exact(4.0), Amount::exact(5.0)].map(|it| Cell::amount(Some(it), Unit::Count)).into());
    assert_eq!(csv::write(&table), "A,B\r\n4,5\r\n");

    table.rows[0][1] = Cell::amount(Some(Amount::at_least(25.0)), Unit::Count);
    assert_eq!(csv::write(&table), "A,B,lower bounds\r\n4,25,B\r\n");
    assert!(text::write_table(&table).contains("> 25"));
    assert_eq!(serde_json::json!(table)["rows"][0][1]["is_lower_bound"], true);
}

#[test]
fn an_oversized_document_is_shortened_to_one_screen_that_counts_what_was_left_out() {
    let wide_name = "注文".repeat(80);
    let mut document = Document::new(wide_name.clone());
    document.set_verdict("PASS", Tone::Good);
    let table = Table::of_texts(&[wide_name.as_str(); 40], 1, vec![vec![wide_name.clone(); 40]; 200]);
    document.add(Block::table(table).everywhere());
    document.add(Block::names("worse", "topics", vec![wide_name; 40]));
    document.add(Block::labelled("model", "an estimate"));
    document.add(Block::command("next", "simctl run"));

    let text = screen::write(&document, 4);
    assert!(text.lines().count() == 26 && text.lines().all(|line| line.width() <= 100), "{text}");
    for expected in ["and 39 more columns", "and 39 more\n", "model  an estimate", " table rows\nnext   simctl run\n"] {
        assert!(text.contains(expected), "no `{expected}` in\n{text}");
    }
}

#[test]
fn an_omitted_decisive_block_without_its_own_noun_is_counted_as_an_important_note() {
    let mut document = Document::default();
    document.add(Block::lines("a line that is always shown\n".repeat(30)));
    document.add(Block::finding(Priority::Decisive, "scale", "one record stands for ten"));

    assert!(screen::write(&document, 0).ends_with("not shown here: 1 important note\n"));
}

#[test]
fn the_screen_and_the_full_text_each_show_only_their_own_blocks() {
    let mut document = Document::new("a question".to_owned());
    document.set_verdict("YES", Tone::Good);
    document.add(Block::note("a condition"));
    document.add(Block::sentence("The answer."));
    document.add(Block::labelled("model", "in short"));

    assert_eq!(screen::write(&document, 0), "YES   a question\n  The answer.\nmodel  in short\n");
    assert_eq!(text::write(&document), "a question\n\nYES\n  The answer.\n\n  a condition\n");
}

#[test]
fn a_report_without_a_title_has_its_blocks_in_order_with_single_gaps() {
    let mut document = Document { style: Style { colour: true, verbose: false }, ..Document::default() };
    let table = Table::of_texts(&["name", "n"], 1, vec![vec!["a".to_owned(), "10".to_owned()]]);
    let crash = Block::words("crash ", "b1").painted(Style::bold);
    document.add_to_report([Block::lines("first"), Block::table(table), Block::gap(), Block::gap(), crash]);

    assert_eq!(text::write(&document), "first\n  name   n\n  a     10\n\n\u{1b}[1mcrash b1\u{1b}[0m\n");
}
