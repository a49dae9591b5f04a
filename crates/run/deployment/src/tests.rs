//! A deployment file means what it deploys: the files as Compose reads them, each image as it behaves, and Strimzi's
//! resources as its operator applies them.

use proptest::prelude::*;
use scenario::deployed::Deployment;
use scenario::{FileError, Files, Problems, Reading, Rejection, Scenario, Setting, Source, Spanned, node};

const SCENARIO: &str = r#"schema = 2
name = "base"
about = "A producer."
topics.t = { replicas = 1 }
load.w = { produce = "t", rate = "1/s" }
timeline.phases = [{ name = "steady", for = "1s" }]
expect = {}
"#;

const OFFSETS_REPLICAS: &str = "offsets.topic.replication.factor";
const MIN_ISR: &str = "min.insync.replicas";
const REBALANCE_DELAY: &str = "group.initial.rebalance.delay.ms";

/// The paths and texts of some files. The first one is the deployment.
struct Folder<'a>(&'a [(&'a str, &'a str)]);

impl Files for Folder<'_> {
    fn read(&self, name: &str) -> Result<(String, Vec<u8>), FileError> {
        let (path, text) = self.0.iter().find(|(path, _)| *path == name).ok_or(FileError::NotFound)?;
        Ok(((*path).to_owned(), (*text).into()))
    }

    fn settings(&self, source: &Source, _: &mut Problems) -> Vec<Setting> {
        let pairs = source.text.lines().filter_map(|line| line.split_once(['=', ':']));
        pairs.map(|(name, value)| [name, value].map(|it| Spanned::new(it.trim().to_owned(), 0..0)).into()).collect()
    }

    fn deployment(&self, source: &Source, problems: &mut Problems) -> Option<Deployment> {
        crate::read(source, self, problems)
    }
}

fn try_read(files: &[(&str, &str)]) -> Result<Reading, Box<Rejection>> {
    let sets = [format!("cluster.properties={}", files[0].0)];
    scenario::read_with("base.toml", SCENARIO.as_bytes(), &sets, Some(&Folder(files)))
}

fn read(files: &[(&str, &str)]) -> Scenario {
    try_read(files).unwrap_or_else(|it| panic!("{}", it.problems.render(&it.source, false))).scenario
}

fn read_yaml(text: &str) -> Scenario {
    read(&[("compose.yaml", text)])
}

/// The scenario also has a group with this protocol, and its topic has the cluster's default number of replicas.
fn read_with_group(file: &str, protocol: &str) -> Reading {
    let text = SCENARIO.replace("{ replicas = 1 }", "{}") + r#"load.r = { consume = "t", group = "g" }"#;
    let sets = ["cluster.properties=f".to_owned(), format!("load.r.protocol={protocol}")];
    scenario::read_with("base.toml", text.as_bytes(), &sets, Some(&Folder(&[("f", file)]))).unwrap()
}

fn refusal(files: &[(&str, &str)]) -> String {
    let rejection = try_read(files).expect_err("the files are refused");
    rejection.problems.render(&rejection.source, false)
}

/// A Compose file with one service. `keys` are its other keys, in flow style.
fn service(image: &str, keys: &str) -> String {
    format!("services:\n  kafka: {{ image: '{image}', {keys} }}\n")
}

/// A Compose file with a node for each of `roles`.
fn nodes(image: &str, roles: &[&str]) -> String {
    let mut text = "services:\n".to_owned();
    for (role, id) in roles.iter().zip(1..) {
        let variables = format!("KAFKA_NODE_ID: {id}, KAFKA_PROCESS_ROLES: '{role}'");
        text.push_str(&format!("  node{id}: {{ image: {image}, environment: {{ {variables} }} }}\n"));
    }
    text
}

fn property<'a>(scenario: &'a Scenario, name: &str) -> Option<&'a str> {
    scenario.cluster.config.get(name).map(String::as_str)
}

/// The items that an answer shows under a label.
fn shown(scenario: &Scenario, label: &str) -> String {
    let omission = scenario.omissions().into_iter().find(|it| it.label == label);
    omission.map(|it| it.items.join("; ")).unwrap_or_default()
}

fn depends_on(scenario: &Scenario, subject: &str) -> bool {
    scenario.availability_conditions().iter().any(|it| it.contains(subject))
}

fn replicas(scenario: &Scenario, topic: &str) -> u32 {
    scenario.topic(topic).unwrap().replicas.value
}

#[test]
fn each_image_has_its_own_defaults() {
    let kraft = "environment: { KAFKA_PROCESS_ROLES: 'broker,controller' }";
    let zookeeper = "environment: { KAFKA_ZOOKEEPER_CONNECT: zk }";
    for (image, keys, offsets_replicas, rebalance_delay) in [
        ("apache/kafka:4.1.0", kraft, None, None),
        ("apache/kafka:4.1.0", "environment: { KAFKA_HEAP_OPTS: -Xmx1g }", Some("1"), None),
        ("confluentinc/cp-kafka:7.6.0", zookeeper, None, None),
        ("confluentinc/confluent-local:7.6.0", "", Some("1"), Some("0")),
        ("docker.io/bitnami/kafka:3.7", kraft, Some("1"), None),
        ("bitnamilegacy/kafka:3.3.2", zookeeper, Some("1"), None),
        ("bitnami/kafka:3.3.1", zookeeper, Some("1"), Some("0")),
        ("wurstmeister/kafka:2.13-2.8.1", zookeeper, Some("1"), Some("0")),
        ("quay.io/debezium/kafka:2.7", "", Some("1"), Some("0")),
        ("quay.io/debezium/kafka:3.3", "environment: { ZOOKEEPER_CONNECT: zk }", Some("1"), None),
    ] {
        let scenario = read_yaml(&service(image, keys));
        assert_eq!(property(&scenario, OFFSETS_REPLICAS), offsets_replicas, "{image}");
        assert_eq!(property(&scenario, REBALANCE_DELAY), rebalance_delay, "{image}");
    }
}

#[test]
fn an_image_drops_the_prefix_of_another_and_the_answer_names_the_variable() {
    for (image, variable, is_taken) in [
        ("apache/kafka", "KAFKA_MIN_INSYNC_REPLICAS", true),
        ("apache/kafka", "KAFKA_CFG_MIN_INSYNC_REPLICAS", false),
        ("bitnami/kafka", "KAFKA_CFG_MIN_INSYNC_REPLICAS", true),
        ("bitnami/kafka", "KAFKA_MIN_INSYNC_REPLICAS", false),
    ] {
        let scenario = read_yaml(&service(image, &format!("environment: [{variable}=1]")));
        assert_eq!(property(&scenario, MIN_ISR).is_some(), is_taken, "{image} {variable}");
        assert_eq!(shown(&scenario, "ignored").contains(variable), !is_taken, "{image} {variable}");
    }

    let both = service("bitnami/kafka", "environment: [KAFKA_NUM_PARTITIONS=4, KAFKA_CFG_NUM_PARTITIONS=5]");
    assert_eq!(property(&read_yaml(&both), "num.partitions"), Some("4"));
}

#[test]
fn only_an_unknown_image_makes_the_answer_conditional() {
    let roles = ["broker,controller"; 3];
    assert_eq!(read_yaml(&nodes("apache/kafka", &roles)).availability_conditions(), [""; 0]);

    let unknown = read_yaml(&nodes("acme/queue", &roles));
    assert!(depends_on(&unknown, "acme/queue"));
    assert!(shown(&unknown, "assumed").contains("offsets.topic.replication.factor=3"));
}

#[test]
fn a_mounted_file_counts_as_its_image_uses_it() {
    let file = ("server.properties", "process.roles=broker,controller\nnum.partitions=4\nnum.io.threads=3");
    for (image, target, partitions) in [
        ("apache/kafka", "/mnt/shared/config/server.properties", "5"),
        ("bitnami/kafka:3.7", "/opt/bitnami/kafka/config/server.properties", "4"),
        ("bitnami/kafka:2.8", "/opt/bitnami/kafka/config/server.properties", "5"),
    ] {
        let keys = format!("environment: [KAFKA_NUM_PARTITIONS=5], volumes: ['./server.properties:{target}:ro']");
        let yaml = service(image, &keys);
        let scenario = read(&[("compose.yaml", &yaml), file]);
        assert_eq!(property(&scenario, "num.partitions"), Some(partitions), "{image}");
        assert_eq!(property(&scenario, OFFSETS_REPLICAS), None, "{image}");
        assert!(depends_on(&read_yaml(&yaml), "server.properties"), "{image}");
    }
}

#[test]
fn a_command_can_override_properties_and_create_topics() {
    let scenario = read_yaml(
        "services:
  kafka:
    image: quay.io/strimzi/kafka:0.45.0-kafka-3.9.0
    command: [sh, -c, 'bin/kafka-server-start.sh config/server.properties --override num.partitions=$${COUNT}']
    environment: { COUNT: 4 }
  setup:
    image: apache/kafka
    command: kafka-topics.sh --create --topic audit --partitions 2 --config cleanup.policy=compact
",
    );
    assert_eq!((scenario.cluster.brokers, property(&scenario, "num.partitions")), (1, Some("4")));
    assert_eq!(scenario.deployed_topics(), ["audit"]);
    assert_eq!(scenario.topic("audit").unwrap().partitions, 2);

    let edits = service("apache/kafka", "command: sh -c 'sed -i s/a/b/ /etc/kafka/x && /etc/kafka/docker/run'");
    assert!(depends_on(&read_yaml(&edits), "`command`"));
}

#[test]
fn a_call_of_a_tool_is_applied_or_harmless_or_a_condition() {
    let with_call = |call: &str| {
        let script = format!("kafka-topics --bootstrap-server kafka-a --create --topic audit; {call}");
        let set_up = format!("  setup: {{ image: apache/kafka, command: '{script}' }}\n");
        read_yaml(&(nodes("apache/kafka", &["broker,controller"]) + &set_up))
    };
    let altered =
        with_call("kafka-configs --alter --topic audit --add-config cleanup.policy=[compact,delete],flush.ms=5");
    let config = &altered.topic("audit").unwrap().config;
    assert_eq!((&*config["cleanup.policy"], &*config["flush.ms"]), ("compact,delete", "5"));

    let looped = with_call("for t in a b; do kafka-topics --create --topic $$t.dlt --partitions 2; done; echo done");
    assert!(looped.topic("a.dlt").is_some() && looped.topic("b.dlt").is_some());
    let unknown = with_call("for t in $$(cat names); do kafka-topics --create --topic $$t; done");
    assert!(depends_on(&unknown, "a topic whose name is a variable"));

    for (call, is_condition) in [
        ("kafka-configs.sh --alter --entity-type topics --entity-name audit --add-config flush.ms=5", false),
        ("kafka-configs.sh --alter --entity-type topics --entity-name other --add-config flush.ms=5", true),
        ("kafka-configs.sh --alter --entity-type brokers --entity-default --add-config min.insync.replicas=3", true),
        ("kafka-topics --alter --topic audit --partitions 9", true),
        ("kafka-topics --bootstrap-server kafka-a --list", false),
        ("kafka-storage format -t abc -c server.properties --ignore-formatted", false),
        ("kafka-storage format -t abc -c server.properties --release-version 3.7", true),
        ("kafka-reassign-partitions --execute", true),
        ("rpk topic create orders", true),
    ] {
        assert_eq!(depends_on(&with_call(call), call.split([' ', '.']).next().unwrap()), is_condition, "{call}");
    }
}

#[test]
fn only_another_broker_gets_the_small_segments_of_a_topic() {
    let command = "kafka-topics --create --topic audit --config segment.bytes=9000";
    let set_up = format!("  setup: {{ image: apache/kafka, command: '{command}' }}\n");
    let yaml = nodes("apache/kafka", &["broker,controller"]) + &set_up;
    assert!(depends_on(&read_yaml(&yaml), "segment.bytes"));

    let sets = ["cluster.properties=f".to_owned(), "cluster.broker=apache-kafka".to_owned()];
    let on_kafka =
        scenario::read_with("base.toml", SCENARIO.as_bytes(), &sets, Some(&Folder(&[("f", &yaml)]))).unwrap();
    assert_eq!(on_kafka.scenario.topic("audit").unwrap().config["internal.segment.bytes"], "9000");
}

#[test]
fn the_controller_decides_the_defaults_of_topics() {
    let yaml = nodes("apache/kafka", &["controller", "broker", "broker"]);
    let with_two_replicas = |role: &str| {
        let yaml = yaml.replace(&format!("'{role}'"), &format!("'{role}', KAFKA_DEFAULT_REPLICATION_FACTOR: 2"));
        read_with_group(&yaml, "classic").scenario
    };
    assert_eq!([with_two_replicas("broker"), with_two_replicas("controller")].map(|it| replicas(&it, "t")), [1, 2]);
    assert!(depends_on(&with_two_replicas("broker"), "default.replication.factor"));
}

#[test]
fn an_unreadable_file_and_an_old_release_are_conditions() {
    let yaml = nodes("apache/kafka:3.9.0", &["broker,controller"; 3]);
    assert_eq!(read_yaml(&yaml).availability_conditions(), [""; 0]);
    for name in [".env", "compose.override.yaml"] {
        assert!(depends_on(&read(&[("compose.yaml", &yaml), (name, "A=1\nB\0=\x002\0")]), name), "{name}");
    }
    assert!(depends_on(&read_yaml(&yaml.replace("environment", "env_file: ssl.env, environment")), "ssl.env"));
    assert!(depends_on(&read_yaml(&yaml.replace("3.9.0", "3.7.0")), "Kafka 3.7"));
}

#[test]
fn a_file_that_many_services_extend_counts_once() {
    let base = format!("x-notes: '{}'\nservices: {{ base: {{ image: nginx }} }}", "-".repeat(500_000));
    let services =
        (0..200).map(|number| format!("  app{number}: {{ extends: {{ file: base.yaml, service: base }} }}\n"));
    let yaml = nodes("apache/kafka", &["broker,controller"]) + &String::from_iter(services);
    assert_eq!(read(&[("compose.yaml", &yaml), ("base.yaml", &base)]).cluster.brokers, 1);
}

#[test]
fn strimzi_joins_a_list_and_an_unknown_key_is_a_condition() {
    let scenario =
        read_yaml(&strimzi("config: { log.cleanup.policy: [compact, delete] }, novelty: 1", &[("north", 3)]));
    assert_eq!(property(&scenario, "log.cleanup.policy"), Some("compact,delete"));
    assert!(depends_on(&scenario, "novelty"));
}

#[test]
fn a_node_may_start_with_a_script_of_its_own() {
    for (command, brokers) in [("sleep 5 && /start.sh", 2), ("/opt/kafka-prepare", 2), ("sleep infinity", 1)] {
        let yaml = nodes("apache/kafka", &["broker,controller", "broker"]);
        let scenario = read_yaml(&yaml.replace("node2: {", &format!("node2: {{ command: sh -c '{command}',")));
        assert_eq!(
            (scenario.cluster.brokers, depends_on(&scenario, "`command`")),
            (brokers, brokers == 2),
            "{command}"
        );
    }
}

#[test]
fn a_verdict_depends_only_on_properties_that_could_change_it() {
    for (variable, subject, is_condition) in [
        ("KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1", OFFSETS_REPLICAS, true),
        ("KAFKA_CONFLUENT_BALANCER_ENABLE: true", "confluent.*", true),
        ("KAFKA_LOG_SEGMENT_BYTE: 5", "log.segment.byte", false),
        ("KAFKA_SUPER_USERS: admin", "super.users", false),
    ] {
        let yaml = nodes("apache/kafka", &["broker,controller"; 3]);
        let scenario = read_yaml(&yaml.replace("KAFKA_NODE_ID: 1", &format!("KAFKA_NODE_ID: 1, {variable}")));
        assert!(format!("{:?}", scenario.omissions()).contains(subject), "{variable}");
        assert_eq!(depends_on(&scenario, subject), is_condition, "{variable}");
    }
}

#[test]
fn the_topics_of_an_image_variable_are_created() {
    let keys = "scale: 3, environment: { KAFKA_ZOOKEEPER_CONNECT: zk, KAFKA_CREATE_TOPICS: 'a:1:3,b:2:1:compact' }";
    let scenario = read_yaml(&service("wurstmeister/kafka", keys));
    assert_eq!((scenario.cluster.brokers, replicas(&scenario, "a"), replicas(&scenario, "b")), (3, 3, 1));
}

#[test]
fn variables_come_from_the_files_that_compose_reads() {
    let keys = "env_file: kafka.env, environment: { KAFKA_NUM_PARTITIONS: '${UNSET:-${COUNT:-2}}' }";
    let scenario = read(&[
        ("stack/compose.yaml", &service("apache/kafka:${TAG}", keys)),
        ("stack/.env", "TAG=3.9.0\nCOUNT=4"),
        ("stack/kafka.env", "KAFKA_NUM_PARTITIONS=9\nKAFKA_LOG_RETENTION_HOURS=${COUNT}0"),
    ]);
    assert_eq!(property(&scenario, "num.partitions"), Some("4"));
    assert_eq!(property(&scenario, "log.retention.hours"), Some("40"));
    assert_eq!(property(&scenario, "wavetank.eligible.leader.replicas.version"), Some("0"));

    assert!(depends_on(&read_yaml(&service("apache/kafka", keys)), "kafka.env"));
}

#[test]
fn an_escaped_dollar_sign_is_text_and_a_variable_without_a_value_is_not() {
    let variables = (".env", "QUOTED='a$b'\nINDIRECT=$UNSET");
    for (value, rack) in [("a$$b", "a$b"), ("$${UNSET}", "${UNSET}"), ("$QUOTED", "a$b"), ("${UNSET:-a$$b}", "a$b")] {
        for environment in [format!("{{ KAFKA_BROKER_RACK: '{value}' }}"), format!("['KAFKA_BROKER_RACK={value}']")] {
            let yaml = service("apache/kafka", &format!("environment: {environment}"));
            assert_eq!(read(&[("compose.yaml", &yaml), variables]).cluster.rack(rack), ["b1"], "{environment}");
        }
    }

    for yaml in [
        service("apache/kafka", "environment: { KAFKA_NUM_PARTITIONS: '${UNSET}' }"),
        service("apache/kafka", "environment: [KAFKA_NUM_PARTITIONS=$INDIRECT]"),
        service("apache/kafka", "environment: { KAFKA_NUM_PARTITIONS: '$${env:COUNT}' }"),
        service("bitnami/kafka", "command: '/run.sh --override num.partitions=$$(nproc)'"),
        strimzi("config: { num.partitions: '${env:COUNT}' }", &[("north", 3)]),
    ] {
        let message = refusal(&[("compose.yaml", &yaml), variables]);
        assert!(message.contains("`num.partitions` depends on a variable"), "{message}");
    }
}

#[test]
fn extends_include_and_the_override_file_are_merged() {
    let scenario = read(&[
        ("compose.yaml", "include: [parts/kafka.yaml]"),
        ("parts/kafka.yaml", "services: { kafka: { extends: { file: base.yaml, service: kafka } } }"),
        (
            "parts/base.yaml",
            &service("apache/kafka", "environment: [KAFKA_NUM_PARTITIONS=$COUNT, KAFKA_BROKER_RACK=a]"),
        ),
        ("parts/.env", "COUNT=4"),
        ("compose.override.yaml", "services: { kafka: { environment: { KAFKA_BROKER_RACK: b } } }"),
    ]);
    assert_eq!(property(&scenario, "num.partitions"), Some("4"));
    assert_eq!(scenario.cluster.rack("b"), ["b1"]);
    assert!(depends_on(&scenario, "compose.override.yaml"));

    let cycle = refusal(&[("compose.yaml", "services: { kafka: { extends: kafka } }")]);
    assert!(cycle.contains("remove the cycle"), "{cycle}");
}

#[test]
fn a_service_of_an_inactive_profile_is_no_node() {
    let yaml = nodes("apache/kafka", &["broker,controller", "broker"]).replace("node2: {", "node2: { profiles: [big],");
    assert_eq!(read_yaml(&yaml).cluster.brokers, 1);
    assert_eq!(read(&[("compose.yaml", &yaml), (".env", "COMPOSE_PROFILES=big")]).cluster.brokers, 2);
}

#[test]
fn a_closing_bracket_may_be_indented_like_its_key() {
    let yaml =
        "services:\n  kafka:\n    image: apache/kafka\n    environment: [\n      KAFKA_NUM_PARTITIONS=4,\n    ]\n";
    assert_eq!(property(&read_yaml(yaml), "num.partitions"), Some("4"));
}

#[test]
fn flat_yaml_is_refused_unless_it_has_properties() {
    assert!(refusal(&[("values.yaml", "replicaCount: 5\n")]).contains("neither a Docker Compose file"));
    assert_eq!(property(&read(&[("kafka.yaml", "num.partitions: 4\n")]), "num.partitions"), Some("4"));
}

#[test]
fn no_message_shows_a_value_of_a_file_of_variables() {
    for (keys, variables) in [
        ("environment: { KAFKA_NUM_PARTITIONS: '${WORD}' }", "WORD=hunter2"),
        ("environment: { KAFKA_NUM_PARTITIONS: $WORD }", "WORD=hunter2"),
        ("environment: [KAFKA_NUM_PARTITIONS]", "KAFKA_NUM_PARTITIONS=hunter2"),
        ("env_file: .env", "KAFKA_NUM_PARTITIONS=hunter2"),
        ("env_file: .env", "WORD='hunter2"),
    ] {
        let message = refusal(&[("compose.yaml", &service("apache/kafka", keys)), (".env", variables)]);
        assert!(!message.contains("hunter2"), "{message}");
    }

    let yaml = service("apache/kafka", "env_file: .env");
    let reading = try_read(&[("compose.yaml", &yaml), (".env", "KAFKA_SSL_KEY_PASSWORD=hunter2")]).unwrap();
    let warnings = reading.problems.render(&reading.source, false);
    let everything = format!("{warnings}{}{:?}", reading.scenario.resolved(), reading.scenario.omissions());
    assert!(everything.contains("ssl.*") && !everything.contains("hunter2"), "{everything}");
}

#[test]
fn a_broker_that_is_a_voter_stays_one_host() {
    let scenario = read_yaml(&nodes("apache/kafka", &["broker", "broker,controller", "broker"]));
    assert_eq!((scenario.cluster.brokers, scenario.cluster.controllers), (3, 0));
    assert_eq!(property(&scenario, "wavetank.world.voters"), Some("1"));
    assert!(shown(&scenario, "hosts").starts_with("b1 is node2 (broker+controller)"));

    let mixed = read_yaml(&nodes("apache/kafka", &["broker,controller", "controller", "controller"]));
    assert!(depends_on(&mixed, "process.roles"));
}

/// A `Kafka` resource with further keys of `spec.kafka`, and a pool for each pair of zones and a number of nodes.
fn strimzi(keys: &str, pools: &[(&str, u32)]) -> String {
    let mut text = format!("apiVersion: v1\nkind: Kafka\nmetadata: {{ name: shop }}\nspec:\n  kafka: {{ {keys} }}\n");
    for (zones, count) in pools {
        text.push_str(&format!(
            "---
kind: KafkaNodePool
spec:
  replicas: {count}
  roles: [broker, controller]
  template:
    pod:
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms: [{{ matchExpressions: [{{ key: zone, operator: In, values: [{zones}] }}] }}]
"
        ));
    }
    text
}

#[test]
fn pools_run_in_the_zones_that_they_are_pinned_to() {
    const RACK: &str = "rack: { topologyKey: zone }";
    let pinned = read_yaml(&strimzi(RACK, &[("north", 2), ("south", 1)]));
    assert_eq!(pinned.cluster.racks().len(), 2);
    assert_eq!(pinned.cluster.rack("north"), ["b1", "b2"]);
    assert!(!depends_on(&pinned, "broker.rack"));

    let spread = read_yaml(&strimzi(RACK, &[("north, south", 3)]));
    assert_eq!(spread.cluster.racks().len(), 2);
    assert!(depends_on(&spread, "broker.rack"));
}

#[test]
fn a_pool_may_name_its_rack_in_a_variable() {
    let yaml = strimzi("rack: { type: environment-variable, envVarName: RACK }", &[("north", 3)]);
    let container = "  template:\n    kafkaContainer: { env: [{ name: RACK, value: hall }] }\n";
    assert_eq!(read_yaml(&yaml.replace("  template:\n", container)).cluster.rack("hall"), ["b1", "b2", "b3"]);
}

#[test]
fn strimzi_creates_the_topics_of_its_own_cluster() {
    let topic = |name: &str, cluster: &str, spec: &str| {
        let metadata = format!("name: {name}, labels: {{ strimzi.io/cluster: {cluster} }}");
        format!("---\nkind: KafkaTopic\nmetadata: {{ {metadata} }}\nspec: {{ {spec} }}\n")
    };
    let scenario = read_yaml(
        &[
            strimzi("config: { default.replication.factor: 3 }", &[("north", 3)]),
            topic("single", "shop", "replicas: 1"),
            topic("usual", "shop", "topicName: Usual"),
            topic("wide", "shop", "replicas: 5"),
            topic("foreign", "other", ""),
        ]
        .concat(),
    );
    assert_eq!(scenario.deployed_topics(), ["single", "Usual"]);
    assert_eq!((replicas(&scenario, "single"), replicas(&scenario, "Usual")), (1, 3));
    assert!(depends_on(&scenario, "topic wide"));
}

#[test]
fn a_key_that_strimzi_forbids_has_no_effect() {
    let config = "config: { broker.session.timeout.ms: 3000, controller.quorum.fetch.timeout.ms: 4000 }";
    let scenario = read_yaml(&strimzi(&format!("version: 3.9.0, {config}"), &[("north", 3)]));
    assert_eq!(property(&scenario, "broker.session.timeout.ms"), None);
    assert_eq!(property(&scenario, "controller.quorum.fetch.timeout.ms"), Some("4000"));
    assert!(shown(&scenario, "ignored").contains("broker.session.timeout.ms, which Strimzi forbids"));
}

/// The keys of a service, and the pieces of their values, that the fuzz test combines.
const FUZZED_KEYS: &str = "image|command|entrypoint|environment|env_file|extends|volumes|configs|profiles|scale";
const FUZZED_VALUES: &str = "(apache/kafka|bitnami/kafka|debezium/kafka|kafka-topics --create --topic |kafka|\
    kafka-server-start |--override |KAFKA_PROCESS_ROLES=|KAFKA_NODE_ID=|\\.env|\\$\\{A|[$}:=/@. 3é-]){0,5}";

proptest! {
    #[test]
    fn any_service_is_read_or_refused_with_a_reason(
        keys in prop::collection::btree_map(FUZZED_KEYS, (FUZZED_VALUES, any::<bool>()), 0..6),
    ) {
        let mut yaml = "services:\n  kafka:\n    build: .\n".to_owned();
        for (key, (value, is_list)) in keys {
            let value = if is_list { format!("['{value}']") } else { format!("'{value}'") };
            yaml.push_str(&format!("    {key}: {value}\n"));
        }

        match try_read(&[("compose.yaml", &yaml), (".env", "A=3")]) {
            Ok(reading) => prop_assert!(shown(&reading.scenario, "hosts").starts_with("b1 is kafka")),
            Err(rejection) => prop_assert_eq!(rejection.source.path, "compose.yaml"),
        }
    }
}

#[test]
fn a_broker_may_list_any_part_of_its_zookeeper_ensemble() {
    let file = |ensemble: &str, addresses: [&str; 2]| {
        let mut text = format!("services:\n  zk1: {{ image: zookeeper, environment: {{ {ensemble} }} }}\n");
        for (address, id) in addresses.iter().zip(1..) {
            let variables = format!("KAFKA_BROKER_ID: {id}, KAFKA_ZOOKEEPER_CONNECT: '{address}'");
            text.push_str(&format!("  b{id}: {{ image: confluentinc/cp-kafka, environment: {{ {variables} }} }}\n"));
        }
        text
    };
    let of_confluent = "ZOOKEEPER_SERVERS: 'zk1:2888:3888;zk2:2888:3888;zk3:2888:3888'";
    let of_apache =
        "ZOO_SERVERS: 'server.1=zk1:2888:3888;2181 server.2=zk2:2888:3888;2181 server.3=zk3:2888:3888;2181'";
    for (ensemble, addresses) in [
        (of_confluent, ["zk1:2181", "zk2:2181"]),
        (of_apache, ["zk1:2181/kafka", "zk2:2181,zk3:2181/kafka"]),
        ("", ["zk1:2181", "zk1:2181,zk2:2181,zk3:2181"]),
    ] {
        assert!(shown(&read_yaml(&file(ensemble, addresses)), "hosts").contains("zookeeper-3"), "{addresses:?}");
    }

    for (ensemble, addresses) in [("", ["zk1:2181", "zk2:2181"]), (of_confluent, ["zk1:2181/a", "zk1:2181/b"])] {
        assert!(refusal(&[("compose.yaml", &file(ensemble, addresses))]).contains("several Kafka clusters"));
    }
}

const COMPOSE: &str = "
x-common: &common
  KAFKA_PROCESS_ROLES: broker
  KAFKA_MIN_INSYNC_REPLICAS: ${MIN_ISR:-2}
  KAFKA_SSL_KEY_PASSWORD: hunter2
services:
  second:
    image: apache/kafka:3.9.1
    environment: { <<: *common, KAFKA_NODE_ID: 2, KAFKA_BROKER_RACK: west, KAFKA_LOG_RETENTION_HOURS: 1 }
  first:
    image: confluentinc/cp-kafka:7.9.0
    environment: { <<: *common, KAFKA_NODE_ID: 1, KAFKA_BROKER_RACK: east }
  controller:
    image: bitnami/kafka
    environment: [KAFKA_CFG_NODE_ID=9, KAFKA_CFG_PROCESS_ROLES=controller, KAFKA_CFG_BROKER_SESSION_TIMEOUT_MS=7000]
  setup: { image: apache/kafka, command: create-topics }
";

#[test]
fn a_compose_file_gives_each_node_its_properties() {
    let scenario = read_yaml(COMPOSE);
    let cluster = &scenario.cluster;
    assert_eq!((cluster.brokers, cluster.controllers, cluster.rack("west")), (2, 1, vec!["b2".to_owned()]));
    assert_eq!(cluster.config["min.insync.replicas"], "2");
    assert_eq!(cluster.config["wavetank.eligible.leader.replicas.version"], "0");
    assert_eq!(cluster.host_config["b2"]["log.retention.hours"], "1");
    assert_eq!(cluster.host_config["c1"]["broker.session.timeout.ms"], "7000");
    assert_eq!(scenario.ignored(), ["ssl.*"]);
    assert!(!scenario.resolved().contains("hunter2"));
}

const STRIMZI: &str = "
apiVersion: kafka.strimzi.io/v1
kind: Kafka
spec:
  kafka: { rack: { topologyKey: zone }, tieredStorage: {}, config: { default.replication.factor: 3 } }
";

#[test]
fn strimzi_resources_give_nodes_racks_and_disks() {
    let pool = |spec: &str| format!("---\nkind: KafkaNodePool\nspec: {{ {spec} }}\n");
    let brokers = pool("replicas: 4, roles: [broker], storage: { volumes: [{ id: 0 }, { id: 1 }] }");
    let yaml = format!("{STRIMZI}{brokers}{}", pool("replicas: 3, roles: [controller]"));
    let scenario = read_with_group(&yaml, "classic").scenario;
    let cluster = &scenario.cluster;
    assert_eq!((cluster.brokers, cluster.controllers, cluster.racks().len()), (4, 3, 3));
    assert_eq!((scenario.topics[0].replicas.value, node::layout(&scenario, "b1").for_replicas.len()), (3, 2));
    assert!(scenario.ignored().contains(&"`tieredStorage`".to_owned()));
}

#[test]
fn yaml_that_cannot_be_understood_is_refused_once() {
    let mut aliases = "services:\na0: &a0 x\n".to_owned();
    for level in 0..40 {
        aliases.push_str(&format!("a{next}: &a{next} [*a{level}, *a{level}]\n", next = level + 1));
    }
    for yaml in [
        STRIMZI,
        "controller:\n  replicaCount: 3\n",
        "services:\n  db: { image: postgres }\n",
        "services: [",
        &COMPOSE.replace(":-2", ""),
        &COMPOSE.replace("ID: 2", "ID: 1"),
        &aliases,
    ] {
        let rejection = try_read(&[("f.yml", yaml)]).expect_err(yaml);
        assert_eq!(rejection.problems.list.len(), 1, "{yaml}");
        assert!(!rejection.problems.render(&rejection.source, false).contains("hunter2"));
    }
}

#[test]
fn every_file_with_zookeeper_gets_its_feature_levels_and_names_kraft() {
    for file in [
        "zookeeper.connect=zk:2181",
        "services:\n  kafka: { build: ., environment: { KAFKA_ZOOKEEPER_CONNECT: zk } }\n",
        "apiVersion: v1\nkind: Kafka\nspec: { kafka: { version: 2.3.1, replicas: 3 }, zookeeper: { replicas: 3 } }\n",
    ] {
        let Reading { scenario, problems, source, .. } = read_with_group(file, "consumer");
        assert_eq!(scenario.cluster.config["wavetank.eligible.leader.replicas.version"], "0", "{file}");
        assert_eq!(scenario.ignored()[1], "ZooKeeper (simulated as KRaft)");

        let warnings = problems.render(&source, false);
        assert!(warnings.contains("uses KRaft") && warnings.contains("too old"), "{warnings}");
    }
}

#[test]
fn a_group_protocol_that_the_kafka_version_lacks_is_named() {
    let is_named = |tag: &str, protocol: &str| {
        let file = format!("services:\n  kafka:\n    image: apache/kafka:{tag}\n");
        read_with_group(&file, protocol).scenario.ignored().concat().contains("too old")
    };
    assert!(is_named("3.9.1", "consumer") && is_named("4.1.0", "share"));
    assert!(!is_named("3.9.1", "classic") && !is_named("4.0.0", "consumer") && !is_named("latest", "share"));
}
