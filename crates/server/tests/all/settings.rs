//! Tests of configurations: the messages for wrong ones, and the meaning of right ones.

use runtime::{Address, os};
use server::problems::Source;
use server::settle::{Read, settle};

pub fn file(path: &str, text: &str) -> Option<Source> {
    Some(Source { path: path.to_owned(), text: text.to_owned() })
}

/// The messages for a file and a command line.
pub fn said(path: &str, text: &str, command_line: &str) -> String {
    let read = settle(file(path, text), command_line);
    let reported = read.problems.render(&read.sources, false);
    assert_eq!(read.settings.is_none(), read.problems.has_errors(), "{reported}");
    reported
}

pub fn good(file: Option<Source>, command_line: &str) -> broker::Config {
    let Read { sources, problems, settings } = settle(file, command_line);
    settings.unwrap_or_else(|| panic!("{}", problems.render(&sources, false))).config
}

#[test]
fn unknown_properties_are_errors_and_idle_ones_warnings() {
    let text = "# a broker
node.id=1
log.segment.byte=100
num.partitions=zero
num.io.threads=8
auto.create.topics.enable=TRUE
retention.ms=3
frobnicate.thing=1
message.max.bytes=99999999999
compression.type=lzma
min_insync_replicas=2
node.id=2
";
    insta::assert_snapshot!(said("server.properties", text, ""));
}

#[test]
fn impossible_toml_values_are_reported_at_their_place() {
    let text = "node.id = 1
listeners = [\"PLAINTEXT://0.0.0.0:9092\", \"EXTERNAL://host:9093\"]
log.dirs = []
broker.rack = 1979-05-27
num.partitions = [3
";
    insta::assert_snapshot!(said("server.toml", text, "num.partitions=0\nx"));
}

#[test]
fn a_node_must_fit_its_quorum() {
    let text = "process.roles=controller
listeners=PLAINTEXT://127.0.0.1:9092
controller.quorum.voters=2@b2:9093,3@b3:9093
listener.security.protocol.map=PLAINTEXT:TLS
";
    insta::assert_snapshot!(said("server.properties", text, "node.id=1"));
    insta::assert_snapshot!(said("server.properties", "process.roles=broker\nlisteners=PLAINTEXT://h:9092\n", ""));
    insta::assert_snapshot!(said("server.properties", "controller.quorum.bootstrap.servers=b1:9093\n", ""));
}

#[test]
fn only_a_node_that_names_no_controllers_has_one_replica_of_internal_topics() {
    assert_eq!(good(None, "").chosen("offsets.topic.replication.factor"), Some(1));
    for servers in ["127.0.0.1:9093", "127.0.0.1:9093,127.0.0.1:9095"] {
        let listeners = "listeners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093";
        let text = format!("{listeners}\ncontroller.quorum.bootstrap.servers={servers}\n");
        let given = good(file("server.properties", &text), "").given;
        assert!(
            !given.keys().any(|name| name.ends_with("replication.factor") || name.ends_with("min.isr")),
            "{given:?}"
        );
    }
}

#[test]
fn a_node_without_a_quorum_has_its_own() {
    let config = good(None, "");
    assert_eq!((config.node_id.0, config.is_broker, config.is_controller), (1, true, true));
    assert_eq!(config.listeners[0].address.to_string(), "127.0.0.1:9092");
    assert_eq!(config.controller_listener().map(|it| it.address.to_string()).as_deref(), Some("127.0.0.1:19092"));
    assert_eq!(config.voters[0].address.to_string(), "127.0.0.1:19092");
    assert_eq!(config.log_dir, "data");

    let wide = "listeners=PLAINTEXT://0.0.0.0:9095\nadvertised.listeners=PLAINTEXT://kafka.example.com:9095";
    let config = good(None, wide);
    assert_eq!(config.voters[0].address.to_string(), "127.0.0.1:19095");
    assert_eq!(config.advertised_listeners[0].address.to_string(), "kafka.example.com:9095");

    // If the address has no host, clients are told the name of this machine.
    for host in ["", "[::]"] {
        let config = good(None, &format!("listeners=PLAINTEXT://{host}:9095\nconnections.max.idle.ms=-1"));
        assert_eq!(config.advertised_listeners[0].address, Address::new(os::host_name(), 9095));
        assert_eq!(config.voters[0].address.to_string(), "127.0.0.1:19095");
    }
}

#[test]
fn missing_functions_cannot_be_enabled() {
    let said = said("server.properties", "remote.log.storage.system.enable= TRUE\n", "");
    assert!(said.contains("error: there is no tiered storage"), "{said}");
    good(None, "remote.log.storage.system.enable=false");
}

#[test]
fn kafkas_file_is_understood_and_the_command_line_wins() {
    let text = "process.roles=broker,controller
node.id=1
controller.quorum.voters=1@localhost:9093
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
inter.broker.listener.name=PLAINTEXT
advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL
num.partitions=1
log.dirs=/tmp/kraft-combined-logs
";
    let config = good(file("server.properties", text), "num.partitions=4\nlog.dirs=here");
    assert_eq!((config.numbers.num_partitions, config.log_dir.as_str()), (4, "here"));
    assert_eq!(config.advertised_listeners[0].address.to_string(), "localhost:9092");
}

#[test]
fn kafka_4s_default_file_makes_a_node_with_its_own_quorum() {
    let text = "process.roles=broker,controller
node.id=1
controller.quorum.bootstrap.servers=localhost:9093
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
inter.broker.listener.name=PLAINTEXT
advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL
num.network.threads=3
num.io.threads=8
socket.send.buffer.bytes=102400
socket.receive.buffer.bytes=102400
socket.request.max.bytes=104857600
log.dirs=/tmp/kraft-combined-logs
num.partitions=1
num.recovery.threads.per.data.dir=1
offsets.topic.replication.factor=1
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
log.retention.hours=168
log.segment.bytes=1073741824
log.retention.check.interval.ms=300000
";
    let voters = |text: &str| good(file("server.properties", text), "").voters;
    let own = voters(text);
    assert_eq!((own.len(), own[0].id.0, own[0].address.to_string().as_str()), (1, 1, "127.0.0.1:9093"));
    let elsewhere = text.replace("CONTROLLER://localhost:9093", "CONTROLLER://b1:9093");
    assert_eq!(voters(&elsewhere.replace("servers=localhost:9093", "servers=b1:9093")), own);
    for others in ["servers=b2:9093", "servers=localhost:9094", "servers=localhost:9093,b2:9093"] {
        // The directory names the voters.
        assert_eq!(voters(&text.replace("servers=localhost:9093", others)), [], "{others}");
    }
}

#[test]
fn a_class_that_refuses_requests_is_not_ignored() {
    let text = "authorizer.class.name=com.example.Rights
create.topic.policy.class.name=com.example.Names
alter.config.policy.class.name=com.example.Values
";
    insta::assert_snapshot!(said("server.properties", text, ""));
    good(None, "authorizer.class.name=\ncreate.topic.policy.class.name=");
}

#[test]
fn every_advertised_listener_must_exist() {
    let text = "listeners=PLAINTEXT://127.0.0.1:9092
advertised.listeners=PLAINTEXT://b1:9092,OUTSIDE://b1.example.com:9094
";
    insta::assert_snapshot!(said("server.properties", text, ""));
}

#[test]
fn brokers_need_one_listener_among_several() {
    let text = "listeners=INSIDE://b1:9092,OUTSIDE://b1:9094
advertised.listeners=INSIDE://b1:9092,OUTSIDE://b1.example.com:9094
listener.security.protocol.map=INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT
";
    let config = good(file("server.properties", text), "inter.broker.listener.name=OUTSIDE");
    assert_eq!((config.broker_listener_name.as_str(), config.client_listeners().count()), ("OUTSIDE", 2));
    for (property, why) in [
        ("", "with `inter.broker.listener.name`"),
        ("inter.broker.listener.name=ELSEWHERE", "no advertised broker listener has this name"),
        ("inter.broker.listener.name=CONTROLLER", "no advertised broker listener has this name"),
        ("advertised.listeners=OUTSIDE://b1:9094\ninter.broker.listener.name=INSIDE", "no advertised broker listener"),
        ("listeners=OUTSIDE://b1:9092,OUTSIDE://b1:9094", "each listener needs a name of its own"),
    ] {
        let said = said("server.properties", text, property);
        assert!(said.contains(why), "{property}: {said}");
    }
}

#[test]
fn ipv6_addresses_stand_in_brackets() {
    let config = good(None, "listeners=PLAINTEXT://[::1]:9092");
    assert_eq!(&*config.listeners[0].address.host, "::1");
    assert_eq!(config.advertised_listeners[0].address.to_string(), "[::1]:9092");
    assert_eq!(config.voters[0].address.to_string(), "[::1]:19092");
    let everywhere = said("server.properties", "listeners=PLAINTEXT://0.0.0.0:9092\n", "");
    assert!(everywhere.contains("clients cannot connect to 0.0.0.0"), "{everywhere}");
}

#[test]
fn properties_without_effect_are_described() {
    let config = good(None, "num.io.threads=8\nlog.retention.hours=1");
    assert_eq!(config.given.get("num.io.threads").map(String::as_str), Some("8"));
    let retention = config.topic_defaults.iter().find(|(name, _)| &***name == "log.retention.ms");
    assert_eq!(retention.map(|(_, value)| &**value), Some("3600000"));
}

#[test]
fn second_names_of_properties_are_accepted() {
    assert_eq!(good(None, "log.dir=a\nbroker.id=7").log_dir, "a");
    assert_eq!(good(None, "log.dir=a\nbroker.id=7").node_id.0, 7);
    assert_eq!(good(None, "log.dir=a\nlog.dirs=b").log_dir, "b");
}

#[test]
fn single_backslashes_in_paths_are_refused() {
    for (dir, line) in [
        (r"C:\users\kafka", "`\\u` must be followed by four hexadecimal digits"),
        (r"C:\kafka\data", "`log.dirs` would be the directory `C:kafkadata`"),
        (r"C:\temp\new", r"`log.dirs` would be the directory `C:\temp\new`"),
    ] {
        let said = said("server.properties", &format!("node.id=1\nlog.dirs={dir}\n"), "");
        assert!(said.contains(line) && said.contains("server.properties:2:"), "{said}");
        assert!(said.contains(&format!("`{}`, or `{}`", dir.replace('\\', r"\\"), dir.replace('\\', "/"))), "{said}");
    }
    let kept = good(file("server.properties", r"broker.rack=a\-b"), "");
    assert_eq!(kept.rack.as_deref(), Some("a-b"));
}

#[test]
fn directories_are_taken_literally() {
    for dir in
        ["~/kafka-logs", "$HOME/kafka-logs", "${HOME}/kafka-logs", "\"/var/lib/kafka\"", "/data # the large disk"]
    {
        let config = good(file("server.properties", &format!("node.id=1\nlog.dirs={dir}\n")), "");
        assert_eq!(config.given.get("log.dirs").map(String::as_str), Some(dir));
    }
}

#[test]
fn a_file_without_properties_is_refused() {
    for text in ["", "\n\n", "# log.dirs=/data\n"] {
        for path in ["server.properties", "server.toml"] {
            let said = said(path, text, "num.partitions=3");
            assert!(said.contains("this file sets nothing"), "{path} {text:?}: {said}");
        }
    }
}

#[test]
fn listener_names_may_have_any_case() {
    let text = "listeners=inside://b1:9092,Outside://b1:9094,controller://b1:9095
listener.security.protocol.map=INSIDE:plaintext,outside:PLAINTEXT,Controller:PLAINTEXT
inter.broker.listener.name=Outside
controller.listener.names=controller
";
    let config = good(file("server.properties", text), "");
    assert_eq!((config.broker_listener_name.as_str(), config.client_listeners().count()), ("OUTSIDE", 2));
    assert_eq!(config.controller_listener().map(|it| it.address.port), Some(9095));
    assert_eq!(config.given.get("controller.listener.names").map(String::as_str), Some("controller"));
    let config = good(file("server.properties", "listeners=plaintext://127.0.0.1:9099\n"), "");
    assert_eq!(config.listeners[0].address.port, 9099);
}

#[test]
fn removed_properties_are_reported_with_their_replacement() {
    let text = "broker.id=4
zookeeper.connect=zk:2181
zookeeper.session.timeout.ms=18000
inter.broker.protocol.version=3.9
log.message.format.version=2.8
port=9093
";
    insta::assert_snapshot!(said("server.properties", text, ""));
    let in_place = format!("{text}process.roles=broker,controller\nlisteners=PLAINTEXT://127.0.0.1:9093\n");
    assert_eq!(good(file("server.properties", &in_place), "").node_id.0, 4);
}

#[test]
fn properties_of_plug_ins_get_a_warning() {
    let text = "metric.reporters=io.confluent.metrics.reporter.ConfluentMetricsReporter
confluent.metrics.reporter.bootstrap.servers=localhost:9092
audit.listener.class=com.example.Audit
frobnicate.thing=1
";
    good(file("server.properties", text), "");
    let said = said("server.properties", text, "");
    assert_eq!(said.matches("warning: ").count(), 4, "{said}");
    let alone = settle(file("server.properties", "frobnicate.thing=1\n"), "");
    assert!(alone.settings.is_none(), "without a plug-in nobody has it");
}

#[test]
fn unintended_parts_of_values_are_reported() {
    let said = said("server.properties", "broker.rack=\"r1\"\nnum.partitions=8 # many\nnode.id=${env:ID}\n", "");
    for line in ["quotation marks are part of a value", "a comment needs a line of its own", "cannot be `${env:ID}`"] {
        assert!(said.contains(line), "{line}: {said}");
    }
}
