//! The assignors decide as Apache Kafka 4.3.1 does, and treat members alike.

use std::collections::{BTreeMap, BTreeSet};

use coordinator::assignor::{Input, Member, Output, range, uniform};
use proptest::prelude::*;
use protocol::Str;
use serde_json::Value;

/// A case of the table: each row has topics, members with what they own, and the assignments that Kafka made.
struct Case {
    input: Input,
    topics: Vec<String>,
    results: Value,
}

impl Case {
    fn read(line: &str) -> Self {
        let row: Value = serde_json::from_str(line).expect("a row");
        let counts = row["topics"].as_object().expect("topics");
        let topics: Vec<String> = counts.keys().cloned().collect();
        let number = |name: &str| topics.iter().position(|topic| topic == name);
        let mut subscriptions = Vec::new();
        let mut members = Vec::new();
        for member in row["members"].as_array().expect("members") {
            let names = member["subscribed"].as_array().expect("a subscription").iter();
            let mut list: Vec<usize> = names.filter_map(|name| number(name.as_str()?)).collect();
            list.sort_unstable();
            let subscription = subscriptions.iter().position(|other| *other == list).unwrap_or(subscriptions.len());
            if subscription == subscriptions.len() {
                subscriptions.push(list);
            }
            members.push(Member {
                id: Str::from(member["id"].as_str().expect("an id")),
                instance: member["instanceId"].as_str().map(Str::from),
                subscription,
                owned: partitions(&member["owned"], &topics).into_iter().collect(),
            });
        }
        let count = |topic: &String| counts[topic].as_u64().expect("a number") as usize;
        let input = Input { topics: topics.iter().map(count).collect(), subscriptions, members };
        Self { input, topics, results: row["results"].clone() }
    }

    /// What Kafka assigned.
    fn kafka(&self, assignor: &str) -> Vec<BTreeSet<(usize, i32)>> {
        let result = &self.results[assignor]["assignment"];
        let of = |member: &Member| partitions(&result[&*member.id], &self.topics);
        self.input.members.iter().map(of).collect()
    }
}

fn partitions(value: &Value, topics: &[String]) -> BTreeSet<(usize, i32)> {
    let mut found = BTreeSet::new();
    for (name, numbers) in value.as_object().into_iter().flatten() {
        let Some(topic) = topics.iter().position(|topic| topic == name) else { continue };
        let numbers = numbers.as_array().expect("partitions").iter();
        found.extend(numbers.map(|number| (topic, number.as_i64().expect("a number") as i32)));
    }
    found
}

/// The partitions that stay where they were.
fn kept<'a>(input: &Input, assigned: impl Iterator<Item = &'a BTreeSet<(usize, i32)>>) -> usize {
    let kept = input
        .members
        .iter()
        .zip(assigned)
        .map(|(member, assigned)| member.owned.iter().filter(|partition| assigned.contains(partition)).count());
    kept.sum()
}

/// How unequal the members are treated: 0 if all have the same number.
fn imbalance<'a>(assigned: impl Iterator<Item = &'a BTreeSet<(usize, i32)>>) -> usize {
    assigned.map(|partitions| partitions.len().pow(2)).sum()
}

/// Every partition of a subscribed topic has one owner, which is subscribed to it.
fn check_complete(input: &Input, output: &Output) {
    let mut owners = BTreeMap::new();
    for (member, partitions) in input.members.iter().zip(output) {
        assert!(partitions.is_sorted(), "partitions out of order");
        for partition in partitions {
            assert!(input.subscriptions[member.subscription].contains(&partition.0), "an owner without a subscription");
            assert_eq!(owners.insert(*partition, &member.id), None, "{partition:?} has two owners");
        }
    }
    let subscribed: BTreeSet<usize> = input.subscriptions.iter().flatten().copied().collect();
    assert_eq!(owners.len(), subscribed.iter().map(|topic| input.topics[*topic]).sum::<usize>());
}

#[test]
fn kafkas_cases_have_its_results() {
    let table = include_str!("../../../../../../tests/golden/tables/group_assignors.jsonl");
    for line in table.lines() {
        let case = Case::read(line);
        for (name, output) in [("range", range(&case.input)), ("uniform", uniform(&case.input))] {
            check_complete(&case.input, &output);
            let ours: Vec<BTreeSet<_>> = output.into_iter().map(BTreeSet::from_iter).collect();
            let theirs = case.kafka(name);
            if name == "range" {
                assert_eq!(ours, theirs, "{name}: {line}");
            } else {
                // Kafka's response follows the order of Java's hash tables.
                assert!(
                    imbalance(ours.iter()) <= imbalance(theirs.iter()),
                    "{name} is less balanced: {line}\n{ours:?}"
                );
                let our_kept = kept(&case.input, ours.iter());
                let their_kept = kept(&case.input, theirs.iter());
                assert!(our_kept >= their_kept, "{name} keeps {our_kept}, Kafka {their_kept}: {line}\n{ours:?}");
            }
        }
    }
    assert!(table.lines().count() > 20, "the table has more rows");
}

/// Up to ten members with one to four different subscriptions to five topics. Members own random partitions, also of
/// topics that they gave up, and some own the same.
fn input() -> impl Strategy<Value = Input> {
    let subscriptions = prop::collection::btree_set(prop::collection::btree_set(0..5_usize, 0..5), 1..5);
    let owned = prop::collection::vec((0..5_usize, 0..9_i32), 0..12);
    let members = prop::collection::vec((any::<usize>(), any::<bool>(), owned), 1..10);
    (prop::collection::vec(1..9_usize, 5), subscriptions, members).prop_map(|(topics, subscriptions, members)| {
        let subscriptions: Vec<Vec<usize>> = subscriptions.into_iter().map(|it| it.into_iter().collect()).collect();
        let member = |(number, (subscription, is_static, owned)): (usize, (usize, bool, Vec<_>))| Member {
            id: Str::from(format!("m{number}")),
            instance: is_static.then(|| Str::from(format!("i{}", 9 - number))),
            subscription: subscription % subscriptions.len(),
            owned,
        };
        let members = members.into_iter().enumerate().map(member).collect();
        Input { topics, subscriptions, members }
    })
}

proptest! {
    #[test]
    fn every_partition_has_one_subscribed_owner(mut input in input()) {
        // A subscription that no member has is none.
        let used: BTreeSet<usize> = input.members.iter().map(|member| member.subscription).collect();
        for member in &mut input.members {
            member.subscription = used.iter().position(|it| *it == member.subscription).expect("used");
        }
        input.subscriptions = used.iter().map(|it| input.subscriptions[*it].clone()).collect();
        for assign in [range, uniform] {
            let output = assign(&input);
            check_complete(&input, &output);
        }
        let output = uniform(&input);
        let loads: Vec<usize> = output.iter().map(Vec::len).collect();
        if input.subscriptions.len() == 1 {
            prop_assert!(loads.iter().max() <= loads.iter().min().map(|least| least + 1).as_ref(), "{:?}", loads);
        }
        // Nothing moves when nothing has changed.
        for (member, partitions) in input.members.iter_mut().zip(&output) {
            member.owned = partitions.clone();
        }
        prop_assert_eq!(uniform(&input), output);
    }
}
