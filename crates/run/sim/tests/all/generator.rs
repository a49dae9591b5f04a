//! The load generator against simulated brokers.

use std::time::Duration;

use client::{Admin, ClientConfig, NewTopic};
use history::counts::Counts;
use history::exchanges::Trouble;
use history_checks::{Findings, Judgement};
use load::curve::Curve;
use load::generator::{Generator, obstacle};
use load::producer::RunningProducers;
use load::record::Recorder;
use load::start::{Loads, load_infos};
use protocol::Str;
use protocol::run_time::SECOND;
use report::measure::counts::{Counted, measure};
use report::measure::{FaultSpan, Window};
use runtime::Address;
use scenario::Scenario;
use world::{Stop, World};

use crate::three_brokers::run;

fn scenario(loads: &str) -> Scenario {
    scenario::good(&format!(
        "schema = 1\nname = \"g\"\nabout = \"A test.\"\n[cluster]\nbrokers = 3\n\
         [topics.orders]\npartitions = 3\nreplicas = 3\n{loads}\n\
         [timeline]\nphases = [{{ name = \"all\", for = \"16s\", rate = \"1/s\" }}]\n[expect]\nkeep = \"committed\"\n"
    ))
}

struct Played {
    counts: Counts,
    findings: Findings,
    counted: Counted,
}

/// Two steps of 2 s at 500 and 1000 records a second, then 12 s in which a leader is killed after 2 s.
fn play(loads: &'static str) -> Played {
    World::run(3, |world| async move {
        let scenario = scenario(loads);
        assert_eq!(obstacle(&scenario), None);
        for id in 1..=3 {
            run(world.start(world.add_host(&format!("b{id}"))), id);
        }
        let env = world.start(world.add_host("client"));
        let bootstrap: Vec<Address> = (1..=3).map(|id| Address::new(format!("b{id}"), 9092)).collect();
        let admin = Admin::new(&env, ClientConfig::fast("admin", bootstrap.clone()));
        let own = env.clone();
        let create = env.spawn("admin", async move {
            own.sleep(Duration::from_secs(5)).await;
            admin.create_topics(&[NewTopic::new("orders", 3, 3)]).await;
            admin.wait_for_leaders(&[Str::from("orders")]).await.unwrap().leader("orders", 0).unwrap().0
        });
        let leader = create.join().await.unwrap();
        let setup = scenario::setup::setup(&scenario);
        let recorder = Recorder::new(load_infos(&scenario), setup.partitions().collect(), None);
        let origin = env.mono().0;
        let curve = Curve::default();
        let loads = Loads {
            scenario: &scenario,
            recorder: &recorder,
            producers: &RunningProducers::default(),
            bootstrap: &bootstrap,
            origin,
            of_phases: &curve,
            stream: &|name| env.rng(name),
            start_fuzzer: fuzzer::start,
        };
        let generator = Generator::start(&env, loads);
        for rate in [500, 1_000] {
            curve.set(env.mono().0, rate * 1_000, u64::MAX);
            generator.begin_span("up", Some(rate as f64), env.mono().0);
            env.sleep(Duration::from_secs(2)).await;
            generator.end_step(env.mono().0);
        }
        generator.begin_span("kill", None, env.mono().0);
        env.sleep(Duration::from_secs(2)).await;
        world.stop(world.host(&format!("b{leader}")).unwrap(), Stop::Kill);
        env.sleep(Duration::from_secs(10)).await;
        recorder.end(env.mono().0);
        let (mut counts, seen) = generator.finish(Duration::from_secs(20)).await;
        assert_eq!(seen.logs[0].epoch_starts.len(), 1, "one election");
        let exchanges = &recorder.exchanges(&str::to_owned)["w"];
        assert!(exchanges.errors.iter().any(|it| it.trouble == Trouble::ConnectionLost), "{:?}", exchanges.errors);
        assert!(exchanges.brokers.len() == 3 && exchanges.brokers["b1:9092"]["Produce"].latency.samples() > 0);
        let (findings, lost) = history_checks::runs::judge(&seen);
        counts.lost = lost;
        let at = |seconds| origin + seconds * SECOND;
        let windows = [("up", 0, 4), ("kill", 4, 16)].map(|(name, from, to)| Window {
            name: name.into(),
            start_ns: at(from),
            end_ns: at(to),
            measured: true,
        });
        let [label, kind, what] = ["kill"; 3].map(String::from);
        let fault = FaultSpan {
            label,
            kind,
            action: what,
            leadership: None,
            start_ns: at(6),
            end_ns: at(16),
            hosts: vec![],
            partitions: 1,
            hits: 1,
        };
        let counted = measure(&counts, &windows, &[fault], &[]);
        Played { counts, findings, counted }
    })
}

#[test]
fn no_record_is_missed_when_a_leader_is_killed() {
    for loads in [
        "[load.w]\nproduce = \"orders\"\nrate = \"phase\"\nclients = 2\nidempotent = true\nin_flight = 5\n\
         partitioner = \"sticky\"\nbatch = \"2KiB\"\ncompression = \"lz4\"\ncompressible = \"3x\"\n\
         [load.r]\nconsume = \"orders\"",
        "[load.w]\nproduce = \"orders\"\nrate = \"phase\"\nkeys = \"uniform(50)\"\nin_flight = 1\n\
         [load.r]\nconsume = \"orders\"\ngroup = \"g\"\nclients = 2",
    ] {
        let Played { counts, findings, counted: Counted { measured, delivery, limited, .. } } = play(loads);
        assert!(findings.passed(), "{findings:#?}");
        assert!(findings.checks.iter().all(|it| matches!(it.judgement, Judgement::Held { .. })), "{findings:#?}");
        assert_eq!((counts.lost, limited), (0, None));
        for (row, records) in measured.phases.iter().zip([3_000, 12_000]) {
            assert!(row.offered.abs_diff(records) <= records / 20, "{row:#?}");
            assert!(row.acked == row.offered && row.e2e.samples == row.offered && row.e2e.censored == 0, "{row:#?}");
        }
        assert_eq!(measured.bins.iter().map(|bin| bin.offered).sum::<u64>(), measured.overall.samples);
        assert_eq!(measured.ramps[0].capacity_per_s, 1_000.0, "{:#?}", measured.ramps);
        let fault = &measured.faults[0];
        assert!((SECOND / 2..5 * SECOND).contains(&fault.unavailable_ns) && fault.dip_bp < 0, "{fault:#?}");
        assert!(fault.recover_ns.is_some_and(|it| it >= fault.unavailable_ns && it < 8 * SECOND), "{fault:#?}");
        assert!(delivery.readers[0].read * 100 > delivery.readers[0].acked * 99, "{:#?}", delivery.readers);
    }
}

#[test]
fn a_key_that_needs_single_records_is_named() {
    let loads = "[load.w]\nproduce = \"orders\"\nrate = \"phase\"\ntransaction = 5";
    assert_eq!(obstacle(&scenario(loads)).as_deref(), Some("`transaction` of [load.w]"));
}
