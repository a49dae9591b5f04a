//! The text of `/metrics`.

use std::collections::BTreeMap;

use broker::controller_link::BrokerState;
use broker::vitals::{Census, PartitionVitals, Traffic, TransactionPhase, Vitals};
use collections::SortedMap;
use protocol::GroupState;

use super::lines::Lines;
use super::network::{Windows, connections, requests};

/// The metrics of a node, with quantiles of all requests since its start.
pub fn text(vitals: &Vitals) -> String {
    lines(vitals, 0, &mut Windows::default()).0
}

/// The metrics of a node, with quantiles of the requests in `windows`.
pub fn lines(vitals: &Vitals, offline_directories: usize, windows: &mut Windows) -> Lines {
    let mut out = Lines::default();
    node(&mut out, vitals, offline_directories);
    cluster(&mut out, vitals);
    replicas(&mut out, vitals);
    topics(&mut out, vitals);
    logs(&mut out, vitals);
    cleaner(&mut out, vitals);
    groups(&mut out, vitals);
    transactions(&mut out, vitals);
    connections(&mut out, vitals);
    requests(&mut out, vitals, windows);
    out
}

fn node(out: &mut Lines, vitals: &Vitals, offline_directories: usize) {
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
        let help = "Log directories that have failed";
        out.gauge("kafka_log_logmanager_offlinelogdirectorycount", help, offline_directories);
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
        ("_cleaner_recopy_percent", "Bytes retained by the last compaction", percent(cleaner.last_recopied)),
        (
            "_max_buffer_utilization_percent",
            "Utilization of the cleaner's deduplication buffer",
            percent(cleaner.last_utilization),
        ),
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

const CLASSIC_STATES: [GroupState; 5] = [
    GroupState::Empty,
    GroupState::PreparingRebalance,
    GroupState::CompletingRebalance,
    GroupState::Stable,
    GroupState::Dead,
];
const CONSUMER_STATES: [GroupState; 5] =
    [GroupState::Empty, GroupState::Assigning, GroupState::Reconciling, GroupState::Stable, GroupState::Dead];

fn groups(out: &mut Lines, vitals: &Vitals) {
    if vitals.state.is_none() {
        return;
    }
    let mut all = Census::default();
    for shard in &vitals.shards {
        all += &shard.groups;
    }
    let coordinators: usize = vitals.shards.iter().map(|shard| shard.coordinators).sum();
    let prefix = "kafka_coordinator_group_groupmetadatamanager";
    out.gauge(&format!("{prefix}_numoffsets"), "Committed offsets that are kept here", all.offsets);
    let in_state = |states: &BTreeMap<_, usize>, state| states.get(&state).copied().unwrap_or(0);
    out.gauge(&format!("{prefix}_numgroups"), "Classic groups", all.classic.values().sum::<usize>());
    for state in CLASSIC_STATES {
        let name = format!("{prefix}_numgroups{}", state.name().to_lowercase());
        out.gauge(&name, "Classic groups in this state", in_state(&all.classic, state));
    }
    let prefix = "kafka_server_group_coordinator_metrics";
    out.gauge(&format!("{prefix}_num_partitions"), "Partitions of __consumer_offsets led here", coordinators);
    let name = format!("{prefix}_group_count");
    out.head(&name, "gauge", "Groups by protocol and state");
    for (protocol, groups, states) in
        [("classic", &all.classic, CLASSIC_STATES), ("consumer", &all.consumer, CONSUMER_STATES)]
    {
        for state in states {
            out.labelled(&name, &[("protocol", protocol), ("state", state.name())], in_state(groups, state));
        }
    }
    let name = format!("{prefix}_consumer_group_count");
    out.head(&name, "gauge", "Groups of the consumer protocol by state");
    for state in CONSUMER_STATES {
        out.labelled(&name, &[("state", state.name())], in_state(&all.consumer, state));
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
        (
            "underreplicatedpartitions",
            "Leader partitions whose ISR is smaller than the replica set",
            led(|it| it.isr < it.replicas),
        ),
        (
            "underminisrpartitioncount",
            "Leader partitions whose ISR is below min.insync.replicas",
            led(|it| it.isr < it.min_isr),
        ),
        (
            "atminisrpartitioncount",
            "Leader partitions whose ISR is exactly min.insync.replicas",
            led(|it| it.isr == it.min_isr),
        ),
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
    let mut topics: SortedMap<&str, Traffic> = SortedMap::new();
    let mut all = Traffic::default();
    for partition in partitions(vitals) {
        *topics.entry(&partition.name.topic).or_default() += partition.traffic;
        all += partition.traffic;
    }
    for shard in &vitals.shards {
        all += shard.gone;
    }
    if vitals.state.is_none() {
        return;
    }
    struct Meter {
        name: &'static str,
        help: &'static str,
        by_topic: bool,
        part: fn(&Traffic) -> u64,
    }
    let meters = [
        Meter { name: "messagesin", help: "Records of producers", by_topic: true, part: |it| it.messages_in },
        Meter { name: "bytesin", help: "Bytes of producers' batches", by_topic: true, part: |it| it.bytes_in },
        Meter { name: "bytesout", help: "Record bytes sent to consumers", by_topic: true, part: |it| it.bytes_out },
        Meter {
            name: "replicationbytesin",
            help: "Bytes of batches copied from leaders",
            by_topic: false,
            part: |it| it.replication_bytes_in,
        },
        Meter {
            name: "replicationbytesout",
            help: "Record bytes sent to followers",
            by_topic: false,
            part: |it| it.replication_bytes_out,
        },
    ];
    for Meter { name, help, by_topic, part } in meters {
        let name = format!("kafka_server_brokertopicmetrics_{name}_total");
        // The sum of all topics has no label. Deleted topics count only there.
        out.counter(&name, help, part(&all));
        if !by_topic {
            continue;
        }
        for (topic, traffic) in &topics {
            out.labelled(&name, &[("topic", topic)], part(traffic));
        }
    }
}

fn logs(out: &mut Lines, vitals: &Vitals) {
    struct Gauge {
        name: &'static str,
        help: &'static str,
        part: fn(&PartitionVitals) -> i64,
    }
    let of_replicas = [
        Gauge {
            name: "kafka_log_log_logstartoffset",
            help: "First offset of the log",
            part: |it| it.log_start_offset.0,
        },
        Gauge { name: "kafka_log_log_logendoffset", help: "The end of the log", part: |it| it.log_end_offset.0 },
        Gauge {
            name: "kafka_log_log_size",
            help: "Bytes of the log",
            part: |it| i64::try_from(it.size).unwrap_or(i64::MAX),
        },
        Gauge { name: "kafka_log_log_numlogsegments", help: "Segments of the log", part: |it| it.segments as i64 },
        Gauge {
            name: "wavetank_log_corrupt_segments",
            help: "Segments with corrupt or missing records that are not repaired yet",
            part: |it| it.corrupt_segments as i64,
        },
        Gauge {
            name: "kafka_cluster_partition_highwatermark",
            help: "The high watermark",
            part: |it| it.high_watermark.0,
        },
    ];
    let of_leaders = [
        Gauge {
            name: "kafka_cluster_partition_replicascount",
            help: "Replicas that are assigned",
            part: |it| it.replicas as i64,
        },
        Gauge {
            name: "kafka_cluster_partition_insyncreplicascount",
            help: "Replicas in sync",
            part: |it| it.isr as i64,
        },
        Gauge {
            name: "kafka_cluster_partition_underreplicated",
            help: "1 if the partition is under-replicated",
            part: |it| i64::from(it.isr < it.replicas),
        },
        Gauge {
            name: "kafka_cluster_partition_underminisr",
            help: "1 if the ISR is below min.insync.replicas",
            part: |it| i64::from(it.isr < it.min_isr),
        },
        Gauge {
            name: "kafka_cluster_partition_atminisr",
            help: "1 if the ISR is exactly min.insync.replicas",
            part: |it| i64::from(it.isr == it.min_isr),
        },
    ];
    for (gauges, only_leaders) in [(&of_replicas[..], false), (&of_leaders[..], true)] {
        for Gauge { name, help, part } in gauges {
            out.head(name, "gauge", help);
            for partition in partitions(vitals).filter(|partition| partition.leads || !only_leaders) {
                let index = partition.name.partition.to_string();
                out.labelled(name, &[("topic", &partition.name.topic), ("partition", &index)], part(partition));
            }
        }
    }
}
