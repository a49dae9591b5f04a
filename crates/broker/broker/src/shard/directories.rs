//! The log directories that all shards of a broker share, and which of them have failed (KIP-112).

use std::sync::{Arc, Mutex};
use std::time::Duration;

use config::Config;
use config::directories::{CORDONED, MOVE_RATE, is_cordoned};
use config::values::BrokerValues;
use instrument::inject;
use metadata::Image;
use protocol::{Monotonic, TopicIdPartition, Uuid};
use runtime::{Disk, Env, Fact, FatalError, lock};
use storage::{LogDir, MovableDisk, Startup};
use tokio::sync::{Semaphore, oneshot};

use super::message::{ShardMessage, ShardSender};
use crate::controller_link;
use crate::quorum::METADATA_TOPIC;

/// Called with the reason when this broker cannot continue.
pub type FatalCallback = Arc<dyn Fn(FatalError) + Send + Sync>;

/// A log directory, and what it contained at the start of the process.
#[derive(Clone, Debug)]
pub struct Storage {
    pub dir: LogDir,
    pub startup: Arc<Startup>,
}

/// An entry of `log.dirs` that the process has opened.
#[derive(Clone)]
pub struct Directory {
    /// The path as it is written in the configuration.
    pub name: String,
    pub id: Uuid,
    pub storage: Storage,
}

impl Directory {
    /// Whether the directory had no id before this start.
    pub(crate) fn has_new_id(&self) -> bool {
        self.storage.startup.properties.as_ref().is_none_or(|found| found.directory_id.is_none())
    }

    /// Whether the directory contained the log of any topic partition at startup.
    pub(crate) fn had_logs(&self) -> bool {
        self.storage.startup.partitions.iter().any(|log| log.partition.topic != METADATA_TOPIC)
    }

    /// Whether the directory is unused and has no metadata log either. A metadata log does not count if an earlier
    /// start created it after finding the directory empty.
    pub fn is_empty(&self) -> bool {
        let has_metadata_log = self.storage.startup.partitions.iter().any(|log| log.topic_id.is_some());
        self.is_unused() && (!has_metadata_log || self.storage.dir.was_found_empty())
    }

    /// Whether no broker has used the directory yet. It may then be the empty mount point of a disk that is not
    /// mounted.
    pub fn is_unused(&self) -> bool {
        !self.storage.dir.had_checkpoint() && !self.had_logs()
    }
}

/// The log directory of a replica, and the disk through which its log is accessed.
#[derive(Clone)]
pub struct Place {
    /// An index of [`Directories::all`].
    pub directory: usize,
    /// Redirects `disk` when the log moves. `None` if the broker has no other directory.
    pub movable: Option<MovableDisk>,
    /// The disk for all operations on the files of its log.
    pub disk: Disk,
}

pub struct Directories {
    pub all: Vec<Directory>,
    /// Whether `log.dirs` has several entries.
    pub are_several: bool,
    /// How many entries of `log.dirs` could not be opened.
    pub unopened: usize,
    /// Limits how many logs are copied between directories at a time.
    pub copy_permits: Semaphore,
    /// The index of the directory that also contains the metadata log.
    metadata_directory: Option<usize>,
    failure_timeout: Duration,
    env: Env,
    link: Option<controller_link::Handle>,
    shards: Arc<[ShardSender]>,
    pub fatal: FatalCallback,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// In the order of [`Directories::all`].
    usages: Vec<Usage>,
    /// The offset of the image whose settings are in force.
    configured_at: i64,
    /// The limit for all moves between directories together, in bytes per second.
    move_rate: Option<u64>,
    /// The time until which moves must pause to stay within that limit.
    throttled_until: Monotonic,
}

#[derive(Clone, Copy, Default)]
struct Usage {
    is_offline: bool,
    is_cordoned: bool,
    replicas: usize,
}

impl Directories {
    pub fn new(
        env: &Env,
        config: &Config,
        all: Vec<Directory>,
        link: Option<controller_link::Handle>,
        shards: Arc<[ShardSender]>,
        fatal: FatalCallback,
    ) -> Self {
        let layout = config.layout();

        Self {
            are_several: layout.for_replicas.len() > 1,
            unopened: layout.for_replicas.len().saturating_sub(all.len()),
            copy_permits: Semaphore::new(all.len()),
            metadata_directory: all.iter().position(|directory| directory.name == layout.for_metadata),
            failure_timeout: layout.failure_timeout,
            env: env.clone(),
            link,
            shards,
            fatal,
            state: Mutex::new(State { usages: vec![Usage::default(); all.len()], ..State::default() }),
            all,
        }
    }

    pub fn dir(&self, index: usize) -> &LogDir {
        &self.all[index].storage.dir
    }

    pub fn is_offline(&self, index: usize) -> bool {
        lock(&self.state).usages[index].is_offline
    }

    pub(crate) fn offline_count(&self) -> usize {
        self.unopened + lock(&self.state).usages.iter().filter(|it| it.is_offline).count()
    }

    pub fn is_cordoned(&self, index: usize) -> bool {
        lock(&self.state).usages[index].is_cordoned
    }

    pub(crate) fn with_id(&self, id: Uuid) -> Option<usize> {
        self.all.iter().position(|directory| directory.id == id)
    }

    /// The index of this entry of `log.dirs`; `None` if it is offline.
    pub fn online(&self, name: &str) -> Option<usize> {
        self.all.iter().position(|directory| directory.name == name).filter(|index| !self.is_offline(*index))
    }

    /// Chooses the directory for a new replica, and counts the replica there. It prefers `wanted`, then the directory
    /// with the fewest replicas. A cordoned directory is chosen only if there is no other.
    pub(crate) fn place_new(&self, wanted: Option<usize>) -> usize {
        let usages = &mut lock(&self.state).usages;
        let online = (0..usages.len()).filter(|index| !usages[*index].is_offline);
        let best =
            online.min_by_key(|index| (usages[*index].is_cordoned, Some(*index) != wanted, usages[*index].replicas));
        let best = best.expect("the last directory is never taken offline");
        usages[best].replicas += 1;
        best
    }

    /// Updates the replica counts when a replica leaves one directory, enters another, or both.
    pub(crate) fn update_replica_counts(&self, from: Option<usize>, to: Option<usize>) {
        let usages = &mut lock(&self.state).usages;
        if let Some(from) = from {
            usages[from].replicas -= 1;
        }
        if let Some(to) = to {
            usages[to].replicas += 1;
        }
    }

    /// Creates the [`Place`] for a log that is opened in this directory.
    pub(crate) fn place_in(&self, directory: usize) -> Place {
        let disk = self.dir(directory).disk().clone();
        if self.all.len() == 1 {
            return Place { directory, movable: None, disk };
        }
        let movable = MovableDisk::new(disk);
        Place { directory, disk: Disk(Arc::new(movable.clone())), movable: Some(movable) }
    }

    /// Applies the move throttle and the cordoned directories of an image, unless another shard has applied a newer
    /// one.
    pub fn configure(&self, image: &Image, config: &Config) {
        let values = BrokerValues::new(image, config);
        let mut state = lock(&self.state);
        if image.offset().0 < state.configured_at {
            return;
        }
        state.configured_at = image.offset().0;

        let rate = [values.own, values.cluster].into_iter().flatten().find_map(|configs| configs.get(MOVE_RATE));
        let rate = rate.and_then(|rate| rate.trim().parse().ok());
        if std::mem::replace(&mut state.move_rate, rate) != rate {
            state.throttled_until = Monotonic::default();
        }

        let had_cordoned = state.usages.iter().any(|it| it.is_cordoned);
        let mut cordoned = Vec::new();
        for (directory, used) in self.all.iter().zip(&mut state.usages) {
            used.is_cordoned = is_cordoned(values.value(CORDONED).unwrap_or_default(), &directory.name);
            if used.is_cordoned {
                cordoned.push(directory.id);
            }
        }
        if let Some(link) = &self.link
            && (self.are_several || had_cordoned || !cordoned.is_empty())
        {
            link.cordon(cordoned);
        }
    }

    pub(crate) fn move_rate(&self) -> Option<u64> {
        lock(&self.state).move_rate
    }

    /// Counts copied bytes against the move throttle. Returns the time at which the move may continue.
    pub(crate) fn charge_move(&self, now: Monotonic, bytes: u64) -> Monotonic {
        let mut state = lock(&self.state);
        let Some(rate) = state.move_rate else { return now };
        // Pause for at most a second, because the chunk may have been sized for a higher rate.
        let cost = Duration::from_secs_f64((bytes as f64 / rate.max(1) as f64).min(1.0));
        state.throttled_until = state.throttled_until.max(now) + cost;
        state.throttled_until
    }

    /// Whether there is a controller, and `metadata.version` lets it store the directories of replicas (KIP-858).
    pub(crate) fn can_assign(&self, image: &Image) -> bool {
        self.link.is_some() && image.version().has_directories()
    }

    /// Tells the controller the directory of a replica.
    pub fn assign(&self, partition: TopicIdPartition, directory: Uuid) {
        if let Some(link) = &self.link {
            link.assign_directory(partition, directory);
        }
    }

    /// Takes a directory offline, or stops the broker if it cannot run without that directory.
    pub fn fail(&self, index: usize, why: FatalError) {
        if !self.take_offline(index, &why) {
            (self.fatal)(why);
        }
    }

    /// Takes a directory offline until the next start. Returns `false` if the broker cannot run without it, because it
    /// contains the metadata log or is the last online directory.
    pub(crate) fn take_offline(&self, index: usize, why: &FatalError) -> bool {
        let mut state = lock(&self.state);
        if state.usages[index].is_offline {
            return true;
        }
        if self.metadata_directory == Some(index) || state.usages.iter().filter(|it| !it.is_offline).count() == 1 {
            return false;
        }
        state.usages[index].is_offline = true;
        drop(state);

        let Directory { name, id, .. } = &self.all[index];
        announce_offline(&self.env, name, why.message());
        for shard in self.shards.iter() {
            shard.post(ShardMessage::DirectoryFailed(index));
        }

        // Only the controller can move leadership away from the failed replicas. If it cannot be told in time, the
        // broker stops.
        let Some(link) = &self.link else { return true };
        let (reported, is_reported) = oneshot::channel();
        link.directory_failed(*id, reported);
        let env = self.env.clone();
        let fatal = Arc::clone(&self.fatal);
        let timeout = self.failure_timeout;
        let prefix = format!("no controller has learnt within log.dir.failure.timeout.ms that {name} has failed: ");
        let why = why.clone().with_prefix(&prefix);
        self.env.spawn_detached("directory-failure", async move {
            if env.timeout(timeout, is_reported).await.is_err() {
                inject!(unreported_failure_ignored, return);
                fatal(why);
            }
        });
        true
    }
}

/// Logs and reports that the broker continues without a directory.
pub(crate) fn announce_offline(env: &Env, directory: &str, why: &str) {
    instrument::sometimes!("directory_offline");
    tracing::error!(directory, "log directory offline until the next start, the others are served: {why}");
    env.report(Fact::DirectoryOffline { directory: directory.to_owned(), why: why.to_owned() });
}
