//! A scenario means the same however it was saved or pasted, or else the error names the cause.

use super::*;

#[test]
fn binary_files_are_refused() {
    for bytes in [&b"\xff\xfe\x00\x01binary"[..], b"name = \"x\0\"", &[0u8; 64]] {
        let rejection = read("scenarios/core.bin", bytes, &[]).unwrap_err();
        assert_eq!(rejection.problems.list[0].code, code::UNREADABLE);
    }
    assert!(read("empty.toml", b"", &[]).is_err());
}

#[test]
fn encodings_do_not_change_a_scenario() {
    let marked = format!("\u{feff}{GOOD}");
    let wide = |unit: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(unit).collect::<Vec<u8>>();
    let expected = good(GOOD).resolved();
    for (how, bytes) in [
        ("a byte-order mark", marked.clone().into_bytes()),
        ("UTF-16", wide(u16::to_le_bytes)),
        ("UTF-16, big end first", wide(u16::to_be_bytes)),
        ("lines that end with CR LF", GOOD.replace('\n', "\r\n").into_bytes()),
        ("lines that end with CR", GOOD.replace('\n', "\r").into_bytes()),
        ("Latin-1 in a comment", [GOOD.as_bytes(), b"# \xfcber Nacht\n"].concat()),
    ] {
        let reading = read("x.toml", &bytes, &[]).unwrap_or_else(|rejection| {
            panic!("{how}: {}", rejection.problems.render(&rejection.source, false));
        });
        assert!(reading.problems.list.is_empty(), "{how}: {:?}", reading.problems);
        assert_eq!(reading.scenario.resolved(), expected, "{how}");
    }
    let latin = GOOD.replace("is wrong here", "F\u{fc}r").chars().map(|letter| letter as u8).collect::<Vec<u8>>();
    let reading = read("x.toml", &latin, &[]).expect("readable");
    assert_eq!((reading.scenario.about.as_str(), reading.problems.list[0].code), ("Nothing F\u{fffd}r.", "S003"));
    let empty = read("x.toml", b"# later\n", &[]).expect_err("nothing to run");
    assert!(empty.problems.list[0].title.contains("this file is empty"));
}

#[test]
fn a_latin1_byte_in_a_value_is_an_error() {
    let text = GOOD.replace("\"good\"", "\"g\u{fc}t\"");
    let latin = Vec::from_iter(text.chars().map(|letter| letter as u8));
    let rejection = read("x.toml", &latin, &[]).expect_err("a malformed name");
    let problem = rejection.problems.list.iter().find(|problem| problem.code == code::NOT_UTF8).expect("S003");
    assert_eq!(problem.severity, problem::Severity::Error);
    assert_eq!(problem.place.as_ref().map(problem::Place::start), text.find("\"g\u{fc}t"));
}

#[test]
fn a_value_with_a_pasted_blank_behind_it_is_explained() {
    for blank in ["\u{2009}", "\u{a0}", "\u{202f}"] {
        let (said, codes) = problems_with("\"8s\"", &format!("\"8{blank}\""));
        assert!(said.contains("has no unit") && codes == ["S020"], "{said}");
    }
}

#[test]
fn typographic_characters_are_explained() {
    let (said, _) = problems_with("\"good\"", "“good”");
    assert!(said.contains("`“` (U+201C) is a typographic quotation mark"), "{said}");
}
