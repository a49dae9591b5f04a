//! The log start of every replica.

use std::collections::{BTreeMap, BTreeSet};

use protocol::{NodeId, Offset, TopicPartition};

use crate::event::{self, Stamped};

#[derive(Default, Debug)]
pub(super) struct Starts {
    pub(super) known: BTreeMap<NodeId, BTreeMap<TopicPartition, Offset>>,
    /// Nodes whose last process stopped cleanly.
    pub(super) clean: BTreeSet<NodeId>,
    /// When processes ended otherwise.
    pub(super) unclean: Vec<(NodeId, u64)>,
    /// A start that went back at this instant, and the old start. This is legal if the log is cut below it at the
    /// same instant.
    pub(super) back: Option<(Offset, Stamped)>,
    /// The last log that was cut to nothing, or below its start: node, partition and time.
    pub(super) anew: Option<(NodeId, TopicPartition, u64)>,
    /// What consumers got from replicas outside the ISR. DeleteRecords does not wait for those of fenced brokers.
    pub(super) served_outside_isr: Vec<(TopicPartition, std::ops::Range<Offset>)>,
}

impl Starts {
    pub(super) fn ended(&mut self, node: NodeId, clean: bool, at_ns: u64) {
        if clean {
            self.clean.insert(node);
        } else {
            self.unclean.push((node, at_ns));
            self.clean.remove(&node);
            self.known.remove(&node);
        }
    }

    /// The disk of the node has another content.
    pub(super) fn forget(&mut self, node: NodeId) {
        self.known.remove(&node);
    }

    /// The node has removed its log of the partition.
    pub(super) fn removed(&mut self, node: NodeId, partition: &TopicPartition) {
        self.known.entry(node).or_default().remove(partition);
    }

    /// The log is about to be cut, to 0 if it begins anew; or it was cut, at the beginning of the batch that contains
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
            self.anew = Some((event.node, partition.clone(), event.at_ns));
        }
    }
}
