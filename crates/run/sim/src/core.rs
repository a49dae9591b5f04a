//! The first phase after the loads, if the scenario asks for it: a random core of sufficient nodes is healed, all
//! others are frozen, and the core must make progress within a bound that follows from the timeouts.
//!
//! Progress means: every partition has a leader in the core and acknowledges a new send with acks=all, and the
//! controller has unfenced every broker of the core. [`stuck`](super::stuck) classifies the partitions that do not
//! get there.
//!
//! A core may need a node whose disk has damaged data, for example if a topic has only `min.insync.replicas`
//! replicas. Such a node refuses to start, or serves damaged data. To heal it means what an operator would do: its
//! disk is replaced by an empty one as soon as the other nodes can do without it, and the bound counts from then on.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use collections::SortedSet;
use history::hosts::{host_of, is_broker};
use history::{CoreEnd, Setup};
use load::record::Recorder;
use protocol::run_time::{Time, nanos};
use protocol::{NodeId, TopicPartition};
use report::CoreRow;
use runtime::lock;
use scenario::{Scenario, timers};
use world::World;

use crate::fresh::FreshSends;
use crate::stuck::{HealPhase, StuckFacts};
use crate::timeline;
use crate::watch::Watch;

/// How often the state of the core is examined.
const TICK: Duration = Duration::from_millis(20);

/// Heals a core and waits until it has recovered or the bound is over.
pub(super) async fn phase(
    world: &World,
    scenario: &Scenario,
    setup: &Setup,
    watch: &Arc<Mutex<Watch>>,
    driver: &mut timeline::Driver<'_>,
    recorder: &Recorder,
) -> Option<(CoreEnd, CoreRow)> {
    let env = driver.cluster().env(load::start::READER).cloned()?;
    let watched = || lock(watch);
    driver.quiet().await;
    let mut rng = world.rng("core");
    let mut core = watched().budget.draw_core(world.now().0, &mut rng);
    let hosts = |core: &BTreeSet<NodeId>| core.iter().map(|id| host_of(*id)).collect::<SortedSet<String>>();
    let mut rest = driver.heal_core(&hosts(&core), &mut rng);
    let bound = timers::progress_bound(scenario, recorder.written(world.now().0));
    let allowed = Duration::from_nanos(bound.total_ns);
    let mut replaced = Vec::new();
    let mut healed_at = world.now();
    // A topic may appear at any time if its creation has not succeeded yet.
    let busy = driver.busy_topics();
    let partitions: Vec<TopicPartition> = setup.partitions().filter(|it| !busy.contains(&*it.topic)).collect();
    let load = u16::try_from(scenario.loads.len()).expect("fewer loads than that");
    let mut fresh = FreshSends::new(&env, scenario, setup, recorder, load, allowed);
    let mut took = None;
    while world.now() <= healed_at + allowed {
        for partition in &partitions {
            fresh.send(partition);
        }
        if is_well(&watched(), &core, &partitions, &fresh) {
            took = Some(world.now() - healed_at);
            break;
        }
        // If several members of an ISR were down together, the last one to be fenced stays in it, and which one that
        // is cannot be predicted. A replica that was eligible loses that by a crash. (The driver locks the watch in
        // the following calls, so the guard must not live in an `if let`.)
        let more = missing(&mut watched(), &core, &partitions, &mut rng);
        if let Some(more) = more {
            core.insert(more);
            driver.thaw(&host_of(more));
            rest.retain(|(host, _)| *host != host_of(more));
            healed_at = world.now();
        }
        let node = replaceable(&mut watched(), world.now(), &core);
        if let Some(node) = node {
            let leads = watched().cluster.controller.is_some_and(|(_, leader)| leader == node);
            if leads && setup.voters() > 1 && driver.up().contains(&host_of(node)) {
                // The other nodes must not believe that a node leads which has lost its log.
                driver.take_down(&host_of(node));
            } else if !leads || setup.voters() == 1 {
                driver.replace_disk(&host_of(node));
                replaced.push(host_of(node));
                healed_at = world.now();
            }
        }
        world.sleep(TICK).await;
        driver.report_progress();
    }
    let mut stuck = Vec::new();
    if took.is_none() {
        let watch = watched();
        let nodes = hosts(&core);
        let scene = StuckFacts { scenario, setup, watch: &watch, within: &nodes, up: &driver.up() };
        stuck = partitions
            .iter()
            .filter(|partition| !fresh.is_acknowledged(partition) || !leads_in(&watch, &core, partition))
            .map(|partition| {
                let mut stuck = scene.classify(HealPhase::Core, partition);
                if let Some(why) = fresh.failure(partition) {
                    stuck.why.push_str(&format!("; the last send failed: {why}"));
                }
                stuck
            })
            .collect();
        if stuck.is_empty() {
            stuck.push(scene.not_counted_in(HealPhase::Core));
        }
    }
    let healed_ns = healed_at.0;
    let took_ns = took.map(nanos);
    let row = CoreRow {
        hosts: hosts(&core).into_iter().collect(),
        rest: rest.into_iter().map(|(host, how)| (host, how.to_owned())).collect(),
        replaced,
        healed_ns,
        took_ns,
        bound: bound.clone(),
    };
    Some((CoreEnd { healed_ns, bound_ns: bound.total_ns, took_ns, stuck }, row))
}

fn leads_in(watch: &Watch, core: &BTreeSet<NodeId>, partition: &TopicPartition) -> bool {
    watch.cluster.leader(partition).is_some_and(|leader| core.contains(&leader))
}

fn is_well(watch: &Watch, core: &BTreeSet<NodeId>, partitions: &[TopicPartition], fresh: &FreshSends) -> bool {
    // Nodes that are only controllers have no broker session.
    let counted_in = core.iter().all(|id| watch.cluster.unfenced.get(id).copied().unwrap_or(!is_broker(&host_of(*id))));
    counted_in
        && partitions.iter().all(|partition| leads_in(watch, core, partition) && fresh.is_acknowledged(partition))
}

/// A member of the core whose disk must be replaced and may be replaced now.
fn replaceable(watch: &mut Watch, now: Time, core: &BTreeSet<NodeId>) -> Option<NodeId> {
    let corrupt = watch.budget.corrupt_nodes();
    corrupt.into_iter().find(|node| core.contains(node) && watch.budget.may_replace(now.0, *node))
}

/// A node that a partition needs, or that the replacement of a member's disk needs.
fn missing(
    watch: &mut Watch,
    core: &BTreeSet<NodeId>,
    partitions: &[TopicPartition],
    rng: &mut rand_chacha::ChaCha8Rng,
) -> Option<NodeId> {
    let of_partition = partitions.iter().find_map(|partition| {
        let electable = watch.budget.electable(partition);
        let lost = !electable.is_empty() && !electable.iter().any(|id| core.contains(id));
        if lost {
            return watch.budget.eligible(partition, rng);
        }
        let replica = watch.budget.lacking(partition, core)?;
        instrument::sometimes!("core_extended_after_reassignment");
        Some(replica)
    });
    of_partition.or_else(|| watch.budget.companions(core).first().copied())
}
