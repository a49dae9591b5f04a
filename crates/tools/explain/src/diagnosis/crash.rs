//! The evidence of a crash: its message, what the process was working on, and the backtrace of a panic.

use report::{Crash, CrashKind, StoryRow, ViolationRow};
use transcript::{Content, Moment, SentMessage};

use super::run_index::RunIndex;
use report::symptom::Symptom;

/// A backtrace is cut off after this many frames.
const MAX_BACKTRACE_FRAMES: usize = 10;
const NO_SYMBOLS: &str =
    "this binary has no symbols; `cargo simctl replay` or a build with `--profile dist` shows the backtrace";

/// Describes a crash in the form of a violation, for a run in which the crash came before any violated guarantee.
pub(crate) fn describe_as_violation(crash: &Crash, symptom: &Symptom) -> ViolationRow {
    let Crash { kind, at_ns, host, message } = crash.clone();
    let text = match kind {
        CrashKind::Panic => "panicked",
        CrashKind::NoCluster => "did not form",
        CrashKind::Exit => "exited with a fatal error",
    };
    ViolationRow {
        claim: format!("{host} {text}"),
        rule: None,
        evidence: vec![("message".to_owned(), message.split_whitespace().collect::<Vec<_>>().join(" "))],
        clues: Vec::new(),
        count: 1,
        first_wrong: None,
        allowed: false,
        story: vec![StoryRow { at_ns, host, text: text.to_owned(), first_wrong: true, id: 0, by_check: true }],
        site: symptom.site.clone(),
        partition: None,
        at_ns: Some(at_ns),
    }
}

/// What is known about a crash in addition to its message.
#[derive(Default)]
pub struct CrashContext<'a> {
    pub at: Option<Moment>,
    /// Labelled evidence: the state machines that were running, each with the partition and event that it was handling.
    pub work: Vec<(String, String)>,
    /// Labelled evidence: the message that the process had just read, and the frames of the backtrace.
    pub details: Vec<(String, String)>,
    /// The message that the process had just read, if it is a request.
    pub request: Option<&'a Content>,
}

impl<'a> CrashContext<'a> {
    pub fn of(run: &RunIndex<'a>, crash: &Crash) -> Self {
        let panic = run.transcript.panics.iter().find(|it| it.at.at_ns == crash.at_ns && *it.host == crash.host);
        let is_just_read =
            |it: &SentMessage<'_>| it.to == crash.host && it.message.read.is_some_and(|at| at.at_ns == crash.at_ns);
        let read = run.transcript.messages().filter(is_just_read).max_by_key(|it| it.message.read);

        let mut found = Self { at: panic.map(|it| it.at), ..Self::default() };
        if let Some(it) = read {
            found
                .details
                .push(("read".to_owned(), format!("just before the crash, from {}: {}", it.from, it.text(&[]))));
            if !it.is_response {
                found.request = Some(&it.exchange.request.content);
            }
        }

        let Some(panic) = panic else { return found };
        if !panic.work.is_empty() {
            found.work.push(("work".to_owned(), panic.work.join(", within ")));
        }
        let mut frames = panic.frames();
        frames.truncate(MAX_BACKTRACE_FRAMES);
        if frames.is_empty() {
            frames.push(NO_SYMBOLS.to_owned());
        }
        for (index, frame) in frames.into_iter().enumerate() {
            let label = if index == 0 { "stack" } else { "" };
            found.details.push((label.to_owned(), frame));
        }
        found
    }
}
