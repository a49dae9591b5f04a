//! What the report of a run tells first, and what its page has to draw.

use crate::cli::support::Workdir;

/// Skewed keys, a group whose first rebalance outlasts the warm-up, and a reader without a group.
const SKEWED: &str = r#"schema = 2
name  = "skewed"
about = "One key has most records."

[cluster]
brokers = 1

[topics.likes]
partitions = 6

[load.fans]
produce = "likes"
rate    = "100/s"
record  = "1000B"
keys    = "zipf(1000, 2.0)"

[load.feed]
consume = "likes"
group   = "feed"

[load.audit]
consume = "likes"

[timeline]
phases = [{ name = "warmup", for = "1s", measure = false }, { name = "viral", for = "6s" }]

[expect]
safety = "all"

[themes.pair]
share = "100%"
load.feed.clients = 2
"#;

#[test]
fn a_run_begins_with_its_verdict_and_names_what_would_be_misread() {
    let workdir = Workdir::new();
    workdir.write("skewed.toml", SKEWED);
    let printed = workdir.run("run skewed.toml --seed 1 --out .", 0, "");
    let said = printed.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(said.starts_with("PASS "), "{printed}");
    for words in ["0.10 MB/s", "warning viral: the first rebalance of feed", "hot partition", "themes pair"] {
        assert!(said.contains(words), "no `{words}` in\n{printed}");
    }
    let series = &workdir.json("latest/timeline.json")["series"];
    let lag =
        |reader: usize| series["readers"][reader]["lag"].as_array().unwrap().iter().filter_map(|it| it.as_u64()).max();
    assert_eq!([&series["readers"][0]["name"], &series["readers"][1]["name"]], ["feed (likes)", "audit (likes)"]);
    assert!(lag(0) > Some(250) && lag(1) < Some(50), "{series}");
    assert!(workdir.read("latest/plots/lag.svg").contains("audit (likes)"));
}

#[test]
fn an_injected_bug_whose_code_never_ran_is_named() {
    let workdir = Workdir::new();
    let words = "the code of the injected bug";
    workdir.run("run canary --seed 1 --plant zombie_commit", 0, words);
    assert!(!workdir.run("run canary --seed 1 --plant hw_under_min_isr", 1, "").contains(words));
}

#[test]
fn a_client_that_is_killed_has_led_no_partitions() {
    let workdir = Workdir::new();
    workdir.write("skewed.toml", SKEWED);
    let fault = "--set timeline.faults=[{at='5s',kill='feed-1',restart_after='1s'}]";
    let printed = workdir.run(&format!("run skewed.toml --seed 1 {fault}"), 0, "kill feed-1");
    assert!(!printed.contains("(led "), "{printed}");
}
