//! Diagnostics for text that a user wrote, such as a scenario or a configuration file.
//!
//! [`decode_text`] turns the bytes of a file into text. The caller parses that text and collects a [`Problem`], with a
//! location and advice, for every error, so that one run reports all errors. For a misspelled word, [`most_like`] finds
//! the closest valid word. Finally, [`render`] prints the problems in the style of rustc. Rendered output never shows a
//! [`secret`].

#![cfg_attr(not(internal_docs), doc(hidden))]

mod decode;
pub mod secret;

pub use decode::{DecodeError, Decoded, NOT_UTF8, SAVE_AS_UTF8, decode_text, look_alike, toml_error};

use std::ops::Range;

use annotate_snippets::renderer::DecorStyle;
use annotate_snippets::{AnnotationKind, Group, Level, Origin, Renderer, Snippet};

use secret::Secrets;

/// How severe a problem is.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Severity {
    /// Nothing is started.
    Error,
    /// The program can start, but may not do what the user meant.
    Warning,
}

/// A text, or a part of it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Place {
    /// The index of the source.
    pub source: usize,
    /// The range of bytes; `None` for the whole source.
    pub span: Option<Range<usize>>,
}

impl Place {
    /// Bytes of a source.
    pub const fn at(source: usize, span: Range<usize>) -> Self {
        Self { source, span: Some(span) }
    }

    /// All of a source.
    pub const fn whole(source: usize) -> Self {
        Self { source, span: None }
    }

    /// The position of the first byte.
    pub fn start(&self) -> usize {
        self.span.as_ref().map_or(0, |span| span.start)
    }
}

/// One problem. `C` is the type of its code; `()` if there are no codes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Problem<C = ()> {
    /// The kind of mistake.
    pub code: C,
    /// How severe it is.
    pub severity: Severity,
    /// The problem in one line.
    pub title: String,
    /// Its place; `None` if it concerns something that is missing.
    pub place: Option<Place>,
    /// Advice, which is shown at the caret.
    pub label: Option<String>,
    /// Further lines below.
    pub notes: Vec<String>,
}

impl<C> Problem<C> {
    /// A problem without advice.
    pub const fn new(code: C, severity: Severity, place: Option<Place>, title: String) -> Self {
        Self { code, severity, title, place, label: None, notes: Vec::new() }
    }

    /// Its bytes; `None` if it concerns a whole source, or none.
    pub fn span(&self) -> Option<Range<usize>> {
        self.place.as_ref()?.span.clone()
    }

    /// Sets the text at the caret.
    pub fn label(&mut self, label: impl Into<String>) -> &mut Self {
        self.label = Some(label.into());
        self
    }

    /// Adds a line below.
    pub fn note(&mut self, note: impl Into<String>) -> &mut Self {
        self.notes.push(note.into());
        self
    }

    /// Hides a value wherever the messages quote it, or a part of it.
    pub fn hide(&mut self, value: &str) {
        for message in self.messages() {
            *message = secret::hide_quoted(message, value);
        }
    }

    fn messages(&mut self) -> impl Iterator<Item = &mut String> {
        [&mut self.title].into_iter().chain(&mut self.label).chain(&mut self.notes)
    }
}

/// A code that can be shown in the heading of a problem.
pub trait Code {
    /// The code, if there is one.
    fn id(&self) -> Option<&'static str>;
}

impl Code for () {
    fn id(&self) -> Option<&'static str> {
        None
    }
}

impl Code for &'static str {
    fn id(&self) -> Option<&'static str> {
        Some(self)
    }
}

/// A source text, in which problems are shown.
#[derive(Clone, Copy, Debug)]
pub struct Text<'a> {
    /// The path that the user knows.
    pub path: &'a str,
    /// Its content.
    pub text: &'a str,
}

/// Renders problems in the given order, with an empty line after each, 100 columns wide. `styled` adds terminal
/// colours. Secrets are hidden, in the lines of the sources and in the messages.
pub fn render<'a, C: Code + 'a>(
    problems: impl IntoIterator<Item = &'a Problem<C>>,
    sources: &[Text<'_>],
    styled: bool,
) -> String {
    let renderer = if styled { Renderer::styled() } else { Renderer::plain() };
    let renderer = renderer.decor_style(DecorStyle::Ascii).term_width(100);
    let secrets: Vec<Secrets<'_>> = sources.iter().map(|source| Secrets::of(source.text)).collect();
    let texts: Vec<String> = secrets.iter().map(Secrets::hidden).collect();
    let hidden: Vec<Text<'_>> = sources.iter().zip(&texts).map(|(source, text)| Text { text, ..*source }).collect();
    let mut out = String::new();
    for problem in problems {
        let safe = without_secrets(problem, &secrets);
        let mut rendered = renderer.render(&[shown(&safe, &hidden)]);
        // The position is that in the user's file, also behind a secret of another length.
        if let (Some(real), Some(moved)) = (&problem.place, &safe.place) {
            rendered = rendered.replacen(&position(&hidden, moved), &position(sources, real), 1);
        }
        out.push_str(&rendered);
        out.push('\n');
    }
    out
}

/// The problem at its place in the text that hides these secrets, and without them in its messages.
fn without_secrets<C: Code>(problem: &Problem<C>, secrets: &[Secrets<'_>]) -> Problem<Option<&'static str>> {
    let mut safe = Problem::new(problem.code.id(), problem.severity, problem.place.clone(), problem.title.clone());
    safe.label.clone_from(&problem.label);
    safe.notes.clone_from(&problem.notes);
    if let Some(Place { source, span: Some(span) }) = &problem.place {
        for secret in secrets[*source].within(span) {
            safe.hide(secret);
        }
        safe.place = Some(Place::at(*source, secrets[*source].moved(span)));
    }
    for message in safe.messages() {
        *message = secret::map_quoted(message, secret::hide);
    }
    safe
}

/// `path:line:column`.
fn position(sources: &[Text<'_>], place: &Place) -> String {
    let Text { path, text } = sources[place.source];
    let before = &text[..whole_characters(text, place.start()..place.start()).start];
    let column = before.chars().rev().take_while(|letter| *letter != '\n').count() + 1;
    format!("{path}:{}:{column}", before.matches('\n').count() + 1)
}

fn shown<'a>(problem: &'a Problem<Option<&'static str>>, sources: &[Text<'a>]) -> Group<'a> {
    let level = match problem.severity {
        Severity::Error => Level::ERROR,
        Severity::Warning => Level::WARNING,
    };
    let mut title = level.primary_title(&problem.title);
    if let Some(id) = problem.code {
        title = title.id(id);
    }
    let mut group = Group::with_title(title);
    let source = problem.place.as_ref().map(|place| sources[place.source]);
    if let (Some(source), Some(span)) = (source, problem.place.as_ref().and_then(|place| place.span.clone())) {
        let mut annotation = AnnotationKind::Primary.span(whole_characters(source.text, span));
        if let Some(label) = &problem.label {
            annotation = annotation.label(label);
        }
        group = group.element(Snippet::source(source.text).path(source.path).annotation(annotation));
    } else {
        if let Some(source) = source {
            group = group.element(Origin::path(source.path));
        }
        if let Some(label) = &problem.label {
            group = group.element(Level::HELP.message(label));
        }
    }
    for note in &problem.notes {
        group = group.element(Level::NOTE.no_name().message(note));
    }
    group
}

/// The span with all characters that it touches. An empty one gets the character behind it, because the renderer marks
/// the next byte, which may be a part of a character.
fn whole_characters(text: &str, span: Range<usize>) -> Range<usize> {
    let start = text.floor_char_boundary(span.start);
    let end = if span.end > span.start { span.end } else { start + 1 };
    start..text.ceil_char_boundary(end)
}

/// The known word that is most similar to `word`, if its similarity (0 to 1) is at least `least`. `plain` removes
/// differences that do not matter from both.
pub fn most_like<'a>(
    word: &str,
    known: impl IntoIterator<Item = &'a str>,
    least: f64,
    plain: impl Fn(&str) -> String,
) -> Option<&'a str> {
    let word = plain(word);
    known
        .into_iter()
        .map(|candidate| (strsim::jaro_winkler(&word, &plain(candidate)), candidate))
        .filter(|(likeness, _)| *likeness >= least)
        .max_by(|left, right| left.0.total_cmp(&right.0))
        .map(|(_, candidate)| candidate)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn carets_stay_at_their_place_beside_a_secret() {
        let text = "c = { password = \"a long made-up one\", wrong = 1 }\n";
        let shown = |word: &str| {
            let at = text.find(word).expect(word);
            let problem =
                Problem::new((), Severity::Error, Some(Place::at(0, at..at + word.len())), format!("`{word}`"));
            render([&problem], &[Text { path: "x.toml", text }], false)
        };
        let line = "  |\n1 | c = { password = \"[hidden]\", wrong = 1 }\n  |";
        assert_eq!(shown("wrong"), format!("error: `wrong`\n --> x.toml:1:40\n{line}{:30}^^^^^\n", ""));
        assert_eq!(shown("made"), format!("error: `[hidden]`\n --> x.toml:1:26\n{line}{:18}^^^^^^^^^^\n", ""));
    }

    #[test]
    fn problems_beside_wide_characters_are_shown() {
        // People paste thin spaces and dashes from web pages.
        let text = "for = \"1\u{2009}\"\nat = \"é\"";
        for start in 0..=text.len() {
            for end in start..=text.len() {
                let place = Some(Place::at(0, start..end));
                let problem = Problem::new((), Severity::Error, place, "wrong".to_owned());
                let shown = render([&problem], &[Text { path: "x.toml", text }], false);
                assert!(shown.contains("--> x.toml:"), "{start}..{end}: {shown}");
            }
        }
    }
}
