//! Uses the names that the manual shows in its text, where no doctest guards them.

#![expect(dead_code, reason = "that this file compiles is the test")]

use std::time::Duration;

use serde_json::Value;
use wavetank::world::{End, FaultId, HostId, LinkProfile, NetworkFault, World};
use wavetank::{Env, Error, Exit, Findings, History, Process, Report, Shrunk, Test, Verdict};

fn run_and_shrink(test: &Test) -> Result<bool, Error> {
    let report: Report = test.run(4)?;
    let _: Verdict = report.verdict();

    let shrunk: Shrunk = test.shrink(4, 100)?;
    Ok(shrunk.has_stopped_early())
}

fn check_history(history: &History) -> Findings {
    history.judge()
}

const fn is_named_in_the_manual(error: &Error) -> bool {
    matches!(error, Error::NothingToExplain { .. } | Error::NothingToShrink { .. } | Error::NotRepeatable { .. })
}

async fn control_the_cluster(process: Process) -> Exit {
    let _: Option<String> = process.var("HOME");

    let label: String = process.fault(r#"kill = "leader(orders/0)""#).await?;
    let _: String = process.wait("leader_changed(orders/0)", Some(label.as_str())).await?;
    let _: u64 = process.hits(&label).await?;
    process.heal(&label).await?;

    let _: Value = process.status().await?;
    let _: Value = process.events(0).await?;
    let _: String = process.export().await?;
    process.terminated().await;
    Ok(())
}

async fn inject_faults(world: World, kafka: HostId, app: HostId, link: LinkProfile) -> End {
    world.set_link(kafka, app, link);

    let isolated: FaultId = world.apply(NetworkFault::Isolate(kafka));
    world.heal(isolated);
    world.ended(kafka).await
}

fn use_env(env: &Env) -> Duration {
    let start = env.mono();
    let _random = env.rng("orders");
    let _disk = env.disk("data");
    env.mono().since(start)
}
