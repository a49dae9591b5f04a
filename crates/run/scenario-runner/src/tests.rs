//! The runner on a target that has nothing but a clock and the methods without defaults.

use std::convert::Infallible;
use std::pin::pin;
use std::task::{Context, Waker};

use client::Metadata;
use load::record::Recorder;
use protocol::run_time::{MILLISECOND, Time};
use rand_chacha::ChaCha8Rng;

use crate::{Begun, Fault, Roles, SkipReason, Target, Timeline, phases};

/// Kills any host but b3, and writes down what it does and when, in ms.
struct RecordingTarget<'a> {
    timeline: Timeline<'a>,
    now: Time,
    lines: Vec<String>,
}

impl<'a> Target<'a> for RecordingTarget<'a> {
    type Error = Infallible;

    fn timeline(&mut self) -> &mut Timeline<'a> {
        &mut self.timeline
    }

    fn now(&self) -> Time {
        self.now
    }

    async fn wait(&mut self, until: Time) -> Result<(), Infallible> {
        self.now = until;
        Ok(())
    }

    fn rng(&self, name: &str) -> ChaCha8Rng {
        world::stream(1, name)
    }

    fn start(&mut self, host: &str) {
        self.lines.push(format!("{} start {host}", self.now.0 / MILLISECOND));
    }

    async fn with_roles<R>(&mut self, look: impl FnOnce(&dyn Roles) -> R) -> R {
        look(&Metadata::default())
    }

    fn begin(&mut self, fault: &Fault<'_>) -> Result<Begun, SkipReason> {
        if fault.hosts == ["b3"] {
            return Err(SkipReason { reason: "budget", why: "not that one".to_owned() });
        }
        self.lines.push(format!("{} kill {}", self.now.0 / MILLISECOND, fault.hosts.join(" ")));
        Ok(Begun { down: fault.hosts.to_vec(), hits: 1, hit_controller: false })
    }

    fn end(&mut self, _index: usize) {}
}

fn plan(faults: &str) -> scenario::Scenario {
    scenario::good(&format!(
        r#"schema = 1
name = "player"
about = "Hosts that do nothing."
[cluster]
brokers = 5
[topics.orders]
replicas = 3
[load.writers]
produce = "orders"
rate = "1/s"
[timeline]
phases = [{{ name = "first", for = "2s" }}, {{ name = "second", for = "3s" }}]
faults = [{faults}]
[expect]
safety = "all"
allow = [{{ what = "quorum-loss", why = "there is none" }}]
"#
    ))
}

#[test]
fn faults_happen_at_their_times_unless_the_target_refuses_them() {
    let plan = plan(
        r#"{ at = "first+500ms", kill = "b1", restart_after = "1s" },
           { at = "1s", kill = "b3", restart_after = "1s", label = "refused" },
           { at = "second", kill = "leader(orders/0)", restart_after = "1s", label = "lost" },
           { at = "second+1s", kill = "b2", label = "last" },
           { at = "second+2s", heal = "last" }"#,
    );
    let mut target =
        RecordingTarget { timeline: Timeline::new(&plan, Recorder::default()), now: Time::ZERO, lines: Vec::new() };
    assert!(pin!(phases::play(&mut target)).poll(&mut Context::from_waker(Waker::noop())).is_ready());
    assert_eq!(target.lines, ["500 kill b1", "1500 start b1", "3000 kill b2", "4000 start b2"]);
    let Timeline { windows, skipped, missed_faults, .. } = &target.timeline;
    assert_eq!(windows.iter().map(|window| window.end_ns / MILLISECOND).collect::<Vec<_>>(), [2_000, 5_000]);
    assert_eq!(
        skipped.iter().map(|row| (&*row.label, row.at_ns / MILLISECOND)).collect::<Vec<_>>(),
        [("refused", 1_000)]
    );
    assert_eq!(
        missed_faults.iter().map(ToString::to_string).collect::<Vec<_>>(),
        ["the fault lost found no host at 2.000s"]
    );
}

impl Roles for Metadata {
    fn partition(&self, partition: &protocol::TopicPartition) -> Option<crate::Placement<'_>> {
        let known = Self::partition(self, &partition.topic, partition.partition)?;
        Some(crate::Placement { leader: known.leader, isr: &known.isr, replicas: &known.replicas })
    }

    fn leaders(&self) -> Vec<protocol::NodeId> {
        self.topics.values().flat_map(|topic| topic.partitions.values()).map(|partition| partition.leader).collect()
    }
}
