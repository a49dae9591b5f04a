//! The log cleaner's threads, which are tasks here. Each repeatedly picks the dirtiest log and compacts it.

use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use collections::SortedSet;
use config::Config;
use futures_util::future::select;
use instrument::inject;
use metadata::Image;
use protocol::{Monotonic, TopicPartition};
use rand::Rng;
use runtime::{Env, Fact, lock};
use storage::{Cleaning, CleaningHow, CleaningStep, CleaningSummary, DiskError};
use tokio::sync::{Notify, oneshot};

use super::request::{Candidate, CleaningEnd, CleaningJob, CleaningRequest};
use super::settings::Settings;
use super::state::CleaningState;
use crate::shard::conditions::is_stepped;
use crate::shard::message::{ShardMessage, ShardSender, owner};
use crate::shard::repair::request::RepairRequest;
use crate::shard::vitals::CleanerVitals;

/// Whether a retry may succeed. A segment can be missing if its deletion was still waiting for a flush when the
/// cleaning was planned.
fn is_transient(error: &DiskError) -> bool {
    let mut is_gone = error.source.kind() == std::io::ErrorKind::NotFound;
    inject!(deleted_segment_ends_cleaning, is_gone = false);
    error.is_full() || is_gone
}

/// The log cleaner of a broker. Its threads start when the first compacted log appears.
pub struct Cleaner {
    env: Env,
    config: Arc<Config>,
    shards: Vec<ShardSender>,
    /// Wakes the threads from their backoff or throttling when the settings change.
    settings_changed: Notify,
    shared: Mutex<Shared>,
}

#[derive(Default)]
struct Shared {
    settings: Settings,
    /// The indexes of the running threads.
    threads: SortedSet<u64>,
    /// Until when the threads must pause to stay within `log.cleaner.io.max.bytes.per.second` together.
    throttled_until: Monotonic,
    /// The logs that are being cleaned. They are identified by name, because two cleanings must not write to the same
    /// directory.
    busy: Vec<TopicPartition>,
    vitals: CleanerVitals,
}

impl Cleaner {
    pub fn new(env: Env, config: Arc<Config>, shards: Vec<ShardSender>) -> Self {
        Self { env, config, shards, settings_changed: Notify::new(), shared: Mutex::default() }
    }

    pub fn vitals(&self) -> CleanerVitals {
        lock(&self.shared).vitals
    }

    /// Counts a log as uncleanable if its last cleaning has failed.
    pub(crate) fn count_failure(&self, log: &CleaningState) {
        if log.has_failed {
            lock(&self.shared).vitals.uncleanable += 1;
        }
    }

    /// Lets a log be cleaned again after its repair.
    pub(crate) fn forget_failure(&self, log: &mut CleaningState) {
        if std::mem::take(&mut log.has_failed) {
            lock(&self.shared).vitals.uncleanable -= 1;
        }
    }

    /// Applies the settings in a metadata image and starts any missing threads, unless `log.cleaner.enable` is false.
    pub fn configure(self: &Arc<Self>, image: &Image) {
        let settings = Settings::new(image, &self.config);
        let mut shared = lock(&self.shared);
        if !self.config.log_cleaner_enable || shared.settings == settings {
            return;
        }

        shared.settings = settings;
        shared.throttled_until = Monotonic(0);
        let missing: Vec<_> = (0..settings.threads).filter(|thread| shared.threads.insert(*thread)).collect();
        drop(shared);

        self.settings_changed.notify_waiters();
        for thread in missing {
            let cleaner = Arc::clone(self);
            let mut hash_key = [0; 16];
            self.env.rng(&format!("cleaner-{thread}")).fill_bytes(&mut hash_key);
            self.env.spawn_detached("cleaner", async move { cleaner.run(thread, hash_key).await });
        }
    }

    /// The loop of one thread. `hash_key` keys the hash function of the offset map.
    async fn run(&self, thread: u64, hash_key: [u8; 16]) {
        while self.should_continue(thread)
            && let Some(candidates) = self.collect_candidates().await
        {
            let skips_backoff = match self.claim_dirtiest(&candidates) {
                Some(chosen) => {
                    let skips_backoff = self.clean(chosen, hash_key).await;
                    lock(&self.shared).busy.retain(|busy| *busy != chosen.name);
                    skips_backoff
                }
                None => false,
            };

            if !skips_backoff {
                let settings_changed = self.settings_changed.notified();
                let backoff = lock(&self.shared).settings.backoff;
                select(pin!(settings_changed), pin!(self.env.sleep(backoff))).await;
            }
        }
    }

    /// Whether a thread should continue. One whose index is beyond `log.cleaner.threads` is unregistered.
    fn should_continue(&self, thread: u64) -> bool {
        let mut shared = lock(&self.shared);
        let is_wanted = thread < shared.settings.threads;
        if !is_wanted {
            shared.threads.remove(&thread);
        }
        is_wanted
    }

    /// Pauses for as long as the I/O limit requires after `bytes` were read or written.
    async fn throttle(&self, bytes: u64) {
        let settings_changed = self.settings_changed.notified();
        let now = self.env.mono();
        let until = {
            let mut shared = lock(&self.shared);
            let cost = Duration::try_from_secs_f64(bytes as f64 / shared.settings.bytes_per_second);
            shared.throttled_until = shared.throttled_until.max(now) + cost.unwrap_or(Duration::MAX);
            shared.throttled_until
        };
        if until > now {
            select(pin!(settings_changed), pin!(self.env.sleep_until(until))).await;
        }
    }

    /// Asks every shard for its cleanable logs. Returns `None` if the broker is stopping.
    async fn collect_candidates(&self) -> Option<Vec<Candidate>> {
        let mut all = Vec::new();
        for shard in &self.shards {
            let (reply, response) = oneshot::channel();
            shard.post(ShardMessage::Cleaning(CleaningRequest::Survey(reply)));
            all.extend(response.await.ok()?);
        }
        Some(all)
    }

    /// Picks the dirtiest log that is due and not being cleaned, and marks it as busy.
    fn claim_dirtiest<'a>(&self, candidates: &'a [Candidate]) -> Option<&'a Candidate> {
        let dirtiest = |logs: &mut dyn Iterator<Item = &'a Candidate>| {
            logs.max_by(|one, other| one.dirty.ratio().total_cmp(&other.dirty.ratio()))
        };
        let shared = &mut lock(&self.shared);
        shared.vitals.last_run = self.env.mono();
        shared.vitals.max_dirty_ratio = dirtiest(&mut candidates.iter()).map_or(0.0, |it| it.dirty.ratio());

        let chosen = dirtiest(&mut candidates.iter().filter(|it| it.is_due && !shared.busy.contains(&it.name)))?;
        shared.busy.push(chosen.name.clone());
        Some(chosen)
    }

    /// Cleans one log. Returns whether the thread may continue without a backoff, which is the case if the log was
    /// cleaned, or was truncated or removed meanwhile.
    async fn clean(&self, chosen: &Candidate, hash_key: [u8; 16]) -> bool {
        let (reply, response) = oneshot::channel();
        self.submit(CleaningRequest::Begin(chosen.log, reply), &chosen.name);
        let Ok(job) = response.await else { return false };

        let started_at = self.env.mono();
        let alive = Arc::clone(&job.alive);
        let span = tracing::trace_span!("cleaner", partition = %chosen.name);
        let result = tracing::Instrument::instrument(self.rewrite_segments(chosen, *job, hash_key), span).await;
        let elapsed = self.env.mono().since(started_at);

        let end = match &result {
            Ok(Some(summary)) => {
                self.report_cleaning(&chosen.name, summary, elapsed);
                CleaningEnd::Clean(summary.to)
            }
            Ok(None) => CleaningEnd::Interrupted,
            // Only this function still holds `alive`, so the log was truncated or removed during the read.
            Err(_) if Arc::strong_count(&alive) == 1 => CleaningEnd::Interrupted,
            Err(error) if is_transient(error) => {
                tracing::warn!(partition = %chosen.name, %error, "log not cleaned; it will be tried again");
                CleaningEnd::Interrupted
            }
            Err(error) => {
                tracing::error!(partition = %chosen.name, %error, "log not cleaned, and not tried again before a repair or the next start");
                self.shard_of(&chosen.name)
                    .post(ShardMessage::Repair(chosen.log, RepairRequest::ReadFailed(error.clone())));
                let partition = chosen.name.clone();
                self.env.report(Fact::CleanerGaveUp { partition, after: elapsed, error: error.to_string() });
                CleaningEnd::Failed
            }
        };

        let was_aborted = Arc::strong_count(&alive) == 1;
        self.submit(CleaningRequest::End(chosen.log, end), &chosen.name);
        if was_aborted && !matches!(end, CleaningEnd::Clean(_)) {
            instrument::sometimes!("cleaner_skipped_backoff");
        }
        was_aborted || matches!(end, CleaningEnd::Clean(_))
    }

    /// Rewrites the planned segments and has the shard swap them in. Returns `None` if the log was truncated or removed
    /// meanwhile.
    async fn rewrite_segments(
        &self,
        chosen: &Candidate,
        job: CleaningJob,
        hash_key: [u8; 16],
    ) -> Result<Option<CleaningSummary>, DiskError> {
        let CleaningJob { plan, disk, mut delete_retention_ms, alive } = job;
        let Settings { slice_bytes, memory_bytes, load, .. } = lock(&self.shared).settings;
        let now = self.env.now();
        inject!(tombstones_early_after_clock_step if is_stepped(now), delete_retention_ms = 0);
        let how = CleaningHow { now: now.wall, delete_retention_ms, slice_bytes, memory_bytes, load, secret: hash_key };
        let mut cleaning = Cleaning::new(disk.clone(), plan, how);

        // `alive` has three holders: the caller, this function, and the partition until it aborts the cleaning.
        while Arc::strong_count(&alive) > 2 {
            let working = self.env.in_background(async move { (cleaning.step().await, cleaning) });
            let step;
            (step, cleaning) = working.await;
            match step {
                Ok(CleaningStep::Worked(bytes)) => self.throttle(bytes).await,
                Ok(CleaningStep::Done(summary)) => return Ok(Some(summary)),
                Ok(CleaningStep::Segment(segment)) => {
                    let files = segment.files();
                    let (reply, response) = oneshot::channel();
                    self.submit(CleaningRequest::Replace(chosen.log, segment, reply), &chosen.name);
                    if !response.await.unwrap_or(false) {
                        for file in files {
                            // Any file that remains is removed at the next startup.
                            let _ = disk.remove(&file).await;
                        }
                        return Ok(None);
                    }
                }
                Err(error) => {
                    cleaning.abandon().await;
                    return Err(error);
                }
            }
        }

        cleaning.abandon().await;
        Ok(None)
    }

    fn submit(&self, request: CleaningRequest, name: &TopicPartition) {
        self.shard_of(name).post(ShardMessage::Cleaning(request));
    }

    fn shard_of(&self, name: &TopicPartition) -> &ShardSender {
        &self.shards[owner(&name.topic, name.partition, self.shards.len())]
    }

    fn report_cleaning(&self, partition: &TopicPartition, summary: &CleaningSummary, elapsed: Duration) {
        let CleaningSummary { from, to, bytes_read, bytes_written, filtered, utilization } = *summary;
        let kept = filtered.kept;
        let records = filtered.records;
        let seconds = elapsed.as_secs_f64();
        tracing::info!(%partition, %from, %to, bytes_read, bytes_written, seconds, "log cleaned: {kept} of {records} records retained");
        if filtered.unkeyed > 0 {
            tracing::warn!(%partition, "{} records without a key removed", filtered.unkeyed);
        }

        let vitals = &mut lock(&self.shared).vitals;
        vitals.cleanings += 1;
        vitals.last_took = elapsed;
        vitals.last_utilization = utilization;
        vitals.last_recopied = bytes_written as f64 / bytes_read.max(1) as f64;
    }
}
