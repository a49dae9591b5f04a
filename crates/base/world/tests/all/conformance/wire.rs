//! Two machines and a cable that can be cut: two network namespaces on the operating system, or two simulated hosts.
//!
//! Making namespaces needs a privilege such as that of root. Without it the `os` test reports on standard error that it
//! was skipped and why, and [`skipped`] counts it. Both sides run with fewer retransmissions than the defaults, so that
//! a timeout takes only seconds: [`RETRIES`], [`SYN_RETRIES`], [`BACKLOG`].
//!
//! A socket belongs to the namespace of the thread that makes it. So everything that `b` opens is opened by a task of
//! the runtime of `b`.

use std::future::Future;
use std::io::Write;
use std::process::Command;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, OnceLock, mpsc};
use std::time::Duration;

use runtime::{Address, Connection, Env, Inbox, Post, inbox, os};
use world::{Config, End, FaultId, HostId, Link, LinkProfile, NetworkFault, Stop, TcpProfile, World};

use super::command::{CommandError, execute};

pub const RETRIES: u32 = 3;
pub const SYN_RETRIES: u32 = 1;
pub const BACKLOG: usize = 4;

/// The direction in which the cable is cut.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Way {
    /// From `a` to `b`.
    There,
    /// From `b` to `a`.
    Back,
    /// In both directions.
    Both,
}

/// What an `os` test needs from the machine.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Need {
    /// Two network namespaces with a cable between them.
    Cable,
    /// The kernel's network emulator, `tc ... netem`.
    Netem,
}

/// The two ends of the cable.
pub struct Wire {
    pub a: Env,
    pub b: Env,
    b_host: &'static str,
    kind: Kind,
}

enum Kind {
    World { world: World, hosts: [HostId; 2], faults: Mutex<Vec<FaultId>> },
    Os(Arc<Namespaces>),
}

/// A listener of `b` that accepts a connection when the test asks for it.
pub struct Doorman {
    pub address: Address,
    ask: Post<()>,
    accepted: Inbox<Connection>,
}

impl Doorman {
    pub async fn accept(&mut self) -> Connection {
        self.ask.send(()).await.expect("the doorman lives");
        self.accepted.recv().await.expect("the doorman lives")
    }
}

impl Wire {
    /// The simulated world; `None` on the operating system.
    pub fn world(&self) -> Option<&World> {
        match &self.kind {
            Kind::World { world, .. } => Some(world),
            Kind::Os(_) => None,
        }
    }

    pub async fn listen(&self) -> Doorman {
        let (tell, mut reported) = inbox(1);
        let (ask, mut requested) = inbox::<()>(1);
        let (post, accepted) = inbox(1);
        let env = self.b.clone();
        let at = Address::new(self.b_host, 0);
        self.b.spawn_detached("doorman", async move {
            let mut listener = env.listen(at).await.expect("a free port");
            tell.post(listener.local().port);
            while requested.recv().await.is_some() {
                let Ok(connection) = listener.accept().await else { return };
                if post.send(connection).await.is_err() {
                    return;
                }
            }
        });
        let port = reported.recv().await.expect("the doorman listens");
        Doorman { address: Address::new(self.b_host, port), ask, accepted }
    }

    /// Both ends of a connection that `a` opened. The listener ends if the doorman is dropped.
    pub async fn pair(&self) -> (Connection, Connection, Doorman) {
        let mut doorman = self.listen().await;
        let near = self.a.connect(doorman.address.clone()).await.expect("somebody listens");
        let far = doorman.accept().await;
        (near, far, doorman)
    }

    /// Cuts the cable.
    pub fn cut(&self, way: Way) {
        match &self.kind {
            Kind::World { world, hosts: [a, b], faults } => {
                let link = match way {
                    Way::There => Link::one_way(*a, *b),
                    Way::Back => Link::one_way(*b, *a),
                    Way::Both => Link::between(*a, *b),
                };
                faults.lock().expect("one thread").push(world.apply(NetworkFault::Cut(link)));
            }
            Kind::Os(spaces) => spaces.neighbours(way != Way::Back, way != Way::There, NOBODY),
        }
    }

    /// Restores the cable.
    pub fn heal(&self) {
        match &self.kind {
            Kind::World { world, faults, .. } => {
                for fault in faults.lock().expect("one thread").drain(..) {
                    world.heal(fault);
                }
            }
            Kind::Os(spaces) => spaces.neighbours(true, true, ""),
        }
    }

    /// Makes the machine of `b` disappear.
    pub fn lose_b(&self) {
        match &self.kind {
            Kind::World { world, hosts, .. } => world.stop(hosts[1], Stop::Lost),
            Kind::Os(spaces) => spaces.ip(&["-n", &spaces.names[1], "link", "set", "v0", "down"]),
        }
    }

    /// Limits the cable from `a` to `b` to this many Mbit/s.
    pub fn limit(&self, mbit_s: u64) {
        match &self.kind {
            Kind::World { world, hosts: [a, b], .. } => {
                let bytes_per_second = Some(mbit_s * 125_000);
                world.set_link(*a, *b, LinkProfile { bytes_per_second, ..LinkProfile::default() });
            }
            Kind::Os(spaces) => {
                spaces.tc(&format!("tbf rate {mbit_s}mbit burst 16k latency 10s")).expect("tbf was there before");
            }
        }
    }

    /// Sets the latency from `a` to `b`.
    pub fn slow(&self, latency: Duration) {
        match &self.kind {
            Kind::World { world, hosts: [a, b], .. } => {
                world.set_link(*a, *b, LinkProfile { latency, ..LinkProfile::default() });
            }
            Kind::Os(spaces) => {
                spaces.tc(&format!("netem delay {}ms", latency.as_millis())).expect("netem was there before");
            }
        }
    }

    /// Loses this percentage of the flights from `a` to `b`.
    pub fn lose(&self, percent: u32) {
        match &self.kind {
            Kind::World { world, hosts: [a, b], .. } => {
                world.apply(NetworkFault::Loss { link: Link::one_way(*a, *b), share: percent * 10_000 });
            }
            Kind::Os(spaces) => spaces.tc(&format!("netem loss {percent}%")).expect("netem was there before"),
        }
    }
}

/// An address that no network card has. Flights to it are lost.
const NOBODY: &str = "02:00:00:00:00:99";
const CARDS: [&str; 2] = ["02:00:00:00:00:01", "02:00:00:00:00:02"];
const ADDRESSES: [&str; 2] = ["10.77.0.1", "10.77.0.2"];

struct Namespaces {
    names: [String; 2],
}

impl Namespaces {
    fn new() -> Result<Self, CommandError> {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let number = COUNT.fetch_add(1, Ordering::Relaxed);
        let names = ["a", "b"].map(|side| format!("wavetank-{}-{number}-{side}", std::process::id()));
        let spaces = Self { names };
        let [a, b] = spaces.names.each_ref().map(String::as_str);
        let mut commands = vec![
            format!("ip netns add {a}"),
            format!("ip netns add {b}"),
            format!("ip -n {a} link add v0 type veth peer name v0 netns {b}"),
        ];
        for (index, name) in [a, b].into_iter().enumerate() {
            commands.extend([
                format!("ip -n {name} link set v0 address {}", CARDS[index]),
                format!("ip -n {name} addr add {}/24 dev v0", ADDRESSES[index]),
                format!("ip -n {name} link set lo up"),
                format!("ip -n {name} link set v0 up"),
            ]);
            for (key, value) in [
                ("ipv4/tcp_retries2", RETRIES as usize),
                ("ipv4/tcp_syn_retries", SYN_RETRIES as usize),
                ("core/somaxconn", BACKLOG),
            ] {
                commands.push(format!("ip netns exec {name} sh -c echo|{value}|>/proc/sys/net/{key}"));
            }
        }
        for command in &commands {
            run(command)?;
        }
        spaces.neighbours(true, true, "");
        Ok(spaces)
    }

    fn ip(&self, arguments: &[&str]) {
        run(&format!("ip {}", arguments.join(" "))).expect("it was allowed before");
    }

    fn tc(&self, discipline: &str) -> Result<(), CommandError> {
        run(&format!("ip netns exec {} tc qdisc replace dev v0 root {discipline}", self.names[0]))
    }

    /// Sets where each side sends its flights for the other one: to the other's card, or to [`NOBODY`].
    fn neighbours(&self, there: bool, back: bool, card: &str) {
        for (from, wanted) in [(0, there), (1, back)] {
            if wanted {
                let to = 1 - from;
                let card = if card.is_empty() { CARDS[to] } else { card };
                let arguments = ["lladdr", card, "dev", "v0", "nud", "permanent"];
                self.ip(&[&["-n", &self.names[from], "neigh", "replace", ADDRESSES[to]], &arguments[..]].concat());
            }
        }
    }
}

impl Drop for Namespaces {
    fn drop(&mut self) {
        for name in &self.names {
            drop(run(&format!("ip netns del {name}")));
        }
    }
}

/// Runs a command whose words are separated by spaces. In the last word, `|` stands for a space.
fn run(command: &str) -> Result<(), CommandError> {
    let mut words = command.split(' ').map(|word| word.replace('|', " "));
    let program = words.next().expect("a program");
    execute(command, Command::new(program).args(words))
}

/// Why the machine lacks what a test needs; `None` if it has it.
pub fn missing(need: Need) -> Option<String> {
    static CABLE: OnceLock<Option<String>> = OnceLock::new();
    static NETEM: OnceLock<Option<String>> = OnceLock::new();
    let cable = CABLE.get_or_init(|| Namespaces::new().err().map(|error| error.to_string()));
    if need == Need::Cable || cable.is_some() {
        return cable.clone();
    }
    let probe =
        || Namespaces::new().and_then(|spaces| spaces.tc("netem delay 1ms")).err().map(|error| error.to_string());
    NETEM.get_or_init(probe).clone()
}

/// Moves this thread into a namespace, and with it all threads that it starts.
fn enter(name: &str) {
    #[expect(clippy::disallowed_types, reason = "a namespace is entered by its file")]
    let file = std::fs::File::open(format!("/run/netns/{name}")).expect("the namespace was made");
    let kind = Some(rustix::thread::LinkNameSpaceType::Network);
    rustix::thread::move_into_link_name_space(std::os::fd::AsFd::as_fd(&file), kind).expect("allowed to enter");
}

#[expect(clippy::disallowed_methods, reason = "a thread is in one namespace, and each side needs its own")]
fn thread(run: impl FnOnce() + Send + 'static) -> std::thread::JoinHandle<()> {
    std::thread::spawn(run)
}

pub fn on_the_os<F>(name: &str, need: Need, body: impl FnOnce(Wire) -> F + Send + 'static)
where
    F: Future<Output = ()> + Send + 'static,
{
    if let Some(why) = missing(need) {
        // This bypasses the capture of the test harness, so that a skipped test is visible.
        drop(writeln!(std::io::stderr(), "\nSKIPPED {name} on the operating system: {why}"));
        return;
    }
    let spaces = Arc::new(Namespaces::new().expect("it was allowed before"));
    let roots = [(); 2].map(|()| tempfile::tempdir().expect("a temporary directory"));
    let (send_b, receive_b) = mpsc::channel();
    let (done, mut wait) = inbox::<()>(1);
    let [root_a, root_b] = roots.each_ref().map(|root| root.path().to_owned());
    let b = thread({
        let spaces = Arc::clone(&spaces);
        move || {
            enter(&spaces.names[1]);
            os::run(root_b, Some(2), |env| async move {
                send_b.send(env).expect("a waits");
                wait.recv().await;
            });
        }
    });
    let a = thread(move || {
        enter(&spaces.names[0]);
        os::run(root_a, Some(1), |env| async move {
            let _done = done;
            let b = receive_b.recv().expect("b has started");
            let wire = Wire { a: env.clone(), b, b_host: ADDRESSES[1], kind: Kind::Os(spaces) };
            let body = env.spawn("body", body(wire));
            let outcome = env.timeout(Duration::from_secs(60), body.join()).await.expect("an end within a minute");
            outcome.expect("the body ends well");
        });
    });
    let outcome = a.join();
    b.join().expect("b ends well");
    if let Err(panic) = outcome {
        std::panic::resume_unwind(panic);
    }
}

pub fn in_the_world<F: Future<Output = ()> + Send + 'static>(body: impl FnOnce(Wire) -> F) {
    let tcp = TcpProfile { retries: RETRIES, syn_retries: SYN_RETRIES, backlog: BACKLOG, ..TcpProfile::default() };
    let outcome = World::run_with(1, Config { tcp, ..Config::default() }, |world| async move {
        let hosts = [world.add_host("a"), world.add_host("b")];
        let [a, b] = hosts.map(|host| world.start(host));
        let kind = Kind::World { world: world.clone(), hosts, faults: Mutex::default() };
        let body = a.clone().spawn("body", body(Wire { a, b, b_host: "b", kind }));
        if body.join().await.is_none() {
            match world.ended(hosts[0]).await {
                End::Panicked { message, .. } => panic!("{message}"),
                end => panic!("{end:?}"),
            }
        }
    });
    outcome.expect("something is left to happen until the body ends");
}

/// Makes two tests from each body, `os` and `sim`. `needs` says what the `os` test needs.
#[macro_export]
macro_rules! wired {
    (needs $need:ident; $($(#[$doc:meta])* async fn $name:ident($wire:ident) $body:block)*) => {$(
        mod $name {
            #[allow(unused_imports, reason = "some test modules do not use every import")]
            use super::*;

            $(#[$doc])*
            async fn body($wire: $crate::conformance::wire::Wire) $body

            #[test]
            fn os() {
                $crate::conformance::wire::on_the_os(stringify!($name), $crate::conformance::wire::Need::$need, body);
            }

            #[test]
            fn sim() {
                $crate::conformance::wire::in_the_world(body);
            }
        }
    )*};
}
