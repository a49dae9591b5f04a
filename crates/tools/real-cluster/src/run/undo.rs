//! Ends a fault without ending the effect of another one that overlaps it.
//!
//! In each function, `lasting` has the faults that still act, in the order in which they began.

use history::ClientId;
use scenario::TopicOrder;

use super::changes::Change;
use super::machines::{Node, Step};

/// What the end of a fault has to undo.
pub(super) enum Undo {
    Nothing,
    Steps(Vec<Step>),
    Rule,
    Pauses(Vec<String>),
    Rests(Vec<ClientId>),
    Change(Change),
}

/// The steps to carry out now, for a fault that began with `begun`.
///
/// A hook's `end` may undo every `begin` on its node. So it waits for a lasting fault that does exactly the same. A
/// lasting fault with other values begins again after it. Each `begin` still gets one `end`.
pub(super) fn end_steps(begun: Vec<Step>, lasting: &mut [Undo]) -> Vec<Step> {
    let mut others: Vec<&mut Vec<Step>> = Vec::new();
    for undo in lasting {
        if let Undo::Steps(steps) = undo {
            others.push(steps);
        }
    }

    let mut ends = Vec::new();
    for step in begun {
        match others.iter_mut().find(|steps| steps.iter().any(|other| is_same(&step, other))) {
            Some(steps) => steps.push(step),
            None => ends.push(step.end()),
        }
    }

    let mut repeated: Vec<Step> = Vec::new();
    for steps in others {
        for other in steps.clone() {
            if ends.iter().any(|end| overlaps(end, &other)) && !repeated.iter().any(|it| is_same(it, &other)) {
                steps.push(other.clone());
                repeated.push(other);
            }
        }
    }
    [ends, repeated].concat()
}

fn overlaps(one: &Step, other: &Step) -> bool {
    let is_shared = |peer: &Node| other.peers.iter().any(|it| it.id == peer.id);
    one.kind == other.kind && one.node.id == other.node.id && (one.peers.is_empty() || one.peers.iter().any(is_shared))
}

fn is_same(one: &Step, other: &Step) -> bool {
    let has_same_peers = one.peers.iter().map(|peer| peer.id).eq(other.peers.iter().map(|peer| peer.id));
    overlaps(one, other) && has_same_peers && one.arguments == other.arguments
}

pub(super) fn is_paused(client: &str, lasting: &[Undo]) -> bool {
    lasting.iter().any(|undo| matches!(undo, Undo::Pauses(hosts) if hosts.iter().any(|host| host == client)))
}

/// The reverse of a topic's change. It restores the values of lasting faults. `None` if nothing may be undone yet.
pub(super) fn limit_reverse(mut reverse: Change, lasting: &[Undo]) -> Option<Change> {
    for undo in lasting {
        let Undo::Change(other) = undo else { continue };
        match (&reverse.order, &other.order, &mut reverse.topic) {
            _ if other.name != reverse.name => {}
            (TopicOrder::Delete, TopicOrder::Delete, _) | (TopicOrder::Create { .. }, TopicOrder::Create { .. }, _) => {
                return None;
            }
            (TopicOrder::AlterConfig(_), TopicOrder::AlterConfig(values), Some(topic)) => {
                topic.configs.extend(values.clone())
            }
            _ => {}
        }
    }
    Some(reverse)
}

#[cfg(test)]
mod tests {
    use protocol::NodeId;

    use super::*;

    fn slow_disk(label: &str, fsync: &str) -> Step {
        Step {
            kind: scenario::FaultKind::SlowDisk,
            label: label.to_owned(),
            is_end: false,
            node: Node::new("b1".to_owned(), NodeId(1), None),
            peers: Vec::new(),
            arguments: vec![("fsync".to_owned(), fsync.to_owned())],
            to: None,
        }
    }

    /// The hooks that run at the end of a short fault, and at the end of a long one around it.
    fn hooks(short_fsync: &str) -> [String; 2] {
        let mut lasting = [Undo::Steps(vec![slow_disk("long", "1s")])];
        let first = end_steps(vec![slow_disk("short", short_fsync)], &mut lasting);
        let [Undo::Steps(long)] = lasting else { unreachable!() };

        let show = |step: &Step| format!("{} {}", if step.is_end { "end" } else { "begin" }, step.label);
        [first, end_steps(long, &mut [])].map(|steps| Vec::from_iter(steps.iter().map(show)).join(", "))
    }

    #[test]
    fn the_hook_of_a_short_fault_does_not_end_a_long_one() {
        assert_eq!(hooks("1s"), ["", "end long, end short"]);
        assert_eq!(hooks("2s"), ["end short, begin long", "end long, end long"]);
    }
}
