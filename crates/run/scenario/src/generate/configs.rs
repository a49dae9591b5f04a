//! Draws changes of properties, of a topic or of brokers. Limits also go below what the logs hold.

use crate::derived::timers;
use crate::fault::{Action, BrokerConfig, BudgetEffect, FaultKind, FaultLine, TopicAction, TopicOrder};
use crate::generate::dice::Dice;
use crate::generate::drawn::{DrawnFault, MS, S, lasting};
use crate::generate::targets::{Targets, placeless};
use crate::model::Scenario;
use crate::parse::property::SMALL_SEGMENTS;

const MIN_ISR: &str = "min.insync.replicas";

/// A property with its new value.
struct Setting {
    name: &'static str,
    value: String,
}

fn set(name: &'static str, value: impl ToString) -> Setting {
    Setting { name, value: value.to_string() }
}

/// Changes one or two properties of a topic, or every third time of brokers.
pub(crate) fn draw(targets: &Targets, dice: &mut Dice) -> Option<DrawnFault> {
    let topic = targets.topic(dice)?;
    let count = dice.even(1, 2);
    if dice.one_in(3) {
        let settings = (0..count).map(|_| of_broker(targets, dice)).collect();
        return Some(for_brokers(settings, targets, dice));
    }
    let settings = (0..count).map(|_| of_topic(dice)).collect();
    Some(for_topic(topic, settings, dice))
}

/// Lowers the size of a batch or of a segment, of this topic, or that of a batch on brokers.
pub(crate) fn lower(topic: String, targets: &Targets, dice: &mut Dice) -> DrawnFault {
    if dice.one_in(3) {
        let setting = size_of_broker(targets, dice);
        return for_brokers(vec![setting], targets, dice);
    }
    let setting = size_of_topic(dice);
    for_topic(topic, vec![setting], dice)
}

fn for_topic(topic: String, settings: Vec<Setting>, dice: &mut Dice) -> DrawnFault {
    let order = TopicOrder::AlterConfig(settings.into_iter().map(|it| (it.name.to_owned(), it.value)).collect());
    lasting(TopicAction { topic: placeless(topic), order }, dice.log(500 * MS, 15 * S))
}

fn for_brokers(settings: Vec<Setting>, targets: &Targets, dice: &mut Dice) -> DrawnFault {
    let host = dice.one_in(2).then(|| dice.pick(&targets.all_brokers()).to_string());
    let config = settings.into_iter().map(|it| (it.name.to_owned(), it.value)).collect();
    lasting(Action::BrokerConfig(BrokerConfig { host: placeless(host), config }), dice.log(500 * MS, 15 * S))
}

fn size_of_topic(dice: &mut Dice) -> Setting {
    if dice.one_in(2) {
        set("max.message.bytes", dice.log_binary(100, 2 << 10))
    } else {
        set(SMALL_SEGMENTS, dice.log_binary(400, 4 << 10))
    }
}

/// The topics of fuzzer clients and the logs of their groups inherit this, and those clients expect room for what
/// they write.
fn size_of_broker(targets: &Targets, dice: &mut Dice) -> Setting {
    let least = if targets.has_fuzzer_loads { 4 << 10 } else { 200 };
    set("message.max.bytes", dice.log_binary(least, 4 * least))
}

fn of_topic(dice: &mut Dice) -> Setting {
    match dice.below(18) {
        0..=2 => size_of_topic(dice),
        3 | 4 => set("retention.bytes", dice.log_binary(256, 32 << 10)),
        5 | 6 => set("retention.ms", dice.log(100, 5_000)),
        7..=9 => set(MIN_ISR, dice.even(1, 3)),
        10..=12 => set("cleanup.policy", dice.pick(&["delete", "compact", "compact,delete"])),
        13 => set("segment.ms", dice.log(100, 5_000)),
        14 => set("index.interval.bytes", dice.log_binary(64, 8 << 10)),
        15 => set("flush.messages", dice.log(1, 100)),
        16 => set("compression.type", dice.pick(&["producer", "uncompressed", "lz4"])),
        _ => set("message.timestamp.type", dice.pick(&["CreateTime", "LogAppendTime"])),
    }
}

fn of_broker(targets: &Targets, dice: &mut Dice) -> Setting {
    match dice.below(10) {
        0..=2 => size_of_broker(targets, dice),
        3 => set("log.roll.ms", dice.log(200, 5_000)),
        4 => set("log.retention.bytes", dice.log_binary(256, 32 << 10)),
        5 => set("log.index.interval.bytes", dice.log_binary(64, 8 << 10)),
        6 => set("log.flush.interval.messages", dice.log(1, 100)),
        7 => set("log.cleaner.threads", dice.even(1, 3)),
        8 => set("log.cleaner.backoff.ms", dice.log(50, 1_000)),
        _ => set("log.cleaner.io.buffer.size", dice.log_binary(256, 8 << 10)),
    }
}

/// Takes the changes of `min.insync.replicas` out of a plan that has eligible leader replicas and may lose data. Such a
/// change ends every eligibility (KIP-966), on which the fault budget relies when it lets a replica lose data.
pub(crate) fn spare_eligible_replicas(scenario: &Scenario, lines: &mut Vec<FaultLine>) {
    let has_elr = timers::number(scenario, "wavetank.eligible.leader.replicas.version") > 0
        || lines.iter().any(|line| matches!(line.action, Action::Upgrade(_)));
    if !has_elr || !lines.iter().any(|line| may_lose_data(&line.action, scenario)) {
        return;
    }
    lines.retain_mut(|line| {
        let Action::Topic(TopicAction { order: TopicOrder::AlterConfig(config), .. }) = &mut line.action else {
            return true;
        };
        config.remove(MIN_ISR);
        !config.is_empty()
    });
}

fn may_lose_data(action: &Action, scenario: &Scenario) -> bool {
    match action.kind() {
        FaultKind::PowerOff => true,
        // These lose data only together with a power failure.
        FaultKind::FsyncLie | FaultKind::LostRename | FaultKind::ZeroTail => false,
        _ => action.budget_effects(&scenario.cluster).iter().any(|effect| matches!(effect, BudgetEffect::Damages(_))),
    }
}
