//! Every row of the metric table works in every command.

use scenario::metric::{Metric, Period};

use crate::cli::support::{Workdir, folder};

/// A scenario that measures everything but an echo. A new metric may need something more here.
const SCENARIO: &str = r#"schema = 2
name = "all"
about = "Groups of both kinds, racks with a price, a ramp, a rolling restart and a drain."
cluster = { brokers = 3, timers = "fast", racks = { east = ["b1", "b2"], west = ["b3"] } }
hardware.between_racks.price = "$0.02/GB"
topics.orders = { partitions = 1, replicas = 3 }
load.shop = { produce = "orders", rate = "phase" }
load.clerks = { consume = "orders", group = "billing" }
load.workers = { consume = "orders", group = "queue", protocol = "share" }
timeline.phases = [
  { name = "ramp", for = "2s", rate = "20/s .. 40/s step 20/s every 1s" },
  { name = "steady", for = "6s", rate = "20/s" },
  { name = "drain", for = "2s", until = "lag < 5" },
]
timeline.faults = [{ at = "steady + 1s", roll = ["b1"], label = "roll" }]
"#;

fn write_scenario(workdir: &Workdir, slos: &[String]) {
    let allow = r#"expect.allow = [{ what = "slo", why = "the limits are arbitrary" }]"#;
    workdir.write("all.toml", &format!("{SCENARIO}{allow}\nexpect.slo = {slos:?}"));
}

#[test]
fn every_metric_works_in_slos_files_comparisons_sweeps_and_plots() {
    let workdir = Workdir::new();
    let mut metrics = Metric::all();
    metrics.retain(|metric| metric.stored_as() == *metric);
    let slo = |metric: &Metric| {
        let fault = if metric.spec().period == Period::Fault { "after roll" } else { "" };
        format!("{} {fault} {}", metric.name(), metric.spec().quantity.example())
    };
    write_scenario(&workdir, &Vec::from_iter(metrics.iter().map(slo)));

    // Nodes do only some kinds of work. The SLOs on the other kinds must not pass.
    workdir.run("run all.toml --seed 1 --out a", 4, "did not measure `service-encrypt`");
    let result = workdir.json("a/latest/result.json");
    let mut names = Vec::new();
    for (metric, row) in metrics.iter().zip(result["slo"].as_array().unwrap()) {
        if result["metrics"][metric.name()]["value"].is_number() {
            assert!(row["value_raw"].is_number(), "{row}");
            names.push(metric.name());
        } else {
            assert!(matches!(metric, Metric::Service(_)) && row["verdict"] == "no-samples", "{row}");
        }
    }

    write_scenario(&workdir, &[]);
    let run = |command: &str| workdir.run(&format!("{command} --seeds 1 --metric {}", names.join(",")), 0, "");
    run("sweep all.toml --out b");
    let values = run("sweep all.toml --set load.shop.clients=1,2");
    let whatif = run("whatif all.toml --own-faults --set load.shop.clients=2");
    workdir.run(&format!("compare a/latest b -v --gate --allow {}=5%", names.join("=5%,")), 0, "EQUAL");

    let sweep = workdir.json("b/all/sweep.json");
    for name in &names {
        assert!(sweep["figures"].as_array().unwrap().iter().any(|row| row["key"] == *name), "{name}");
        let of_whatif = format!("{}/own-faults.csv", folder(&whatif));
        for file in ["a/latest/metrics.csv", "results/runs/compare/all.csv", &of_whatif] {
            assert!(workdir.read(file).contains(&format!("\n{name},")), "{file} lacks {name}");
        }
        for printed in [&values, &whatif] {
            assert!(workdir.read(&format!("{}/{name}.svg", folder(printed))).contains("<svg"));
        }
        workdir.run(&format!("plot a/latest --metric {name} -o -"), 0, name);
    }
    assert_eq!(sweep["runs"][0]["isr-shrinks"].as_f64(), result["metrics"]["isr-shrinks"]["value"].as_f64());
}
