//! The log start of every replica.

use std::ops::Range;

use collections::{SortedMap, SortedSet};
use protocol::run_time::Time;
use protocol::{NodeId, Offset, TopicPartition};

use crate::event::{self, Stamped};
use crate::known::{self, Offset0};

/// A replica raised its log start.
#[derive(Debug)]
pub(super) struct Raise {
    pub(super) at: Time,
    pub(super) node: NodeId,
    pub(super) to: Offset,
    pub(super) is_of_leader: bool,
}

/// A replica served offsets below the highest log start.
#[derive(Debug)]
pub(super) struct Served {
    pub(super) at: Time,
    pub(super) node: NodeId,
    pub(super) offsets: Range<Offset>,
}

/// A replica's log began again.
#[derive(Debug)]
pub(super) struct Reset {
    pub(super) node: NodeId,
    pub(super) partition: TopicPartition,
    pub(super) at: Time,
}

/// A replica's log begins lower than it did.
#[derive(Debug)]
pub(super) struct Fall {
    pub(super) at: Time,
    pub(super) to: Offset,
    /// Whether nothing but an unclean stop explains it. Otherwise the log was damaged, replaced, or cut.
    pub(super) is_forgotten: bool,
}

/// What happened to the starts of one partition's replicas.
#[derive(Default, Debug)]
pub(super) struct Moves {
    /// The highest start of any replica.
    pub(super) highest: Offset0,
    /// When leaders raised their starts.
    pub(super) raises: Vec<Raise>,
    pub(super) falls: SortedMap<NodeId, Vec<Fall>>,
    /// What consumers got from below the highest start.
    pub(super) served: Vec<Served>,
}

#[derive(Default, Debug)]
pub(super) struct Starts {
    pub(super) known: SortedMap<NodeId, SortedMap<TopicPartition, Offset>>,
    /// Nodes whose last process stopped cleanly.
    pub(super) clean: SortedSet<NodeId>,
    /// A start that went back at this instant, and the old start. This is legal if the log is cut below it at the
    /// same instant.
    pub(super) back: Option<(Offset, Stamped)>,
    /// The last log that was cut to nothing, or below its start.
    pub(super) anew: Option<Reset>,
    pub(super) moves: SortedMap<TopicPartition, Moves>,
}

impl Starts {
    pub(super) fn ended(&mut self, node: NodeId, clean: bool) {
        if clean {
            self.clean.insert(node);
        } else {
            self.clean.remove(&node);
        }
    }

    pub(super) fn fell(&mut self, node: NodeId, partition: &TopicPartition, fall: Fall) {
        known::of(&mut self.moves, partition).falls.entry(node).or_default().push(fall);
    }

    /// Whether any replica has moved its log start to `offset` or above since this time.
    pub(super) fn has_reached(&self, partition: &TopicPartition, offset: Offset, since: Time) -> bool {
        let Some(moves) = self.moves.get(partition) else { return false };
        moves.raises.iter().rev().take_while(|raise| raise.at >= since).any(|raise| raise.to >= offset)
    }

    /// The node no longer has its logs of the partitions that are `gone`.
    pub(super) fn forget(&mut self, node: NodeId, at: Time, gone: impl Fn(&TopicPartition) -> bool) {
        let starts = self.known.entry(node).or_default();
        let (gone, kept): (SortedMap<_, _>, _) = std::mem::take(starts).into_iter().partition(|(it, _)| gone(it));
        *starts = kept;
        for it in gone.keys() {
            self.fell(node, it, Fall { at, to: Offset::ZERO, is_forgotten: false });
        }
    }

    /// A consumer got the batches with these offsets.
    pub(super) fn served(&mut self, event: &Stamped, partition: &TopicPartition, offsets: Range<Offset>) {
        if let Some(moves) = self.moves.get_mut(partition).filter(|moves| offsets.start < moves.highest.0) {
            moves.served.push(Served { at: event.at(), node: event.node, offsets });
        }
    }

    /// The log is about to be cut, to 0 if it begins again; or it was cut, at the beginning of the batch that contains
    /// the cut.
    pub(super) fn cut(&mut self, event: &Stamped, partition: &TopicPartition, to: Offset) {
        let here = |(_, back): &&mut (Offset, Stamped)| {
            back.node == event.node && event::partition_of(&back.what) == Some(partition)
        };
        let before = self.back.as_mut().filter(here).map(|(before, _)| *before);
        let start = before.or_else(|| self.known.get(&event.node)?.get(partition).copied());
        if to == Offset::ZERO || start.is_some_and(|start| to < start) {
            if before.is_some() {
                self.back = None;
            }
            self.anew = Some(Reset { node: event.node, partition: partition.clone(), at: event.at() });
            self.fell(event.node, partition, Fall { at: event.at(), to, is_forgotten: false });
        }
    }
}
