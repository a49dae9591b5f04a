//! Tests of the whole program, which is started as a user starts it and used over real sockets.

use std::io::Read as _;
use std::time::Duration;

use crate::common::{Program, TIMEOUT, create, free_ports, patient_client};
use client::{Consumer, ConsumerEvent, NewTopic, Outcome, Producer, ProducerRecord, Start};
use protocol::{Bytes, TopicPartition};
use runtime::{Address, Env, os};

const TOPIC: &str = "orders";

async fn produce(env: &Env, server: &Address, topic: &str, from: u32, count: u32) {
    let producer = Producer::new(env, patient_client("writer", vec![server.clone()]));
    for number in from..from + count {
        let value = Bytes::from(number.to_be_bytes().to_vec());
        let outcome = producer.send(ProducerRecord::new(topic, value).to(0)).await.outcome;
        assert!(matches!(outcome, Outcome::Ok { .. }), "{number}: {outcome:?}");
    }
}

/// Reads `count` records from the first partition of the topic. They contain the numbers from 0 on.
async fn check(env: &Env, server: &Address, topic: &str, count: u32) {
    let partition = [(TopicPartition::new(topic, 0), Start::Earliest)];
    let mut consumer = Consumer::new(env, patient_client("reader", vec![server.clone()]), partition);
    let mut seen = 0_u32;
    let reading = async {
        while seen < count {
            if let ConsumerEvent::Records { records, .. } = consumer.next().await {
                for record in records.iter() {
                    let value = record.value.as_deref().and_then(|value| value.try_into().ok());
                    let number = u32::from_be_bytes(value.expect("four bytes"));
                    // A record that was sent again after the death of the leader may appear twice.
                    assert!(number <= seen, "{number} at {}, and {seen} is missing", record.offset);
                    seen += u32::from(number == seen);
                }
            }
        }
    };
    env.timeout(TIMEOUT, reading).await.expect("all that was acknowledged is read");
}

fn metrics(address: (&str, u16), request: &str) -> String {
    use std::io::Write as _;
    #[expect(clippy::disallowed_types, reason = "a scraper that is not ours")]
    let mut stream = std::net::TcpStream::connect(address).expect("metrics are served");
    write!(stream, "{request} HTTP/1.1\r\nHost: here\r\n\r\n").expect("a request");
    let mut response = String::new();
    stream.read_to_string(&mut response).expect("an answer");
    response
}

#[test]
fn one_broker_keeps_acknowledged_records_and_reports_metrics() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let port = free_ports(2);
    let listen = format!("127.0.0.1:{port}");
    let scrape = format!("127.0.0.1:{}", port + 1);
    let arguments = ["--listen", &listen, "--metrics", &scrape];
    let mut program = Program::start(dir.path(), &arguments);
    let reported = program.until_ready();
    assert!(reported.contains(&format!("bootstrap.servers={listen}")), "{reported}");
    os::run(dir.path().join("client"), None, |env| async move {
        let server = Address::new("127.0.0.1", port);
        create(&env, &server, NewTopic::new(TOPIC, 1, 1)).await;
        produce(&env, &server, TOPIC, 0, 10).await;
        check(&env, &server, TOPIC, 10).await;
        let ask = |request: &str| metrics(("127.0.0.1", port + 1), request);
        let response = ask("GET /metrics");
        for line in [
            "HTTP/1.1 200 OK",
            "kafka_controller_kafkacontroller_activecontrollercount 1",
            "kafka_server_replicamanager_underreplicatedpartitions 0",
            "kafka_server_brokertopicmetrics_messagesin_total{topic=\"orders\"} 10",
            "kafka_log_log_logendoffset{topic=\"orders\",partition=\"0\"} 10",
            "kafka_network_requestmetrics_requests_total{listener=\"PLAINTEXT\",request=\"CreateTopics\"} 1",
            "kafka_network_requestmetrics_requests_total{listener=\"PLAINTEXT\",request=\"FetchFollower\"} 0",
            "kafka_log_logmanager_offlinelogdirectorycount 0",
            "kafka_coordinator_group_groupmetadatamanager_numgroups 0",
            "kafka_cluster_partition_underminisr{topic=\"orders\",partition=\"0\"} 0",
        ] {
            assert!(response.lines().any(|it| it == line), "no line `{line}` in {response}");
        }
        let time = |suffix: &str, labels: &str| -> f64 {
            let series =
                format!("kafka_network_requestmetrics_totaltimems{suffix}{{listener=\"PLAINTEXT\",{labels}}} ");
            let value = response.lines().find_map(|line| line.strip_prefix(&series)?.parse().ok());
            value.unwrap_or_else(|| panic!("no series `{series}` in {response}"))
        };
        assert!(time("_count", r#"request="FetchConsumer""#) > 0.0);
        assert_eq!(time("_bucket", r#"request="CreateTopics",le="+Inf""#), 1.0);
        // The only request of its kind is each of its quantiles.
        let sum = time("_sum", r#"request="CreateTopics""#);
        let median = time("", r#"request="CreateTopics",quantile="0.50""#);
        assert!((median - sum).abs() <= sum / 15.0, "a median of {median} ms for {sum} ms");
        let head = ask("HEAD /metrics");
        assert!(head.starts_with("HTTP/1.1 200 OK") && head.ends_with("\r\n\r\n"), "{head}");
        assert!(ask("GET /metrics?name=x").starts_with("HTTP/1.1 200 OK"));
        assert!(ask("POST /metrics").starts_with("HTTP/1.1 405 Method Not Allowed\r\nAllow: GET, HEAD"));
        assert!(ask("HEAD /health").starts_with("HTTP/1.1 404 Not Found"));

        program.ask_to_end(false);
        let (status, errors) = program.end();
        assert!(status.success(), "{status}: {errors}");
        assert!(dir.path().join("data/.kafka_cleanshutdown").exists());

        let mut program = Program::start(dir.path(), &arguments);
        program.until_ready();
        produce(&env, &server, TOPIC, 10, 10).await;
        program.ask_to_end(true);
        program.end();

        let mut program = Program::start(dir.path(), &arguments);
        program.until_ready();
        produce(&env, &server, TOPIC, 20, 1).await;
        check(&env, &server, TOPIC, 21).await;
        program.ask_to_end(false);
        program.end();
    });
}

#[cfg(unix)]
#[test]
fn a_closing_terminal_stops_the_broker_unless_nohup() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let listen = format!("127.0.0.1:{}", free_ports(1));
    let hang_up = |program: &Program| {
        let kill = format!("kill -HUP {}", program.child.id());
        assert!(std::process::Command::new("sh").args(["-c", &kill]).status().expect("a shell").success());
    };
    // The process that runs the tests may ignore the signal. Only GNU `env` can restore the default action.
    let afresh = r#"env --default-signal=HUP true 2>/dev/null && exec env --default-signal=HUP "$0" "$@""#;
    let mut program = Program::start_after(afresh, dir.path(), &["--listen", &listen]);
    program.until_ready();
    hang_up(&program);
    let (status, errors) = program.end();
    assert!(status.success(), "{status}: {errors}");
    assert!(dir.path().join("data/.kafka_cleanshutdown").exists());

    let mut program = Program::start_after("trap '' HUP", dir.path(), &["--listen", &listen]);
    program.until_ready();
    hang_up(&program);
    os::run(dir.path().join("client"), None, |env| async move {
        let server = Address::parse(&listen).expect("an address");
        create(&env, &server, NewTopic::new(TOPIC, 1, 1)).await;
    });
    program.ask_to_end(false);
    assert!(program.end().0.success());
}

#[test]
fn three_processes_lose_nothing_when_one_is_killed() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let port = free_ports(6);
    let listen = format!("127.0.0.1:{port}");
    let scraped = format!("127.0.0.1:{}", port + 3);
    let fast = ["--set", "broker.heartbeat.interval.ms=300", "--set", "broker.session.timeout.ms=1500"];
    let arguments = [["--listen", &listen, "--metrics", &scraped, "--brokers", "3"].as_slice(), &fast].concat();
    let mut program = Program::start(dir.path(), &arguments);
    let reported = program.until_ready();
    let victim = reported.split("b3 ").nth(1).and_then(|rest| rest.split(['\n', ',']).next()).expect("its process");
    let victim: u32 = victim.parse().expect("a number");
    os::run(dir.path().join("client"), None, |env| async move {
        let server = Address::new("127.0.0.1", port);
        create(&env, &server, NewTopic::new(TOPIC, 1, 3)).await;
        produce(&env, &server, TOPIC, 0, 10).await;
        let all: String = (3..6).map(|node| metrics(("127.0.0.1", port + node), "GET /metrics")).collect();
        let count = |request: &str| -> u64 {
            let series =
                format!("kafka_network_requestmetrics_requests_total{{listener=\"PLAINTEXT\",request=\"{request}\"}} ");
            all.lines().filter_map(|line| line.strip_prefix(&series)?.parse::<u64>().ok()).sum()
        };
        assert!(count("FetchFollower") > 0 && count("FetchConsumer") == 0, "only followers have fetched: {all}");
        os::ask_to_end(victim, true).expect("it runs");
        produce(&env, &server, TOPIC, 10, 10).await;
        check(&env, &server, TOPIC, 20).await;
        program.ask_to_end(false);
        let (status, errors) = program.end();
        assert!(!status.success(), "a node was killed: that is no success");
        assert!(errors.contains("node b3 ended (signal: 9 (SIGKILL)): 2 continue; to start it again:"), "{errors}");
        assert!(errors.contains("--set node.id=3"), "{errors}");
    });
    for node in ["1", "2"] {
        assert!(dir.path().join("data").join(node).join(".kafka_cleanshutdown").exists(), "node {node}");
    }
}

#[test]
fn a_failed_start_is_explained_with_a_suggestion() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let port = free_ports(1);
    let listen = format!("127.0.0.1:{port}");
    let mut program = Program::start(dir.path(), &["--listen", &listen]);
    program.until_ready();
    let refused = |arguments: &[&str]| {
        let (status, errors) = Program::start(dir.path(), arguments).end();
        (status.code().expect("an exit code"), errors)
    };
    let (code, errors) = refused(&["--listen", &listen]);
    assert_eq!((code, errors.contains("data is in use by another process")), (1, true), "{errors}");
    let (code, errors) = refused(&["--listen", &listen, "--data", "other"]);
    assert_eq!((code, errors.contains("in use")), (1, true), "{errors}");
    assert!(errors.contains(&format!("cannot listen at {listen}")), "{errors}");
    let (code, errors) = refused(&["--data", "data/meta.properties/below"]);
    assert_eq!(
        (code, errors.contains("failed to create the directory data/meta.properties/below")),
        (1, true),
        "{errors}"
    );
    let (code, errors) = refused(&["--config", "nowhere.properties"]);
    assert_eq!((code, errors.contains("failed to read nowhere.properties")), (2, true), "{errors}");
    let (code, errors) = refused(&["--set", "num.partition=3"]);
    assert_eq!((code, errors.contains("did you mean `num.partitions`?")), (2, true), "{errors}");
    program.ask_to_end(false);
    program.end();
    let (code, errors) = refused(&["--listen", &listen, "--set", "cluster.id=AAAAAAAAAAAAAAAAAAAABQ"]);
    assert_eq!((code, errors.contains("the configuration names AAAAAAAAAAAAAAAAAAAABQ")), (1, true), "{errors}");
    let (code, errors) = refused(&[
        "--set",
        "controller.quorum.voters=1@a:1,2@b:2",
        "--set",
        "node.id=1",
        "--set",
        "listeners=PLAINTEXT://127.0.0.1:1,CONTROLLER://127.0.0.1:2",
        "--data",
        "new",
    ]);
    assert_eq!((code, errors.contains("give all its nodes the same `cluster.id`")), (1, true), "{errors}");
}

/// One text in the encodings in which people and other systems save it.
fn saved(text: &str) -> Vec<(&'static str, Vec<u8>)> {
    let marked = format!("\u{feff}{text}");
    let wide = |unit: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(unit).collect();
    vec![
        ("a byte-order mark", marked.clone().into_bytes()),
        ("UTF-16", wide(u16::to_le_bytes)),
        ("UTF-16, big end first", wide(u16::to_be_bytes)),
        ("lines that end with CR LF", text.replace('\n', "\r\n").into_bytes()),
        ("lines that end with CR", text.replace('\n', "\r").into_bytes()),
        ("Latin-1 in a comment", [b"# Gr\xf6\xdfe\n", text.as_bytes()].concat()),
    ]
}

#[test]
#[expect(clippy::disallowed_methods, reason = "a test writes what it lets the program read")]
fn a_configuration_file_means_the_same_however_it_was_saved() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    // The error at the end shows what was read, and prevents the start.
    let forms = [("properties", "node.id=7\nnum.partitions=x7\n"), ("toml", "node.id = 7\nnum.partitions = \"x7\"\n")];
    for (form, text) in forms {
        for (how, bytes) in saved(text) {
            let name = format!("server.{form}");
            std::fs::write(dir.path().join(&name), bytes).expect("a file");
            let (status, errors) = Program::start(dir.path(), &["--config", &name]).end();
            let first = errors.lines().next().unwrap_or_default();
            assert_eq!(
                (status.code(), first),
                (Some(2), "error: property `num.partitions` cannot be `x7`"),
                "{form} with {how}: {errors}"
            );
        }
    }
    std::fs::write(dir.path().join("zeros.properties"), [0; 512]).expect("a file");
    let (status, errors) = Program::start(dir.path(), &["--config", "zeros.properties"]).end();
    assert!(status.code() == Some(2) && errors.contains("all its 512 bytes are 0"), "{errors}");
}

#[test]
#[expect(clippy::disallowed_methods, reason = "a test writes what it lets the program read")]
fn a_latin1_byte_in_a_value_is_an_error_with_its_position() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let provider = "config.providers=file
config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider
broker.rack=${file:racks.properties:rack}
";
    std::fs::write(dir.path().join("racks.properties"), b"# Gr\xf6\xdfe\nrack=K\xf6ln\n").expect("a file");
    for (bytes, position) in [
        (&b"node.id=7\nlog.dirs=gr\xf6\xdfe\n"[..], "server.properties:2:10"),
        (provider.as_bytes(), "line 2 of the placeholder's file"),
    ] {
        std::fs::write(dir.path().join("server.properties"), bytes).expect("a file");
        let (status, errors) = Program::start(dir.path(), &["--config", "server.properties"]).end();
        assert_eq!(status.code(), Some(2), "{errors}");
        assert!(errors.contains("not valid UTF-8") && errors.contains(position), "{errors}");
    }
}

#[test]
#[expect(clippy::disallowed_methods, reason = "two signals at one time would be one to the system")]
fn two_signals_within_a_second_are_one_request() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let mut program = Program::start(dir.path(), &["--listen", &format!("127.0.0.1:{}", free_ports(1))]);
    program.until_ready();
    program.ask_to_end(false);
    std::thread::sleep(Duration::from_millis(20));
    program.ask_to_end(false);
    let (status, errors) = program.end();
    assert!(status.success(), "{status}: {errors}");
    assert!(dir.path().join("data/.kafka_cleanshutdown").exists());
}
