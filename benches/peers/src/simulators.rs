//! The two workloads for each simulator.

use std::net::SocketAddr;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use world::World;

pub const SLEEPS: u64 = 1_000_000;
const SLEEPERS: u64 = 100;
pub const ROUND_TRIPS: u64 = 256_000;
pub const CONNECTIONS: u64 = 64;
const MESSAGE_BYTES: usize = 1_024;
const PORT: u16 = 9092;

/// The lengths of the sleeps of one task. They are whole milliseconds, because the peers have no finer timers.
fn sleep_lengths(task: u64) -> impl Iterator<Item = Duration> {
    (0..SLEEPS / SLEEPERS).map(move |round| Duration::from_millis(1 + (task + round) % 10))
}

pub fn sleep_in_world() {
    World::run(1, |world| async move {
        let env = world.start(world.add_host("a"));
        let tasks = Vec::from_iter((0..SLEEPERS).map(|task| {
            let sleeper = env.clone();
            env.spawn("sleeper", async move {
                for length in sleep_lengths(task) {
                    sleeper.sleep(length).await;
                }
            })
        }));
        for task in tasks {
            task.join().await;
        }
    });
}

pub fn sleep_in_madsim() {
    let runtime = madsim::runtime::Runtime::new();
    let node = runtime.create_node().build();
    let tasks = Vec::from_iter((0..SLEEPERS).map(|task| {
        node.spawn(async move {
            for length in sleep_lengths(task) {
                madsim::time::sleep(length).await;
            }
        })
    }));
    for task in tasks {
        runtime.block_on(task).expect("the task has ended");
    }
}

pub fn sleep_in_turmoil() {
    let mut simulation = new_turmoil();
    simulation.client("a", async {
        let tasks = Vec::from_iter((0..SLEEPERS).map(|task| {
            tokio::spawn(async move {
                for length in sleep_lengths(task) {
                    tokio::time::sleep(length).await;
                }
            })
        }));
        for task in tasks {
            task.await?;
        }
        Ok(())
    });
    simulation.run().expect("the tasks have ended");
}

pub fn echo_in_madsim() {
    let runtime = madsim::runtime::Runtime::new();
    let address = SocketAddr::from(([10, 0, 0, 2], PORT));
    runtime.create_node().ip(address.ip()).build().spawn(async move {
        let listener = madsim::net::TcpListener::bind(address).await.expect("a free port");
        while let Ok((stream, _)) = listener.accept().await {
            madsim::task::spawn(echo(stream));
        }
    });

    let client = runtime.create_node().ip([10, 0, 0, 1].into()).build();
    let tasks = Vec::from_iter((0..CONNECTIONS).map(|_| {
        client.spawn(async move {
            madsim::time::sleep(Duration::from_secs(1)).await;
            make_round_trips(madsim::net::TcpStream::connect(address).await.expect("it listens")).await;
        })
    }));
    for task in tasks {
        runtime.block_on(task).expect("the task has ended");
    }
}

pub fn echo_in_turmoil() {
    let mut simulation = new_turmoil();
    simulation.host("b", || async {
        let listener = turmoil::net::TcpListener::bind(("0.0.0.0", PORT)).await?;
        loop {
            tokio::task::spawn_local(echo(listener.accept().await?.0));
        }
    });
    simulation.client("a", async {
        let mut tasks = Vec::new();
        for _ in 0..CONNECTIONS {
            tasks
                .push(tokio::task::spawn_local(make_round_trips(turmoil::net::TcpStream::connect(("b", PORT)).await?)));
        }
        for task in tasks {
            task.await?;
        }
        Ok(())
    });
    simulation.run().expect("the tasks have ended");
}

/// turmoil advances in steps of a millisecond, so it is fastest if no message takes longer.
fn new_turmoil() -> turmoil::Sim<'static> {
    let step = Duration::from_millis(1);
    let mut builder = turmoil::Builder::new();
    builder.simulation_duration(Duration::from_secs(3_600)).min_message_latency(step).max_message_latency(step).build()
}

async fn echo(mut stream: impl AsyncRead + AsyncWrite + Unpin) {
    let mut message = [0; MESSAGE_BYTES];
    while stream.read_exact(&mut message).await.is_ok() {
        stream.write_all(&message).await.expect("the client reads");
        stream.flush().await.expect("the client reads");
    }
}

async fn make_round_trips(mut stream: impl AsyncRead + AsyncWrite + Unpin) {
    let mut message = [0; MESSAGE_BYTES];
    for _ in 0..ROUND_TRIPS / CONNECTIONS {
        stream.write_all(&message).await.expect("the server reads");
        stream.flush().await.expect("the server reads");
        stream.read_exact(&mut message).await.expect("an answer");
    }
}
