//! What is wrong with a table, and what to do.

use std::ops::Range;

use crate::syntax::diagnostic::{Problems, code};

pub(super) struct Mistake {
    pub span: Range<usize>,
    pub title: String,
    pub label: &'static str,
}

impl Mistake {
    pub fn error(self, problems: &mut Problems) {
        if self.span.is_empty() {
            problems.whole(code::BAD_RATE, self.title).label(self.label);
        } else {
            problems.error(code::BAD_RATE, self.span, self.title).label(self.label);
        }
    }

    pub fn warning(self, problems: &mut Problems) {
        problems.warning(code::BAD_RATE, self.span, self.title).label(self.label);
    }
}
