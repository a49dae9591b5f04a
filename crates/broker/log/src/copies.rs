//! Which copy of a replica serves, when a broker with several log directories starts.
//!
//! A move retires the original before it gives the copy the partition's name. So a log under that name has all that the
//! replica has acknowledged, and a future log has it only if its original is retired.

use instrument::inject;

/// A directory with a log of the partition's present topic.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ReplicaCopy {
    pub kind: CopyKind,
    /// Whether it is in the log directory that the metadata name.
    pub is_assigned: bool,
}

impl ReplicaCopy {
    pub const fn new(kind: CopyKind, is_assigned: bool) -> Self {
        Self { kind, is_assigned }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CopyKind {
    /// It has the name of the partition.
    Current,
    /// A future log whose original was found retired.
    Complete,
    /// Any other future log.
    Future,
}

/// What a broker cannot see.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Unseen {
    Nothing,
    /// A log directory is offline.
    SomeDirectory,
    /// A log directory is offline, and the metadata name one for the replica that is not online.
    AssignedDirectory,
}

/// Why a replica stays offline.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Undecided {
    #[error("its log may be in a directory that is offline; repair that or take it out of `log.dirs`, and start again")]
    MayBeOffline,
    #[error("several directories have its log, and the metadata name none of them; keep one, and start again")]
    Several,
}

/// The index of the copy that serves; `None` if the replica begins empty.
pub fn choose(copies: &[ReplicaCopy], mut unseen: Unseen) -> Result<Option<usize>, Undecided> {
    inject!(offline_replica_made_anew, unseen = Unseen::Nothing);
    if unseen == Unseen::AssignedDirectory {
        return Err(Undecided::MayBeOffline);
    }
    inject!(abandoned_future_serves, {
        if let Some(future) = copies.iter().position(|copy| copy.kind == CopyKind::Future) {
            return Ok(Some(future));
        }
    });
    let whole: Vec<usize> = (0..copies.len()).filter(|index| copies[*index].kind != CopyKind::Future).collect();
    match whole[..] {
        [] if unseen != Unseen::Nothing => Err(Undecided::MayBeOffline),
        // The original is gone. The controller learns of a future log only when that has caught up.
        [] => Ok(copies.iter().position(|copy| copy.is_assigned)),
        [only] => Ok(Some(only)),
        _ => whole.into_iter().find(|index| copies[*index].is_assigned).map(Some).ok_or(Undecided::Several),
    }
}

#[cfg(test)]
mod tests {
    use super::CopyKind::{Complete, Current, Future};
    use super::*;

    #[test]
    fn a_copy_serves_only_if_no_better_one_can_exist() {
        let assigned = |kind| ReplicaCopy::new(kind, true);
        let other = |kind| ReplicaCopy::new(kind, false);
        for (copies, unseen, chosen) in [
            (vec![], Unseen::Nothing, Ok(None)),
            (vec![], Unseen::SomeDirectory, Err(Undecided::MayBeOffline)),
            (vec![other(Current)], Unseen::SomeDirectory, Ok(Some(0))),
            (vec![other(Current)], Unseen::AssignedDirectory, Err(Undecided::MayBeOffline)),
            (vec![assigned(Future), other(Current)], Unseen::Nothing, Ok(Some(1))),
            (vec![assigned(Future)], Unseen::SomeDirectory, Err(Undecided::MayBeOffline)),
            (vec![assigned(Future)], Unseen::Nothing, Ok(Some(0))),
            (vec![other(Future)], Unseen::Nothing, Ok(None)),
            (vec![assigned(Future), other(Complete)], Unseen::SomeDirectory, Ok(Some(1))),
            (vec![other(Current), assigned(Current)], Unseen::Nothing, Ok(Some(1))),
            (vec![other(Current), other(Current)], Unseen::Nothing, Err(Undecided::Several)),
        ] {
            assert_eq!(choose(&copies, unseen), chosen, "{copies:?} {unseen:?}");
        }
    }
}
