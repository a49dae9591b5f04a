//! The options that say which cluster a scenario runs on. Each stands for a `--set`, so a run's command and token
//! repeat them in that form.

use std::path::{Path, PathBuf};

use clap::Args;
use scenario::traced::APACHE_KAFKA;
use scenario::{CURRENT_FOLDER, quoted};

#[derive(Args, Clone, Debug, Default)]
pub struct ClusterOptions {
    /// Simulate the cluster of a server.properties, Compose or Strimzi file
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// The number of brokers
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=99))]
    pub brokers: Option<u32>,
    /// The hardware: a file, or a name from `simctl list --profiles`
    #[arg(long, value_name = "NAME")]
    pub profile: Option<String>,
    /// The Kafka driver file for an OpenMessaging workload
    #[arg(long, value_name = "FILE")]
    pub driver: Option<PathBuf>,
    /// Run another broker: apache-kafka, a Kafka folder or a broker file
    #[arg(long, value_name = "FILE")]
    pub broker: Option<PathBuf>,
    /// The broker to which a roll with to = "next" moves the nodes
    #[arg(long, value_name = "FILE")]
    pub next_broker: Option<PathBuf>,
    /// Skip the faults that the broker or the target does not support
    #[arg(long)]
    pub skip_faults: bool,
}

impl ClusterOptions {
    /// The `--set` options that these options stand for.
    pub fn sets(&self) -> Vec<String> {
        let config =
            self.config.as_deref().map(|path| format!("cluster.properties={}", quoted(&from_current_folder(path))));
        let brokers = self.brokers.map(|brokers| format!("cluster.brokers={brokers}"));
        let profile = self.profile.as_deref().map(|name| {
            // The names of instances have dots too. An unknown size should get a suggestion, not "no such file".
            let is_instance = name.ends_with("large") || scenario::profile_names().any(|known| known == name);
            let is_path = name.contains('/') || name.contains('.') && !is_instance;
            let is_file = !name.starts_with("file:") && (is_path || Path::new(name).is_file());
            let value =
                if is_file { format!("file:{}", from_current_folder(Path::new(name))) } else { name.to_owned() };
            format!("hardware.profile={}", quoted(&value))
        });
        let driver = self.driver.as_deref().map(|path| format!("driver={}", from_current_folder(path)));
        let broker = self.broker.as_deref().map(|path| format!("cluster.broker={}", broker_value(path)));
        let next = self.next_broker.as_deref().map(|path| format!("cluster.next_broker={}", broker_value(path)));
        let skip_faults = self.skip_faults.then(|| "cluster.skip_faults=true".to_owned());
        [config, brokers, profile, driver, broker, next, skip_faults].into_iter().flatten().collect()
    }
}

fn broker_value(path: &Path) -> String {
    quoted(&if path == Path::new(APACHE_KAFKA) { APACHE_KAFKA.to_owned() } else { from_current_folder(path) })
}

/// Spells a path from the command line for a scenario, which would look for it in its own folder first. A relative path
/// stays relative, so that the commands in a report work in another checkout.
fn from_current_folder(path: &Path) -> String {
    let prefix = if path.is_relative() { CURRENT_FOLDER } else { "" };
    format!("{prefix}{}", path.display())
}
