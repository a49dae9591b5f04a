//! Writes what the clients of a load do with their records as the keys of a scenario.

use crate::formula::show_distribution;
use crate::model::autoscale::Autoscale;
use crate::model::handling::{GiveUp, Handling, OffsetReset, Poison, SlowRecord};
use crate::toml_text::{quoted, table};
use crate::units::{show_duration, show_share};

fn time(key: &str, nanos: u64) -> String {
    format!("{key} = \"{}\"", show_duration(nanos))
}

fn which(records: SlowRecord) -> String {
    match records {
        SlowRecord::At(at) => time("at", at),
        SlowRecord::Every(every) => format!("every = {every}"),
    }
}

/// A line for each key that is set.
pub(crate) fn lines(handling: &Handling) -> Vec<String> {
    let mut lines = Vec::new();
    if let Some(queue) = &handling.queue {
        lines.extend([format!("group = {}", quoted(&queue.group)), "protocol = \"share\"".to_owned()]);
        for (key, share) in [("release", queue.release), ("reject", queue.reject), ("ignore", queue.ignore)] {
            lines.push(format!("{key} = \"{}\"", show_share(share)));
        }
        lines.push(format!("renew = {}", queue.renews));
        lines.extend(handling.commit.map(|at| format!("commit = \"{}\"", at.word())));
    }
    if let Some(process) = &handling.time {
        lines.push(format!("process = {}", quoted(&show_distribution(process, show_duration))));
    }
    if let Some((records, takes)) = handling.slow {
        lines.push(format!("slow_record = {}", table(&[time("takes", takes), which(records)])));
    }
    if !handling.members.is_empty() {
        let steps = handling.members.iter().map(|(from, count)| format!("{}: {count}", show_duration(*from)));
        lines.push(format!("members = \"steps({})\"", Vec::from_iter(steps).join(", ")));
    }
    if let Some(autoscale) = handling.autoscale {
        lines.push(format!("autoscale = {}", autoscale_table(autoscale)));
    }
    if let Some(threads) = handling.threads {
        lines.push(format!("threads = {}", threads.count));
        if handling.queue.is_none() {
            lines.push(format!("order = \"{}\"", threads.order.word()));
        }
    }
    if let Some(poison) = &handling.poison {
        lines.push(format!("poison = {}", poison_table(poison)));
    }
    lines.extend(handling.startup.map(|nanos| time("startup", nanos)));
    if handling.reset != OffsetReset::default() {
        lines.push(format!("reset = \"{}\"", handling.reset.word()));
    }
    lines
}

fn autoscale_table(autoscale: Autoscale) -> String {
    let Autoscale { lag, min, max, initial, every, stabilize, poll, cooldown, activation, allows_idle } = autoscale;
    table(&[
        format!("lag = {lag}, min = {min}, max = {max}, initial = {initial}"),
        time("every", every),
        time("stabilize", stabilize),
        time("poll", poll),
        time("cooldown", cooldown),
        format!("activation = {activation}, idle_members = {allows_idle}"),
    ])
}

fn poison_table(poison: &Poison) -> String {
    let mut fields =
        vec![which(poison.which), format!("retries = {}", poison.retries), time("backoff", poison.backoff)];
    match &poison.then {
        // It is not written, so that a `dead_letter` can be added to a resolved scenario.
        GiveUp::Crash => {}
        GiveUp::Skip => fields.push("then = \"skip\"".to_owned()),
        GiveUp::DeadLetter(topic) => fields.push(format!("dead_letter = {}", quoted(&topic.value))),
    }
    fields.extend(poison.restart_after.map(|nanos| time("restart_after", nanos)));
    table(&fields)
}
