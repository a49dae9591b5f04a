//! What can be learnt of one run: its failure timeline, its page, its replay, the waits of a record, a smaller
//! scenario.

use crate::cli::support::{PLANT, Workdir};
use crate::messages::message;

#[test]
fn a_failed_run_has_a_failure_timeline_a_page_and_a_token() {
    let workdir = Workdir::new();
    let scenario = workdir.run("list --show canary", 0, "").replace("The last in-sync", "</script><b>");
    workdir.write("own.toml", &scenario.replace("\"200ms\"", "\"200ms\", label = \"</noscript><b>\""));
    workdir.run(&format!("run own.toml --seed 1 --plant {PLANT} --out ."), 1, "next   simctl shrink");
    let printed = workdir.run("explain latest", 0, message("acked-durable/gone"));
    for words in ["ack orders/0", "power_off b", "<- first violation"] {
        assert!(printed.contains(words), "no `{words}` in\n{printed}");
    }
    assert!((5..=20).contains(&workdir.json("latest/failure.json")["failure"]["story"].as_array().unwrap().len()));

    let page = workdir.read("latest/report.html");
    assert!(!page.contains("<b>") && !page.contains("src="));
    let data = page.split_once("id=\"data\">").unwrap().1.split_once("</script>").unwrap().0;
    let data: serde_json::Value = serde_json::from_str(data).unwrap();
    assert_eq!(data["timeline"], workdir.json("latest/timeline.json"));
    assert_eq!(data["result"]["checks"], workdir.json("latest/result.json")["checks"]);
    assert!(data["timeline"]["around"]["messages"][0]["api"].is_string());
    let frames = data["timeline"]["replica_logs"]["frames"].as_array().unwrap();
    let first_loss = frames.iter().position(|frame| frame["lost"][0] == 0).unwrap();
    assert_eq!(data["failure"]["failure"]["story"][first_loss]["first_wrong"], true);

    let token = workdir.read("latest/token.txt");
    let window =
        workdir.run(&format!("replay {token} --from 2s --until 2.9s --trace c1,net"), 1, "BrokerHeartbeat request");
    let mut lines = window.lines().take_while(|line| !line.is_empty());
    assert!(lines.all(|line| line.trim_start().starts_with("2.") && line.contains(" c1 ")), "{window}");
    let other = |part: usize| token.replacen(token.split(':').nth(part).unwrap(), "00000000", 1);
    workdir.run(&format!("replay {}", other(4)), 2, "the build differs");
    workdir.run(&format!("replay {}", other(5)), 5, "the trace differs");
    workdir.run(&format!("replay {token} --seed 2"), 2, "the seed differs");
    workdir.run(&format!("replay {token} --plant trunc_to_hw"), 2, "the options differ");
    workdir.write("own.toml", &scenario.replace("5/s", "6/s"));
    workdir.run(&format!("replay {token}"), 2, "the scenario differs");

    workdir.write("latest/failure.json", "{");
    workdir.run("explain latest", 2, "failure.json is damaged");
}

#[test]
fn a_stored_plan_is_known_by_its_bytes() {
    let workdir = Workdir::new();
    workdir.run("run echo --seed 1 --out .", 0, "PASS");
    // Another build writes the same plan with other bytes, and its token has their digest.
    let plan = workdir.read("echo/1/scenario.resolved.toml") + "\n";
    let digest = plan.bytes().fold(0x811c_9dc5_u32, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193));
    let token = workdir.read("echo/1/token.txt");
    workdir.write("echo/1/token.txt", &token.replacen(token.split(':').nth(3).unwrap(), &format!("{digest:08x}"), 1));
    workdir.run("replay echo/1", 2, "the scenario differs");
    workdir.write("echo/1/scenario.resolved.toml", &plan);
    workdir.run("replay echo/1", 0, "PASS");
}

#[test]
fn the_longest_wait_of_a_record_is_the_slow_disk() {
    let slow = "timeline.faults=[{at='1s',slow_disk='follower(orders/0)',write='80ms',for='1s'}]";
    let printed =
        Workdir::new().run(&format!("why canary --seed 1 --slowest produce --set {slow}"), 0, "meanwhile: slow_disk");
    let share = |line: &&str| line.split_once(" %")?.0.rsplit(' ').next()?.parse::<u32>().ok();
    assert!(printed.lines().max_by_key(share).unwrap().ends_with("has a copy"), "{printed}");
}

#[test]
fn half_a_session_shortens_an_outage_and_its_command_repeats_that() {
    let workdir = Workdir::new();
    let scenario = r#"schema = 2
name = "short"
about = "A leader is killed."
cluster = { brokers = 2, controllers = 1, timers = "fast" }
topics.orders = { partitions = 1, replicas = 2 }
load.writers = { produce = "orders", rate = "20/s", backoff = "20ms" }
timeline.phases = [{ name = "steady", for = "3s" }]
timeline.faults = [{ at = "500ms", kill = "leader(orders/0)" }]
expect.safety = "all"
"#;
    workdir.write("short.toml", scenario);
    let answer = |command: &str| -> serde_json::Value {
        serde_json::from_str(&workdir.run(&format!("{command} --format json"), 0, "")).unwrap()
    };
    let proved = answer("why short.toml --seed 1 --slowest outage --prove");
    let trial = &proved["trials"][0];
    assert_eq!(trial["sets"], serde_json::json!(["broker.session.timeout.ms=750"]), "{proved:#}");
    assert_eq!(trial["effect"], "shorter", "{proved:#}");
    let repeated = answer(trial["command"].as_str().unwrap().strip_prefix("simctl ").unwrap());
    assert_eq!(repeated["length_ns"], trial["after"]["length_ns"]);
}

#[test]
fn shrinking_keeps_the_fault_that_matters() {
    let workdir = Workdir::new();
    let faults = "{at='1s',clock_jump='b1',by='1s'},{at='2s',cut='b1|b2',for='400ms'},{at='4s',pause='c1',for='9ms'}";
    let run = format!("canary --seed 1 --set timeline.faults=[{faults}] --set expect.slo=['produce.max<=100ms']");
    let screen = workdir.screen(&format!("shrink {run} -o small.toml --jobs 1"), 0, 30);
    assert!(screen.contains("fails twice with the same trace"), "{screen}");
    let small = workdir.read("small.toml");
    let faults: Vec<&str> = small.lines().filter(|line| line.starts_with("  { at")).collect();
    assert!(matches!(faults[..], [only] if only.contains("cut = ")), "{small}");
    workdir.run("shrink small.toml --seed 1 -o small.toml", 2, "the scenario itself");
    workdir.run("shrink canary --seed 1", 4, "nothing to shrink");
}

#[test]
fn a_failure_timeline_names_the_failed_sync_and_the_lost_answer() {
    let workdir = Workdir::new();
    let faults = r#"{ at = "0.5s", lost_message = "Produce answers leader(orders/0) -> writers-1" },
                    { at = "1.9s", fsync_error = "leader(orders/0)", for = "1500ms" },
                    { at = "3.5s","#;
    workdir.write("own.toml", &workdir.run("list --show canary", 0, "").replace("{ at = \"3.5s\",", faults));
    let set = "cluster.config.'replica.high.watermark.checkpoint.interval.ms'=3000";
    let printed = workdir.run(&format!("run own.toml --seed 1 --plant {PLANT} --set {set}"), 1, "-> writers-1 is lost");
    assert!(printed.contains("an fsync of "), "{printed}");
}

#[test]
fn a_panic_comes_before_the_violations_that_came_after_it() {
    let printed =
        Workdir::new().run("run coordinator-failover --seed 1 --plant no_session_after_load", 1, "  later    ");
    assert!(printed.lines().skip(1).find(|line| line.starts_with("FAIL")).unwrap().ends_with("panicked"), "{printed}");
}

#[test]
fn a_shrunk_cluster_is_smaller_and_needs_the_injected_bug() {
    let workdir = Workdir::new();
    let run = "canary --seed 1 --plant hw_under_min_isr --set cluster.brokers=4 --set load.writers.clients=2";
    workdir.run(&format!("shrink {run} -o small.toml --jobs 1"), 0, "it passes without the injected bug");
    let small = workdir.read("small.toml");
    assert!(!small.contains("brokers = 4") && small.matches("{ at").count() == 1, "{small}");
    assert!(!small.contains("clients = ") && !small.contains("\"7s\""), "{small}");
    workdir.run(
        small.lines().find_map(|line| line.strip_prefix("# Fails in: simctl")).unwrap(),
        1,
        "high-watermark-safe",
    );
}

#[test]
fn fail_fast_stops_at_the_first_wrong_step_and_leaves_a_sound_run_alone() {
    let workdir = Workdir::new();
    let result = |more: &str, code: i32| {
        workdir.run(&format!("run canary --seed 1 --out . {more}"), code, "");
        workdir.json("latest/result.json")
    };
    let fast = "--set timeline.fail_fast=true";
    assert_eq!(result(fast, 0)["trace_hash"], result("", 0)["trace_hash"]);

    let step = |result: &serde_json::Value| {
        let checks = result["checks"].as_array().unwrap().iter();
        checks.filter(|check| check["slug"] == "high-watermark-safe").find_map(|check| check["at_ns"].as_u64()).unwrap()
    };
    let whole = result("--plant hw_under_min_isr", 1);
    let stopped = result(&format!("--plant hw_under_min_isr {fast}"), 1);
    assert_eq!(step(&stopped), step(&whole));
    assert_eq!(stopped["virtual_ns"], step(&whole));
    assert!(stopped["usage"]["requests"].as_u64() > Some(0), "its only phase has used something");
    assert!(workdir.read("latest/summary.txt").contains("1 invariant violated"));

    let allowed = "--set expect.allow=[{what='high-watermark-safe',why='test'}]";
    let later = result(&format!("--plant hw_under_min_isr {fast} {allowed}"), 1);
    assert!(later["virtual_ns"].as_u64().unwrap() > step(&whole));
}

#[test]
fn a_question_about_a_stored_run_replays_only_its_beginning_and_has_the_same_answer() {
    let workdir = Workdir::new();
    let scenario = r#"schema = 2
name = "long"
about = "A leader is paused, and later one is killed."
cluster = { brokers = 3, controllers = 1, timers = "fast" }
topics.orders = { partitions = 1, replicas = 3 }
load.writers = { produce = "orders", rate = "100/s" }
load.readers = { consume = "orders", group = "late" }
timeline.phases = [{ name = "one", for = "5s", pause = ["readers"] }, { name = "two", for = "9s", resume = ["readers"] }]
timeline.faults = [
  { at = "one+1s", pause = "leader(orders/0)", for = "800ms" },
  { at = "two+1s", kill = "leader(orders/0)", restart_after = "3s" },
]
expect.slo = ["errors == 0"]
"#;
    workdir.write("long.toml", scenario);
    workdir.run("run long.toml --seed 1 --out .", 0, "PASS");
    let token = workdir.read("latest/token.txt");

    let events = |printed: String| printed.split_once("PASS").unwrap().0.to_owned();
    let partial = workdir.run("replay latest --around 3s --trace net", 0, "replayed up to 3.");
    assert_eq!(events(partial), events(workdir.run(&format!("replay {token} --around 3s --trace net"), 0, "again")));
    for question in ["--slowest outage", "--slowest outage --phase one", "--slowest rebalance", "--phase one", ""] {
        let answer = |run: &str| workdir.run(&format!("why {run} {question} --format json"), 0, "length_ns");
        assert_eq!(answer("latest"), answer(&token), "{question}");
    }

    let checkpoints = workdir.read("latest/checkpoints.txt");
    let other = checkpoints.lines().map(|line| format!("{} {:032}\n", line.rsplit_once(' ').unwrap().0, 0));
    workdir.write("latest/checkpoints.txt", &String::from_iter(other));
    workdir.run("replay latest --around 3s", 5, "the trace differs before 3.");
    workdir.run("why latest --slowest outage", 0, "the trace differs before");
}

#[test]
fn a_page_keeps_the_outlier_of_similar_groups_and_has_slos_in_the_unit_of_its_curves() {
    let workdir = Workdir::new();
    let mut scenario = r#"schema = 2
name = "similar"
about = "Ten groups, of which one is too slow."
cluster = { brokers = 3, timers = "fast" }
topics.orders = { partitions = 1, replicas = 3 }
load.writers = { produce = "orders", rate = "50/s" }
timeline.phases = [{ name = "warmup", for = "3s", measure = false }, { name = "steady", for = "8s" }]
expect.slo = ["p99 in steady <= 250ms"]
"#
    .to_owned();
    for number in 0..10 {
        let process = if number == 7 { "100ms" } else { "1ms" };
        scenario += &format!("load.r{number} = {{ consume = 'orders', group = 'g{number}', process = '{process}' }}\n");
    }
    workdir.write("similar.toml", &scenario);
    workdir.run("run similar.toml --seed 1 --out .", 0, "PASS");

    let page = workdir.read("latest/report.html");
    let data = page.split_once("id=\"data\">").unwrap().1.split_once("</script>").unwrap().0;
    let data: serde_json::Value = serde_json::from_str(data).unwrap();
    let left_out = data["left_out"]["groups"].as_array().unwrap();
    assert!(left_out.len() >= 7 && !left_out.contains(&"g7".into()), "{left_out:?}");
    assert_eq!(data["limits"]["Latency"][0]["value"], 250_000.0);
}
