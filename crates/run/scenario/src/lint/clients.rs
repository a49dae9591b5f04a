//! Settings of a load's clients that cannot work, or do not do what they seem to.

use client::{ClientConfig, GroupProtocol};
use protocol::batch::Codec;
use world::Quantiles;

use super::context::Lint;
use crate::derived::index::Index;
use crate::derived::timers::client_of;
use crate::model::content::Values;
use crate::model::handling::{CommitAt, SlowRecord};
use crate::model::{Load, Work};
use crate::syntax::diagnostic::code;
use crate::syntax::units::{show_duration, show_size};

/// What a record keeps at least when it is compressed: its number, its offset and its lengths.
const COMPRESSED_MIN: u64 = 16;

/// The bytes of a batch around one record.
const RECORD_FRAME: u64 = 100;

impl Lint<'_> {
    pub(super) fn clients(&mut self, load: &Load, index: &Index<'_>) {
        let Load { name, options, .. } = load;
        let client = client_of(self.scenario, load);
        let is_classic = load.group().is_some_and(|group| group.protocol == GroupProtocol::Classic);
        if is_classic && client.heartbeat_interval >= client.session_timeout {
            let [beat, session] = [client.heartbeat_interval, client.session_timeout].map(|time| time.as_millis());
            self.problems
                .error(
                    code::CANNOT_WORK,
                    name.span.clone(),
                    format!("the sessions of the consumers in `{}` would expire between heartbeats", name.value),
                )
                .label(format!("`heartbeat.interval.ms` is {beat}, and must be below `session.timeout.ms`, {session}"));
        }
        if let Some(topic) = load.dead_letter_topic().filter(|topic| load.consumes(&topic.value)) {
            self.problems
                .error(code::NOT_TOGETHER, topic.span.clone(), "this load would consume its own dead letter topic")
                .label("use a different topic");
        }
        self.large_records(load, &client);
        self.check_poison(load);
        self.check_queue(load, index);
        let mut warn = |title: String, label: &str| {
            self.problems.warning(code::IN_VAIN, name.span.clone(), title).label(label);
        };
        if let Work::Produce(produce) = &load.work
            && self.scenario.cluster.conduct().is_kafka()
            && produce.batch > client.buffer_memory as u64
        {
            let title = format!("Java's producer could not send the records of `{}`", name.value);
            warn(title, "it reserves a whole `batch` for each batch, which exceeds `buffer.memory`; raise that");
        }
        if options.shape.handling.commit == Some(CommitAt::BeforeWork) && !self.scenario.faults.is_empty() {
            let title = format!(
                "if a consumer of `{}` crashes, the records from its last poll are never processed",
                name.value
            );
            warn(title, "it commits before processing, so a crash fails the `at-least-once` check");
        }
        let Work::Produce(produce) = &load.work else { return };
        match options.shape.content {
            Values::Random if options.compression != Codec::None && self.scenario.schema > 1 => {
                let title = format!("the values of `{}` are random, so compression saves nothing", name.value);
                warn(title, "set `compressible = \"4x\"`, a `template` or `lines`");
            }
            Values::Compressible(ratio) if produce.pace.record * 100 / ratio < COMPRESSED_MIN => {
                let title = format!(
                    "records of {} are too small to reach this compression ratio",
                    show_size(produce.pace.record)
                );
                warn(title, "each record needs about 16 bytes after compression");
            }
            _ => {}
        }
    }

    fn check_poison(&mut self, load: &Load) {
        let Load { name, options, .. } = load;
        let end = self.starts.last().copied().unwrap_or_default();
        match options.shape.handling.poison.as_ref().map(|poison| poison.which) {
            Some(SlowRecord::At(at)) if at >= end => {
                self.problems
                    .warning(
                        code::IN_VAIN,
                        name.span.clone(),
                        format!("`{}` never receives its poison record", name.value),
                    )
                    .label(format!("`poison.at` is after the last phase, which ends at {}", show_duration(end)));
            }
            Some(SlowRecord::Every(_)) if self.scenario.scale.records > 1 => {
                self.problems
                    .error(code::NOT_TOGETHER, name.span.clone(), "`poison.every` cannot be used in a scaled scenario")
                    .label("one simulated record represents many real records; use `at`, or `scale.records = 1`");
            }
            _ => {}
        }
    }

    /// A producer refuses a record above its own limits, which a record of more than 1 MiB is by default.
    fn large_records(&mut self, load: &Load, client: &ClientConfig) {
        let median = load.options.shape.sizes.as_ref().map_or(0, Quantiles::median);
        let largest = median.max(load.largest_fixed_record());
        for (property, limit) in
            [("max.request.size", client.max_request_size), ("buffer.memory", client.buffer_memory)]
        {
            if largest > 1 << 20 && largest + RECORD_FRAME > limit as u64 {
                let title = format!("`{}` cannot send a record of {}", load.name.value, show_size(largest));
                let wanted = (largest + RECORD_FRAME).next_multiple_of(1 << 20);
                self.problems
                    .error(code::CANNOT_WORK, load.name.span.clone(), title)
                    .label(format!("`{property}` is {limit}; raise it: `config = {{ \"{property}\" = {wanted} }}`"));
            }
        }
    }
}
