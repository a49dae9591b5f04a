//! The documented APIs, features and properties match those of the broker.

use std::collections::BTreeMap;

use broker::config::names::acted_of_node;
use broker::release::Release;

use crate::manual::page::{assert_same, first_column, section, sections};

const PAGE: &str = include_str!("../../../../../../docs/broker/compatibility.md");
const BROKER_REFERENCE: &str = include_str!("../../../../../broker/broker/README.md");

#[test]
fn served_apis_and_their_versions_are_the_releases() {
    let release = Release::current();
    let mut known: BTreeMap<i16, (String, &str)> = BTreeMap::new();
    for (listener, apis) in [("brokers", &release.broker_apis), ("controllers", &release.controller_apis)] {
        for api in apis {
            let key = api.key.code();
            let name = api.key.name();
            let versions = match (api.served.start(), api.served.end()) {
                (first, last) if first == last => first.to_string(),
                (first, last) => format!("{first} to {last}"),
            };
            let row = format!("{key} | {name} | {versions}");
            known.entry(key).and_modify(|(_, listeners)| *listeners = "both").or_insert((row, listener));
        }
    }
    let known: Vec<String> = known.into_values().map(|(row, listeners)| format!("{row} | {listeners}")).collect();
    let page = sections(BROKER_REFERENCE);
    let rows = &section(&page, "APIs").tables[0].rows;
    let listed: Vec<String> = rows.iter().map(|row| row[..4].join(" | ")).collect();
    assert_eq!(listed, known);
}

#[test]
fn features_and_their_levels_are_the_releases() {
    let page = sections(PAGE);
    let listed = first_column(&section(&page, "Features").tables[0]);
    assert_same("features", listed, Release::current().features.iter().map(|feature| feature.name));
}

#[test]
fn the_projects_own_properties_have_their_rows() {
    let page = sections(PAGE);
    let listed = first_column(&section(&page, "Wavetank properties").tables[0]);
    assert_same("own properties", listed, acted_of_node().filter(|name| name.starts_with("wavetank.")));
}
