//! `simctl plot`, and the plots of a run's loads and groups.

use crate::cli::support::Workdir;

/// A group that grows and then leaves, and a reader without a group.
const GROWING: &str = r#"schema = 2
name  = "growing"
about = "Consumers come and go."

[cluster]
brokers = 1
timers  = "fast"

[topics.likes]
partitions = 3

[load.fans]
produce = "likes"
rate    = "40/s"

[load.bots]
produce = "likes"
rate    = "10/s"

[load.feed]
consume = "likes"
group   = "../<b>feed"
members = "steps(0s: 1, 3s: 3, 6s: 2)"

[load.audit]
consume = "likes"

[timeline]
phases = [{ name = "steady", for = "9s" }]

[expect]
safety = "all"
"#;

/// A result of the first release, which has neither groups nor `usage`.
const FIRST_RELEASE: &str = include_str!("../../../../run/report/src/stored/samples/7e1123a.json");

/// Whether an SVG has a text of exactly these words.
fn says(svg: &str, words: &str) -> bool {
    svg.lines().any(|line| line == words)
}

#[test]
fn each_load_and_group_has_a_plot_and_runs_can_share_one() {
    let workdir = Workdir::new();
    workdir.write("growing.toml", GROWING);
    workdir.run("run growing.toml --seed 1 --out a", 0, "");
    workdir.run("run growing.toml --seed 1 --out b --set load.fans.rate=80/s", 0, "");

    let delivery = &workdir.json("a/latest/result.json")["usage"]["delivery"];
    let sizes = Vec::from_iter(delivery["group_sizes"].as_array().unwrap().iter().map(|it| &it["members"]));
    assert!(sizes[0] == 1 && sizes.iter().any(|members| *members == 3) && sizes[sizes.len() - 1] == 2, "{sizes:?}");
    let curve = &workdir.json("a/latest/timeline.json")["series"]["groups"][0]["members"];
    assert_eq!(curve.as_array().unwrap().last().unwrap(), 2);
    assert!(says(&workdir.read("a/latest/plots/load-bots.svg"), "acknowledged"));
    assert!(says(&workdir.read("a/latest/plots/load-audit.svg"), "Consumer lag"));
    let of_group = workdir.read("a/latest/plots/group-____b_feed.svg");
    assert!(says(&of_group, "group ../&lt;b&gt;feed") && says(&of_group, "Consumers"), "{of_group}");

    workdir.run("plot a/latest b/latest/result.json -o new/both.svg", 0, "plot   new/both.svg");
    let both = workdir.read("new/both.svg");
    for words in ["growing", "baseline", "load.fans.rate=80/s", "Throughput", "Consumer lag", "Consumers"] {
        assert!(says(&both, words), "no `{words}` in {both}");
    }
    let chosen = workdir.run("plot a/latest --series p50 --load fans --load bots --title <i> -o -", 0, "");
    assert!(says(&chosen, "bots") && says(&chosen, "&lt;i&gt;") && !says(&chosen, "Throughput"), "{chosen}");

    for (options, words) in [
        ("--load fan", "the runs have bots, fans"),
        ("--group feed", "the runs have ../<b>feed"),
        ("--series lagg", "'lag'"),
        ("--from 5s --to 4s", "--from must be before --to"),
        ("--name one --name two", "once for each run"),
        ("-o a/latest/result.json", "try -o a/latest/result.svg"),
        ("a/growing", "name one, like a/growing/1"),
        ("nowhere", "a run is a folder like"),
        ("a/latest a/latest a/latest --load fans --load bots", "8 curves"),
    ] {
        workdir.run(&format!("plot a/latest {options}"), 2, words);
    }
    assert!(!workdir.path("plot.svg").exists());
}

#[test]
fn a_result_of_the_first_release_is_drawn_as_far_as_it_goes() {
    let workdir = Workdir::new();
    workdir.write("old.json", FIRST_RELEASE);
    assert!(says(&workdir.run("plot old.json -o -", 0, ""), "Throughput"));
    workdir.run("plot old.json --series consumers", 2, "series with data: throughput, offered");
}

#[test]
fn the_page_of_a_sweep_knows_whether_its_clusters_were_random() {
    let workdir = Workdir::new();
    workdir.write("fixed.toml", GROWING);
    workdir.write("random.toml", &format!("{GROWING}\n[swarm]\ntopics.likes.partitions = [3, 4]\n"));
    for (name, has_swarm) in [("fixed", false), ("random", true)] {
        workdir.run(&format!("sweep {name}.toml --seeds 1 --out {name}"), 0, "");
        assert_eq!(workdir.json(&format!("{name}/growing/report.json"))["scenarios"][0]["has_swarm"], has_swarm);
    }
}

#[test]
fn a_pattern_of_the_project_finds_its_scenarios_in_any_folder() {
    let workdir = Workdir::new();
    let printed = workdir.run("check scenarios/applications/*.toml", 0, "using the built-in scenarios");
    assert!(printed.contains("applications/sensors.toml") && !printed.contains("kip-101"), "{printed}");
    std::fs::create_dir(workdir.path("scenarios")).unwrap();
    workdir.run("check scenarios/*.toml", 2, "no such file");
}
