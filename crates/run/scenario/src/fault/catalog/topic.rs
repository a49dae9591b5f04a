//! Changes to topics, broker properties and features that an administrator makes under load.
//!
//! They do not affect the fault budget, because new replicas are placed on healthy disks.

use config::inheritance;
use config::release::Release;
use history::Keep;

use super::brokers;
use super::spec::*;
use crate::fault::arguments::ALL_BROKERS;
use crate::generate;
use crate::generate::drawn::elect_leaders;
use crate::parse::configs;
use crate::parse::property::{PropertyOf, is_throttled_rate};
use crate::syntax::diagnostic::Suggest;
use crate::syntax::toml_text;

pub(super) const FAMILY: Family = Family { title: "Topics under load", faults: FAULTS, write };

const TOPIC: Traits =
    Traits { target: TargetKind::Other("topic"), on_real_cluster: Support::Administrator, ..Traits::ADMIN };

const FAULTS: &[FaultSpec] = &[
    FaultSpec {
        kind: FaultKind::CreateTopic,
        help: "The topic is created, and deleted when the fault ends",
        example: r#"create_topic = "extra", partitions = 4, replicas = 2, for = "5s""#,
        traits: Traits { target: TargetKind::Other("new topic"), has_duration: true, ..TOPIC },
        parse: |keys| {
            let partitions = keys.integer("partitions", 1..=10_000).unwrap_or(1);
            let replicas = keys.integer("replicas", 1..=99).unwrap_or(1);
            parse_topic(TopicOrder::Create { partitions, replicas }, keys)
        },
        impact: |_, _| &[],
        no_effect: NOT_CONFIRMED,
        random: Generated(|targets, dice| {
            let (partitions, replicas) = targets.pick_topic_size(dice)?;
            let topic = without_span(format!("extra-{}", dice.below(3)));
            let order = TopicOrder::Create { partitions, replicas };
            Some(lasting(TopicAction { topic, order }, dice.log_uniform(200 * MS, 15 * S)))
        }),
    },
    FaultSpec {
        kind: FaultKind::DeleteTopic,
        help: "The topic is deleted, and recreated when the fault ends",
        example: r#"delete_topic = "orders", for = "1s""#,
        traits: Traits { has_duration: true, details: &[Detail::RepeatAfter, Detail::ForGood], ..TOPIC },
        parse: |keys| parse_topic(TopicOrder::Delete, keys),
        impact: |_, _| &[],
        no_effect: NOT_CONFIRMED,
        random: Generated(|targets, dice| {
            let topic = without_span(targets.pick_topic(dice)?);
            let mut fault = at_once(TopicAction { topic, order: TopicOrder::Delete });
            // Programs are evaluated by what their topics hold in the end.
            fault.details.for_good = !targets.has_programs && dice.one_in(3);
            fault.lasts = (!fault.details.for_good).then(|| dice.log_uniform(50 * MS, 5 * S));
            Some(fault)
        }),
    },
    FaultSpec {
        kind: FaultKind::RecreateTopic,
        help: "The topic is deleted and immediately recreated. Replicas are assigned at random, so leaders may be \
               spread unevenly",
        example: r#"recreate_topic = "orders""#,
        traits: TOPIC,
        parse: |keys| parse_topic(TopicOrder::Recreate, keys),
        impact: |_, _| &[],
        no_effect: NOT_CONFIRMED,
        random: Generated(|targets, dice| {
            Some(at_once(TopicAction { topic: without_span(targets.pick_topic(dice)?), order: TopicOrder::Recreate }))
        }),
    },
    FaultSpec {
        kind: FaultKind::AlterConfig,
        help: "Sets these topic properties, and restores the old values when the fault ends. If a delayed duplicate \
               of the request sets them again, a simulated run restores them when it heals. The target `broker(b2)` \
               is one broker, and `broker(default)` is the cluster-wide default. Brokers accept topic defaults, log \
               cleaner properties and [replication throttle](docs/broker/security.md#quotas) rates",
        example: r#"alter_config = "orders", config = { "retention.ms" = 1000 }, for = "5s""#,
        traits: Traits { target: TargetKind::Other("topic or brokers"), has_duration: true, ..TOPIC },
        parse: parse_alter_config,
        impact: |_, _| &[],
        no_effect: NOT_CONFIRMED,
        random: Generated(generate::configs::generate_config_change),
    },
    FaultSpec {
        kind: FaultKind::DeleteRecords,
        help: "Sends DeleteRecords, keeping only the given number of records at the end of each partition",
        example: r#"delete_records = "orders", leave = 100"#,
        traits: TOPIC,
        parse: |keys| {
            let leave = keys.integer("leave", 0..=1_000_000_000).unwrap_or(0);
            parse_topic(TopicOrder::DeleteRecords { leave }, keys)
        },
        impact: |_, _| &[],
        no_effect: NOT_CONFIRMED,
        random: Generated(|targets, dice| {
            let topic = without_span(targets.pick_topic(dice)?);
            let leave = if dice.one_in(4) { 0 } else { u32::try_from(dice.log_uniform(1, 50)).unwrap_or(1) };
            Some(at_once(TopicAction { topic, order: TopicOrder::DeleteRecords { leave } }))
        }),
    },
    FaultSpec {
        kind: FaultKind::ElectLeaders,
        help: "The preferred replicas become leaders",
        example: r#"elect_leaders = "orders""#,
        traits: Traits { details: &[Detail::RepeatAfter, Detail::Unclean], ..TOPIC },
        parse: |keys| parse_topic(TopicOrder::ElectLeaders, keys),
        impact: |_, _| &[],
        no_effect: NOT_CONFIRMED,
        random: Generated(|targets, dice| {
            let topic = targets.pick_topic(dice)?;
            Some(elect_leaders(topic, targets.keep == Keep::Nothing && dice.one_in(2)))
        }),
    },
    FaultSpec {
        kind: FaultKind::Reassign,
        help: "Reassigns the partitions to other brokers. The replication factor is `replicas`, or by default the \
               value in `[topics]`. With `to`, `throttle` or a single partition like `orders/0`, the plan is \
               rack-aware and balanced, and the default is the current replication factor",
        example: r#"reassign = "orders""#,
        traits: Traits { details: &[Detail::RepeatAfter, Detail::Back], ..TOPIC },
        parse: brokers::parse_reassign,
        impact: |_, _| &[],
        no_effect: NOT_CONFIRMED,
        random: Generated(|targets, dice| {
            let topic = without_span(targets.pick_topic(dice)?);
            let replicas = dice.one_in(2).then(|| targets.pick_replication_factor(dice));
            let cancel_after = dice.one_in(3).then(|| dice.log_uniform(MS, 2 * S));
            Some(at_once(TopicAction { topic, order: TopicOrder::reassign(replicas, cancel_after) }))
        }),
    },
    FaultSpec {
        kind: FaultKind::AddPartitions,
        help: "Adds this many partitions to the topic. Clients use them after their next metadata refresh, and \
               `moved-keys` counts the keys that change partition. Workloads leave them empty if `[chaos]` or a \
               command adds them, or if another fault deletes the topic",
        example: r#"add_partitions = "orders", partitions = 2"#,
        traits: TOPIC,
        parse: |keys| parse_topic(TopicOrder::AddPartitions(keys.integer("partitions", 1..=10_000).unwrap_or(1)), keys),
        impact: |_, _| &[],
        no_effect: NOT_CONFIRMED,
        random: Generated(|targets, dice| {
            let topic = without_span(targets.pick_topic(dice)?);
            Some(at_once(TopicAction { topic, order: TopicOrder::AddPartitions(*dice.pick(&[1, 1, 2])) }))
        }),
    },
    FaultSpec {
        kind: FaultKind::Upgrade,
        help: "Upgrades the feature to this level. \
               [`wavetank.metadata.version`](docs/broker/compatibility.md#wavetank-properties) lets a cluster \
               start at a lower level",
        example: r#"upgrade = "metadata.version", level = 30"#,
        traits: Traits {
            target: TargetKind::Other("[feature](docs/broker/compatibility.md#features)"),
            adds_up: false,
            ..Traits::ADMIN
        },
        parse: parse_upgrade,
        impact: |_, _| &[],
        no_effect: NOT_CONFIRMED,
        random: Generated(|targets, dice| {
            targets.pick_topic(dice)?;
            Some(at_once(Action::Upgrade(Upgrade::highest(dice.pick::<&str>(&["metadata.version", ELR_FEATURE]))?)))
        }),
    },
];

fn write(action: &Action, out: &mut KeyWriter) {
    match action {
        Action::Topic(action) => match &action.order {
            TopicOrder::Create { partitions, replicas } => {
                out.plain("partitions", partitions);
                out.plain("replicas", replicas);
            }
            TopicOrder::AlterConfig(config) => out.plain("config", toml_text::properties(config)),
            TopicOrder::ReassignWith { replicas, cancel_after } => {
                out.optional_plain("replicas", *replicas);
                out.optional_text("cancel_after", cancel_after.map(show_duration));
            }
            TopicOrder::AddPartitions(partitions) => out.plain("partitions", partitions),
            TopicOrder::DeleteRecords { leave } => out.plain("leave", leave),
            TopicOrder::Delete | TopicOrder::Recreate | TopicOrder::ElectLeaders | TopicOrder::Reassign => {}
        },
        Action::BrokerConfig(change) => out.plain("config", toml_text::properties(&change.config)),
        Action::Upgrade(upgrade) => out.plain("level", upgrade.level),
        Action::Reassignment(_) => brokers::write(action, out),
        _ => {}
    }
}

fn parse_topic(order: TopicOrder, keys: &mut Keys<'_>) -> Option<Action> {
    Some(TopicAction { topic: keys.text(keys.name)?, order }.into())
}

fn parse_alter_config(keys: &mut Keys<'_>) -> Option<Action> {
    let target = keys.text(keys.name);
    // The name of a topic has no parentheses.
    let broker = keys.fields.peek(keys.name).strip_circumfix("broker(", ')');
    let config = match broker {
        Some(_) => configs::dynamic_properties(&mut keys.fields, keys.problems),
        None => configs::properties(&mut keys.fields, PropertyOf::Topic, keys.problems),
    };
    let config = keys.require("config", (!config.is_empty()).then_some(config))?;
    let Some(broker) = broker.map(str::trim) else {
        return Some(TopicAction { topic: target?, order: TopicOrder::AlterConfig(config) }.into());
    };

    if let Some(name) = config.keys().find(|name| !may_change(name)) {
        let help = match inheritance::overriding(name).first() {
            Some(first) if may_change(first) => format!("take `{first}`"),
            _ if name == config::Config::THROTTLED_RATE => {
                "use `leader.replication.throttled.rate` and `follower.replication.throttled.rate`".to_owned()
            }
            _ => "only topic defaults, log cleaner properties and replication throttles can change".to_owned(),
        };
        let title = format!("`alter_config` cannot change the broker property `{name}`");
        return keys.reject(keys.name, code::UNKNOWN_PROPERTY, &title, &help);
    }

    let host = Spanned::new((broker != ALL_BROKERS).then(|| broker.to_owned()), target?.span);
    Some(Action::BrokerConfig(BrokerConfig { host, config }))
}

/// Whether a broker takes a new value while it runs, and the checks follow it.
fn may_change(name: &str) -> bool {
    match inheritance::heir(name) {
        Some(key) => inheritance::sources(key).first() == Some(&name),
        None if is_throttled_rate(name) => true,
        None => name.starts_with("log.cleaner.") && name != "log.cleaner.enable",
    }
}

fn parse_upgrade(keys: &mut Keys<'_>) -> Option<Action> {
    let name = keys.text(keys.name)?;
    let highest = Upgrade::highest(&name.value);
    let level = keys.integer("level", 1..=highest.map_or(i16::MAX, |highest| highest.level).into());
    let Some(highest) = highest else {
        let known = Release::current().features.into_iter().map(|known| known.name);
        let title = format!("unknown feature `{}`", name.value);
        keys.problems.error(code::UNKNOWN_WORD, name.span, title).suggest(&name.value, "features", known);
        return None;
    };

    Some(Action::Upgrade(Upgrade { level: level.unwrap_or(highest.level), ..highest }))
}
