//! `simctl run --on` and `simctl clean`. A broker of `simctl serve` stands for the cluster of others.
#![expect(clippy::disallowed_methods, clippy::disallowed_types, reason = "these tests use real processes")]

use std::process::{Child, Stdio};

use super::ports::free_ports;
use super::support::{Workdir, send_signal, wait_until, words};
use crate::messages::message;

pub(super) fn scenario(brokers: u32, more: &str) -> String {
    format!(
        r#"schema = 2
name = "t"
about = "A light load."
cluster = {{ brokers = {brokers}, timers = "fast" }}
topics.orders = {{ partitions = 4, replicas = {brokers} }}
load.w = {{ produce = "orders", rate = "200/s", record = "100B" }}
expect.allow = [{{ what = "quorum-loss", why = "there may be one broker" }}]
{more}
"#
    )
}

pub(super) const SHORT: &str = r#"timeline.phases = [{ name = "work", for = "2s" }]"#;
pub(super) const GROUP: &str = r#"load.r = { consume = "orders", group = "billing", clients = 2 }"#;

pub(super) struct Process(pub Child);

impl Process {
    pub fn start(workdir: &Workdir, command: &str) -> Self {
        Self::printing_to(workdir, command, Stdio::null())
    }

    pub fn printing_to(workdir: &Workdir, command: &str, output: Stdio) -> Self {
        let mut simctl = crate::program::with_full_output();
        simctl.args(command.split_whitespace()).current_dir(workdir.path("")).stdout(output).stderr(Stdio::null());
        Self(simctl.spawn().unwrap())
    }

    pub fn signal(&self, name: &str) {
        send_signal(&self.0, name);
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        drop(self.0.kill().and_then(|()| self.0.wait()));
    }
}

/// A broker, and the option that names it.
pub(super) fn foreign(workdir: &Workdir) -> (Process, String) {
    foreign_with(workdir, "")
}

/// The same with a further line of properties.
pub(super) fn foreign_with(workdir: &Workdir, more: &str) -> (Process, String) {
    let port = free_ports(2);
    let controller = port + 1;
    let listeners = format!("listeners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller}");
    let others =
        format!("controller.quorum.voters=7@127.0.0.1:{controller}\nnode.id=7\nprocess.roles=broker,controller");
    let small =
        "offsets.topic.replication.factor=1\noffsets.topic.num.partitions=1\ngroup.initial.rebalance.delay.ms=0";
    let rest = "controller.listener.names=CONTROLLER\nlog.dirs=data\ncluster.id=wavetank-simulated-000";
    workdir.write("server.properties", &[&listeners, &others, small, rest, more].join("\n"));
    let broker = Process::start(workdir, "serve --config server.properties");
    let on = format!("--on kafka:127.0.0.1:{port}");
    workdir.write("probe.toml", &scenario(1, SHORT));
    wait_until(|| Process::start(workdir, &format!("run probe.toml {on} --dry-run")).0.wait().unwrap().success());
    (broker, on)
}

#[test]
fn a_local_run_has_the_files_and_the_outage_of_a_simulated_one() {
    let workdir = Workdir::new();
    let timeline = r#"timeline.phases = [{ name = "calm", for = "2s" }, { name = "hurt", for = "9s" }]
timeline.faults = [
  { at = "hurt", kill = "leader(orders/0)", restart_after = "4s" },
  { at = "calm + 1s", slow_link = "w-1 | any", latency = "5ms", for = "500ms" },
]
expect.reach = ["leader_changed(orders/0)"]"#;
    workdir.write("t.toml", &scenario(3, &format!("{GROUP}\n{timeline}")));
    workdir.run("run t.toml --seed 1", 0, "PASS");
    workdir.run("run t.toml --seed 1 --on local", 0, "which was down (kill)");
    let files = |name: &str| {
        let entries = std::fs::read_dir(workdir.path(&format!("results/runs/t/{name}"))).unwrap();
        entries.map(|entry| entry.unwrap().file_name()).collect::<std::collections::BTreeSet<_>>()
    };
    assert_eq!(
        files("1").difference(&files("1-local")).collect::<Vec<_>>(),
        ["checkpoints.txt", "resources.csv", "token.txt"]
    );
    let result = workdir.json("results/runs/t/1-local/result.json");
    assert!(result["measured"]["faults"].as_array().unwrap().iter().all(|fault| fault["hits"] != 0));
    let outcome = |id: &str| &result["checks"].as_array().unwrap().iter().find(|it| it["id"] == id).unwrap()["outcome"];
    assert_eq!(["C-ACK", "C-LIVE", "C-GRP-LOSS", "C-DISK"].map(outcome), ["held", "held", "held", "not-judged"]);
    workdir.run("replay results/runs/t/1-local", 2, "ran on real brokers");
    workdir.run("clean", 0, "nothing to clean");
}

#[test]
fn a_member_that_the_settings_keep_out_is_not_checked_and_not_waited_for() {
    let workdir = Workdir::new();
    let (_broker, on) = foreign_with(&workdir, "group.max.size=1");
    workdir.write("t.toml", &scenario(1, &format!("{GROUP}\n{SHORT}")));
    workdir.run(&format!("run t.toml --seed 1 {on}"), 4, "GROUP_MAX_SIZE_REACHED");
    let result = workdir.json("results/runs/t/1-kafka/result.json");
    assert_eq!(result["usage"]["unjudged"][0]["slug"], "rebalance-ends");
    let owned = result["checks"].as_array().unwrap().iter().find(|it| it["slug"] == "all-owned").unwrap();
    assert_eq!(owned["outcome"], "held");
}

#[test]
fn a_run_takes_the_defaults_of_its_cluster_and_says_what_it_does_not_take() {
    let workdir = Workdir::new();
    let (_broker, on) = foreign_with(&workdir, "num.partitions=5\nlog.retention.minutes=7");
    workdir.write("t.toml", &scenario(1, &format!("{SHORT}\ntopics.open = {{}}")));
    workdir.write("client.properties", "security.protocol=PLAINTEXT\nlinger.ms=900\n");
    let line = format!("run t.toml {on} --dry-run --run mine --prefix team. --command-config client.properties");
    let printed = words(&workdir.run(&line, 0, "nothing was changed"));
    for expected in [
        "team.wavetank-mine-orders: 4 partitions, 1 replica, retention.ms=420000",
        "team.wavetank-mine-open: 5 partitions",
        "num.partitions=5, not 1",
        "not used linger.ms in --command-config",
    ] {
        assert!(printed.contains(expected), "{expected}: {printed}");
    }
}

/// A connection alone proves nothing: a node that starts first tries whether its ports are free.
fn ask_for_versions(address: &str) -> std::io::Result<()> {
    use std::io::{Read, Write};
    let mut stream = std::net::TcpStream::connect(address)?;
    stream.write_all(&[0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0, 0])?;
    stream.read_exact(&mut [0; 4])
}

#[test]
fn missing_permissions_are_named_before_anything_is_created() {
    let workdir = Workdir::new();
    let (broker, on) = foreign(&workdir);
    drop(broker);
    // The node logs in at its controller and may do everything. Clients are anonymous, and may do nothing.
    let permissions = r#"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:node
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT
sasl.mechanism.controller.protocol=PLAIN
listener.name.controller.sasl.enabled.mechanisms=PLAIN
listener.name.controller.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \
  username="node" password="p" user_node="p";"#;
    let properties = std::fs::read_to_string(workdir.path("server.properties")).unwrap();
    workdir.write("server.properties", &format!("{properties}\n{permissions}"));
    let _broker = Process::start(&workdir, "serve --config server.properties");
    let address = on.rsplit_once("kafka:").unwrap().1;
    wait_until(|| ask_for_versions(address).is_ok());
    workdir.write("t.toml", &scenario(1, &format!("{GROUP}\n{SHORT}")));
    let command = format!("run t.toml {on} --run mine");
    workdir.run(&command, 6, "--prefix");
    for right in ["Create on the topic", "Write on the topic", "Delete on the topic", "Read on the group"] {
        workdir.run(&command, 6, &format!("{right} wavetank-mine-"));
    }
    assert!(!workdir.path("results/runs/manifests").exists());
}

#[test]
fn a_loss_on_real_brokers_is_found() {
    let workdir = Workdir::new();
    let wipe = r#"timeline.phases = [{ name = "work", for = "3s" }]
timeline.faults = [{ at = "work + 1s", wipe = "b1", restart_after = "100ms" }]
expect.keep = "nothing""#;
    workdir.write("t.toml", &scenario(1, wipe).replace("brokers = 1", "brokers = 1, controllers = 1"));
    workdir.run("run t.toml --seed 1 --on local", 1, message("acked-durable/gone"));
}

#[test]
fn a_loss_with_acks_one_is_exempted_by_the_epoch_of_the_next_leader() {
    let workdir = Workdir::new();
    let wipe = r#"timeline.phases = [{ name = "work", for = "3s" }]
timeline.faults = [{ at = "work + 2s", wipe = "b1", restart_after = "100ms" }]
expect.keep = "nothing""#;
    let text = scenario(1, wipe).replace("brokers = 1", "brokers = 1, controllers = 1");
    workdir.write("t.toml", &text.replace("record =", "acks = 1, record ="));
    for generator in ["on", "off"] {
        Process::start(&workdir, &format!("run t.toml --on local --generator {generator}")).0.wait().unwrap();
        let result = workdir.json("results/runs/latest/result.json");
        let check = result["checks"].as_array().unwrap().iter().find(|it| it["id"] == "C-ACK1").unwrap();
        assert!(check["outcome"] != "violated" && result["measured"]["lost"] != 0, "{check}");
        assert!(result["reasons"].get("acks-one-lost-in-election").is_some(), "{}", result["usage"]);
    }
}

#[test]
fn the_generator_reports_a_paused_group_whose_records_expire_as_the_usual_clients_do() {
    let workdir = Workdir::new();
    let phases = r#"timeline.phases = [
  { name = "away", for = "6s", pause = ["r"] },
  { name = "back", for = "4s", resume = ["r"] },
]"#;
    let retention = r#"replicas = 1, config = { "retention.ms" = 1000, "segment.ms" = 300 }"#;
    workdir.write("t.toml", &scenario(1, &format!("{GROUP}\n{phases}")).replace("replicas = 1", retention));
    let soon = "--set log.retention.check.interval.ms=200 --set log.initial.task.delay.ms=0";
    for generator in ["on", "off"] {
        let mut run = Process::start(&workdir, &format!("run t.toml --on local --generator {generator} {soon}"));
        assert!(matches!(run.0.wait().unwrap().code(), Some(0 | 4)));
        let result = workdir.json("results/runs/latest/result.json");
        let away = &result["measured"]["phases"][1];
        let group = &result["measured"]["groups"][0];
        let number = |value: &serde_json::Value| value.as_u64().unwrap();
        assert!(number(&away["e2e"]["censored"]) > 0 && number(&away["lag_max"]) < 1_100, "{generator}: {away}");
        assert!(number(&group["stalls"][0]["start_ns"]) < number(&away["end_ns"]), "{generator}: {group}");
        assert!(number(&group["rebalances"][0]["start_ns"]) > number(&away["start_ns"]) + 5_000_000_000, "{group}");
    }
}

#[test]
fn what_a_target_cannot_do_is_refused_before_anything_starts() {
    let workdir = Workdir::new();
    workdir.write(
        "t.toml",
        &scenario(
            1,
            &format!(
                r#"{SHORT}
timeline.faults = [{{ at = "work", slow_disk = "b1", write = "1ms", for = "1s" }}]"#
            ),
        ),
    );
    workdir.run("run t.toml --on local", 2, "`slow_disk` works only in simulation");
    workdir.run("run t.toml --on kafka:127.0.0.1:1", 2, "it needs a [slow_disk] table");
    workdir.run("run t.toml --on local --skip-faults --dry-run", 0, "left out   slow_disk");
    workdir.run("run t.toml --on local --skip-faults --max-bytes 1KiB", 2, "--max-bytes 1MiB allows it");
    workdir.run("run t.toml --on kafka:nowhere", 2, "kafka:HOST:PORT");
    assert!(!workdir.path("results/runs/manifests").exists());
}

#[test]
fn a_run_on_a_foreign_cluster_leaves_nothing_however_it_ends() {
    let workdir = Workdir::new();
    let (_broker, on) = foreign(&workdir);
    workdir
        .write("hooks.toml", r#"pause = { begin = "echo begin $WAVETANK_NODE_ID >>calls", end = "echo end >>calls" }"#);
    let timeline = |length: &str| {
        format!(
            r#"{GROUP}
timeline.phases = [{{ name = "work", for = "{length}" }}]
timeline.faults = [{{ at = "work + 2s", pause = "b1" }}]"#
        )
    };
    let run = format!("run t.toml --seed 1 {on} --hooks hooks.toml --run mine");
    let calls = || std::fs::read_to_string(workdir.path("calls")).unwrap_or_default();

    workdir.write("t.toml", &scenario(1, &timeline("3s")));
    let printed = workdir.run(&run, 0, "PASS");
    assert!(words(&printed).contains("1 topic and 1 group deleted"), "{printed}");
    assert!(words(&printed).contains("b1 is node 7") && printed.contains("billing"), "{printed}");
    assert_eq!(calls(), "begin 7\nend\n");

    workdir.write("t.toml", &scenario(1, &timeline("1h")));
    let mut interrupted = Process::start(&workdir, &run);
    wait_until(|| calls().lines().count() == 3);
    interrupted.signal("-TERM");
    assert_eq!((interrupted.0.wait().unwrap().code(), calls().lines().count()), (Some(130), 4));

    let killed = Process::start(&workdir, &run);
    wait_until(|| calls().lines().count() == 5);
    workdir.run("clean", 0, "the run is still active");
    drop(killed);
    workdir.run(&format!("{run} --dry-run"), 2, "wavetank-mine-orders already exists");
    workdir.run("clean --dry-run", 0, "would heal the pause fault on b1, delete the topic wavetank-mine-orders");
    workdir.run("clean", 0, "1 fault ended, 1 topic and 1 group deleted");
    assert_eq!(calls().lines().last(), Some("end"));
    workdir.run(&format!("{run} --dry-run"), 0, "nothing was changed");
}

#[test]
fn shards_add_up_to_the_whole_run() {
    let workdir = Workdir::new();
    let (broker, on) = foreign(&workdir);
    let id = broker.0.id();
    workdir.write("hooks.toml", &format!(r#"pause = {{ begin = "kill -STOP {id}", end = "kill -CONT {id}" }}"#));
    let on = format!("{on} --hooks hooks.toml");
    let timeline = r#"timeline.phases = [{ name = "work", for = "5s" }]
timeline.faults = [{ at = "work + 2s", pause = "b1", for = "1500ms" }]
expect.slo = ["errors <= 0"]"#;
    workdir.write("t.toml", &scenario(1, &format!("{GROUP}\n{timeline}")));
    let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap().as_secs();
    let shard =
        |number| format!("run t.toml {on} --shard {number}/2 --run both --start-at {} --out s{number}", now + 12);
    let mut first = Process::start(&workdir, &shard(1));
    let mut second = Process::start(&workdir, &shard(2));
    assert!([&mut first, &mut second].map(|it| it.0.wait().unwrap().code()).iter().all(|it| matches!(it, Some(0 | 4))));
    let acked =
        |folder: &str| workdir.json(&format!("{folder}/latest/result.json"))["measured"]["phases"][1]["acked"].as_u64();
    workdir.run("report merge s1 --out half", 4, "shard 2/2 is missing");
    Process::start(&workdir, "report merge s1 s2 --out whole").0.wait().unwrap();
    assert_eq!(acked("whole"), acked("s1").zip(acked("s2")).map(|(one, other)| one + other));
    assert!(acked("whole") >= Some(998), "{:?}", acked("whole"));
    let whole = workdir.json("whole/latest/result.json");
    assert_eq!(whole["slo"][0]["verdict"], "met");
    assert!(whole["outages"].to_string().contains("and 1 more: led by b1, which was frozen"), "{}", whole["outages"]);
    let group = &whole["measured"]["groups"][0];
    assert!(group["group"] == "billing" && group["stalls"][3]["partition"] == "orders/3", "{group}");
    assert!(group["rebalances"][0].is_object(), "{group}");
    let mut shard = workdir.json("s2/latest/shard.json");
    shard["failed_clean_up"] = "a topic is left".into();
    workdir.write("s2/latest/shard.json", &shard.to_string());
    let code = if whole["verdict"] == "pass" { 6 } else { 4 };
    workdir.run("report merge s1 s2 --out left", code, "failed in shard 2: a topic is left");
    workdir.run("report merge s1 s2 data", 2, "data has no shard.json");
    workdir.run("report merge s1 s2 s1", 2, "are the same shard");
}

#[test]
fn clean_deletes_no_topic_with_another_id() {
    let workdir = Workdir::new();
    let (_broker, on) = foreign(&workdir);
    workdir.write("t.toml", &scenario(1, r#"timeline.phases = [{ name = "work", for = "1h" }]"#));
    let killed = Process::start(&workdir, &format!("run t.toml {on} --run mine"));
    let path = "results/runs/manifests/mine.json";
    wait_until(|| workdir.path(path).exists() && workdir.json(path)["topics"]["wavetank-mine-orders"].is_string());
    drop(killed);
    let mut manifest = workdir.json(path);
    manifest["topics"]["wavetank-mine-orders"] = "AAAAAAAAAAAAAAAAAAAAAg".into();
    workdir.write(path, &manifest.to_string().replace("simulated-000", "simulated-001"));
    workdir.run("clean", 6, "its address now belongs to");
    workdir.write(path, &manifest.to_string());
    workdir.run("clean", 0, "0 topics and 0 groups deleted");
    workdir.run(&format!("run t.toml {on} --run mine --dry-run"), 2, "already");
}

#[test]
fn sigterm_ends_a_sweep_with_its_runs() {
    let workdir = Workdir::new();
    let mut sweep = Process::start(&workdir, "sweep echo --seeds 100000");
    let journal = || std::fs::read_to_string(workdir.path("results/runs/echo/sweep.jsonl")).unwrap_or_default();
    wait_until(|| journal().lines().count() > 1);
    sweep.signal("-TERM");
    assert_eq!(sweep.0.wait().unwrap().code(), Some(130));
}
