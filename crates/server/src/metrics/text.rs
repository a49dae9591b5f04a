//! The text of `/metrics`.

use std::collections::BTreeMap;
use std::fmt::{Display, Write as _};

use broker::controller_link::BrokerState;
use broker::vitals::{Census, PartitionVitals, Traffic, TransactionPhase, Vitals};
use transport::server::{Counters, LATENCY_BUCKETS, latency_bound};

/// All metrics of a node.
pub fn text(vitals: &Vitals) -> String {
    let mut out = Lines::default();
    node(&mut out, vitals);
    cluster(&mut out, vitals);
    replicas(&mut out, vitals);
    topics(&mut out, vitals);
    logs(&mut out, vitals);
    cleaner(&mut out, vitals);
    groups(&mut out, vitals);
    transactions(&mut out, vitals);
    requests(&mut out, vitals);
    out.0
}

#[derive(Default)]
struct Lines(String);

impl Lines {
    fn head(&mut self, name: &str, kind: &str, help: &str) {
        let _ = writeln!(self.0, "# HELP {name} {help}\n# TYPE {name} {kind}");
    }

    fn one(&mut self, name: &str, kind: &str, help: &str, value: impl Display) {
        self.head(name, kind, help);
        let _ = writeln!(self.0, "{name} {value}");
    }

    fn gauge(&mut self, name: &str, help: &str, value: impl Display) {
        self.one(name, "gauge", help, value);
    }

    fn counter(&mut self, name: &str, help: &str, value: impl Display) {
        self.one(name, "counter", help, value);
    }

    fn labelled(&mut self, name: &str, labels: &[(&str, &str)], value: impl Display) {
        self.0.push_str(name);
        for (index, (label, text)) in labels.iter().enumerate() {
            self.0.push(if index == 0 { '{' } else { ',' });
            let text = text.replace('\\', "\\\\").replace('"', "\\\"");
            let _ = write!(self.0, "{label}=\"{text}\"");
        }
        let _ = writeln!(self.0, "}} {value}");
    }
}

fn node(out: &mut Lines, vitals: &Vitals) {
    if let Some(state) = vitals.state {
        // These are Kafka's numbers. Kafka has no number for a fenced broker, which counts as running.
        let number = match state {
            BrokerState::Starting => 1,
            BrokerState::Recovery => 2,
            BrokerState::Running | BrokerState::Fenced => 3,
            BrokerState::PendingControlledShutdown => 6,
            BrokerState::ShuttingDown => 7,
        };
        let help = "1 starting, 2 recovery, 3 running, 6 pending controlled shutdown, 7 shutting down";
        out.gauge("kafka_server_kafkaserver_brokerstate", help, number);
        let fenced = u8::from(state == BrokerState::Fenced);
        out.gauge("wavetank_server_fenced", "1 if this broker was unfenced and is fenced now", fenced);
    }
    let quorum = &vitals.quorum;
    let leader = quorum.leader.map_or(-1, |leader| leader.0);
    out.gauge(
        "kafka_server_raft_metrics_current_leader",
        "The quorum's leader as this node knows it, -1 if none",
        leader,
    );
    out.gauge("kafka_server_raft_metrics_current_epoch", "The quorum's epoch", quorum.epoch.0);
    let high_watermark = quorum.high_watermark.map_or(-1, |offset| offset.0);
    out.gauge("kafka_server_raft_metrics_high_watermark", "The high watermark of the metadata log", high_watermark);
    out.gauge("kafka_server_raft_metrics_log_end_offset", "The end of this node's metadata log", quorum.log_end.0);
}

fn cluster(out: &mut Lines, vitals: &Vitals) {
    // As in Kafka, only the active controller reports the cluster, and the other nodes report 0.
    let active = vitals.is_active_controller();
    let cluster = if active { vitals.cluster } else { Default::default() };
    let prefix = "kafka_controller_kafkacontroller";
    let mut gauge = |name: &str, help: &str, value: usize| out.gauge(&format!("{prefix}_{name}"), help, value);
    gauge("activecontrollercount", "1 at the active controller", usize::from(active));
    gauge("activebrokercount", "Brokers that are not fenced", cluster.active_brokers);
    gauge("fencedbrokercount", "Brokers that are fenced", cluster.fenced_brokers);
    gauge("globaltopiccount", "Topics", cluster.topics);
    gauge("globalpartitioncount", "Partitions", cluster.partitions);
    gauge("offlinepartitionscount", "Partitions without a leader", cluster.offline_partitions);
    gauge(
        "preferredreplicaimbalancecount",
        "Partitions that are not led by their first replica",
        cluster.preferred_imbalance,
    );
}

fn cleaner(out: &mut Lines, vitals: &Vitals) {
    let Some(cleaner) = vitals.cleaner else { return };
    let percent = |share: f64| (share * 100.0) as u64;
    let prefix = "kafka_log_logcleaner";
    for (name, help, value) in [
        ("_cleaner_recopy_percent", "The bytes that stayed in the last cleaning", percent(cleaner.last_recopied)),
        ("_max_buffer_utilization_percent", "The filled memory for keys", percent(cleaner.last_utilization)),
        ("_max_clean_time_secs", "How long the last cleaning took", cleaner.last_took.as_secs()),
        ("manager_max_dirty_percent", "The dirty share of the dirtiest log", percent(cleaner.max_dirty_ratio)),
        (
            "manager_time_since_last_run_ms",
            "The time since the cleaner last looked for a dirty log",
            vitals.now.since(cleaner.last_run).as_millis() as u64,
        ),
        ("manager_uncleanable_partitions_count", "Logs that are damaged and not cleaned", cleaner.uncleanable),
    ] {
        out.gauge(&format!("{prefix}{name}"), help, value);
    }
    out.counter("wavetank_log_cleanings_total", "Cleanings of compacted logs", cleaner.cleanings);
}

fn groups(out: &mut Lines, vitals: &Vitals) {
    if vitals.state.is_none() {
        return;
    }
    let mut all = Census::default();
    vitals.shards.iter().for_each(|shard| all += &shard.groups);
    let coordinators: usize = vitals.shards.iter().map(|shard| shard.coordinators).sum();
    let prefix = "kafka_coordinator_group_groupmetadatamanager";
    out.gauge(&format!("{prefix}_numoffsets"), "Committed offsets that are kept here", all.offsets);
    let prefix = "kafka_server_group_coordinator_metrics";
    out.gauge(&format!("{prefix}_num_partitions"), "Partitions of __consumer_offsets led here", coordinators);
    let name = format!("{prefix}_group_count");
    out.head(&name, "gauge", "Groups by protocol and state");
    for (protocol, states) in [("classic", &all.classic), ("consumer", &all.consumer)] {
        for (state, count) in states {
            out.labelled(&name, &[("protocol", protocol), ("state", state.name())], count);
        }
    }
    out.counter(&format!("{prefix}_offset_commit_count"), "Commits of partitions that were accepted", all.commits);
    let help = "Rebalances of classic groups that have ended in an assignment";
    out.counter(&format!("{prefix}_group_completed_rebalance_count"), help, all.rebalances);
}

fn transactions(out: &mut Lines, vitals: &Vitals) {
    if vitals.state.is_none() {
        return;
    }
    let name = "wavetank_transactional_ids";
    out.head(name, "gauge", "Transactional ids that are coordinated here, by the state of their last transaction");
    for phase in TransactionPhase::ALL {
        let count: usize = vitals.shards.iter().map(|shard| shard.transactions[phase as usize]).sum();
        out.labelled(name, &[("state", phase.name())], count);
    }
    let late = partitions(vitals).filter(|it| it.leads && it.has_late_transaction).count();
    let name = "kafka_server_replicamanager_partitionswithlatetransactionscount";
    out.gauge(name, "Partitions led here in which a transaction hangs", late);
    let name = "kafka_cluster_partition_laststableoffsetlag";
    out.head(name, "gauge", "Offsets below the high watermark that open transactions hold back");
    for it in partitions(vitals) {
        let labels = [("topic", &*it.name.topic), ("partition", &it.name.partition.to_string())];
        out.labelled(name, &labels, it.high_watermark.0 - it.last_stable_offset.0);
    }
}

fn partitions(vitals: &Vitals) -> impl Iterator<Item = &PartitionVitals> {
    vitals.shards.iter().flat_map(|shard| &shard.partitions)
}

fn replicas(out: &mut Lines, vitals: &Vitals) {
    if vitals.state.is_none() {
        return;
    }
    let led = |wanted: fn(&PartitionVitals) -> bool| partitions(vitals).filter(|it| it.leads && wanted(it)).count();
    let prefix = "kafka_server_replicamanager";
    let offline: usize = vitals.shards.iter().map(|shard| shard.offline).sum();
    for (name, help, value) in [
        ("partitioncount", "Partitions with a replica here", partitions(vitals).count()),
        ("leadercount", "Partitions led here", led(|_| true)),
        ("underreplicatedpartitions", "Led here with fewer in sync than replicas", led(|it| it.isr < it.replicas)),
        ("underminisrpartitioncount", "Led here with fewer in sync than acks=all needs", led(|it| it.isr < it.min_isr)),
        ("atminisrpartitioncount", "Led here with just as many as acks=all needs", led(|it| it.isr == it.min_isr)),
        ("offlinereplicacount", "Replicas here whose log has failed", offline),
    ] {
        out.gauge(&format!("{prefix}_{name}"), help, value);
    }
    let shrinks: u64 = vitals.shards.iter().map(|shard| shard.isr_shrinks).sum();
    let expands: u64 = vitals.shards.iter().map(|shard| shard.isr_expands).sum();
    out.counter(&format!("{prefix}_isrshrinks_total"), "How often an ISR lost a member at a leader here", shrinks);
    out.counter(&format!("{prefix}_isrexpands_total"), "How often an ISR gained a member at a leader here", expands);
}

fn topics(out: &mut Lines, vitals: &Vitals) {
    let mut topics: BTreeMap<&str, Traffic> = BTreeMap::new();
    let mut all = Traffic::default();
    for partition in partitions(vitals) {
        *topics.entry(&partition.name.topic).or_default() += partition.traffic;
        all += partition.traffic;
    }
    vitals.shards.iter().for_each(|shard| all += shard.gone);
    if vitals.state.is_none() {
        return;
    }
    type Part = fn(&Traffic) -> u64;
    let meters: [(&str, &str, bool, Part); 5] = [
        ("messagesin", "Records of producers", true, |it| it.messages_in),
        ("bytesin", "Bytes of producers' batches", true, |it| it.bytes_in),
        ("bytesout", "Bytes of batches given to consumers", true, |it| it.bytes_out),
        ("replicationbytesin", "Bytes of batches copied from leaders", false, |it| it.replication_bytes_in),
        ("replicationbytesout", "Bytes of batches given to followers", false, |it| it.replication_bytes_out),
    ];
    for (name, help, by_topic, part) in meters {
        let name = format!("kafka_server_brokertopicmetrics_{name}_total");
        // The sum of all topics has no label. Deleted topics count only there.
        out.counter(&name, help, part(&all));
        for (topic, traffic) in topics.iter().filter(|_| by_topic) {
            out.labelled(&name, &[("topic", topic)], part(traffic));
        }
    }
}

fn logs(out: &mut Lines, vitals: &Vitals) {
    type Part = fn(&PartitionVitals) -> i64;
    let gauges: [(&str, &str, Part); 7] = [
        ("kafka_log_log_logstartoffset", "First offset of the log", |it| it.log_start_offset.0),
        ("kafka_log_log_logendoffset", "The end of the log", |it| it.log_end_offset.0),
        ("kafka_log_log_size", "Bytes of the log", |it| i64::try_from(it.size).unwrap_or(i64::MAX)),
        ("kafka_log_log_numlogsegments", "Segments of the log", |it| it.segments as i64),
        ("kafka_cluster_partition_highwatermark", "The high watermark", |it| it.high_watermark.0),
        ("kafka_cluster_partition_insyncreplicascount", "Replicas in sync, at the leader", |it| it.isr as i64),
        ("kafka_cluster_partition_underreplicated", "1 at the leader if fewer are in sync than there are", |it| {
            i64::from(it.isr < it.replicas)
        }),
    ];
    for (name, help, part) in gauges {
        out.head(name, "gauge", help);
        let of_leader = name.ends_with("insyncreplicascount") || name.ends_with("underreplicated");
        for partition in partitions(vitals).filter(|partition| partition.leads || !of_leader) {
            let index = partition.name.partition.to_string();
            out.labelled(name, &[("topic", &partition.name.topic), ("partition", &index)], part(partition));
        }
    }
}

fn requests(out: &mut Lines, vitals: &Vitals) {
    let listeners = &vitals.listeners;
    let name = "kafka_server_socket_server_metrics_connection_count";
    out.head(name, "gauge", "Connections that are open");
    listeners.iter().for_each(|(listener, it)| out.labelled(name, &[("listener", listener)], it.connections()));
    let name = "kafka_server_socket_server_metrics_connection_creation_total";
    out.head(name, "counter", "Connections accepted");
    listeners
        .iter()
        .for_each(|(listener, it)| out.labelled(name, &[("listener", listener)], it.connections_accepted()));
    let name = "wavetank_network_connections_refused_total";
    out.head(name, "counter", "Connections closed for what their peer sent");
    listeners.iter().for_each(|(listener, it)| out.labelled(name, &[("listener", listener)], it.connections_refused()));

    let prefix = "kafka_network_requestmetrics";
    let of_apis = |name: &str, help: &str, out: &mut Lines, part: &dyn Fn(&Counters, protocol::ApiKey) -> u64| {
        let name = format!("{prefix}_{name}_total");
        out.head(&name, "counter", help);
        for (listener, counters) in listeners {
            for api in Vitals::apis(counters) {
                let request = format!("{api:?}");
                out.labelled(&name, &[("listener", listener), ("request", &request)], part(counters, api));
            }
        }
    };
    of_apis("requests", "Requests taken", out, &|it, api| it.requests(api));
    of_apis("requestbytes", "Bytes of requests", out, &|it, api| it.bytes(api).0);
    of_apis("responsebytes", "Bytes of responses", out, &|it, api| it.bytes(api).1);

    let name = format!("{prefix}_totaltimems");
    out.head(&name, "histogram", "From a request's arrival to its response, milliseconds; waiting on purpose included");
    for (listener, counters) in listeners {
        for api in Vitals::apis(counters) {
            let (buckets, sum) = counters.latencies(api);
            let request = format!("{api:?}");
            let mut below = 0;
            for (bucket, count) in buckets.iter().enumerate().take(LATENCY_BUCKETS) {
                below += count;
                let bound =
                    latency_bound(bucket).map_or("+Inf".to_owned(), |it| (it.as_secs_f64() * 1000.0).to_string());
                let labels = [("listener", listener.as_str()), ("request", &request), ("le", &bound)];
                out.labelled(&format!("{name}_bucket"), &labels, below);
            }
            let labels = [("listener", listener.as_str()), ("request", &request)];
            out.labelled(&format!("{name}_sum"), &labels, sum.as_secs_f64() * 1000.0);
            out.labelled(&format!("{name}_count"), &labels, below);
        }
    }
}
