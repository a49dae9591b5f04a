//! Runs the same timers and messages in Wavetank's world, in madsim and in turmoil, in turns, and prints their speeds.

#![expect(
    clippy::disallowed_macros,
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the benchmark prints, and the peers have their own clocks and tasks"
)]

#[expect(dead_code, reason = "only the round trips are comparable")]
#[path = "../../benches/bare/mod.rs"]
mod bare;
mod simulators;

use std::time::Instant;

use simulators::{CONNECTIONS, ROUND_TRIPS, SLEEPS};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const TURNS: usize = 7;

fn main() {
    println!("millions a second, median of {TURNS} turns");
    println!("{:<10}{:>10}{:>10}{:>10}{:>22}", "", "Wavetank", "madsim", "turmoil", "against the faster");
    compare("timers", SLEEPS, [simulators::sleep_in_world, simulators::sleep_in_madsim, simulators::sleep_in_turmoil]);

    let echo_in_world = || _ = bare::round_trips(CONNECTIONS, ROUND_TRIPS);
    compare("messages", 2 * ROUND_TRIPS, [echo_in_world, simulators::echo_in_madsim, simulators::echo_in_turmoil]);
}

fn compare(name: &str, operations: u64, simulators: [fn(); 3]) {
    let mut speeds = [const { Vec::new() }; 3];
    for _ in 0..TURNS {
        for (simulate, speeds) in simulators.iter().zip(&mut speeds) {
            let start = Instant::now();
            simulate();
            speeds.push(operations as f64 / start.elapsed().as_secs_f64() / 1e6);
        }
    }

    let [own, madsim, turmoil] = speeds.map(|mut speeds| *speeds.select_nth_unstable_by(TURNS / 2, f64::total_cmp).1);
    println!("{name:<10}{own:>10.2}{madsim:>10.2}{turmoil:>10.2}{:>21.2}x", own / madsim.max(turmoil));
}
