//! The options that choose a real cluster.

use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum};
use protocol::Timestamp;
use real_cluster::options::{self, Cluster, Options};
use runtime::Address;
use seed_search::seeds::Shard;

use super::values::{ValueError, size, time};

pub(crate) const HEADING: &str = "Real brokers";

/// The value of `--on`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum On {
    Sim,
    Local,
    Kafka(Vec<Address>),
}

impl On {
    pub fn read(text: &str) -> Result<Self, ValueError> {
        let address = |text: &str| {
            let is_plain = |address: &Address| !address.host.is_empty() && !address.host.contains(['/', '@']);
            Address::parse(text.trim()).filter(|address| address.port > 0 && is_plain(address))
        };
        match (text, text.strip_prefix("kafka:")) {
            ("sim", _) => Ok(Self::Sim),
            ("local", _) => Ok(Self::Local),
            (_, Some(list)) => {
                list.split(',').map(address).collect::<Option<_>>().map(Self::Kafka).ok_or(ValueError::Target)
            }
            _ => Err(ValueError::Target),
        }
    }

    /// The target's name in `result.json`.
    pub const fn word(&self) -> &'static str {
        match self {
            Self::Sim => "sim",
            Self::Local => "local",
            Self::Kafka(_) => "kafka",
        }
    }
}

impl fmt::Display for On {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self::Kafka(list) = self else { return f.write_str(self.word()) };
        write!(f, "kafka:{}", list.iter().map(Address::to_string).collect::<Vec<_>>().join(","))
    }
}

#[derive(Args, Clone, Debug, Default)]
pub struct TargetArguments {
    /// sim, local (real brokers on this machine), or kafka:HOST:PORT
    #[arg(long, value_name = "TARGET", value_parser = On::read, help_heading = HEADING)]
    pub on: Option<On>,
    /// Commands that inject and heal faults for `--on kafka:`
    #[arg(long, value_name = "FILE", requires = "on", help_heading = HEADING)]
    pub hooks: Option<PathBuf>,
    /// From `--broker`, which other commands have too.
    #[arg(skip)]
    pub broker: Option<PathBuf>,
    /// A client.properties with TLS and SASL for `--on kafka:`
    #[arg(long, value_name = "FILE", requires = "on", help_heading = HEADING)]
    pub command_config: Option<PathBuf>,
    /// Topic and group name prefix for `--on kafka:`, like team-a.
    #[arg(long, value_name = "TEXT", value_parser = prefix, requires = "on", help_heading = HEADING)]
    pub prefix: Option<String>,
    /// Limit on the record bytes produced [default: 1GiB on kafka:]
    #[arg(long, value_name = "SIZE", value_parser = size, requires = "on", help_heading = HEADING)]
    pub max_bytes: Option<u64>,
}

impl TargetArguments {
    pub const fn is_real(&self) -> bool {
        matches!(self.on, Some(On::Local | On::Kafka(_)))
    }

    /// The bootstrap servers of `--on kafka:`, an external cluster that `simctl` does not start itself.
    pub fn foreign(&self) -> Option<&[Address]> {
        if let Some(On::Kafka(list)) = &self.on { Some(list) } else { None }
    }

    pub fn cluster(&self) -> Cluster {
        Cluster {
            bootstrap: self.foreign().map(<[Address]>::to_vec),
            hooks: self.hooks.clone(),
            broker: self.broker.clone(),
            command_config: self.command_config.clone(),
            max_bytes: self.max_bytes,
            prefix: self.prefix.clone().unwrap_or_default(),
        }
    }
}

/// Whether the generator makes the loads.
#[derive(ValueEnum, Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Generator {
    #[default]
    Auto,
    On,
    Off,
}

/// What only `simctl run` takes.
#[derive(Args, Clone, Debug, Default)]
pub struct RealArguments {
    #[command(flatten)]
    pub target: TargetArguments,
    /// From `--skip-faults`, which other commands have too.
    #[arg(skip)]
    pub skip_faults: bool,
    /// Print what the run would create, write and do; change nothing
    #[arg(long, requires = "on", help_heading = HEADING)]
    pub dry_run: bool,
    /// Track counts, not each record: auto (high rates), on or off
    #[arg(long, value_name = "WORD", requires = "on", hide_possible_values = true, help_heading = HEADING)]
    pub generator: Option<Generator>,
    /// Run one shard of the workload; see `simctl report merge`
    #[arg(long, value_name = "K/N", value_parser = Shard::read, requires_all = ["run", "start_at"], help_heading = HEADING)]
    pub shard: Option<Shard>,
    /// The run id in the name prefix wavetank-ID- [default: random]
    #[arg(long, value_name = "ID", value_parser = run_id, requires = "on", help_heading = HEADING)]
    pub run: Option<String>,
    /// When the phases begin: 2027-01-05T09:30:00Z, or seconds since 1970
    #[arg(long, value_name = "TIME", value_parser = date, requires = "on", help_heading = HEADING)]
    pub start_at: Option<Timestamp>,
    /// Warm up this much free memory for brokers on this machine
    #[arg(long, value_name = "SIZE", value_parser = size, requires = "on", help_heading = HEADING)]
    pub warm: Option<u64>,
    /// Show live metrics until Ctrl-C, then print the verdict
    #[arg(long, requires = "on", conflicts_with_all = ["shard", "generator"], help_heading = HEADING)]
    pub until_interrupted: bool,
    /// How often to show live metrics and run checks [default: 10s]
    #[arg(long, value_name = "TIME", value_parser = interval, requires = "until_interrupted", help_heading = HEADING)]
    pub every: Option<Duration>,
    /// Serve live Prometheus metrics at this address, under /metrics
    #[arg(long, value_name = "HOST:PORT", value_parser = address, requires = "until_interrupted", help_heading = HEADING)]
    pub metrics: Option<Address>,
}

impl RealArguments {
    pub fn options(&self) -> Options {
        let generator = match self.generator.unwrap_or_default() {
            Generator::Auto => options::Generator::Auto,
            Generator::On => options::Generator::On,
            Generator::Off => options::Generator::Off,
        };
        Options {
            target: self.target.cluster(),
            skip_faults: self.skip_faults,
            generator,
            shard: self.shard.map(|Shard { number, of }| options::Shard { number, of }),
            run: self.run.clone(),
            is_watch: self.until_interrupted,
            ..Options::default()
        }
    }
}

fn prefix(text: &str) -> Result<String, ValueError> {
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "._-".contains(letter);
    if (1..=100).contains(&text.len()) && text.chars().all(is_allowed) {
        Ok(text.to_owned())
    } else {
        Err(ValueError::Prefix)
    }
}

fn interval(text: &str) -> Result<Duration, ValueError> {
    let every = time(text)?;
    if (Duration::from_millis(100)..=Duration::from_secs(600)).contains(&every) {
        Ok(every)
    } else {
        Err(ValueError::Interval)
    }
}

fn address(text: &str) -> Result<Address, ValueError> {
    Address::parse(text).filter(|address| !address.host.is_empty()).ok_or(ValueError::Address)
}

fn run_id(text: &str) -> Result<String, ValueError> {
    let is_good = (1..=40).contains(&text.len()) && text.chars().all(|it| it.is_ascii_alphanumeric());
    if is_good { Ok(text.to_owned()) } else { Err(ValueError::RunId) }
}

fn date(text: &str) -> Result<Timestamp, ValueError> {
    if let Ok(seconds) = text.parse::<u32>() {
        return Ok(Timestamp(i64::from(seconds) * 1_000));
    }
    let date = chrono::DateTime::parse_from_rfc3339(text).map_err(|_| ValueError::Date)?;
    Ok(Timestamp(date.timestamp_millis()))
}
