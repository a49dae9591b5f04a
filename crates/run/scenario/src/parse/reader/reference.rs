//! Generates `docs/reference/generated/keys.md` from the declarations.

use crate::parse::key::declaration::Spec;
use crate::parse::key::table::Table;
use crate::parse::reader::{
    TOP_LEVEL, avro, chaos, cluster, expect, handling, hardware, load, program, racks, scale, security, timeline,
};

const INTRODUCTION: &str = "# Scenario keys

[Scenarios](docs/reference/scenarios.md) explains the file and its [units](docs/reference/scenarios.md#units).
[Faults](docs/reference/faults.md) has the keys of faults. The column \"swarm\" marks the keys that
[`[swarm]`](docs/reference/random-faults.md#swarm-random-values) can vary. Hardware defaults are those of the
profile `ideal`.
";

/// The manual's reference of all scenario keys, as Markdown.
pub fn key_reference() -> String {
    let mut page = vec![INTRODUCTION.to_owned(), section(&TOP_LEVEL)];
    page.extend([section(&cluster::CLUSTER), section(&cluster::TOPIC), section(&scale::SCALE)]);
    page.extend([section(&hardware::HARDWARE), section(&hardware::ERRORS), section(&racks::RACK_LINK)]);
    page.extend(hardware::DEVICES.iter().map(|device| section(device.table)));
    page.push(section(&security::SECURITY));
    page.extend(load::TABLES.iter().map(|table| section(table)));
    page.extend([section(&load::TRANSACT), section(&avro::AVRO)]);
    page.extend([section(&handling::SLOW_RECORD), section(&handling::POISON), section(&handling::AUTOSCALE)]);
    page.extend([section(&program::PROGRAM), section(&program::COPIES), section(&program::SAYS)]);
    page.extend([section(&program::EXTERNAL), section(&program::DEAD_LETTERS)]);
    page.extend([section(&timeline::TIMELINE), section(&timeline::PHASE), section(&chaos::CHAOS)]);
    page.extend([section(&expect::EXPECT), section(&expect::ALLOW)]);
    page.join("\n")
}

fn section<T>(table: &Table<T>) -> String {
    let mut text =
        format!("## {}\n\n| key | value | default | swarm | meaning |\n|---|---|---|---|---|\n", table.title);
    for Spec { name, help, values, default, properties, swarm, .. } in table.specs() {
        // Links in comments start at the repository root.
        let mut help = help.trim().replace('|', "\\|");
        if !properties.is_empty() {
            help += &format!(" In Kafka: `{}`.", Vec::from_iter(properties.iter().map(|it| it.name)).join("`, `"));
        }
        let swarm = if swarm.is_some() { "yes" } else { "" };
        text += &format!("| `{name}` | {values} | {default} | {swarm} | {help} |\n");
    }
    text
}
