//! Functions live, end and are checked like the processes of a program.

use std::future::pending;
use std::time::Duration;

use futures_util::FutureExt;
use wavetank::client::{AutoOffsetReset, ConsumerEvent, GroupConsumer, GroupEvent, Producer, ProducerRecord};
use wavetank::{Error, Exit, Process, Report, Test, Verdict};

use crate::support::{AtEnd, Notes, scenario, test, write, write_on};

/// Runs a service whose function gets notes, and returns them. The run must pass.
fn notes_of<F>(faults: &str, function: impl Fn(Process, Notes) -> F + Send + Sync + 'static) -> Vec<String>
where
    F: Future<Output = Exit> + Send + 'static,
{
    let notes = Notes::default();
    let own = notes.clone();
    let report = test("", faults, move |process| function(process, own.clone())).run(1).unwrap();
    assert!(report.passed(), "{report}");
    notes.take()
}

#[track_caller]
fn assert_fails(report: &Report, text: &str) {
    assert!(report.verdict() == Verdict::Safety && report.to_string().contains(text), "{report}");
}

#[test]
fn a_killed_instance_loses_its_tasks_and_starts_again() {
    let notes = notes_of(r#"{ at = "1s", kill = "app-1", restart_after = "1s" }"#, async |process, notes| {
        notes.add("started");
        let at_end = AtEnd(notes, "task dropped");
        process.env.spawn("idle", async move { (pending::<()>().await, drop(at_end)) });
        write_on(process).await
    });
    assert_eq!(notes, ["started", "task dropped", "started", "task dropped"]);
}

#[test]
fn a_service_that_returns_loses_its_tasks_and_starts_again_with_other_random_numbers() {
    let notes = notes_of("", async |process, notes| {
        let env = process.env.clone();
        let own = notes.clone();
        process.env.spawn("late", async move {
            env.sleep(Duration::from_secs(2)).await;
            own.add("outlived");
        });
        notes.add(format!("{:?} {}", process.env.rng("id").get_seed(), process.env.rng("id").get_stream()));
        write(&process, &process.env.mono().0.to_string()).await?;
        Err("out of order".into())
    });
    assert!(notes.len() >= 4 && !notes.contains(&"outlived".to_owned()), "{notes:?}");
    assert_ne!(notes[0], notes[1]);
}

#[test]
fn a_stop_reaches_a_function_that_waits_for_it() {
    let notes = notes_of(r#"{ at = "1s", stop = "app-1", restart_after = "2s" }"#, async |process, notes| {
        // The signal comes while it writes, and waits for the next look.
        while process.terminated().now_or_never().is_none() {
            write(&process, &process.env.mono().0.to_string()).await?;
            process.env.sleep(Duration::from_millis(200)).await;
        }
        write(&process, &format!("last at {}", process.env.mono().0)).await?;
        notes.add("stopped");
        Ok(())
    });
    assert_eq!(notes, ["stopped", "stopped"]);
}

#[test]
fn a_paused_instance_stands_still() {
    let notes = notes_of(r#"{ at = "1s", pause = "app-1", for = "2s" }"#, async |process, notes| {
        let env = process.env.clone();
        env.spawn("write", write_on(process));
        loop {
            let before = env.mono();
            env.sleep(Duration::from_millis(10)).await;
            let tenths = (env.mono().0 - before.0 + 50_000_000) / 100_000_000;
            if tenths > 0 {
                notes.add(tenths);
            }
        }
    });
    assert_eq!(notes, ["20"]);
}

#[test]
fn a_panic_in_a_task_fails_the_run_with_its_place() {
    let test = test("", "", async |process| {
        write(&process, "first").await?;
        process.env.spawn("check", async { panic!("the books do not balance") });
        pending().await
    });
    assert_fails(&test.run(1).unwrap(), "tests/all/programs.rs:");
}

#[test]
fn an_error_of_a_body_fails_the_run() {
    let report = test("once = true", "", async |_| Err("no invoice".into())).run(1).unwrap();
    assert_fails(&report, "no invoice");
}

#[test]
fn a_body_that_never_ends_does_not_pass() {
    let report = test(r#"once = true, patience = "2s""#, "", write_on).run(1).unwrap();
    assert!(!report.passed(), "{report}");
}

#[test]
fn a_false_claim_is_found() {
    let program = r#"once = true, says = { accepted = 'accepted (\S+)' }"#;
    let claiming = |key: &'static str| {
        test(program, "", move |process| async move {
            write(&process, "stored").await?;
            process.say("accepted stored");
            process.say(format!("accepted {key}"));
            Ok(())
        })
    };
    claiming("stored").assert_passes([1]);
    assert_eq!(claiming("other").run(1).unwrap().broken(), ["said-lost"]);
}

/// Commits its offsets, and writes the invoices later.
async fn commit_first(mut process: Process) -> Exit {
    process.config.auto_offset_reset = AutoOffsetReset::Earliest;
    process.config.set("session.timeout.ms", "6000")?;
    let producer = Producer::new(&process.env, process.config.clone());
    let mut member = GroupConsumer::new(&process.env, process.config.clone(), ["orders".into()]);
    loop {
        if let GroupEvent::Read(ConsumerEvent::Records { records, .. }) = member.next().await {
            member.commit();
            let env = process.env.clone();
            let producer = producer.clone();
            process.env.spawn("bill", async move {
                env.sleep(Duration::from_secs(1)).await;
                for order in records {
                    producer.send(ProducerRecord::new("invoices", order.value.unwrap())).await;
                }
            });
        }
    }
}

#[test]
fn the_checker_finds_a_commit_before_its_output() {
    let program = r#"group = "billing", copies = { from = "orders", to = "invoices", match = "value" }"#;
    let report =
        test(program, r#"{ at = "5s", kill = "app-1", restart_after = "500ms" }"#, commit_first).run(1).unwrap();
    assert_eq!(report.broken(), ["input-lost"], "{report}");
}

#[test]
fn commands_strike_heal_and_report() {
    let test = test(r#"once = true, env = { URL = "{instance} at {bootstrap}" }"#, "", async |process| {
        assert_eq!(process.var("URL").unwrap(), "1 at b1:9092,b2:9092,b3:9092");
        let leader = async || process.status().await.unwrap()["partitions"][0]["leader"].clone();
        let first = leader().await;
        let cut = process.fault(&format!("isolate = {first}")).await?;
        let second = process.wait("leader_changed(invoices/0)", Some(&cut)).await?;
        assert!(first != second && leader().await == second, "{first}, then {second}");
        assert!(process.hits(&cut).await? > 0);
        process.heal(&cut).await?;
        process.wait("whole", None).await?;
        write(&process, "after").await?;
        assert_eq!(process.events(0).await?[0]["number"], 1);
        assert!(process.export().await?.contains("isolate"));

        let wrong = process.fault(r#"kil = "b1""#).await.unwrap_err();
        assert!(matches!(&wrong, Error::Command(text) if text.contains("kill")), "{wrong}");
        let never = process.wait("leader_changed(invoices/0)", None).await.unwrap_err();
        assert!(never.to_string().starts_with("`leader_changed(invoices/0)`: the last phase is over"), "{never}");
        Ok(())
    });
    test.assert_passes([1]);
}

#[test]
fn programs_and_functions_must_match() {
    let error = |test: Test| test.run(1).unwrap_err().to_string();
    let test = Test::new(scenario("", ""));
    assert_eq!(error(test.clone()), r#"[program.app] has no function: add `.program("app", …)`"#);
    assert_eq!(error(test.program("ap", write_on)), "the scenario has no [program.ap]; its programs: app");
    assert!(scenario("", "").run(1).unwrap_err().to_string().contains("as a `Test`"));
}
