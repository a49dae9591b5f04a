//! Formats lists and optional values for the evidence of a violation.
//!
//! Rules pass their evidence at every step, even when they hold. These types therefore format only when displayed.

use std::fmt::{self, Display, Formatter};

use history::hosts::HostOf;
use protocol::NodeId;

/// Displays a value, or a fallback text if there is no value.
pub struct ValueOr<T>(pub Option<T>, pub &'static str);

impl<T: Display> Display for ValueOr<T> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Some(value) => value.fmt(f),
            None => f.write_str(self.1),
        }
    }
}

/// Displays a list as failure timelines do: `{a,b}`.
pub struct BracedList<I>(pub I);

impl<I: IntoIterator<Item: Display> + Clone> Display for BracedList<I> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str("{")?;
        for (index, item) in self.0.clone().into_iter().enumerate() {
            write!(f, "{}{item}", if index == 0 { "" } else { "," })?;
        }
        f.write_str("}")
    }
}

/// Displays two values, each after its label: `epoch 3 and end 48`.
pub struct LabelledPair<A, B>(pub [&'static str; 2], pub (A, B));

impl<A: Display, B: Display> Display for LabelledPair<A, B> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let Self([first_name, second_name], (first, second)) = self;
        write!(f, "{first_name} {first} and {second_name} {second}")
    }
}

/// Displays a producer id and epoch: `producer 7 and epoch 2`.
pub(crate) const fn producer_with_epoch(producer: (i64, i16)) -> LabelledPair<i64, i16> {
    LabelledPair(["producer", "epoch"], producer)
}

/// Displays nodes by their host names: `{b1,b2}`.
pub fn hosts(nodes: &[NodeId]) -> impl Display {
    BracedList(nodes.iter().map(|node| HostOf(node.0)))
}

/// Like [`hosts`], for the plain node ids of messages and records.
pub fn hosts_of(ids: &[i32]) -> impl Display {
    BracedList(ids.iter().copied().map(HostOf))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn optional_values_pairs_and_node_lists_are_displayed_as_plain_text() {
        assert_eq!(
            format!("{}; {}", ValueOr(Some(producer_with_epoch((7, 2))), "none"), ValueOr(None::<u8>, "none")),
            "producer 7 and epoch 2; none"
        );
        assert_eq!(format!("{} {}", hosts(&[NodeId(1), NodeId(3)]), hosts_of(&[])), "{b1,b3} {}");
    }
}
