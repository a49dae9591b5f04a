//! `compare`, `whatif`, `survive`, sweeps over values, `bench` and `calibrate`, and the files that scenarios name.

use crate::cli::support::{Workdir, folder, words};

fn workdir() -> Workdir {
    let workdir = Workdir::new();
    let text = r#"schema = 2
name = "small"
about = "Three brokers under a light load."
cluster = { brokers = 3, timers = "fast", racks = { "=<b>" = ["b1", "b2"], west = ["b3"] } }
topics.orders = { partitions = 3, replicas = 3, config = { "min.insync.replicas" = 2 } }
load.writers = { produce = "orders", rate = "100/s" }
timeline.phases = [{ name = "warmup", for = "1s", measure = false }, { name = "steady", for = "2s" }]
expect = {}
"#;
    workdir.write("small.toml", text);
    workdir
}

/// The same scenario at a fifth of the rate. `whatif` runs every case twice, and its cost grows with the record count.
fn low_rate_workdir() -> Workdir {
    let workdir = workdir();
    workdir.write("small.toml", &workdir.read("small.toml").replace("100/s", "20/s"));
    workdir
}

/// The cells of a metric in the table of all cases or scenarios.
fn row(workdir: &Workdir, printed: &str, case: &str, metric: &str) -> Vec<String> {
    let table = workdir.read(&format!("{}/all.figures.csv", folder(printed)));
    let row = table.lines().find_map(|row| row.strip_prefix(&format!("{case},{metric},")));
    row.unwrap_or_else(|| panic!("no {metric} in {case}\n{printed}")).split(',').map(str::to_owned).collect()
}

/// The place of the verdict in a [`row`].
const VERDICT: usize = 5;

#[test]
fn compare_finds_nothing_in_a_repetition_and_names_a_sync_and_a_longer_service() {
    let workdir = workdir();
    for (out, set) in [
        ("a", ""),
        ("again", ""),
        ("sync", "--set cluster.config.\"log.flush.interval.messages\"=1"),
        ("slow", "--set hardware.cpu.scale=102%"),
    ] {
        workdir.run(
            &format!("sweep small.toml --seeds 2 --keep --out {out} {set}"),
            0,
            "never compared with real brokers",
        );
    }
    for side in ["", "/small/1"] {
        workdir.run(&format!("compare a{side} again{side} --gate --allow 0%"), 0, "the difference is exactly 0");
        assert!(
            workdir
                .read("results/runs/compare/small.csv")
                .lines()
                .skip(1)
                .all(|row| row.split(',').nth(3) == Some("0"))
        );
        let printed = workdir.run(&format!("compare a{side} sync{side} --gate"), 3, "two runs differ at event");
        assert!(printed.lines().any(|line| line.starts_with("    syncs ") && line.contains("WORSE")), "{printed}");
        let printed = workdir.run(&format!("compare a{side} slow{side} --gate --no-event"), 3, "WORSE");
        assert!(
            printed.lines().any(|line| line.starts_with("    service-append") && line.contains("+2.0%")),
            "{printed}"
        );
    }
    workdir.run("compare a slow --gate --no-event --allow 50%", 0, "SAME");
    workdir.run("compare a/small/1 slow/small/1 --no-event", 0, "B  [hardware] cpu.scale = \"102%\"");
    workdir.run("compare a again/small/1 --gate", 4, "Runs of A that B lacks: 1");
    workdir.run("compare again/small/1 a --gate", 4, "Runs of B that A lacks: 1");
    let mut result = workdir.json("again/small/1/result.json");
    result["metrics"].as_object_mut().unwrap().remove("lost");
    workdir.write("again/small/1/result.json", &result.to_string());
    workdir.run("compare a/small/1 again/small/1 --gate", 4, "B lacks: lost");
    workdir.run("compare a/small/1 again/small/1 --gate --allow lost=any", 0, "only A has: lost");
    workdir.run("compare a/small/1 a/small/2", 2, "no seed in common");
    workdir.run("compare a slow --allow p98=3%", 2, "unknown metric `p98`");
}

#[test]
fn a_recovery_that_was_not_seen_stays_a_bound_in_a_sweep_and_its_comparison() {
    let workdir = workdir();
    let more = r#"load.readers = { consume = "orders", group = "g" }
timeline.faults = [{ at = "steady + 1500ms", pause = "leader(orders/0)", for = "1s" }]
expect = { slo = ["e2e.p99 <= 1m"] }"#;
    workdir.write("late.toml", &workdir.read("small.toml").replace("\"2s\"", "\"3s\"").replace("expect = {}", more));
    let printed = words(&workdir.run("sweep late.toml --seeds 1 --out a", 0, "1 of 1 runs did not recover"));
    assert!(["recovered > ", " lag ", "slo: e2e.p99 "].iter().all(|row| printed.contains(row)), "{printed}");
    let run = workdir.json("a/small/sweep.json")["runs"][0].take();
    assert!(run["recover_s"].is_null() && run["recover_after_s"].is_number() && run["not_recovered"] == 1, "{run}");
    workdir.run("compare a a --gate", 0, "EQUAL");
    let screen = workdir.screen("sweep late.toml --seeds 1 --out b --set hardware.cpu.scale=102% --metric p50", 0, 30);
    assert!(screen.starts_with("PASS   small, seed 1\n") && screen.contains("did not recover"), "{screen}");
    assert!(workdir.read("b/small/p50.svg").contains("p50 in 1 run of small"));
    let printed = workdir.run("compare a b --gate --no-event --allow 900%", 4, "INCOMPLETE");
    assert_eq!(row(&workdir, &printed, "small", "recovered")[VERDICT], "unknown");
    workdir.run("compare a b --gate --no-event --allow 900%,recovered=any", 0, "1 of 1 in A and 1 of 1 in B");
}

#[test]
fn whatif_shows_both_sides_of_a_shorter_session() {
    let workdir = workdir();
    workdir.write("server.properties", "node.id=7\r\nmin.insync.replicas=2\r\nssl.key.password=hidden\r\n");
    let printed = workdir.run(
        "whatif --config server.properties --set broker.session.timeout.ms=3000 --seeds 1",
        0,
        "BETTER AND WORSE",
    );
    assert_eq!(row(&workdir, &printed, "leader killed", "outage")[VERDICT], "better");
    let fencings = row(&workdir, &printed, "long pause", "fencings");
    assert_eq!([&fencings[0], &fencings[1], &fencings[VERDICT]], ["0", "1", "WORSE"]);
    assert!(!printed.contains('`'), "{printed}");
    let plan = format!("{}/long-pause-1-after.toml", folder(&printed));
    assert!(printed.contains(&plan) && !workdir.read(&plan).contains("hidden"));
    workdir.run(&format!("run {plan} --seed 1 --set expect.reach=[\"fenced\"]"), 0, "PASS");
    workdir.run("whatif --set broker.sesion.timeout.ms=3000", 2, "did you mean `broker.session.timeout.ms`?");
    workdir.run("whatif --config server.properties --set min.insync.replicas=2", 2, "this changes nothing");
}

#[test]
fn whatif_takes_the_faults_of_a_scenario_and_keeps_both_sides() {
    let workdir = workdir();
    let more = r#"load.readers = { consume = "orders", group = "g", clients = 2, config = { "session.timeout.ms" = 10000 } }
timeline.faults = [{ at = "steady + 5s", kill = "readers-1" }]
expect = {}"#;
    workdir.write("own.toml", &workdir.read("small.toml").replace("\"2s\"", "\"25s\"").replace("expect = {}", more));
    let printed = workdir.run(
        "whatif own.toml --own-faults --set load.readers.config={\"session.timeout.ms\"=6000} --seeds 1",
        0,
        "BETTER",
    );
    assert_eq!(row(&workdir, &printed, "own faults", "no-progress")[VERDICT], "better");
    assert_ne!(row(&workdir, &printed, "own faults", "rebalance-time")[0], "0");
    assert!(!printed.contains("leader killed"), "{printed}");
    for side in ["before", "after"] {
        assert!(workdir.read(&format!("{}/own-faults-1-{side}.toml", folder(&printed))).contains("readers-1"));
    }
    workdir.run("whatif --own-faults --set min.insync.replicas=2", 2, "FILE");
}

#[test]
fn whatif_stops_a_decided_case_unless_seeds_are_given() {
    let workdir = low_rate_workdir();
    let command = "whatif small.toml --own-faults --set log.retention.hours=100";
    workdir.run(command, 0, "seeds: 6 per case; decided cases stopped early");
    workdir.run(&format!("{command} --seeds 9"), 0, "seeds: 9 per case\n");
}

#[test]
fn pauses_of_nodes_make_a_tail_and_errors_make_a_range() {
    let workdir = workdir();
    let p99 = |more: &str| {
        workdir.write(
            "tail.toml",
            &format!("{}[hardware]\nerrors.p99 = \"0% .. +100%\"\n{more}", workdir.read("small.toml")),
        );
        let table =
            workdir.read(&format!("{}/expected.csv", folder(&workdir.run("bench tail.toml --repeat 1", 0, "expect"))));
        let ends = table.lines().find_map(|row| row.strip_prefix("p99,")?.split_once(',')).expect("p99 has errors");
        let [from, to] = [ends.0, ends.1].map(|end| end.parse::<f64>().unwrap());
        assert!((to - 2.0 * from).abs() < 2.0, "{table}");
        from
    };
    assert!(p99("") < 20_000.0);
    assert!(p99("cpu = { pause = \"80ms\", pause_every = \"10ms\" }") > 50_000.0);
}

#[test]
fn whatif_has_kafkas_compatibility_mode_unless_one_is_named() {
    let workdir = low_rate_workdir();
    let ask = |file: &str| {
        words(&workdir.run(&format!("whatif {file} --set broker.session.timeout.ms=3000 --seeds 1"), 0, ""))
    };
    let slows_the_roll =
        |printed: &str| printed.split(". ").any(|it| it.contains("Worse: ") && it.contains("roll-time"));
    let printed = ask("small.toml");
    assert!(printed.contains("compatibility mode: like Apache Kafka") && slows_the_roll(&printed), "{printed}");
    workdir
        .write("own.toml", &workdir.read("small.toml").replace("brokers = 3", "brokers = 3, conduct = \"wavetank\""));
    let printed = ask("own.toml");
    assert!(printed.contains("compatibility mode: Wavetank's own") && !slows_the_roll(&printed), "{printed}");
}

#[test]
fn sweeps_and_their_comparison_say_whose_behaviour_they_have() {
    let workdir = workdir();
    workdir.run("sweep small.toml --seeds 1 --out a", 0, "Wavetank's own");
    workdir.run("sweep small.toml --seeds 1 --out b --set cluster.conduct=kafka", 0, "like Apache Kafka");
    let printed = words(&workdir.run("compare a b --no-event", 0, ""));
    assert!(
        printed.contains("compatibility mode: Wavetank's own")
            && printed.contains("compatibility mode: like Apache Kafka"),
        "{printed}"
    );
}

#[test]
fn whatif_shows_what_a_setting_loses() {
    let printed = low_rate_workdir().run(
        "whatif small.toml --set topics.orders.config.\"min.insync.replicas\"=1 --seeds 1",
        0,
        "",
    );
    let loss = "records are lost in \"last in-sync replica loses power\": none before the change and ";
    assert!(words(&printed).contains(loss), "{printed}");
    assert!(words(&printed).contains("records are lost on both sides in \"power cut\""), "{printed}");
}

#[test]
fn whatif_says_if_no_case_made_a_setting_act() {
    low_rate_workdir().run(
        "whatif small.toml --set log.retention.hours=100 --seeds 1",
        0,
        "The change had no effect in any case",
    );
}

#[test]
fn whatif_shows_how_long_a_stuck_follower_stops_writes() {
    let workdir = low_rate_workdir();
    let printed = workdir.run("whatif small.toml --set replica.lag.time.max.ms=6000 --seeds 1", 0, "");
    let outage = row(&workdir, &printed, "stuck follower", "outage");
    let [before, after] = [0, 1].map(|side| outage[side].parse::<f64>().unwrap() / 1e6);
    // A leader looks for lagging followers twice in each `replica.lag.time.max.ms`.
    assert!((2.4..4.5).contains(&before) && (5.9..9.7).contains(&after), "{printed}");
}

#[test]
fn whatif_shows_both_sides_of_unclean_elections_with_two_replicas_in_sync() {
    let workdir = low_rate_workdir();
    let printed = workdir.screen("whatif small.toml --set unclean.leader.election.enable=true --seeds 1", 0, 30);
    assert!(printed.starts_with("BETTER AND WORSE") && words(&printed).contains("WORSE lost 0 -> "), "{printed}");
    let [lost, outage] = ["lost", "outage"].map(|metric| row(&workdir, &printed, "unclean election possible", metric));
    assert_eq!([&lost[0], &lost[VERDICT], &outage[VERDICT]], ["0", "WORSE", "better"], "{printed}");
}

#[test]
fn survive_tells_hosts_from_racks_and_its_report_repeats() {
    let workdir = workdir();
    let printed = workdir.run("survive small.toml", 0, "SURVIVES THE LOSS OF ANY ONE HOST, BUT NOT OF EVERY RACK");
    for claim in
        ["outage by kill outage by power_off", "=<b> STOP LOST orders 3 of 3, groups > ", "2 of 2 west go on holds"]
    {
        assert!(words(&printed).contains(claim), "{claim}\n{printed}");
    }
    assert_eq!(printed.matches("simctl run").count(), 3, "{printed}");
    let file = |name: &str| workdir.read(&format!("{}/{name}", folder(&printed)));
    let page = file("report.html");
    assert!(!page.contains("<b>") && file("a-rack.csv").contains("\n'=<b>,STOP"));
    assert!(file("a-rack.csv").contains(",kill,") && file("a-rack-power_off.csv").contains(",power_off,"));
    let screen = workdir.screen("survive small.toml --jobs 1", 0, 30);
    assert!(screen.starts_with("SURVIVES THE LOSS") && words(&screen).contains("power_off =<b> STOP"), "{screen}");
    assert_eq!(page, file("report.html"));
    let printed = workdir.run(
        "survive small.toml --fault kill --set topics.orders.replicas=2",
        0,
        "topic `orders` tolerates no broker failure",
    );
    assert!(printed.contains("ONE HOST CAN STOP IT") && printed.contains("orders 2 of 3"), "{printed}");

    let printed = workdir.run(
        "survive small.toml --fault kill --set offsets.topic.replication.factor=1 \
         --set transaction.state.log.replication.factor=1",
        0,
        "ONE HOST CAN STOP GROUPS OR TRANSACTIONS",
    );
    assert!(
        words(&printed).contains("b1 go on holds groups, transactions") && !printed.contains("power_off"),
        "{printed}"
    );
    assert!(words(&printed).contains("no coordinator; check `offsets.topic.replication.factor` and"), "{printed}");
}

#[test]
fn survive_can_test_only_the_zones() {
    let workdir = workdir();
    let printed = workdir.run("survive small.toml --zones --fault kill", 0, "ONE RACK CAN STOP IT");
    assert!(!printed.contains("One host"), "{printed}");
    workdir.write("three.toml", &workdir.read("small.toml").replace(r#"["b1", "b2"]"#, r#"["b1"], east = ["b2"]"#));
    workdir.run("survive three.toml --zones --fault kill", 0, "SURVIVES THE LOSS OF ANY ONE RACK");
    workdir.run("survive --zones", 2, "--zones needs hosts in zones");
}

#[test]
fn survive_refuses_a_cluster_that_does_not_serve_without_a_failure() {
    for (set, what) in [
        (r#"topics.orders.config."max.message.bytes"=50"#, "`max.message.bytes` is 50"),
        ("message.max.bytes=50", "`message.max.bytes` is 50"),
        ("offsets.topic.replication.factor=5", "`offsets.topic.replication.factor` is 5"),
        ("log.message.timestamp.before.max.ms=0", "even if no host fails: orders/0 accepts no writes"),
    ] {
        workdir().run(&format!("survive small.toml --set {set}"), 2, what);
    }
}

#[test]
fn whatif_counts_what_an_allowed_unclean_election_loses() {
    let workdir = workdir();
    workdir.write("server.properties", "replica.lag.time.max.ms=2000\nbroker.session.timeout.ms=6000\n");
    let printed =
        workdir.run("whatif --config server.properties --set unclean.leader.election.enable=true --seeds 2..3", 0, "");
    let lost = row(&workdir, &printed, "last in-sync replica killed", "lost");
    assert_eq!([&lost[0], &lost[VERDICT]], ["0", "WORSE"]);
}

#[test]
fn a_fault_takes_the_hosts_of_a_rack() {
    let workdir = workdir();
    let kill = |rack: &str| format!(r#"run small.toml --seed 1 --set timeline.faults=[{{at="steady",kill="{rack}"}}]"#);
    workdir.run(&kill("rack(west)"), 0, "kill b3");
    workdir.run(&kill("except(rack(=<b>))"), 0, "kill b3");
    workdir.run(&kill("rack(=<b>)"), 2, "2 of 3 controller quorum voters");
    workdir.run(&kill("rack(wesst)"), 2, "did you mean `west`");
}

#[test]
fn a_ramp_ends_where_its_client_falls_behind() {
    let workdir = workdir();
    let sets = r#"--set hardware.cpu.produce=100us --set load.writers.rate=phase --set load.writers.record=16B"#;
    // A late client sends 25 ms of work at a time, which must be little of a step.
    let ramp = r#""8k/s .. 20k/s step 1500/s every 500ms", stop_when = "saturated""#;
    workdir.write(
        "small.toml",
        &workdir
            .read("small.toml")
            .replace(r#"for = "2s""#, &format!(r#"for = "3s", rate = {ramp}"#))
            .replace("measure =", r#"rate = "1k/s", measure ="#),
    );
    let printed = workdir.screen(&format!("bench small.toml --target sim --repeat 1 {sets}"), 0, 30);
    assert!(words(&printed).contains("capacity 9.5k/s"), "one record takes 100 µs\n{printed}");
    let printed = words(&workdir.run(&format!("run small.toml --seed 1 {sets}"), 0, ""));
    assert!(printed.contains("capacity between 9.5k/s and 11.0k/s (0.15 to 0.18 MB/s)"), "{printed}");
    assert!(printed.contains("limit a single thread of the client writers-1"), "{printed}");
    for file in ["result.json", "report.html"] {
        let text = workdir.read(&format!("results/runs/latest/{file}")).replace(": ", ":");
        assert!(text.contains(r#""saturated_per_s":11000.0"#) && text.contains(r#""limit":"a single"#), "{file}");
    }
}

#[test]
fn a_sweep_over_values_marks_the_knee() {
    let workdir = workdir();
    let printed = workdir.screen(
        "sweep small.toml --set hardware.cpu.append=2ms/record --set load.writers.rate=2k/s,100/s,200/s",
        0,
        30,
    );
    assert!(printed.starts_with("KNEE AT 200/s") && printed.contains("acknowledges only"), "{printed}");
    assert!(workdir.read(&format!("{}/latency.svg", folder(&printed))).contains("knee: 200/s"));
    workdir.run(
        "sweep small.toml --seeds 1 --set topics.orders.config.\"cleanup.policy\"=compact,delete",
        0,
        "1 passed",
    );
    workdir.run("sweep small.toml --set load.writers.rate=1/s,fast", 2, "`fast` is not a valid rate");
    workdir.run("sweep small.toml", 2, "--seeds");
}

#[test]
fn named_files_are_part_of_the_resolved_scenario_and_show_their_own_mistakes() {
    let workdir = workdir();
    for (set, good, resolved, bad) in [
        ("hardware.profile=file:", "profile = \"hdd\"\ncpu.cores = 3\n", "cpu.cores = 3", "cpu.cors = 1"),
        ("load.writers.rate=file:", "0,10,1000\n1,20,2000\n", "1s: 20/s of 100B", "2,many"),
        (
            "cluster.properties=",
            "# ours\nlog.segment.bytes=2000000\n",
            "\"log.segment.bytes\" = 2000000",
            "num.partitions=few",
        ),
    ] {
        workdir.write("named", good);
        workdir.run(&format!("explain small.toml --set {set}named"), 0, resolved);
        workdir.write("named", &format!("{good}{bad}\n"));
        workdir.run(&format!("check small.toml --set {set}named"), 2, "named:3:");
        workdir.run(&format!("check small.toml --set {set}missing"), 2, "there is no such file");
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_calibrated_profile_is_compared_with_real_brokers() {
    let workdir = workdir();
    workdir.run("calibrate --out small.toml", 2, "is not a calibrated profile");
    workdir.run("calibrate --on sim", 2, "measures real brokers");
    let printed = workdir.run("calibrate --each 100ms", 0, "cpu.append = ");
    assert!(["cpu.pause", "disk.stall", "errors.p99 = "].iter().all(|key| printed.contains(key)), "{printed}");
    let printed =
        workdir.run("bench small.toml --target both --profile hardware.toml --repeat 1", 0, "hardware hardware.toml");
    let table = workdir.read(&format!("{}/bench.csv", folder(&printed)));
    let row = table.lines().find(|row| row.starts_with("p50,")).expect("both have acknowledged records");
    assert!(row.split(',').all(|cell| !cell.is_empty()), "{table}");
    let mut left =
        ["", folder(&printed)].into_iter().flat_map(|folder| std::fs::read_dir(workdir.path(folder)).unwrap());
    assert!(left.all(|entry| !entry.unwrap().file_name().to_string_lossy().contains("scratch")));
    workdir.run("bench clock-jump --target local", 2, "this command supports only `kill`");
}

#[test]
fn the_utilization_of_each_broker_agrees_with_arithmetic_and_its_plot_has_the_slo() {
    let workdir = workdir();
    // The followers receive 1 MB/s, and the leader sends twice as much. A NIC carries 2.5 MB/s.
    let sets = "--set hardware.profile=nvme-plp --set hardware.nic.mbit_s=20 --set load.writers.record=10kB \
                --set topics.orders.partitions=1 --set expect.slo=['network-utilization<=90%'] \
                --set timeline.faults=[{at='steady+1s',pause='b2',for='1ms'}]";
    workdir.run(&format!("run small.toml --seed 1 --out . {sets}"), 0, "PASS");
    let metrics = &workdir.json("latest/result.json")["metrics"];
    let peak = |broker| metrics[format!("network-utilization({broker})")]["value"].as_f64().unwrap() as u64;
    let mut peaks = ["b1", "b2", "b3"].map(peak);
    peaks.sort_unstable();
    assert!(matches!(peaks, [39..45, 39..45, 79..89]), "{peaks:?}");
    assert!(workdir.read("latest/broker-usage.csv").contains(",disk_utilization_percent,"));

    workdir.run(&format!("run small.toml --seed 1 {}", sets.replace("90%", "60%")), 3, "busy broker: the network-util");

    let svg = workdir.run("plot latest --series network-utilization -o -", 0, "SLO network-utilization");
    assert!(["\nb1\n", "\nb3\n", "pause b2"].iter().all(|text| svg.contains(text)), "{svg}");
}
