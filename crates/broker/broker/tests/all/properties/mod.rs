//! Every property that `simctl check --properties` lists has a test in which two of its values behave differently.
//!
//! Most tests are rows of [`rig::effects`] in the files beside this one. [`ELSEWHERE`] names the others.

mod groups;
mod logs;
mod nodes;
mod quorum;
mod replicas;
mod rig;
mod share_groups;
mod transactions;

use std::collections::BTreeSet;
use std::path::Path;

use broker::config::names::{acted_of_node, acted_of_topic};

use self::rig::Via;

/// Files below `crates/`, each with its tests and the properties of nodes or keys of topics that they are for.
const ELSEWHERE: &[(&str, &[Test])] = &[
    (
        "broker/broker/tests/all/listeners.rs",
        &[("a_stopping_broker_hands_leadership_over_unless_disabled", &["controlled.shutdown.enable"])],
    ),
    (
        "broker/broker/tests/all/memory.rs",
        &[
            ("queued_max_request_bytes_limits_unfinished_requests", &["queued.max.request.bytes"]),
            ("queued_max_response_bytes_limits_the_records_of_a_fetch", &["wavetank.queued.max.response.bytes"]),
            ("log_tail_total_bytes_limits_the_tails_of_all_logs", &["wavetank.log.tail.total.bytes"]),
        ],
    ),
    (
        "broker/broker/tests/all/records/compaction.rs",
        &[
            ("the_cleanup_policy_turns_compaction_on", &["log.cleanup.policy", "cleanup.policy"]),
            (
                "max_compaction_lag_rolls_and_compacts_a_segment_at_any_dirty_ratio",
                &["log.cleaner.max.compaction.lag.ms", "max.compaction.lag.ms"],
            ),
            (
                "min_compaction_lag_protects_recent_records",
                &["log.cleaner.min.compaction.lag.ms", "min.compaction.lag.ms"],
            ),
            (
                "tombstones_are_removed_after_delete_retention_ms",
                &["log.cleaner.delete.retention.ms", "delete.retention.ms"],
            ),
            (
                "a_log_is_compacted_once_it_reaches_the_min_dirty_ratio",
                &["log.cleaner.min.cleanable.ratio", "min.cleanable.dirty.ratio"],
            ),
            ("an_idle_cleaner_checks_the_logs_again_after_its_backoff", &["log.cleaner.backoff.ms"]),
            ("the_cleaner_stays_within_its_io_rate_limit", &["log.cleaner.io.max.bytes.per.second"]),
            ("a_disabled_cleaner_leaves_all_records", &["log.cleaner.enable"]),
            ("cleaner_threads_compact_different_logs_in_parallel", &["log.cleaner.threads"]),
            ("the_cleaner_reads_one_buffer_at_a_time", &["log.cleaner.io.buffer.size"]),
            (
                "dedupe_buffer_size_and_load_factor_limit_the_keys_per_compaction",
                &["log.cleaner.dedupe.buffer.size", "log.cleaner.io.buffer.load.factor"],
            ),
        ],
    ),
    (
        "broker/broker/tests/all/trouble/directories.rs",
        &[
            ("new_replicas_go_to_the_emptiest_directory_that_is_not_cordoned", &["cordoned.log.dirs"]),
            ("a_broker_stops_when_the_directory_of_its_metadata_log_fails", &["metadata.log.dir"]),
            ("a_broker_stops_if_it_cannot_report_a_directory_failure_in_time", &["log.dir.failure.timeout.ms"]),
        ],
    ),
    (
        "broker/broker/tests/all/room.rs",
        &[("a_node_starts_and_stops_on_a_full_disk_again_and_again", &["wavetank.disk.reserve.bytes"])],
    ),
    (
        "run/sim/tests/all/conduct.rs",
        &[(
            "a_new_replica_is_copied_at_the_throttled_rate",
            &[
                "wavetank.replication.throttled.rate",
                "leader.replication.throttled.replicas",
                "follower.replication.throttled.replicas",
            ],
        )],
    ),
    ("run/sim/tests/all/conduct.rs", &[("a_restart_after_a_clean_stop_waits_for_the_session", &["wavetank.conduct"])]),
];

/// The name of a test, and the properties whose effect it shows.
type Test = (&'static str, &'static [&'static str]);

#[test]
fn exactly_the_properties_listed_as_effective_have_a_test() {
    let rows = [
        groups::PROPERTIES,
        logs::PROPERTIES,
        nodes::PROPERTIES,
        quorum::PROPERTIES,
        replicas::PROPERTIES,
        share_groups::PROPERTIES,
        transactions::PROPERTIES,
    ]
    .concat();
    let key = |via| if let Via::Topic(key) = via { Some(key) } else { None };
    let keys = rows.iter().flat_map(|name| Via::all(name)).filter_map(key);
    let elsewhere = ELSEWHERE.iter().flat_map(|(_, tests)| *tests).flat_map(|(_, names)| names.iter().copied());
    let tested: BTreeSet<&str> = keys.chain(rows.iter().copied()).chain(elsewhere).collect();
    let listed: BTreeSet<&str> = acted_of_node().chain(acted_of_topic()).collect();
    let untested: Vec<_> = listed.difference(&tested).collect();
    let unlisted: Vec<_> = tested.difference(&listed).collect();
    assert!(untested.is_empty(), "no test shows an effect of {untested:?}");
    assert!(unlisted.is_empty(), "{unlisted:?} have a test, but are not listed as effective");
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the test reads the project's sources")]
fn the_property_tests_named_in_other_files_exist() {
    for (file, tests) in ELSEWHERE {
        let text = std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(file)).expect(file);
        for (test, names) in *tests {
            assert!(text.contains(&format!("#[test]\nfn {test}(")), "{names:?}: {file} has no test {test}");
        }
    }
}
