//! The state that is passed from table to table while a scenario is read.

use std::ops::Range;

use crate::syntax::diagnostic::{Problems, Source, code};
use crate::syntax::units::RecordSize;

pub(crate) struct Context<'a> {
    pub problems: &'a mut Problems,
    pub source: &'a Source,
    /// For the rates of phases. It is known once the loads have been read.
    pub phase_record_size: RecordSize,
}

impl<'a> Context<'a> {
    pub fn new(problems: &'a mut Problems, source: &'a Source) -> Self {
        Self { problems, source, phase_record_size: RecordSize::PROVISIONAL }
    }

    /// Reports a value that contradicts another one.
    pub fn conflict(&mut self, span: Range<usize>, title: impl Into<String>, label: impl Into<String>) {
        self.problems.error(code::NOT_TOGETHER, span, title).label(label);
    }
}
