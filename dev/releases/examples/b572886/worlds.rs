//! A broker, tasks and faults in a world.

use std::sync::Arc;
use std::time::Duration;

use wavetank::world::{
    ClockFault, DiskFault, Drive, End, Fault, FaultId, Glob, HostId, Link, Lose, Messages, NetworkFault, ProcessFault,
    ResetOf, Stop, Which, World,
};
use wavetank::{Address, Broker, Env, Error, Host, Monotonic, Task};

const SECOND: Duration = Duration::from_secs(1);

pub async fn serve(env: Env) -> Result<Broker, Error> {
    let properties = [
        ("node.id", "1"),
        ("listeners", "PLAINTEXT://kafka:9092,CONTROLLER://kafka:9093"),
        ("controller.quorum.voters", "1@kafka:9093"),
    ];
    let mut broker: Broker = Broker::start(&env, &properties).await?;
    broker.ready().await?;
    Ok(broker)
}

async fn until_it_fails(mut broker: Broker) -> Error {
    broker.failed().await
}

pub async fn kill_a_broker(world: World) {
    let kafka: HostId = world.add_host("kafka");
    let env: Env = world.start(kafka);
    let task: Task<Result<Broker, Error>> = env.spawn("broker", serve(env.clone()));
    let _broker: Option<Result<Broker, Error>> = task.join().await;
    let _: Option<HostId> = world.host("kafka");
    let _: Arc<str> = world.name(kafka);

    let isolated: FaultId = world.apply(NetworkFault::Isolate(kafka));
    world.sleep(SECOND).await;
    world.heal(isolated);
    let _: FaultId = world.apply_as("cut".to_owned(), Fault::Network(NetworkFault::Hang(kafka)));
    world.pause(kafka);
    assert!(world.is_paused(kafka));
    world.resume(kafka);
    world.set_date(0);
    world.set_capacity(kafka, "data", Some(1 << 20));
    let _: Vec<Arc<str>> = world.devices(kafka);
    let _: Vec<String> = world.endangered_files(kafka, "data");

    world.stop(kafka, Stop::Kill);
    assert!(!world.is_running(kafka));
    match world.timeout(SECOND, world.ended(kafka)).await {
        Some(End::Panicked { task, message }) => panic!("{task}: {message}"),
        Some(End::Exited | End::Killed | End::Lost) | None => {}
    }
}

async fn use_env(env: Env) -> std::io::Result<()> {
    let start: Monotonic = env.mono();
    env.sleep(SECOND).await;
    env.sleep_until(Monotonic(start.0 + 1)).await;
    let _: Duration = env.mono().since(start);
    let _: Option<u8> = env.timeout(SECOND, async { 1 }).await.ok();
    let _: Option<u8> = env.timeout_at(start, async { 1 }).await.ok();
    let _: u8 = env.compute(|| 1).await;
    let _: u8 = env.in_background(async { 1 }).await;
    let _: u32 = env.serial("orders");
    env.spawn("idle", async {}).abort();
    env.spawn_detached("idle", async {});

    let address: Address = Address::parse("kafka:9092").unwrap_or_else(|| Address::new("kafka", 9092));
    let _: bool = address.is_every_interface();
    let _: &Arc<str> = &address.host;
    let _: u16 = address.port;
    let _listener = env.listen(address.clone()).await?;
    let _connection = env.connect(address).await?;
    Ok(())
}

/// A simulator of the program's own.
fn on_own_host(host: Arc<dyn Host>) -> Env {
    let _: Monotonic = host.mono();
    Env::Sim(host)
}

fn faults(a: HostId, b: HostId) -> Vec<Fault> {
    let link = || Link::between(a, b);
    let disk = || Drive::all_of(a);
    let messages = || Messages { link: Link::one_way(a, b), answers: true, kinds: Vec::new(), nth: Some(1) };
    let network = [
        NetworkFault::Cut(Link { from: vec![a], to: vec![b], both: false }),
        NetworkFault::SlowLink { link: link(), latency: Some(SECOND), jitter: None, mbit_s: Some(10) },
        NetworkFault::Loss { link: link(), share: 1 },
        NetworkFault::Flap { link: link(), every: SECOND },
        NetworkFault::DelayMessages { link: link(), share: 1, by: SECOND },
        NetworkFault::ResetConnections(ResetOf::Link(link())),
        NetworkFault::ResetConnections(ResetOf::Host(a)),
        NetworkFault::RefuseConnections(a),
        NetworkFault::Swizzle { hosts: vec![a, b], lasts: SECOND },
        NetworkFault::LateMessage { of: messages(), by: SECOND },
        NetworkFault::LostMessage(messages()),
    ];
    let process = [
        ProcessFault::Kill(a),
        ProcessFault::Stop(a),
        ProcessFault::Pause(a),
        ProcessFault::PowerOff { hosts: vec![a], lose: Lose::Unsynced, torn_write: Some(512) },
        ProcessFault::Roll(vec![a, b]),
        ProcessFault::Wipe(a),
        ProcessFault::Twin { of: a, on: b },
    ];
    let of_disks = [
        DiskFault::Slow { disk: disk(), read: None, write: None, fsync: Some(SECOND), x: 2 },
        DiskFault::Stall { disk: Drive { host: a, device: Some("data".to_owned()) } },
        DiskFault::ReadError { disk: disk(), which: Which::Nth(1) },
        DiskFault::WriteError { disk: disk(), which: Which::Share(1) },
        DiskFault::SyncError { disk: disk(), which: Which::Nth(1) },
        DiskFault::SyncLie { disk: disk() },
        DiskFault::Full { disk: disk(), after: 0 },
        DiskFault::ShortWrite { disk: disk(), which: Which::Nth(1) },
        DiskFault::LostRename { disk: disk() },
        DiskFault::BitRot { disk: disk(), files: Glob::new("*.log"), share: 1 },
        DiskFault::MisdirectedWrite { disk: disk(), which: Which::Nth(1) },
        DiskFault::ZeroTail { disk: disk() },
    ];
    let clock = [
        ClockFault::Offset { host: a, by: 1 },
        ClockFault::Drift { host: a, ppm: 1 },
        ClockFault::Jump { host: a, by: -1 },
        ClockFault::Freeze(a),
    ];
    let mut all = Vec::from(network.map(Fault::Network));
    all.extend(process.map(Fault::Process));
    all.extend(of_disks.map(Fault::Disk));
    all.extend(clock.map(Fault::Clock));
    all
}

fn word_of(fault: &Fault) -> &'static str {
    match fault {
        Fault::Network(fault) => fault.word(),
        Fault::Process(fault) => fault.word(),
        Fault::Disk(fault) => fault.word(),
        Fault::Clock(fault) => fault.word(),
    }
}
