//! Which cases fit, and what their trials ask for.

use program_checks::StandstillCause;
use program_host::DependencyFault;
use protocol::run_time::Time;
use report::{Activity, CaseEnd};
use scenario::{Case, Scenario};
use serde_json::{Value, json};

use crate::script::seconds;
use crate::{CORE, Needs, Next, Observed, Profile, Trial, add_early_kill, add_partition, fitting, needs};

fn scenario() -> Scenario {
    scenario::good(
        "program.app.instances = 2\ntopics = { in = {}, 'a.b' = {} }\n\
         load.shop = { produce = 'in', rate = '1/s', transaction = 2, aborts = '9%' }",
    )
}

fn profile(apis: &str, done: Value) -> Profile {
    let mut activity = json!(Activity::default());
    activity["apis"] = apis.split(' ').map(|api| json!({ "api": api, "version": 12, "is_repeated": false })).collect();
    activity.as_object_mut().unwrap().extend(done.as_object().unwrap().clone());
    Profile::new(&scenario(), &scenario().programs[0], serde_json::from_value(activity).unwrap())
}

fn writes(acks: i16) -> Value {
    json!([{ "topic": "a.b", "partitions": [2], "acks": acks, "is_idempotent": acks < 0, "is_transactional": false, "records": 9 }])
}

fn pipeline() -> Profile {
    let done = json!({
        "writes": writes(-1),
        "reads": [{ "topic": "in", "partitions": [0], "is_read_committed": true, "records": 9 }],
        "groups": [{ "name": "no \"plain\" (name)\n", "protocol": "classic", "is_static": false, "session_ms": 6_000, "commits": "in-transactions", "topics": ["in"] }],
        "transactional_ids": ["tx"],
        "commit_interval_ms": 100,
    });
    profile(
        "Produce Fetch Metadata ApiVersions FindCoordinator JoinGroup Heartbeat OffsetFetch TxnOffsetCommit EndTxn",
        done,
    )
}

/// A run whose cluster is always whole.
struct Run {
    hits: u64,
    works: bool,
}

impl Observed for Run {
    fn hits(&self, _: &str) -> u64 {
        self.hits
    }
    fn is_disturbed(&self) -> bool {
        self.hits > 0
    }
    fn is_cluster_whole(&self) -> bool {
        true
    }
    fn does_cluster_serve(&self) -> bool {
        true
    }
    fn is_starting(&self) -> bool {
        false
    }
    fn has_started_since(&self, _: Time) -> bool {
        true
    }
    fn has_worked_since(&self, _: Time, _: bool) -> bool {
        self.works
    }
    fn has_committed_since(&self, _: Time) -> bool {
        self.works
    }
    fn count_exits_since(&self, _: Time) -> usize {
        0
    }
    fn count_rereads_since(&self, _: Time) -> usize {
        if self.works { 0 } else { 2 }
    }
    fn has_passed_bad_input(&self, _: Time) -> Option<bool> {
        (self.hits > 0).then_some(self.works)
    }
}

/// All that a trial asks for, with a look in each second.
fn course(profile: &Profile, case: Case, run: &Run) -> Vec<Next> {
    let mut trial = Trial::new(profile.clone(), case, Time::ZERO, Time::NEVER, 0).unwrap();
    let mut asked = Vec::new();
    let mut now = Time::ZERO;
    while !matches!(asked.last(), Some(Next::Done(_))) {
        match trial.step(now, run) {
            Next::Wait => now = now + seconds(1),
            next => asked.push(next),
        }
    }
    asked
}

#[test]
fn every_case_that_fits_has_valid_faults_and_heals_them() {
    let profile = pipeline();
    let empty = scenario();
    for case in fitting(&profile).into_iter().filter(|case| needs(*case) != Needs::AddedPartition) {
        let mut scenario = empty.clone();
        let asked = course(&profile, case, &Run { hits: 1, works: true });
        for next in &asked {
            if let Next::Fault(keys) = next {
                scenario.add_fault(keys, 0).unwrap_or_else(|error| panic!("{case}: {error}"));
            }
        }
        let labels = scenario.faults.into_iter().map(|fault| fault.label).collect();
        assert_eq!(asked[asked.len() - 2..], [Next::Heal(labels), Next::Done(CaseEnd::Recovered)], "{case}");
    }
}

#[test]
fn the_cases_follow_from_what_the_program_does() {
    let exits = json!([{ "at_ns": 1, "host": "app-1", "how": "", "is_success": true, "last_lines": "" }]);
    let job = fitting(&profile("Produce Metadata", json!({ "writes": writes(0), "exits": exits })));
    let pipeline = fitting(&pipeline());
    for (name, fits) in [
        ("lost-leader", [true, true]),
        ("Metadata-late-at-start", [true, true]),
        ("killed", [false, true]),
        ("Produce-lost", [false, true]),
        ("Produce-INVALID_PRODUCER_EPOCH", [false, true]),
        ("OffsetFetch-NOT_COORDINATOR-at-rejoin", [false, true]),
        ("OffsetFetch-late", [false, false]),
        ("Fetch-OFFSET_OUT_OF_RANGE", [false, false]),
        ("Fetch-UNKNOWN_TOPIC_ID", [false, false]),
        ("Heartbeat-FENCED_INSTANCE_ID", [false, false]),
    ] {
        assert_eq!([&job, &pipeline].map(|all| all.contains(&Case::read(name).unwrap())), fits, "{name}");
    }
}

#[test]
fn a_trial_tells_a_fault_in_vain_and_a_program_that_stands_still() {
    let course = |name, hits, works| course(&pipeline(), Case::read(name).unwrap(), &Run { hits, works });
    assert_eq!(course("Produce-lost", 0, true).pop(), Some(Next::Done(CaseEnd::NoEffect)));
    assert_eq!(course("Produce-lost", 1, false).pop(), Some(Next::Done(CaseEnd::NotRecovered)));
    assert!(course("killed-source", 1, false).contains(&Next::Standstill(StandstillCause::BrokerDown, Time::ZERO)));
    let restarts =
        |name| course(name, 1, false).iter().any(|it| matches!(it, Next::Fault(keys) if keys.starts_with("stop")));
    assert!(restarts("Produce-TOPIC_AUTHORIZATION_FAILED") && !restarts("Produce-NOT_ENOUGH_REPLICAS"));
    assert!(!restarts("Produce-UNKNOWN_SERVER_ERROR"));
}

#[test]
fn the_first_commit_is_dropped_only_for_a_program_that_must_process_every_input() {
    let case = Case::read("killed-before-first-commit").unwrap();
    assert!(!fitting(&pipeline()).contains(&case));

    let mut scenario = scenario::good("topics.in = {}\nprogram.app.says.done = 'done (.+)'");
    let program = scenario.programs[0].clone();
    let without_faults = Profile::new(&scenario, &program, pipeline().activity);
    assert!(fitting(&without_faults).contains(&case));
    assert!(Trial::new(without_faults, case, Time::ZERO, Time::NEVER, 0).is_err());

    add_early_kill(&mut scenario, &program);
    assert_eq!(scenario::good(&scenario.resolved()).faults.len(), 2);
    let profile = Profile::new(&scenario, &program, pipeline().activity);
    for (hits, end) in [(1, CaseEnd::Recovered), (0, CaseEnd::NoEffect)] {
        assert_eq!(course(&profile, case, &Run { hits, works: true }).pop(), Some(Next::Done(end)));
    }
}

#[test]
fn each_broker_stays_down_in_turn() {
    let asked = course(&pipeline(), Case::read("killed-destination").unwrap(), &Run { hits: 1, works: true });
    for (index, broker) in ["b1", "b2", "b3"].into_iter().enumerate() {
        assert!(matches!(&asked[2 * index], Next::Fault(keys) if keys.starts_with(&format!("kill = \"{broker}\""))));
        assert!(matches!(asked[2 * index + 1], Next::Heal(_)));
    }
}

#[test]
fn only_dependencies_that_simctl_has_started_fail_and_each_is_healed() {
    let with = |keys: &str| {
        let scenario = scenario::good(&format!("topics.in = {{}}\n{keys}"));
        Profile::new(&scenario, &scenario.programs[0], pipeline().activity)
    };
    let outside = with("program.app.effects = { topic = 'in', match = 'key', rows = 'rows' }");
    let endpoint = with("program.app.effects = { topic = 'in', match = 'key', http = '/' }");
    let database = with("program.app = {}\nprogram.db.supporting = true");
    let caller = with("program.app.env.URL = '{endpoint}/charges'");
    assert!(fitting(&caller).contains(&Case::read("dependency-errors").unwrap()));
    for (name, fits) in [
        ("dependency-resets", [false, true, true]),
        ("dependency-stalls-then-killed", [false, true, true]),
        ("dependency-errors", [false, true, false]),
        ("dependency-restarts", [false, false, true]),
    ] {
        let case = Case::read(name).unwrap();
        assert_eq!([&outside, &endpoint, &database].map(|profile| fitting(profile).contains(&case)), fits, "{name}");
    }

    for (hits, end) in [(1, CaseEnd::Recovered), (0, CaseEnd::NoEffect)] {
        let asked = course(&database, Case::read("dependency-resets").unwrap(), &Run { hits, works: true });
        assert_eq!(asked[..2], [Next::Dependencies(Some(DependencyFault::Resets)), Next::Dependencies(None)]);
        assert_eq!(asked.last(), Some(&Next::Done(end)));
    }
}

/// A scenario in which a consumer calls the endpoint for values like this.
fn service(value: &str) -> (Scenario, Profile) {
    let scenario = scenario::good(&format!(
        "topics = {{ in = {{}}, 'a.b' = {{}} }}\nprogram.app.effects = {{ topic = 'in', match = 'key', http = '/' }}\n\
         load.shop = {{ produce = 'in', rate = '25/s', value = '{value}' }}"
    ));
    let profile = Profile::new(&scenario, &scenario.programs[0], pipeline().activity);
    (scenario, profile)
}

#[test]
fn every_core_case_of_a_service_has_valid_faults() {
    let (mut scenario, profile) = service(r#"{"id": {id}, "name": "Ann"}"#);
    add_partition(&mut scenario, &profile.program, profile.activity.clone());
    let scenario = scenario::good(&scenario.resolved());
    let profile = Profile::new(&scenario, &scenario.programs[0], profile.activity);

    let fitting = fitting(&profile);
    let is_possible = |case: &&Case| matches!(needs(**case), Needs::Nothing | Needs::Time | Needs::AddedPartition);
    for case in CORE.iter().filter(|case| fitting.contains(case)).filter(is_possible) {
        let mut scenario = scenario.clone();
        for next in course(&profile, *case, &Run { hits: 1, works: true }) {
            if let Next::Fault(keys) = next {
                scenario.add_fault(&keys, 0).unwrap_or_else(|error| panic!("{case}: {error}"));
            }
        }
    }
}

#[test]
fn bad_records_follow_each_other_until_one_holds_the_program() {
    let (_, profile) = service(r#"{"id": {id}, "amount": 5}"#);
    assert!(!fitting(&profile).contains(&Case::read("bad-record-odd-text").unwrap()));

    for (hits, works, records, end) in
        [(1, true, 2, CaseEnd::Recovered), (1, false, 1, CaseEnd::NotRecovered), (0, true, 1, CaseEnd::NoEffect)]
    {
        let asked = course(&profile, Case::read("bad-record-missing-field").unwrap(), &Run { hits, works });
        assert_eq!(asked.iter().filter(|next| matches!(next, Next::BadRecord { .. })).count(), records);
        assert_eq!(asked.contains(&Next::Held), !works);
        assert_eq!(asked.last(), Some(&Next::Done(end)));
    }
}

#[test]
fn a_slow_dependency_is_a_standstill_only_with_rereads_and_needs_a_long_phase() {
    let (_, profile) = service("{id}");
    let case = Case::read("dependency-slow").unwrap();
    for works in [true, false] {
        let asked = course(&profile, case, &Run { hits: 1, works });
        assert_eq!(
            asked.iter().any(|next| matches!(next, Next::Standstill(StandstillCause::SlowDependency, _))),
            !works
        );
    }
    assert!(Trial::new(profile, case, Time::ZERO, Time::ZERO + seconds(40), 0).is_err());
}
