//! Reads Strimzi's `Kafka` resource with its `KafkaNodePool` and `KafkaTopic` resources.

use collections::SortedSet;
use scenario::deployed::{
    DeployedNode, DeployedTopic, Deployment, LAST_WITH_ZOOKEEPER, MAX_BROKERS, Version, implied, older_defaults,
};
use scenario::yaml::{Node, Value};
use scenario::{Problems, Remarks, Setting, Spanned, code};

use crate::values::{Expanded, parse_version};

/// The operator drops the properties that begin with one of these. From `KafkaClusterSpec` of Strimzi.
const FORBIDDEN_PREFIXES: &[&str] = &[
    "advertised.",
    "authorizer.",
    "broker.",
    "controller.",
    "cordoned.log.dirs",
    "host.name",
    "inter.broker.listener.name",
    "listener.",
    "listeners",
    "log.dir",
    "metadata.log.dir",
    "node.id",
    "password.",
    "port",
    "process.roles",
    "sasl.",
    "security.",
    "ssl.",
    "super.user",
    "zookeeper.connect",
    "zookeeper.set.acl",
    "zookeeper.ssl",
];
const ALLOWED: &[&str] = &[
    "controller.quorum.election.backoff.max.ms",
    "controller.quorum.election.timeout.ms",
    "controller.quorum.fetch.timeout.ms",
    "sasl.server.max.receive.size",
    "ssl.cipher.suites",
    "ssl.enabled.protocols",
    "ssl.protocol",
    "ssl.secure.random.implementation",
    "zookeeper.connection.timeout.ms",
];
/// Only operators that no longer run Kafka 3 allow these. A file does not show the version of its operator.
const ALLOWED_LATELY: [&str; 3] =
    ["broker.heartbeat.interval.ms", "broker.session.timeout.ms", "controller.socket.timeout.ms"];

/// The keys of `spec.kafka` and of a pool that are read, or that change no answer.
const UNDERSTOOD_KEYS: &[&str] = &[
    "affinity",
    "brokerRackInitImage",
    "config",
    "image",
    "jmxOptions",
    "listeners",
    "livenessProbe",
    "logging",
    "metadataVersion",
    "metrics",
    "metricsConfig",
    "rack",
    "readinessProbe",
    "replicas",
    "roles",
    "storage",
    "template",
    "tolerations",
    "version",
];

/// The labels with which Kubernetes marks the zone of a node.
const ZONE_LABELS: [&str; 2] = ["topology.kubernetes.io/zone", "failure-domain.beta.kubernetes.io/zone"];

/// Pods with the same roles and placement.
struct Pool<'a> {
    name: &'a str,
    spec: &'a Node,
    is_broker: bool,
    is_controller: bool,
    /// The zones in which the pods may run; empty for any zone.
    zones: Vec<&'a str>,
}

pub(super) fn read(documents: &[Node], problems: &mut Problems) -> Option<Deployment> {
    // `kubectl get -o yaml` wraps its resources in a list.
    let resources = Vec::from_iter(documents.iter().flat_map(|it| it.items(&["items"]).iter().chain([it])));
    let of_kind = |kind| Vec::from_iter(resources.iter().copied().filter(|it| it.text(&["kind"]) == Some(kind)));
    let clusters = of_kind("Kafka");
    let Some((cluster, kafka)) = clusters.first().and_then(|it| Some((*it, it.get(&["spec", "kafka"])?))) else {
        problems
            .whole(code::UNREADABLE, "this YAML file is neither a Docker Compose file nor a Strimzi `Kafka` resource")
            .label("pass one of those or a server.properties file, or import the cluster with `simctl init --from`");
        return None;
    };
    if let Some(second) = clusters.get(1) {
        problems
            .error(code::NOT_TOGETHER, second.span.clone(), "this YAML file has several Strimzi `Kafka` resources")
            .label("pass a file with one cluster");
        return None;
    }

    let name = cluster.text(&["metadata", "name"]);
    let of_cluster = |kind| {
        let mut own = of_kind(kind);
        own.retain(|it| it.text(&["metadata", "labels", "strimzi.io/cluster"]).is_none_or(|label| Some(label) == name));
        own
    };
    let mut pools = node_pools(&of_cluster("KafkaNodePool"), kafka);
    let has_controllers = pools.iter().any(|pool| pool.is_controller);
    let zookeeper = if has_controllers { None } else { cluster.get(&["spec", "zookeeper"]) };
    if !has_controllers && zookeeper.is_none() {
        problems.whole(code::MISSING_KEY, "this Strimzi YAML lacks the node pools of its `Kafka` resource").label(
            "add the `KafkaNodePool` resources, or pass the output of `kubectl get kafka,kafkanodepool -o yaml`",
        );
        return None;
    }
    if pools.is_empty() {
        let zones = allowed_zones(kafka, kafka);
        pools.push(Pool { name: "kafka", spec: kafka, is_broker: true, is_controller: false, zones });
    }
    if let Some(spec) = zookeeper {
        let zones = allowed_zones(spec, kafka);
        pools.push(Pool { name: "zookeeper", spec, is_broker: false, is_controller: true, zones });
    }

    let version = kafka.text(&["metadataVersion"]).or(kafka.text(&["version"])).and_then(parse_version);
    let mut deployment = Deployment {
        topics: of_cluster("KafkaTopic").into_iter().map(topic_of).collect(),
        uses_zookeeper: zookeeper.is_some(),
        version: if zookeeper.is_some() { Some(LAST_WITH_ZOOKEEPER) } else { version },
        ..Deployment::default()
    };
    if deployment.version.is_none() && kafka.get(&["version"]).is_some() {
        deployment.remarks.assume("the Kafka version", "the newest Kafka, as `version` names no release".to_owned());
    }
    let settings = settings_of(kafka, deployment.version, &mut deployment.remarks);
    let has_rack = kafka.get(&["rack"]).is_some();
    spread_over_zones(&mut pools, has_rack, &mut deployment);
    for pool in &pools {
        let is_zookeeper = zookeeper.is_some() && pool.is_controller;
        add_nodes(&mut deployment, pool, if is_zookeeper { &[] } else { &settings }, problems)?;
    }

    for spec in pools.iter().map(|pool| pool.spec).chain([kafka]) {
        record_ignored(spec, &mut deployment.remarks);
    }
    if deployment.version.is_none_or(|version| version >= (4, 0)) {
        deployment.remarks.details.push("that an upgraded cluster keeps its old feature levels".to_owned());
    }
    for kind in ["KafkaUser", "KafkaRebalance"] {
        if !of_cluster(kind).is_empty() {
            deployment.remarks.details.push(format!("{kind} resources"));
        }
    }
    Some(deployment)
}

fn node_pools<'a>(resources: &[&'a Node], kafka: &'a Node) -> Vec<Pool<'a>> {
    let mut pools = Vec::new();
    for resource in resources {
        let Some(spec) = resource.get(&["spec"]) else { continue };
        let has_role = |role| spec.items(&["roles"]).iter().any(|own| own.text(&[]) == Some(role));
        // Each part of a pool's template replaces that part of the cluster's.
        let owner_of = |part| if spec.get(&["template", part]).is_some() { spec } else { kafka };
        let zones = match rack_in_variable(owner_of("kafkaContainer"), kafka) {
            Some(rack) => vec![rack],
            None => allowed_zones(owner_of("pod"), kafka),
        };
        pools.push(Pool {
            name: resource.text(&["metadata", "name"]).unwrap_or("pool"),
            spec,
            is_broker: has_role("broker") || !has_role("controller"),
            is_controller: has_role("controller"),
            zones,
        });
    }
    pools
}

/// The rack that the container of `spec` gets, if the cluster takes its racks from an environment variable.
fn rack_in_variable<'a>(spec: &'a Node, kafka: &Node) -> Option<&'a str> {
    let name = kafka.text(&["rack", "envVarName"])?;
    let variables = spec.items(&["template", "kafkaContainer", "env"]);
    variables.iter().find(|variable| variable.text(&["name"]) == Some(name))?.text(&["value"])
}

/// The zones that the required node affinity of `spec` allows. Empty if it allows any zone.
fn allowed_zones<'a>(spec: &'a Node, kafka: &Node) -> Vec<&'a str> {
    const TERMS: [&str; 3] = ["nodeAffinity", "requiredDuringSchedulingIgnoredDuringExecution", "nodeSelectorTerms"];
    let is_zone = |label: &str| match kafka.text(&["rack", "topologyKey"]) {
        Some(key) => label == key,
        None => ZONE_LABELS.contains(&label),
    };
    let names_zones = |it: &&Node| it.text(&["key"]).is_some_and(is_zone) && it.text(&["operator"]) == Some("In");
    let Some(affinity) = spec.get(&["template", "pod", "affinity"]).or(spec.get(&["affinity"])) else {
        return Vec::new();
    };

    // A pod may run wherever one of the terms matches.
    let mut zones = SortedSet::new();
    for term in affinity.items(&TERMS) {
        let Some(expression) = term.items(&["matchExpressions"]).iter().find(names_zones) else { return Vec::new() };
        zones.extend(expression.items(&["values"]).iter().filter_map(|zone| zone.text(&[])));
    }
    zones.into_iter().collect()
}

/// Lets the pools that may run anywhere use the zones of the others, and names what the file leaves open.
fn spread_over_zones(pools: &mut [Pool<'_>], has_rack: bool, deployment: &mut Deployment) {
    let named = SortedSet::from_iter(pools.iter().flat_map(|pool| pool.zones.iter().copied()));
    if named.is_empty() {
        deployment.has_unnamed_racks = has_rack;
        return;
    }

    if !has_rack {
        let text = "broker.rack is the zone; without `rack`, Kafka may put all replicas of a partition into one zone";
        deployment.remarks.assume("broker.rack", text.to_owned());
    }
    for pool in pools.iter_mut().filter(|pool| pool.zones.len() != 1) {
        if pool.zones.is_empty() {
            pool.zones = named.iter().copied().take(MAX_BROKERS).collect();
        }
        let text = format!("the pods of {} are spread evenly over {} (broker.rack)", pool.name, pool.zones.join(", "));
        deployment.remarks.assume("broker.rack", text);
    }
}

fn add_nodes(
    deployment: &mut Deployment,
    pool: &Pool<'_>,
    settings: &[Setting],
    problems: &mut Problems,
) -> Option<()> {
    let count = pool.spec.text(&["replicas"]).and_then(|count| count.parse::<usize>().ok());
    let Some(count) = count.filter(|count| *count <= MAX_BROKERS && deployment.nodes.len() <= 2 * MAX_BROKERS) else {
        let span = pool.spec.get(&["replicas"]).unwrap_or(pool.spec).span.clone();
        problems.error(code::OUT_OF_RANGE, span, "expected `replicas` with a number").label("at most 99 in total");
        return None;
    };

    let mut zones = pool.zones.iter().cycle();
    for number in 0..count {
        let mut settings = settings.to_vec();
        settings.extend(log_dirs(pool.spec));
        settings.extend(zones.next().map(|zone| implied("broker.rack", zone)));
        let unresolved = settings.iter().filter(|(_, value)| Expanded::with_placeholders(&value.value).is_unresolved);
        deployment.nodes.push(DeployedNode {
            name: format!("{}-{number}", pool.name),
            is_broker: pool.is_broker,
            is_controller: pool.is_controller,
            unresolved: unresolved.map(|(name, _)| name.value.clone()).collect(),
            settings,
        });
    }
    Some(())
}

fn settings_of(kafka: &Node, version: Option<Version>, remarks: &mut Remarks) -> Vec<Setting> {
    let mut settings = version.map(older_defaults).unwrap_or_default();
    let may_have_new_operator =
        kafka.text(&["version"]).and_then(parse_version).or(version).is_none_or(|it| it >= (4, 0));
    for (name, value) in kafka.get(&["config"]).map(Node::entries).unwrap_or_default() {
        let property = name.value.as_str();
        if may_have_new_operator && ALLOWED_LATELY.contains(&property) {
            remarks.assume(property, format!("the operator allows {property}, which older ones drop"));
        } else if FORBIDDEN_PREFIXES.iter().any(|prefix| property.starts_with(prefix)) && !ALLOWED.contains(&property) {
            remarks.details.push(format!("{property}, which Strimzi forbids"));
            continue;
        }

        settings.push((name.clone(), Spanned::new(text_of(value), value.span.clone())));
    }
    settings
}

/// The operator joins a list with commas. A map becomes a text that no property accepts, so that it is reported.
fn text_of(value: &Node) -> String {
    match &value.value {
        Value::Null => String::new(),
        Value::Scalar { text, .. } => text.clone(),
        Value::List(items) => Vec::from_iter(items.iter().map(text_of)).join(","),
        Value::Map(_) => "{...}".to_owned(),
    }
}

fn topic_of(resource: &Node) -> DeployedTopic {
    let name = resource.text(&["spec", "topicName"]).or(resource.text(&["metadata", "name"]));
    let config = resource.get(&["spec", "config"]).map(Node::entries).unwrap_or_default().iter();
    DeployedTopic {
        name: name.unwrap_or_default().to_owned(),
        partitions: resource.get(&["spec", "partitions"]).map(text_of),
        replicas: resource.get(&["spec", "replicas"]).map(text_of),
        has_assignment: false,
        config: config.map(|(name, value)| (name.value.clone(), text_of(value))).collect(),
    }
}

/// One directory for each JBOD volume, if there are several.
fn log_dirs(pool: &Node) -> Option<Setting> {
    let volumes = pool.items(&["storage", "volumes"]).len();
    let directories = Vec::from_iter((0..volumes).map(|number| format!("data-{number}")));
    (volumes > 1).then(|| implied("log.dirs", &directories.join(",")))
}

/// Names the keys of `spec.kafka` or of a pool that could change an answer, and are not read.
fn record_ignored(spec: &Node, remarks: &mut Remarks) {
    for (key, _) in spec.entries() {
        match key.value.as_str() {
            key if UNDERSTOOD_KEYS.contains(&key) => {}
            key @ ("resources" | "jvmOptions" | "authorization") => remarks.details.push(format!("`{key}`")),
            key => remarks.ignored.push(format!("`{key}`")),
        }
    }
    // Strimzi always encrypts replication.
    remarks.details.push("the listeners' TLS and authentication".to_owned());

    for volume in spec.items(&["storage", "volumes"]).iter().chain(spec.get(&["storage"])) {
        if volume.text(&["type"]) == Some("ephemeral") {
            remarks.details.push("that ephemeral storage is lost with its pod".to_owned());
        } else if volume.get(&["size"]).is_some() {
            remarks.details.push("volume sizes and classes".to_owned());
        }
    }
}
