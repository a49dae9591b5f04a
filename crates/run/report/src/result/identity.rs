//! Identifies a run: its scenario, seed, build and target.

use history::Keep;
use scenario::Scenario;

use crate::measure::circumstances::Conditions;
use crate::measure::scale::Scale;
use crate::result::real_target::RealTarget;
use crate::result::rows::Build;
use crate::result::simulation_mode::{SimulationMode, TracedBroker};

/// The version of the format of `result.json`. A new key does not change it.
pub(crate) const SCHEMA_VERSION: u32 = 1;

#[derive(Clone, PartialEq, Debug, Default)]
pub struct RunIdentity {
    pub schema_version: u32,
    /// The scenario's name.
    pub scenario: String,
    /// The scenario's `about`.
    pub about: String,
    /// The path of the scenario's file, as given.
    pub path: String,
    /// The values of `--set`.
    pub sets: Vec<String>,
    /// The injected bug, if there is one.
    pub plant: Option<String>,
    pub seed: u64,
    /// `sim`, `local` or `kafka`.
    pub target: String,
    /// The name of the hardware profile.
    pub hardware: String,
    pub build: Build,
    /// 32 hexadecimal digits; empty for a run on real brokers.
    pub trace_hash: String,
    /// The scenario's `keep`, which limits random faults by naming what the cluster must preserve, such as `committed`.
    pub keep: Keep,
    /// What the scenario's `allow` permits to fail.
    pub allowed: Vec<String>,
    /// Timeouts and hardware.
    pub conditions: Conditions,
    /// Whether the simulated cluster has Wavetank's or Kafka's behaviour and CPU costs. `None` without a simulated
    /// cluster.
    pub whose: Option<SimulationMode>,
    /// How many real records, bytes and brokers each simulated one stands for.
    pub scale: Scale,
    /// See [`crate::command_places`].
    pub command_places: Option<String>,
    /// Whether this is a run of `simctl serve --control`.
    pub is_served: bool,
    /// The themes (kinds of workload and faults) that the seed has chosen for a generated scenario.
    pub themes: Vec<String>,
    /// `None` for a simulated run.
    pub real: Option<RealTarget>,
}

impl RunIdentity {
    /// The identity of a simulated run at full size.
    pub fn new(scenario: &Scenario, path: &str, sets: &[String], seed: u64, build: &Build) -> Self {
        Self {
            schema_version: SCHEMA_VERSION,
            scenario: scenario.name.clone(),
            about: scenario.about.clone(),
            path: path.to_owned(),
            sets: sets.to_vec(),
            seed,
            target: "sim".to_owned(),
            hardware: scenario.hardware.costs.title().to_owned(),
            build: build.clone(),
            keep: scenario.expect.keep,
            allowed: scenario.allowed(),
            conditions: Conditions::of(scenario),
            ..Self::default()
        }
    }

    /// The same run on real brokers. `target` is `local` or `kafka`.
    #[must_use]
    pub fn on_real_brokers(self, target: &str, real: RealTarget) -> Self {
        Self { target: target.to_owned(), hardware: "real".to_owned(), real: Some(real), ..self }
    }

    /// The broker program of a simulated run whose nodes were traced.
    pub fn traced(&self) -> Option<&TracedBroker> {
        self.whose.as_ref()?.traced.as_ref()
    }

    /// Whether nothing was seen of the inside of the brokers.
    pub fn is_black_box(&self) -> bool {
        self.real.is_some() || self.traced().is_some()
    }

    /// Whether this is one of several load generator processes (shards) of a run. A shard has only some of the clients,
    /// and only the first shard knows the faults.
    pub(crate) fn is_shard(&self) -> bool {
        self.real.as_ref().is_some_and(|real| real.is_shard)
    }
}
