//! A broker program that this computer can run in the simulation.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use scenario::Scenario;
use tracer::Tracer;

use crate::broker_file::BrokerFile;
use crate::error::TracedError;
use crate::kafka::Installation;
use crate::properties;

#[derive(Clone, Debug)]
pub struct Broker {
    pub(crate) file: BrokerFile,
    /// Only for the built-in broker file.
    pub(crate) kafka: Option<Installation>,
    pub(crate) jvm: Option<WarmJvm>,
    /// The broker to which a `roll` can move the nodes.
    pub(crate) next: Option<Box<Broker>>,
}

/// The file of a JVM that has run Kafka before; see [`crate::warm_jvm`].
#[derive(Clone, Debug)]
pub(crate) enum WarmJvm {
    /// The warm-up writes the file. `classes` is the folder of its launcher.
    Unsaved {
        file: Arc<File>,
        classes: PathBuf,
    },
    Saved(Arc<File>),
    /// This release cannot be warmed up, for this reason, so each JVM starts cold.
    Unavailable(String),
}

impl Broker {
    /// Reads the broker files of a scenario, and checks that everything they need is installed. `None` if its nodes
    /// run Wavetank's broker.
    pub fn of(scenario: &Scenario) -> Result<Option<Self>, TracedError> {
        let Some(name) = scenario.traced_broker() else { return Ok(None) };
        let mut broker = Self::find(&name)?;
        if let Some(next) = scenario.next_broker() {
            broker.next = Some(Box::new(Self::find(&next)?));
        }
        Tracer::probe().map_err(TracedError::NoTracer)?;
        Ok(Some(broker))
    }

    fn find(name: &str) -> Result<Self, TracedError> {
        let file = BrokerFile::read(Path::new(name))?;
        let kafka = file.kafka_home.as_deref().map(Installation::find).transpose()?;
        Ok(Self { file, kafka, jvm: None, next: None })
    }

    /// Its name, with its version if that is known, and that of the next broker.
    pub fn name(&self) -> String {
        let mut name = self.file.name.clone();
        if let Some(kafka) = &self.kafka {
            name += &format!(" {}", kafka.version);
        }
        if let Some(next) = &self.next {
            name += &format!(", then {}", next.name());
        }
        name
    }

    /// Its name, and a digest of its commands and of the names and sizes of its jars.
    pub fn identify(&self) -> String {
        let mut parts = Vec::new();
        for Self { file, kafka, .. } in self.with_next() {
            parts.extend([file.start.clone(), file.format.clone().unwrap_or_default()]);
            let jars = kafka.iter().flat_map(|kafka| kafka.libs.read_dir()).flatten().flatten();
            parts.extend(jars.map(|jar| format!("{:?} {:?}", jar.file_name(), jar.metadata().map(|it| it.len()).ok())));
        }
        parts.sort_unstable();
        format!("{} ({:08x})", self.name(), crc32c::crc32c(parts.concat().as_bytes()))
    }

    pub fn kafka_version(&self) -> Option<String> {
        Some(self.kafka.as_ref()?.version.clone())
    }

    pub fn java_version(&self) -> Option<String> {
        Some(self.kafka.as_ref()?.java_version.clone())
    }

    /// This broker, and the one to which a `roll` can move the nodes.
    pub(crate) fn with_next(&self) -> impl Iterator<Item = &Self> {
        std::iter::once(self).chain(self.next.as_deref())
    }

    /// Whether a node runs a release of Kafka from before this one.
    pub fn is_older_than(&self, release: [u32; 2]) -> bool {
        self.with_next().any(|broker| broker.kafka.as_ref().is_some_and(|kafka| !kafka.is_at_least(release)))
    }

    /// Whether the checks can read the nodes' files.
    pub fn has_kafka_logs(&self) -> bool {
        self.with_next().all(|broker| broker.file.has_kafka_logs)
    }

    /// A note for each release whose JVMs start cold.
    pub fn describe_cold_starts(&self) -> impl Iterator<Item = String> {
        self.with_next().filter_map(|broker| match (&broker.kafka, &broker.jvm) {
            (Some(kafka), Some(WarmJvm::Unavailable(why))) => {
                Some(format!("the JVMs of Kafka {} start cold, which is slower, because {why}", kafka.version))
            }
            _ => None,
        })
    }

    /// Adapts the properties of a plan to the broker. Returns a note for each difference.
    pub fn fit_properties(&self, plan: &mut Scenario) -> Vec<String> {
        let mut notes = Vec::from_iter(self.file.remove_unused_properties(plan).map(str::to_owned));
        if self.kafka.is_some() {
            notes.extend(properties::raise_segment_sizes(plan));
            notes.extend(properties::name_ignored(plan));
        }
        notes
    }

    /// The user's properties that this broker or the next one no longer knows.
    pub(crate) fn find_removed_properties<'a>(&self, plan: &'a Scenario) -> Vec<&'a str> {
        let has_kafka_4 = self.with_next().any(|it| it.kafka.as_ref().is_some_and(|kafka| kafka.is_at_least([4, 0])));
        if has_kafka_4 { properties::find_removed(plan) } else { Vec::new() }
    }
}
