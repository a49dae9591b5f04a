//! A subscriber of `tracing` that passes on the lines of the nodes' logs, and the spans that a panic leaves.

use std::fmt::{self, Write as _};
use std::sync::Mutex;

use collections::SortedMap;
use runtime::lock;
use tracing::field::{Field, Visit};
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Level, Metadata, Subscriber};

pub enum LoggedLine {
    Line {
        level: Level,
        text: String,
    },
    /// A task unwinds out of this span.
    Unwound(String),
}

pub struct Log<F> {
    take: F,
    /// The text of each open span, and the last id.
    spans: Mutex<(SortedMap<u64, String>, u64)>,
}

impl<F> Log<F> {
    pub fn new(take: F) -> Self {
        Self { take, spans: Mutex::default() }
    }
}

/// The message, and behind it the other fields.
#[derive(Default)]
struct Text(String, String);

impl Visit for Text {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let _ =
            if field.name() == "message" { write!(self.0, "{value:?}") } else { write!(self.1, " {field}={value:?}") };
    }
}

impl<F: Fn(LoggedLine) + Send + Sync + 'static> Subscriber for Log<F> {
    fn enabled(&self, _: &Metadata<'_>) -> bool {
        true
    }

    fn new_span(&self, span: &Attributes<'_>) -> Id {
        let mut text = Text::default();
        span.record(&mut text);
        let (open, last) = &mut *lock(&self.spans);
        *last += 1;
        open.insert(*last, format!("{}{}", span.metadata().name(), text.1));
        Id::from_u64(*last)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn event(&self, event: &Event<'_>) {
        let mut text = Text::default();
        event.record(&mut text);
        let level = *event.metadata().level();
        (self.take)(LoggedLine::Line { level, text: format!("{level} {}{}", text.0, text.1).replace('\n', " ") });
    }

    fn enter(&self, _: &Id) {}

    fn exit(&self, span: &Id) {
        if std::thread::panicking()
            && let Some(text) = lock(&self.spans).0.remove(&span.into_u64())
        {
            (self.take)(LoggedLine::Unwound(text));
        }
    }

    fn try_close(&self, span: Id) -> bool {
        lock(&self.spans).0.remove(&span.into_u64()).is_some()
    }
}
