//! `uniform`: each member gets the same number of partitions, give or take one, and keeps what it has up to that
//! number.

use super::input::{Input, Output};
use super::mixed::mixed;

/// See the module's documentation.
pub fn uniform(input: &Input) -> Output {
    if input.subscriptions.len() > 1 { mixed(input) } else { equal(input) }
}

/// Assigns to members that are all subscribed to the same topics.
fn equal(input: &Input) -> Output {
    let topics = input.subscribed();
    let total: usize = topics.iter().map(|topic| input.topics[*topic]).sum();
    let Some(quota) = total.checked_div(input.members.len()) else { return Output::new() };
    let mut extra = total % input.members.len();
    // Whether each partition has an owner, by topic.
    let mut taken: Vec<Vec<bool>> = vec![Vec::new(); input.topics.len()];
    for topic in topics.iter() {
        taken[*topic] = vec![false; input.topics[*topic]];
    }
    let mut output = Output::with_capacity(input.members.len());
    let mut limits = Vec::with_capacity(input.members.len());
    for member in &input.members {
        let mut kept = Vec::with_capacity(quota + 1);
        let mut limit = quota;
        for (topic, partition) in &member.owned {
            let Some(taken) = taken[*topic].get_mut(*partition as usize).filter(|taken| !**taken) else { continue };
            // The members that have the most keep one partition more.
            if kept.len() == quota && limit == quota && extra > 0 {
                limit = quota + 1;
                extra -= 1;
            }
            if kept.len() == limit {
                break;
            }
            *taken = true;
            kept.push((*topic, *partition));
        }
        output.push(kept);
        limits.push(limit);
    }
    let free = |topic: &usize| {
        let topic = *topic;
        let free = taken[topic].iter().enumerate().filter(|(_, taken)| !**taken);
        free.map(move |(partition, _)| (topic, partition as i32))
    };
    let mut free = topics.iter().flat_map(free);
    for (partitions, mut limit) in output.iter_mut().zip(limits) {
        if limit == quota && extra > 0 {
            limit = quota + 1;
            extra -= 1;
        }
        partitions.extend(free.by_ref().take(limit - partitions.len()));
        partitions.sort_unstable();
    }
    assert!(free.next().is_none(), "a partition without an owner");
    output
}
