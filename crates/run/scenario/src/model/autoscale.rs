//! `autoscale` of a load: the settings of a KEDA ScaledObject with the Kafka trigger. Times are in ns.

/// Invariant: `min <= max`, and `initial <= max`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Autoscale {
    /// `lag`, KEDA's `lagThreshold`: the lag for each member.
    pub lag: u64,
    /// `min`, KEDA's `minReplicaCount`.
    pub min: u32,
    /// `max`, KEDA's `maxReplicaCount`.
    pub max: u32,
    /// `initial`: the members at the beginning.
    pub initial: u32,
    /// `every`: the period of the HorizontalPodAutoscaler.
    pub every: u64,
    /// `stabilize`: its window for scaling down.
    pub stabilize: u64,
    /// `poll`, KEDA's `pollingInterval`. It matters only between no member and one.
    pub poll: u64,
    /// `cooldown`, KEDA's `cooldownPeriod`.
    pub cooldown: u64,
    /// `activation`, KEDA's `activationLagThreshold`.
    pub activation: u64,
    /// `idle_members`, KEDA's `allowIdleConsumers`.
    pub allows_idle: bool,
    /// `reset`: whether KEDA's `offsetResetPolicy` is `earliest`.
    pub counts_from_earliest: bool,
}
