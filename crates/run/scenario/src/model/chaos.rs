//! The values of `[chaos]`.

use crate::fault::FaultKind;
use crate::model::focus::Focus;
use crate::syntax::diagnostic::Spanned;
use crate::syntax::units::Distribution;

/// `[chaos]`.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Chaos {
    /// `window`: the phase in which faults are drawn.
    pub window: Spanned<String>,
    /// `every`: the time from one fault to the next.
    pub every: Distribution,
    /// `menu`: the words with their weights, in order of the file. Invariant: no weight is 0, and the words of security
    /// come last.
    pub menu: Vec<(FaultKind, u32)>,
    /// `focus`: the one thing that all faults meet.
    pub focus: Option<Spanned<Focus>>,
    /// `swarm`: each seed leaves out each word with probability one half, and draws other weights and another mean
    /// interval.
    pub swarm: bool,
    /// `on_event`: the share of the drawn faults that follow an event, in parts per million; default 0.
    pub on_event: u32,
    /// `chains`: the share of the draws that are chains of faults, in parts per million; default 0.
    pub chains: u32,
    /// `follow_ups`: the share of the drawn admin operations that may be repeated, reversed or overlapped with another,
    /// in parts per million; default 0.
    pub follow_ups: u32,
    /// `service`: the share of the seeds in which the cluster must serve during the faults, in parts per million;
    /// default 0.
    pub service: u32,
    /// `max_concurrent`: how many drawn faults may be active at a time; default 2.
    pub max_concurrent: u32,
    /// `heal_at_end`: whether everything is healed when the window ends; default true.
    pub heal_at_end: bool,
}
