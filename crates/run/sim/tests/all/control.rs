//! Commands to a run from a function inside its world.

use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use proptest::prelude::*;
use report::{Build, RunResult, Verdict};
use sim::control::{Control, ErrorKind, FaultState, HostState, Since};
use sim::{Extras, Options};

const TIMEOUT: Duration = Duration::from_secs(120);
const SCENARIO: &str = r#"schema = 1
name = "commands"
about = "A cluster that gets its faults by commands."
cluster.brokers = 4
cluster.controllers = 3
topics.orders = { partitions = 2, replicas = 3, config = { "min.insync.replicas" = 2 } }
load.writers = { produce = "orders", rate = "20/s" }
load.readers = { consume = "orders", group = "billing", commit = "every 200ms" }
timeline = { phases = [{ name = "steady", for = "3s" }], early_end = true }
expect = { safety = "all", keep = "nothing" }
"#;

fn commanded(function: impl AsyncFnOnce(Control)) -> RunResult {
    commanded_with("", function)
}

/// The same with a further line of the scenario.
fn commanded_with(line: &str, function: impl AsyncFnOnce(Control)) -> RunResult {
    let scenario = scenario::good(&format!("{SCENARIO}{line}"));
    let build = Build { version: String::new(), commit: String::new(), profile: "test".to_owned() };
    let options = Options { path: String::new(), sets: Vec::new(), seed: 1, trace: None, build, record: None };
    let extras = Extras { function: Some(Box::new(|control| Box::pin(function(control)))), ..Extras::default() };
    sim::run(&scenario, &options, extras, &mut |_| {}).expect("a run").result
}

async fn failover(control: Control) {
    let kill = control.fault(r#"kill = "leader(orders/0)""#).await.expect("a fault");
    assert_eq!((kill.label.as_str(), kill.state, kill.hits), ("kill", FaultState::Active, 1));
    let since = Since::Fault(kill.label.clone());
    let change = control.wait("leader_changed(orders/0)", since.clone(), TIMEOUT).await.expect("a new leader");
    let status = control.status().await.expect("a status");
    let first = status.partitions.iter().find(|it| it.topic == "orders").expect("a partition");
    assert_eq!(first.leader.as_ref(), Some(&change.host));
    assert_ne!(change.host, kill.hosts[0]);
    assert!(status.hosts.iter().any(|host| host.name == kill.hosts[0] && host.state == HostState::Down));

    let again = control.wait("leader_changed(orders/0)", since, Duration::ZERO).await;
    assert_eq!(again.as_ref(), Ok(&change), "an event that is over is not missed");
    let next = control.wait("leader_changed(orders/0)", Since::Event(change.number), Duration::from_secs(1)).await;
    assert_eq!(next.map_err(|error| error.kind), Err(ErrorKind::Timeout));

    assert_eq!(control.heal("kill").await.map(|heal| heal.hits), Ok(1));
    assert_eq!(control.hits("kill").await.map(|fault| fault.state), Ok(FaultState::Ended));
    control.wait("whole", Since::Now, TIMEOUT).await.expect("the cluster recovers");
    assert!(control.status().await.expect("a status").partitions.iter().all(|it| it.isr.len() == it.replicas.len()));
}

#[test]
fn a_failover_by_commands_passes_and_repeats() {
    let [first, second] = [(); 2].map(|()| commanded(failover));
    assert_eq!(first.verdict(), Verdict::Pass, "{:?}", first.why());
    assert_eq!(first.measurements.measured.faults.len(), 1);
    assert_eq!(first.identity.trace_hash, second.identity.trace_hash);
}

#[test]
fn the_lag_of_a_group_grows_while_its_member_is_paused() {
    commanded(async |control| {
        let lag = async || control.status().await.expect("a status").groups[0].lag.expect("a commit");
        control.wait("phases_ended", Since::Now, TIMEOUT).await.expect("the phases end");
        control.wait("rebalancing + 10s", Since::Event(0), TIMEOUT).await.expect("the group forms");
        assert!(lag().await < 10);
        control.fault(r#"pause = "readers-1""#).await.expect("a fault");
        control.wait("fenced", Since::Now, Duration::from_secs(2)).await.expect_err("time passes");
        assert!((35..50).contains(&lag().await));
    });
}

#[test]
fn a_wait_for_a_group_ends_in_its_state_or_says_what_it_is_like() {
    commanded(async |control| {
        let briefly = async |state: &str| control.wait(state, Since::Now, Duration::from_secs(1)).await;
        control.wait("stable(billing, 1)", Since::Now, TIMEOUT).await.expect("the group forms");
        assert_eq!(control.status().await.expect("a status").groups[0].state, "Stable");
        let error = briefly("stable(billing, 2)").await.expect_err("it has one member");
        assert!(error.message.contains("the group is Stable, with 1 member"), "{error}");
        assert!(briefly("stable(biling)").await.expect_err("a typo").message.contains("[billing]"));
        assert_eq!(briefly("stable").await.expect_err("no group").kind, ErrorKind::Invalid);

        let pause = control.fault(r#"pause = "readers-1""#).await.expect("a fault");
        briefly("fenced").await.expect_err("time passes");
        control.fault(r#"pause = "writers-1""#).await.expect("a fault");
        let error = briefly("caught_up(billing)").await.expect_err("its member is paused");
        assert!(error.message.ends_with("the last records of orders/0, orders/1"), "{error}");
        control.heal(&pause.label).await.expect("it reads again");
        control.wait("caught_up(billing)", Since::Now, TIMEOUT).await.expect("it catches up");
        assert_eq!(control.status().await.expect("a status").groups[0].lag, Some(0));
    });
}

#[test]
fn a_wrong_command_is_explained_and_changes_nothing() {
    let result = commanded(async |control| {
        let before = control.export().await.expect("a scenario");
        for (keys, kind, said) in [
            (r#"kil = "b1""#, ErrorKind::Invalid, "did you mean `kill`?"),
            (r#"kill = "b9""#, ErrorKind::Invalid, "there is no host `b9`"),
            (r#"kill = "leader(order/0)""#, ErrorKind::Invalid, "did you mean `orders`?"),
            (r#"kill = "b1", at = "3s""#, ErrorKind::Invalid, "starts immediately"),
            ("{ kill = \"b1\" }\nmore = 1", ErrorKind::Invalid, "one fault"),
            (r#"kill = "coordinator(billing)""#, ErrorKind::Refused, "found no host"),
            (
                r#"alter_config = "orders", config = { "cleanup.policy" = "compact" }"#,
                ErrorKind::Refused,
                "declared in the scenario",
            ),
        ] {
            let error = control.fault(keys).await.expect_err(keys);
            assert!(error.kind == kind && error.message.contains(said), "{keys}: {error:?}");
        }
        let error = control.wait("whol", Since::Now, TIMEOUT).await.expect_err("no event");
        assert!(error.message.contains("did you mean `whole`?"), "{error}");
        let error = control.wait("whole", Since::Fault("kill".to_owned()), TIMEOUT).await.expect_err("no fault");
        assert_eq!(error.kind, ErrorKind::Unknown);
        assert_eq!(control.export().await, Ok(before));
        control.wait("phases_ended", Since::Now, TIMEOUT).await.expect("the phases end");
    });
    assert_eq!((result.verdict(), result.measurements.measured.faults.len()), (Verdict::Pass, 0), "{:?}", result.why());
}

#[test]
fn a_new_host_can_be_killed_and_starts_again() {
    commanded(async |control| {
        let starts = Arc::new(AtomicU32::new(0));
        let counted = Arc::clone(&starts);
        let host = control.host("app", move |_| _ = counted.fetch_add(1, Relaxed)).await.expect("a host");
        assert_eq!((host.name.as_str(), starts.load(Relaxed)), ("app-1", 1));
        control.fault(r#"kill = "app-1""#).await.expect("a fault");
        control.heal("all").await.expect("it heals");
        assert_eq!(starts.load(Relaxed), 2);
        assert_eq!(control.host("writers", |_| {}).await.err().map(|error| error.kind), Some(ErrorKind::Refused));
    });
}

#[test]
fn an_exported_scenario_reads_back_with_its_faults() {
    commanded(async |control| {
        control.wait("phases_ended", Since::Now, TIMEOUT).await.expect("the phases end");
        control.fault(r#"create_topic = "bills", partitions = 2, replicas = 3"#).await.expect("a topic");
        control.wait("whole", Since::Now, TIMEOUT).await.expect("it is created");
        for keys in [r#"kill = "leader(bills/1)""#, r#"kill = ["c1", "c2"]"#, r#"heal = "all""#] {
            control.fault(keys).await.expect(keys);
        }
        let scenario = scenario::good(&control.export().await.expect("a scenario"));
        let labels: Vec<&str> = scenario.faults.iter().map(|fault| fault.label.as_str()).collect();
        assert_eq!(labels, ["kill", "kill-2", "heal"]);
        assert!(scenario.topic("bills").is_some() && scenario.allows("quorum-loss"));
    });
}

/// The keys of the manual's faults that follow no event, starting with those of the fault catalog.
fn examples() -> Vec<&'static str> {
    let examples =
        include_str!("../../../../../docs/reference/faults.md").lines().filter(|line| !line.contains(" on = "));
    let examples = examples.filter_map(|line| line.strip_prefix("  { at = ")?.split_once(',')?.1.strip_suffix("},"));
    let catalog = scenario::FaultKind::ALL.iter().map(|kind| kind.spec().example);
    catalog.chain(examples.map(str::trim)).collect()
}

#[test]
fn every_fault_word_works_as_a_command() {
    let examples = examples();
    for word in scenario::fault_words().filter(|word| scenario::fault_is_here(word)) {
        let keys = examples.iter().find(|keys| keys.starts_with(&format!("{word} = "))).expect(word);
        let security = match word {
            "expire_certificate" => "security.protocol = 'SSL'",
            "change_password" => "security.mechanism = 'SCRAM-SHA-256'",
            "revoke" => "security.acls = ['needed']",
            "fail_disk" | "move_replicas" | "bad_start" => "cluster.config.'log.dirs' = '/disk1,/disk2'",
            "add_voter" => "cluster.config.'wavetank.world.voters' = 2",
            "remove_voter" | "replace_voter" => "cluster.config.'wavetank.world.voters' = 3",
            _ => "",
        };
        let result = commanded_with(security, async |control| {
            control.wait("rebalancing + 1s", Since::Event(0), TIMEOUT).await.expect("the group forms");
            let fault = control.fault(keys).await.expect(keys);
            control.wait("phases_ended", Since::Now, TIMEOUT).await.expect("the phases end");
            assert_ne!(control.hits(&fault.label).await.expect(keys).state, FaultState::Waiting, "{keys}");
            control.heal("all").await.expect("it heals");
            scenario::good(&control.export().await.expect("a scenario"));
        });
        let kinds: Vec<&str> = result.measurements.measured.faults.iter().map(|row| row.span.kind.as_str()).collect();
        assert_eq!(kinds, Vec::from_iter((word != "heal").then_some(word)));
        // Some examples need what this run lacks, such as an election or a power failure.
        let has_effect = result.measurements.measured.faults.iter().all(|row| row.span.hits > 0);
        assert_eq!(result.verdict() == Verdict::Pass, has_effect, "{keys}: {:?}", result.why());
        assert_eq!(result.why().lacks_only_work(), !has_effect, "{keys}: {:?}", result.why());
    }
}

proptest! {
    #[test]
    fn a_damaged_fault_is_added_or_leaves_the_scenario_as_it_was(
        keys in prop::sample::select(examples()),
        at in any::<prop::sample::Index>(),
        text in r#"[ ,="{}\[\]()|>/\\\n#a-z0-9é-]{0,3}"#,
    ) {
        let before = scenario::good(SCENARIO);
        let at = at.index(keys.len());
        let damaged = [&keys[..at], &text, &keys[at + 1..]].concat();
        let mut scenario = before.clone();
        match scenario.add_fault(&damaged, 0) {
            Ok(()) => prop_assert_eq!(scenario.faults.len(), 1),
            Err(why) => prop_assert!(why.to_string().starts_with("error") && scenario == before, "{why}"),
        }
        prop_assert!(before.read_event(&text).is_err());
    }
}
