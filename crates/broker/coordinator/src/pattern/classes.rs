//! The named classes of RE2/J, and the alphabet to which all classes are reduced, so that they are small.

use collections::SortedSet;
use regex_syntax::hir::{Class, ClassUnicode, ClassUnicodeRange, HirKind};

/// The characters that names may have.
#[derive(Clone, Debug)]
pub struct Alphabet {
    pub(super) letters: ClassUnicode,
    /// The same in all their cases: the Kelvin sign is a case of `k`.
    pub(super) cases: ClassUnicode,
    /// The bytes of the longest name.
    pub(super) longest: usize,
}

impl Alphabet {
    /// For all names of topics.
    pub fn of_topics() -> Self {
        Self { longest: 249, ..Self::of([]) }
    }

    /// For these names.
    pub fn of<'a>(names: impl IntoIterator<Item = &'a str>) -> Self {
        let mut longest = 0;
        let mut others = SortedSet::new();
        for name in names {
            longest = longest.max(name.len());
            if !name.is_ascii() {
                others.extend(name.chars());
            }
        }
        let letters = class(others.into_iter().map(|letter| (letter, letter)).chain([('\0', '\x7f')]));
        let mut cases = letters.clone();
        cases.case_fold_simple();
        Self { letters, cases, longest }
    }
}

/// The class of these ranges.
pub fn class(ranges: impl IntoIterator<Item = (char, char)>) -> ClassUnicode {
    ClassUnicode::new(ranges.into_iter().map(|(first, last)| ClassUnicodeRange::new(first, last)))
}

/// The characters from one code to another. Surrogates are none.
pub fn between(first: u32, last: u32) -> ClassUnicode {
    let first = char::from_u32(first).unwrap_or('\u{e000}');
    let last = char::from_u32(last).unwrap_or('\u{d7ff}');
    class((first <= last).then_some((first, last)))
}

/// `\d`, `\s` or `\w`, which have only ASCII characters.
pub(crate) fn perl(letter: char) -> Option<ClassUnicode> {
    match letter {
        'd' => posix("digit"),
        's' => Some(class([('\t', '\n'), ('\x0c', '\r'), (' ', ' ')])),
        'w' => posix("word"),
        _ => None,
    }
}

/// `[:name:]`.
pub(crate) fn posix(name: &str) -> Option<ClassUnicode> {
    // The first and the last character of each range.
    let ends: &[u8] = match name {
        "alnum" => b"09AZaz",
        "alpha" => b"AZaz",
        "ascii" => b"\0\x7f",
        "blank" => b"\t\t  ",
        "cntrl" => b"\0\x1f\x7f\x7f",
        "digit" => b"09",
        "graph" => b"!~",
        "lower" => b"az",
        "print" => b" ~",
        "punct" => b"!/:@[`{~",
        "space" => b"\t\r  ",
        "upper" => b"AZ",
        "word" => b"09AZ__az",
        "xdigit" => b"09AFaf",
        _ => return None,
    };
    Some(class(ends.chunks(2).map(|range| (char::from(range[0]), char::from(range[1])))))
}

const CATEGORIES: &str =
    "C Cc Cf Co L Ll Lm Lo Lt Lu M Mc Me Mn N Nd Nl No P Pc Pd Pe Pf Pi Po Ps S Sc Sk Sm So Z Zl Zp Zs";

/// The scripts of Unicode 6.0, which RE2/J knows.
const SCRIPTS: &str = "Arabic Armenian Avestan Balinese Bamum Batak Bengali Bopomofo Brahmi Braille Buginese Buhid
    Canadian_Aboriginal Carian Cham Cherokee Common Coptic Cuneiform Cypriot Cyrillic Deseret Devanagari
    Egyptian_Hieroglyphs Ethiopic Georgian Glagolitic Gothic Greek Gujarati Gurmukhi Han Hangul Hanunoo Hebrew
    Hiragana Imperial_Aramaic Inherited Inscriptional_Pahlavi Inscriptional_Parthian Javanese Kaithi Kannada Katakana
    Kayah_Li Kharoshthi Khmer Lao Latin Lepcha Limbu Linear_B Lisu Lycian Lydian Malayalam Mandaic Meetei_Mayek
    Mongolian Myanmar New_Tai_Lue Nko Ogham Ol_Chiki Old_Italic Old_Persian Old_South_Arabian Old_Turkic Oriya Osmanya
    Phags_Pa Phoenician Rejang Runic Samaritan Saurashtra Shavian Sinhala Sundanese Syloti_Nagri Syriac Tagalog
    Tagbanwa Tai_Le Tai_Tham Tai_Viet Tamil Telugu Thaana Thai Tibetan Tifinagh Ugaritic Vai Yi";

/// `\p{name}`. The library knows more names than RE2/J, and other spellings.
pub(crate) fn unicode(name: &str) -> Option<ClassUnicode> {
    let is_in = |names: &str| names.split_whitespace().any(|known| known == name);
    let property = match name {
        "Any" => return Some(class([('\0', char::MAX)])),
        // Surrogates, and codes without a character.
        "Cs" | "Unknown" => return Some(ClassUnicode::empty()),
        _ if is_in(CATEGORIES) => "gc",
        _ if is_in(SCRIPTS) => "sc",
        _ => return None,
    };
    match regex_syntax::parse(&format!(r"\p{{{property}={name}}}")).ok()?.into_kind() {
        HirKind::Class(Class::Unicode(class)) => Some(class),
        HirKind::Literal(only) => Some(class(str::from_utf8(&only.0).ok()?.chars().map(|letter| (letter, letter)))),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_library_has_every_class_that_kafka_has() {
        for name in CATEGORIES.split_whitespace().chain(SCRIPTS.split_whitespace()) {
            assert!(unicode(name).is_some(), "{name}");
        }
    }
}
