//! What a run leaves beside its result, so that it can be explained: events, messages and the clients' history.

use std::collections::BTreeMap;
use std::sync::Arc;

use cluster_checks::event::Stamped;
use history::History;
use history::hosts::partition_of_file;
use protocol::TopicPartition;
use runtime::Observation;
use traced_nodes::{Level, LogEntry};
use transcript::{LogLine, Moment, Recorder};
use world::causes::Causes;
use world::{SentFrame, World};

/// How much of its traffic a run keeps: the last `most` events and the last `most` messages up to `until_ns`. The
/// default keeps none.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Detail {
    pub most: usize,
    pub until_ns: u64,
}

/// What happened in a run. All lists are in order of time.
#[derive(Clone, Debug, Default)]
pub struct Evidence {
    /// The rare events of the whole run ([`cluster_checks::event::is_milestone`]).
    pub milestones: Vec<Stamped>,
    /// The other events, as far as [`Detail`] asked for them.
    pub traffic: Vec<Stamped>,
    /// Requests and responses, as far as [`Detail`] asked for them.
    pub messages: Vec<SentFrame>,
    /// The name and the node id of each host, by the number that it has in `messages`.
    pub hosts: BTreeMap<u32, (Arc<str>, protocol::NodeId)>,
    pub history: History,
}

/// What is needed beside the [`Evidence`] to say what a metric waited for.
#[derive(Clone, Debug, Default)]
pub struct WaitEvidence {
    /// What set each event of the world going, as far as the run was asked to keep that.
    pub causes: Causes,
    /// Each time in the whole run that the quorum fenced or unfenced a broker.
    pub fencings: Vec<Stamped>,
    /// When the run ended the consumers' work on records. A read from then on is not one that they have reached.
    pub work_stopped_ns: Option<u64>,
}

/// Gives the log lines of a world to a recorder until the result is dropped.
pub(super) fn transcribe_logs(world: &World, recorder: &Recorder) -> impl Drop {
    world.keep_backtraces();
    let world = world.clone();
    recorder.listen(move || Some((world.now().0, world.name(world.running_host()?))))
}

/// Gives an event to a recorder. Only a compaction and a panic make it read the world.
pub(super) fn transcribe(world: &World, recorder: &Recorder, at: Moment, host: Arc<str>, what: &Observation) {
    let read_files = |partition: &TopicPartition| {
        let is_own = |path: &str| partition_of_file(path).as_ref() == Some(partition);
        let read_devices = |id| world.devices(id).into_iter().flat_map(move |it| world.files_where(id, &it, is_own));
        world.host(&host).into_iter().flat_map(read_devices).collect()
    };
    recorder.event((at, Arc::clone(&host)), what, read_files, || world.take_backtrace());
}

/// Gives a recorder what traced nodes have logged.
pub(super) fn transcribe_node_logs(recorder: &Recorder, entries: &[LogEntry]) {
    for LogEntry { at, host, level, text, .. } in entries {
        recorder.add_log_line(LogLine {
            at: Moment::end_of(at.0),
            host: host.as_str().into(),
            is_warning: *level >= Level::Warning,
            is_error: *level == Level::Error,
            text: text.clone(),
        });
    }
}
