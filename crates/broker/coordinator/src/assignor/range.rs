//! `range`: the partitions of each topic are divided into ranges, and each subscriber gets one.
//!
//! Members with equal subscriptions get the same range of all topics with equally many partitions, so they can join
//! these topics. An assignment does not depend on the one before, but static members come first and keep their order.

use collections::StableSort;

use super::input::{Input, Output};

/// See the module's documentation.
pub fn range(input: &Input) -> Output {
    let mut order: Vec<usize> = (0..input.members.len()).collect();
    order.stable_sort_by_key(|member| {
        let member = &input.members[*member];
        (member.instance.is_none(), member.instance.as_ref().unwrap_or(&member.id))
    });
    let subscribers = input.subscribers(order);
    let mut output = vec![Vec::new(); input.members.len()];
    for topic in input.subscribed() {
        let members = subscribers.of(topic);
        let count = input.topics[topic];
        let quota = count / members.len();
        let extra = count % members.len();
        let mut next = 0;
        // Of more members than partitions only the first ones get something.
        for (rank, member) in members.iter().take(count).enumerate() {
            let end = next + quota + usize::from(rank < extra);
            output[*member].extend((next..end).map(|partition| (topic, partition as i32)));
            next = end;
        }
    }
    output
}
