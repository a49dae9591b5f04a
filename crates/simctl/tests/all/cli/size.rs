//! `simctl size` finds the numbers that arithmetic gives.

use crate::cli::support::{Workdir, folder, words};

fn workdir() -> Workdir {
    let workdir = Workdir::new();
    let text = r#"schema = 2
name = "clicks"
about = "A dashboard reads 240 records a second."
cluster = { brokers = 3, timers = "fast" }
topics.clicks = { partitions = 6, replicas = 3 }
load.web = { produce = "clicks", rate = "240/s", record = "100B", partitioner = "round-robin" }
load.dashboard = { consume = "clicks", group = "dash", process = "10ms" }
timeline.phases = [{ name = "warmup", for = "3s", measure = false }, { name = "steady", for = "4s" }]
expect.slo = ["e2e.p99 <= 500ms"]
"#;
    workdir.write("clicks.toml", text);
    let text = r#"schema = 2
name = "jobs"
about = "A worker does 10 jobs a second, and the objective allows any lag that a short run can have."
cluster.brokers = 1
topics.jobs = { partitions = 2, replicas = 1 }
load.source = { produce = "jobs", rate = "7/s", record = "100B" }
load.workers = { consume = "jobs", process = "100ms" }
timeline = { phases = [{ name = "steady", for = "3s" }], early_end = true }
expect.slo = ["lag <= 1000"]
"#;
    workdir.write("jobs.toml", text);
    workdir
}

#[test]
fn three_consumers_take_240_records_a_second_at_10_ms_each() {
    let workdir = workdir();
    let printed = workdir.screen("size clicks.toml --seeds 2", 0, 30);
    assert!(printed.starts_with("3 CONSUMERS   "), "{printed}");
    for claim in [
        "With 3 consumers every SLO is met in 2 of 2 runs.",
        "With 2 consumers an SLO is missed in 2 of 2 runs: e2e.p99 <= 500ms",
        "More consumers than partitions do not help",
    ] {
        assert!(words(&printed).contains(claim), "{claim}\n{printed}");
    }
    let file = |name: &str| workdir.read(&format!("{}/{name}", folder(&printed)));
    assert!(file("sizes.csv").contains("\n3,6,all up,met,2 of 2,") && file("objective-1.svg").contains("enough: 3"));
    assert_eq!(file("sizes.csv").lines().count(), 3, "only 3 and 2 consumers are tried");
}

#[test]
fn consumers_beyond_the_partitions_do_not_help_but_partitions_do() {
    let command = "size clicks.toml --seeds 1 --set topics.clicks.partitions=2";
    let printed = words(&workdir().run(command, 0, "3 CONSUMERS AND 3 PARTITIONS"));
    assert!(printed.contains("With 3 consumers (1 idle) an SLO is missed"), "{printed}");
    workdir().run(&format!("{command} --max 2"), 3, "NO NUMBER OF CONSUMERS THAT WAS TRIED IS ENOUGH");
}

#[test]
fn a_queue_needs_no_partition_for_each_member() {
    let command = "size jobs.toml --seeds 1 --set cluster.timers=fast --set topics.jobs.partitions=1 \
                   --set load.source.rate=25/s --set load.workers.group=workers --set load.workers.protocol=share \
                   --set load.workers.config.max.poll.records=1";
    workdir().run(command, 0, "\n3 CONSUMERS\n");
}

#[test]
fn partitions_are_sized_for_the_consumers_that_there_are() {
    let command = "size clicks.toml --seeds 1 --of partitions --set load.dashboard.clients=8";
    workdir().run(command, 0, "\n3 PARTITIONS\n");
}

#[test]
fn a_broker_that_is_down_takes_one_more() {
    // A broker checks 200 records a second as their leader, so 240 need two brokers that are up.
    let command = "size clicks.toml --of brokers --seeds 1 --set hardware.cpu.check=5ms/record \
                   --set hardware.cpu.cores=1 --set topics.clicks.replicas=2 --set cluster.controllers=1 \
                   --set load.dashboard.process=10us";
    let printed = words(&workdir().run(&format!("{command} --broker-down"), 0, "\n3 BROKERS\n"));
    assert!(printed.contains("2 of 3 runs, only while one broker is down"), "{printed}");
    // Under a backlog, it depends on the seed whether two brokers with short timeouts keep up.
    let command = format!("{command} --set cluster.timers=kafka");
    workdir().run(&command, 0, "A smaller number is not valid: topic clicks has 2 replicas");
}

#[test]
fn a_size_that_meets_the_slos_must_also_keep_up() {
    let workdir = workdir();
    workdir.run("size jobs.toml --seeds 1", 0, "\n1 CONSUMER\n");
    for (rate, why) in [("10/s", "too close to tell"), ("10.1/s", "the lag keeps growing")] {
        let printed =
            workdir.run(&format!("size jobs.toml --seeds 1 --set load.source.rate={rate}"), 0, "\n2 CONSUMERS\n");
        assert!(words(&printed).contains(why), "{printed}");
    }
}

#[test]
fn writers_that_fall_behind_end_the_search() {
    let command = "size jobs.toml --seeds 1 --set hardware.cpu.check=200ms/record --set hardware.cpu.cores=1";
    let printed = words(&workdir().run(command, 3, "NO NUMBER OF CONSUMERS IS ENOUGH"));
    assert!(printed.contains("the producers fall behind") && !printed.contains("2 consumers"), "{printed}");
}

#[test]
fn an_outage_that_is_longer_than_the_limit_ends_the_search() {
    let workdir = workdir();
    let command = r#"size jobs.toml --seeds 1 --set expect.slo=["e2e.max<=1s"]
        --set timeline.faults=[{at="500ms",pause="b1",for="2s"}]"#;
    let printed = workdir.run(&words(command), 3, "NO NUMBER OF CONSUMERS IS ENOUGH");
    assert!(words(&printed).contains("e2e.max<=1s is missed even with 3 consumers"), "{printed}");
    assert_eq!(workdir.read(&format!("{}/sizes.csv", folder(&printed))).lines().count(), 2, "{printed}");
}

#[test]
fn more_partitions_are_not_tried_against_an_outage() {
    let workdir = workdir();
    let command = r#"size jobs.toml --seeds 1 --of partitions --set expect.slo=["outage<=1s"]
        --set timeline.faults=[{at="500ms",pause="b1",for="2s"}]"#;
    let printed = workdir.run(&words(command), 3, "NO NUMBER OF PARTITIONS THAT WAS TRIED IS ENOUGH");
    assert!(words(&printed).contains("an outage that is longer than this limit"), "{printed}");
    assert_eq!(workdir.read(&format!("{}/sizes.csv", folder(&printed))).lines().count(), 3, "{printed}");
}

#[test]
fn a_quota_that_holds_the_readers_back_ends_the_search() {
    let command = r#"size jobs.toml --seeds 1 --set quota.window.num=2
        --set security.quotas={workers={consumer_byte_rate="300B/s"}}"#;
    let printed = words(&workdir().run(&words(command), 3, "NO NUMBER OF CONSUMERS IS ENOUGH"));
    assert!(printed.contains("the quota of the user workers") && !printed.contains("2 consumers"), "{printed}");
}

#[test]
fn another_reader_that_falls_behind_is_named() {
    let command = r#"size jobs.toml --seeds 1 --load workers --set load.archive={consume="jobs",process="400ms"}"#;
    let printed = words(&workdir().run(command, 0, "\n1 CONSUMER\n"));
    assert!(printed.contains("But the lag of archive keeps growing"), "{printed}");
}

#[test]
fn a_latency_of_records_that_never_arrived_is_a_lower_bound() {
    let workdir = workdir();
    let command = r#"size jobs.toml --seeds 1 --max 1 --set load.source.rate=100/s --set expect.slo=["e2e.max<=1s"]"#;
    let printed = workdir.run(command, 3, "");
    assert!(words(&printed).contains("(worst run: > "), "{printed}");
    assert!(workdir.read(&format!("{}/sizes.csv", folder(&printed))).ends_with(",e2e.max<=1s,0\r\n"));
}

#[test]
fn an_inconclusive_run_is_not_taken_for_too_few() {
    let command = r#"size clicks.toml --seeds 1 --max 2 --set load.web.rate=50/s --set expect.reach=["fenced"]"#;
    let printed = words(&workdir().run(command, 4, "INCONCLUSIVE"));
    assert!(printed.contains("may still be enough") && !printed.contains("MISSED"), "{printed}");
}

#[test]
fn a_question_without_an_answer_is_refused() {
    let workdir = workdir();
    let second = r#"--set load.audit.consume=clicks"#;
    for (options, why) in [
        ("--set expect.slo=[]", "has no SLOs"),
        (r#"--set expect.allow=[{what="slo",why="test"}]"#, "allows its SLOs to be missed"),
        (second, "say which with --load NAME: dashboard, audit"),
        ("--set load.dashboard.members=steps(0s:1,2s:2)", "`members` changes the number"),
        ("--load dashbord", "did you mean `dashboard`?"),
        ("--of brokers --load dashboard", "--load goes with --of consumers"),
        ("--of brokers --brokers 5", "is what this command varies"),
    ] {
        workdir.run(&format!("size clicks.toml {options}"), 2, why);
    }
}

#[test]
fn brokers_come_in_multiples_of_the_zones_and_a_disk_or_the_storage_decides() {
    let workdir = workdir();
    // Each zone has a full copy of 3 MB/s, and a disk writes 2.1 MB/s. A day is 259 GB in each zone.
    let text = r#"schema = 2
name = "zones"
about = "Three zones take 3 MB/s."
cluster = { brokers = 3, timers = "fast", racks = { a = ["b1", "c1"], b = ["b2", "c2"], c = ["b3", "c3"] }, controllers = 3 }
hardware = { profile = "nvme-plp", disk = { write_mib_s = 2, dirty = "1MiB" } }
topics.files = { partitions = 6, replicas = 3, config = { "retention.ms" = 86400000, "segment.bytes" = 100000000 } }
load.web = { produce = "files", rate = "60/s", record = "50kB", partitioner = "round-robin" }
timeline = { phases = [{ name = "warmup", for = "2s", measure = false }, { name = "steady", for = "3s" }], early_end = true }
expect.slo = ["p99 <= 1s"]
"#;
    workdir.write("zones.toml", text);
    let printed = words(&workdir.run("size zones.toml --zone-down --seeds 1", 0, "6 BROKERS"));
    for claim in ["also while one zone is down", "Each broker needs 130.", "What decides is the disk of b"] {
        assert!(printed.contains(claim), "{claim}\n{printed}");
    }

    workdir.run(
        "size zones.toml --zone-down --seeds 1 --storage 100GB --max 6",
        2,
        "with 6 brokers, the most that are tried",
    );
    let printed = words(&workdir.run("size zones.toml --seeds 1 --storage 90GB", 0, "9 BROKERS"));
    assert!(printed.contains("Storage decides"), "{printed}");
    workdir.run("size clicks.toml --zone-down", 2, "needs brokers in two zones");
}
