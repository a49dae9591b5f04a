//! A broker program that this computer can run in the simulation.

use std::path::Path;

use scenario::Scenario;
use tracer::Tracer;

use crate::broker_file::{APACHE_KAFKA, BrokerFile};
use crate::error::TracedError;
use crate::kafka::Installation;

#[derive(Clone, Debug)]
pub struct Broker {
    pub(crate) file: BrokerFile,
    /// Only for the built-in broker file.
    pub(crate) kafka: Option<Installation>,
    pub(crate) archive: Option<Archive>,
}

/// Java's archive of Kafka's classes, which saves a third of each start.
#[derive(Clone, Debug)]
pub(crate) struct Archive {
    pub folder: std::path::PathBuf,
    /// Whether a node that stops writes the archive, instead of reading it when it starts.
    pub is_written: bool,
}

impl Broker {
    /// Reads a broker file, and checks that everything it needs is installed.
    pub fn find(name: &str) -> Result<Self, TracedError> {
        let file = BrokerFile::read(Path::new(name))?;
        let kafka = if name == APACHE_KAFKA { Some(Installation::find()?) } else { None };
        Tracer::probe().map_err(TracedError::NoTracer)?;
        Ok(Self { file, kafka, archive: None })
    }

    /// Its name, with its version if that is known.
    pub fn name(&self) -> String {
        match &self.kafka {
            Some(kafka) => format!("{} {}", self.file.name, kafka.version),
            None => self.file.name.clone(),
        }
    }

    pub fn kafka_version(&self) -> Option<String> {
        Some(self.kafka.as_ref()?.version.clone())
    }

    pub fn java_version(&self) -> Option<String> {
        Some(self.kafka.as_ref()?.java_version.clone())
    }

    /// See [`BrokerFile::remove_unused_properties`].
    pub fn remove_unused_properties(&self, plan: &mut Scenario) -> Option<&'static str> {
        self.file.remove_unused_properties(plan)
    }
}
