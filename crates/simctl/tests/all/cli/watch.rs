//! `simctl run --until-interrupted`, on a broker that the test disturbs behind the run's back.
#![expect(clippy::disallowed_types, reason = "these tests use real processes")]

use std::io::{Read, Write};

use super::support::{Workdir, wait_until};
use super::targets::{GROUP, Process, SHORT, foreign, foreign_with, scenario};

/// Starts a watch, and waits until records are acknowledged and checked.
fn watch(workdir: &Workdir, on: &str) -> Process {
    workdir.write("t.toml", &scenario(1, &format!("{GROUP}\n{SHORT}")));
    let output = std::fs::File::create(workdir.path("printed")).unwrap();
    let command = format!("run t.toml {on} --run mine --until-interrupted --every 200ms --metrics 127.0.0.1:0");
    let watch = Process::printing_to(workdir, &command, output.into());
    wait_until(|| workdir.read("printed").contains("figures"));
    wait_until(|| metric(workdir, "wavetank_watch_check_rounds_total") > 0.0);
    watch
}

fn metric(workdir: &Workdir, name: &str) -> f64 {
    let printed = workdir.read("printed");
    let address = printed.split_once("http://").unwrap().1.split_once('/').unwrap().0;
    let mut connection = std::net::TcpStream::connect(address).unwrap();
    connection.write_all(b"GET /metrics HTTP/1.1\r\n\r\n").unwrap();
    let mut response = String::new();
    connection.read_to_string(&mut response).unwrap();
    response.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok()).expect(name)
}

#[test]
fn a_watch_outlasts_its_phases_and_reports_the_outage_that_it_has_shown() {
    let workdir = Workdir::new();
    let (broker, on) = foreign(&workdir);
    let mut watch = watch(&workdir, &on);
    broker.signal("-STOP");
    wait_until(|| metric(&workdir, "wavetank_watch_unavailable_partitions") > 0.0);
    broker.signal("-CONT");
    wait_until(|| metric(&workdir, "wavetank_watch_outages_total") > 0.0);
    // The scenario has 400 records.
    let acknowledged = || metric(&workdir, r#"wavetank_watch_acknowledged_records_total{topic="orders"}"#);
    wait_until(|| acknowledged() > 1_000.0);
    let shown = acknowledged();
    watch.signal("-INT");
    let code = watch.0.wait().unwrap().code();

    let printed = workdir.read("printed");
    assert!(code == Some(0) && printed.contains("ongoing since") && !printed.contains("BROKEN"), "{printed}");
    let result = workdir.json("results/runs/latest/result.json");
    assert!(result["outages"][0].is_object(), "{printed}");
    let in_bins: f64 =
        result["measured"]["bins"].as_array().unwrap().iter().filter_map(|it| it["acked"].as_f64()).sum();
    assert!(in_bins >= shown, "the report has the figures that were kept on the disk: {in_bins}, {shown}");
    workdir.run("clean", 0, "nothing to clean");
}

#[test]
fn a_watch_names_a_loss_before_its_end() {
    let workdir = Workdir::new();
    let (broker, on) = foreign(&workdir);
    let mut watch = watch(&workdir, &on);
    drop(broker);
    for partition in 0..4 {
        // Without its whole folder the partition would stay offline.
        let segment = format!("data/wavetank-mine-orders-{partition}/00000000000000000000.log");
        std::fs::remove_file(workdir.path(&segment)).unwrap();
    }
    let _broker = Process::start(&workdir, "serve --config server.properties");
    wait_until(|| workdir.read("printed").contains("BROKEN    acked-durable"));
    assert!(metric(&workdir, r#"wavetank_watch_promise_broken{check="acked-durable"}"#) > 0.0);
    watch.signal("-TERM");
    assert_eq!(watch.0.wait().unwrap().code(), Some(1), "{}", workdir.read("printed"));
}

#[test]
fn the_records_of_a_topic_that_is_gone_are_lost() {
    let workdir = Workdir::new();
    let (broker, on) = foreign_with(&workdir, "auto.create.topics.enable=false");
    let watch = watch(&workdir, &on);
    drop(broker);
    std::fs::remove_dir_all(workdir.path("data")).unwrap();
    let _broker = Process::start(&workdir, "serve --config server.properties");
    wait_until(|| workdir.read("printed").contains("BROKEN    acked-durable"));
    drop(watch);
}

#[test]
fn what_a_watch_cannot_do_is_refused() {
    let workdir = Workdir::new();
    let refused = |load: &str, why: &str| {
        workdir.write("t.toml", &scenario(1, &format!("{SHORT}\n{load}")));
        workdir.run("run t.toml --on local --until-interrupted --dry-run", 2, why);
    };
    refused(r#"load.second = { produce = "orders", rate = "1/s" }"#, "orders has several");
    refused(r#"load.r = { consume = "orders", process = "1ms" }"#, "`process` of [load.r]");
    workdir.run("run t.toml --on local --until-interrupted --seed 1..3", 2, "one file and one seed");
}
