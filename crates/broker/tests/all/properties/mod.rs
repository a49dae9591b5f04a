//! Every property that `simctl check --properties` lists has a test in which two of its values behave differently.
//!
//! Most tests are rows of [`rig::effects`] in the files beside this one. [`ELSEWHERE`] names the others.

mod groups;
mod logs;
mod nodes;
mod quorum;
mod replicas;
mod rig;
mod transactions;

use std::collections::BTreeSet;
use std::path::Path;

use broker::config::names::{acted_of_node, acted_of_topic};

use self::rig::Via;

/// Properties of nodes and keys of topics, each with a file below `crates/` and the test in it.
const ELSEWHERE: &[(&str, &str, &str)] = &[(
    "controlled.shutdown.enable",
    "broker/tests/all/listeners.rs",
    "a_stopping_broker_hands_leadership_over_unless_disabled",
)];

#[test]
fn the_listed_properties_are_those_with_a_test() {
    let rows = [
        groups::PROPERTIES,
        logs::PROPERTIES,
        nodes::PROPERTIES,
        quorum::PROPERTIES,
        replicas::PROPERTIES,
        transactions::PROPERTIES,
    ]
    .concat();
    let key = |via| if let Via::Topic(key) = via { Some(key) } else { None };
    let keys = rows.iter().flat_map(|name| Via::all(name)).filter_map(key);
    let tested: BTreeSet<&str> = keys.chain(rows.iter().copied()).chain(ELSEWHERE.iter().map(|row| row.0)).collect();
    let listed: BTreeSet<&str> = acted_of_node().chain(acted_of_topic()).collect();
    let (untested, unlisted): (Vec<_>, Vec<_>) =
        (listed.difference(&tested).collect(), tested.difference(&listed).collect());
    assert!(untested.is_empty(), "no test shows an effect of {untested:?}");
    assert!(unlisted.is_empty(), "{unlisted:?} have a test, but are not listed as effective");
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the test reads the project's sources")]
fn the_tests_that_are_elsewhere_exist() {
    for (property, file, test) in ELSEWHERE {
        let text = std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(file)).expect(file);
        assert!(text.contains(&format!("#[test]\nfn {test}(")), "{property}: {file} has no test {test}");
    }
}
