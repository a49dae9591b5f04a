//! Shows the watch what happens in the world.

use std::sync::{Arc, Mutex};

use history::hosts::host_of;
use load::record::Recorder;
use protocol::NodeId;
use protocol::run_time::Time;
use protocol::topics::METADATA_TOPIC;
use runtime::{Observation, lock};
use transcript::Moment;
use world::{HostId, World};

use crate::evidence::transcribe;
use crate::fail_fast::FailFast;
use crate::full_size::disturbances::disturbed_for;
use crate::traced::{Report, TracedCluster};
use crate::watch::Watch;

/// Shows every event and fact of the world to the watch, and the files that a node is about to delete.
pub(super) fn follow(world: &World, watch: &Arc<Mutex<Watch>>, fail_fast: &FailFast, recorder: &Recorder) {
    world.on_event(Box::new({
        let watch = Arc::clone(watch);
        let world = world.clone();
        let fail_fast = fail_fast.clone();
        let recorder = recorder.clone();
        move |event| {
            if let Some(period) = disturbed_for(&event.what) {
                recorder.refine_until(event.at + period);
            }
            let mut watch = lock(&watch);
            if let (Observation::QuorumTrimmed { .. } | Observation::QuorumSnapshot { .. }, Some(host)) =
                (&event.what, event.host)
            {
                show_metadata_log(&world, &mut watch, host);
            }
            watch.event(event);
            if let (Some(recorder), Some(host)) = (&watch.transcript, event.host) {
                let at = Moment::of_event(event.at.0, watch.last_event);
                transcribe(&world, recorder, at, world.name(host), &event.what);
            }

            if let (Observation::LogStart { partition, to, .. }, Some(host)) = (&event.what, event.host) {
                let dir = format!("{}-{}/", partition.topic, partition.partition);
                let behind = format!("{dir}{:020}", to.0);
                let is_passed = |path: &str| path.starts_with(&dir) && path < &*behind && path.contains(".log");
                let files = watch.disks.files(&world, host, |device| world.packed_files(host, device, is_passed));
                watch.before_deletion(host.0, files);
            }
            watch.survey(&world, event);
            fail_fast.examine(&mut watch, event.at);
        }
    }));
    world.on_fact(Box::new({
        let watch = Arc::clone(watch);
        move |fact| lock(&watch).observe_fact(fact)
    }));
}

fn show_metadata_log(world: &World, watch: &mut Watch, host: HostId) {
    let dir = format!("{METADATA_TOPIC}-0/");
    let files = watch.disks.files(world, host, |device| world.files_where(host, device, |path| path.contains(&dir)));
    let damage = watch.disks.damage(world, host);
    watch.before_trim(host.0, files, damage);
}

/// Also shows the events, facts and files to the cluster of traced nodes, and gives the watch what that has found.
pub(super) fn follow_traced(world: &World, watch: &Arc<Mutex<Watch>>, traced: &TracedCluster) {
    world.on_event(Box::new({
        let world = world.clone();
        let traced = traced.clone();
        move |event| traced.observe_event(&world, event)
    }));

    traced.nodes.follow_files(Arc::new({
        let world = world.clone();
        let watch = Arc::clone(watch);
        let traced = traced.clone();
        move |host, change| {
            let now = world.now();
            let reports = traced.observe_file_change(host, &change, now);
            pass_on(&world, &mut lock(&watch), now, reports);
        }
    }));

    world.on_fact(Box::new({
        let world = world.clone();
        let watch = Arc::clone(watch);
        let traced = traced.clone();
        move |fact| {
            let mut watch = lock(&watch);
            let now = fact.at;
            let (ends, reports) = traced.observe_fact(&fact);
            for progress in ends {
                watch.ends.set_end(progress.node, progress.partition, progress.end, now);
            }

            // A message must not be its own evidence that what it promises is committed.
            let (promises, others) = reports.into_iter().partition(|(_, report)| report.is_promise());
            pass_on(&world, &mut watch, now, others);
            watch.observe_fact(fact);
            pass_on(&world, &mut watch, now, promises);
        }
    }));
}

/// Only the reports that come from files make this read the world, which a subscriber of facts must not do.
fn pass_on(world: &World, watch: &mut Watch, at: Time, reports: Vec<(NodeId, Report)>) {
    for (node, report) in reports {
        let what = match report {
            Report::Event(what) => what,
            Report::Fact(what) => {
                watch.observe_derived_fact(at, node, what);
                continue;
            }
        };
        if matches!(what, Observation::QuorumSnapshot { .. })
            && let Some(host) = world.host(&host_of(node))
        {
            show_metadata_log(world, watch, host);
        }
        if let Some(recorder) = &watch.transcript {
            transcribe(world, recorder, Moment::of_event(at.0, watch.last_event + 1), host_of(node).into(), &what);
        }
        watch.observe_derived_event(at, node, what);
    }
}
