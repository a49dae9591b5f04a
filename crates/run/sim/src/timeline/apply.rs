//! Turns a scenario's action into faults of the world, with a function for each family of faults.

use std::time::Duration;

use history::ClientId;
use history::hosts::node_id;
use protocol::ApiKey;
use runtime::observation::ProcessEnd;
use runtime::{Observation, lock};
use scenario::hardware::disk_of;
use scenario::node::{CONTROLLER_PORT, PORT};
use scenario::{
    Action, ClientAction, ClockAction, DirectoryFault, DiskAction, FaultLine, ForcedError, LinkTerm, MessageTerm,
    NetworkAction, ProcessAction, Sides, Slower,
};
use world::{
    AnyFault, ClockFault, DiskFault, Drive, ForceError, Glob, Link, MessageKind, Messages, NetworkFault, ProcessFault,
    Refinement, ResetOf,
};

use crate::disks::fields;
use crate::forced;
use crate::timeline::driver::Driver;
use crate::timeline::state::AppliedFault;

impl Driver<'_> {
    /// Applies a fault to these hosts or links. `index` is its index in the timeline. Also returns the hosts that it
    /// took down.
    pub(super) fn apply(
        &mut self,
        line: &FaultLine,
        hosts: &[String],
        links: Option<&Sides>,
        index: usize,
    ) -> (AppliedFault, Vec<String>) {
        let down = if line.action.downs().is_empty() || line.action.goes_on() { Vec::new() } else { hosts.to_vec() };
        let mut resting = Vec::new();
        let were_down = hosts.iter().filter(|host| !self.cluster.is_up(host)).cloned().collect();
        if let Some(after) = line.details.repeat_after {
            self.topics.repeat_after.insert(index, Duration::from_nanos(after));
        }

        // Only a fault of a link has sides.
        let no_sides = Sides::default();
        let sides = links.unwrap_or(&no_sides);
        let faults = match &line.action {
            Action::Network(action) => self.network(action, line, hosts, sides),
            Action::Process(action) => self.process(action, line, hosts, index),
            Action::Disk(action) => self.disk(action, line, hosts),
            Action::Directory(DirectoryFault::Fail(_)) => self.dead_disk(line, hosts),
            Action::Directory(DirectoryFault::BadStart(_, mistake)) => self.make_mistake(index, line, *mistake, hosts),
            Action::Directory(_) => {
                self.move_replicas(index, line, hosts);
                Vec::new()
            }
            Action::Clock(action) => self.clock(action, hosts),
            Action::ForceError(forced) => self.force_error(forced, sides),
            // These begin once the timeline has them.
            Action::Security(_) => Vec::new(),
            Action::Voters(fault) => {
                self.change_voters(index, line, fault.order, hosts);
                match line.action.at_worst() {
                    Action::Process(wipe) => self.process(&wipe, line, hosts, index),
                    _ => Vec::new(),
                }
            }
            Action::Upgrade(upgrade) => {
                self.upgrade(index, line, *upgrade);
                Vec::new()
            }
            Action::BrokerConfig(change) => {
                self.configure_brokers(index, line, change);
                Vec::new()
            }
            Action::Reassignment(action) => {
                self.reassign(index, line, action, hosts);
                Vec::new()
            }
            Action::Topic(action) => {
                self.administer(index, line, action);
                Vec::new()
            }
            Action::Client(ClientAction::Rest(_)) => {
                let clients = hosts.iter().filter_map(|host| self.scenario.client_on(host));
                resting = clients.map(|(load, client)| ClientId::new(load, client)).collect();
                Vec::new()
            }
            Action::Heal(_) => Vec::new(),
        };
        let apply = |fault| self.world.begin_fault(line.label.clone(), fault, self.refinement(line));
        let ids = faults.into_iter().map(apply).collect();
        (AppliedFault { ids, resting, were_down, counted: false, is_instant: false }, down)
    }

    /// The details of a fault, as the world takes them.
    fn refinement(&self, line: &FaultLine) -> Refinement {
        let details = &line.details;
        let mut refinement = Refinement {
            chooses: self.chooser(details),
            files: details.files.as_deref().map(Glob::new),
            ..Refinement::default()
        };
        if let Some(field) = details.field {
            refinement.places = Some(Box::new(move |file| fields::locate(field, file)));
        }
        if matches!(line.action, Action::Directory(_)) {
            // Only a fault that names files also makes changes of their names fail.
            refinement.files = Some(Glob::new("*"));
        }
        if let (Some(until), Action::Network(NetworkAction::LateMessage { by, .. })) = (&details.until, &line.action) {
            refinement.holds = true;
            self.with_watch(|watch| watch.triggers.holds.expect(&line.label, &until.value, Duration::from_nanos(*by)));
        }
        refinement
    }

    fn network(&self, action: &NetworkAction, line: &FaultLine, hosts: &[String], sides: &Sides) -> Vec<AnyFault> {
        let faults = match action {
            NetworkAction::Cut(term) => vec![NetworkFault::Cut(self.link(&term.value, sides))],
            NetworkAction::SlowLink { link: term, latency, jitter, mbit_s } => {
                vec![NetworkFault::SlowLink {
                    link: self.link(&term.value, sides),
                    latency: latency.map(Duration::from_nanos),
                    jitter: jitter.map(Duration::from_nanos),
                    mbit_s: *mbit_s,
                }]
            }
            NetworkAction::Isolate(_) => self.ids(hosts).into_iter().map(NetworkFault::Isolate).collect(),
            NetworkAction::Loss { link: term, share } => {
                vec![NetworkFault::Loss { link: self.link(&term.value, sides), share: *share }]
            }
            NetworkAction::Flap { link: term, every } => {
                let link = self.link(&term.value, sides);
                vec![NetworkFault::Flap { link, every: Duration::from_nanos(*every) }]
            }
            NetworkAction::DelayMessages { link: term, share, by } => {
                let link = self.link(&term.value, sides);
                vec![NetworkFault::DelayMessages { link, share: *share, by: Duration::from_nanos(*by) }]
            }
            NetworkAction::ResetLink(term) => {
                vec![NetworkFault::ResetConnections(ResetOf::Link(self.link(&term.value, sides)))]
            }
            NetworkAction::ResetHosts(_) => {
                let of = self.ids(hosts).into_iter().map(ResetOf::Host);
                of.map(NetworkFault::ResetConnections).collect()
            }
            NetworkAction::RefuseConnections(_) => {
                self.ids(hosts).into_iter().map(NetworkFault::RefuseConnections).collect()
            }
            NetworkAction::Swizzle(_) => {
                let lasts = Duration::from_nanos(line.lasts.unwrap_or_default());
                vec![NetworkFault::Swizzle { hosts: self.ids(hosts), lasts }]
            }
            NetworkAction::LateMessage { of, nth, by } => {
                vec![NetworkFault::LateMessage { of: self.messages(of, *nth, sides), by: Duration::from_nanos(*by) }]
            }
            NetworkAction::LostMessage { of, nth } => {
                vec![NetworkFault::LostMessage(self.messages(of, *nth, sides))]
            }
            NetworkAction::Hang(_) => self.ids(hosts).into_iter().map(NetworkFault::Hang).collect(),
        };
        faults.into_iter().map(AnyFault::from).collect()
    }

    fn force_error(&self, forced: &ForcedError, sides: &Sides) -> Vec<AnyFault> {
        let Messages { link, kinds, .. } = self.messages(&forced.requests, None, sides);
        let mut fault = ForceError::new(link, kinds, forced.code, forced::stand_in);
        fault.times = forced.times;
        vec![AnyFault::ForceError(fault)]
    }

    fn process(&mut self, action: &ProcessAction, line: &FaultLine, hosts: &[String], index: usize) -> Vec<AnyFault> {
        let faults = match action {
            ProcessAction::Pause(_) => self.ids(hosts).into_iter().map(ProcessFault::Pause).collect(),
            ProcessAction::Kill(_) => self.ids(hosts).into_iter().map(ProcessFault::Kill).collect(),
            ProcessAction::PowerOff { lose, torn_write, .. } => {
                if let Some(traced) = &self.cluster.traced
                    && *lose != world::Lose::Nothing
                {
                    for host in hosts {
                        traced.note_power_loss(host);
                        if self.cluster.id(host).is_some_and(|id| !self.world.is_running(id)) {
                            let lost = Observation::ProcessEnded { how: ProcessEnd::PowerLost, why: String::new() };
                            lock(&self.watch).observe_derived_event(self.world.now(), node_id(host), lost);
                        }
                    }
                }
                vec![ProcessFault::PowerOff { hosts: self.ids(hosts), lose: *lose, torn_write: *torn_write }]
            }
            ProcessAction::Roll { pause, .. } => {
                self.roll(index, hosts, Duration::from_nanos(*pause), &line.details);
                vec![ProcessFault::Roll(self.ids(hosts))]
            }
            ProcessAction::CrashAt { effect, side, nth, .. } => {
                for host in hosts.iter() {
                    self.arm(index, host, line.restart_after.map(Duration::from_nanos));
                }
                let of = |host| ProcessFault::CrashAt { host, effect: *effect, side: *side, nth: *nth };
                self.ids(hosts).into_iter().map(of).collect()
            }
            ProcessAction::Wipe(_) => self.ids(hosts).into_iter().map(ProcessFault::Wipe).collect(),
            ProcessAction::Twin(_) => {
                let mut faults = Vec::new();
                for host in hosts {
                    if let (Some(of), Some(on)) = (self.cluster.id(host), self.add_twin(index, host)) {
                        faults.push(ProcessFault::Twin { of, on });
                    }
                }
                faults
            }
            ProcessAction::Stop(_) => {
                let what = format!("stop {}", hosts.join(", "));
                self.world.observe(None, Observation::FaultBegan { label: line.label.clone(), what });
                for host in hosts {
                    self.cluster.ask_to_stop(host);
                    self.stopping.push((host.clone(), index));
                }
                Vec::new()
            }
        };
        faults.into_iter().map(AnyFault::from).collect()
    }

    fn disk(&self, action: &DiskAction, line: &FaultLine, hosts: &[String]) -> Vec<AnyFault> {
        let mut faults = Vec::new();
        for host in hosts {
            let Some(id) = self.cluster.id(host) else { continue };
            let disk = Drive { host: id, device: line.details.dir.as_ref().map(|dir| dir.value.clone()) };
            faults.push(match action {
                DiskAction::Slow { read, write, fsync, .. } => {
                    let own = disk_of(self.scenario, host);
                    DiskFault::Slow {
                        disk,
                        read: slower(read.as_ref(), own.read),
                        write: slower(write.as_ref(), own.write),
                        fsync: slower(fsync.as_ref(), own.sync),
                        x: 1,
                    }
                }
                DiskAction::Stall(_) => DiskFault::Stall { disk },
                DiskAction::ReadError(_, of) => DiskFault::ReadError { disk, which: *of },
                DiskAction::WriteError(_, of) => DiskFault::WriteError { disk, which: *of },
                DiskAction::SyncError(_, of) => DiskFault::SyncError { disk, which: *of },
                DiskAction::SyncLie(_) => DiskFault::SyncLie { disk },
                DiskAction::Full(_, after) => DiskFault::Full { disk, after: *after },
                DiskAction::ShortWrite(_, of) => DiskFault::ShortWrite { disk, which: *of },
                DiskAction::LostRename(_) => DiskFault::LostRename { disk },
                DiskAction::BitRot { files, share, .. } => {
                    DiskFault::BitRot { disk, files: Glob::new(files.as_str()), share: *share }
                }
                DiskAction::MisdirectedWrite(_, of) => DiskFault::MisdirectedWrite { disk, which: *of },
                DiskAction::ZeroTail(_) => DiskFault::ZeroTail { disk },
            });
        }
        faults.into_iter().map(AnyFault::from).collect()
    }

    fn clock(&self, action: &ClockAction, hosts: &[String]) -> Vec<AnyFault> {
        let fault = |host| match action {
            ClockAction::Offset { by, .. } => ClockFault::Offset { host, by: *by },
            ClockAction::Drift { ppm, .. } => ClockFault::Drift { host, ppm: *ppm },
            ClockAction::Jump { by, .. } => ClockFault::Jump { host, by: *by },
            ClockAction::Freeze(_) => ClockFault::Freeze(host),
        };
        self.ids(hosts).into_iter().map(fault).map(AnyFault::from).collect()
    }

    fn ids(&self, hosts: &[String]) -> Vec<world::HostId> {
        hosts.iter().filter_map(|host| self.cluster.id(host)).collect()
    }

    /// An API that brokers and controllers serve means requests to brokers, unless the term says otherwise.
    fn messages(&self, term: &MessageTerm, nth: Option<u64>, sides: &Sides) -> Messages {
        let port = |api: &ApiKey| {
            if term.controller || !api.on_broker_listener() { CONTROLLER_PORT } else { PORT }
        };
        let mut kinds: Vec<MessageKind> =
            term.apis.iter().map(|api| MessageKind { api: Some(*api), port: Some(port(api)) }).collect();
        if kinds.is_empty() && term.controller {
            kinds.push(MessageKind { api: None, port: Some(CONTROLLER_PORT) });
        }
        Messages { link: self.link(&term.link.value, sides), answers: term.answers, kinds, nth }
    }

    fn link(&self, term: &LinkTerm, sides: &Sides) -> Link {
        Link { from: self.ids(&sides.0), to: self.ids(&sides.1), both: !term.one_way }
    }
}

/// The time that an operation takes during the fault. `own` is the time without it.
fn slower(slower: Option<&Slower>, own: Duration) -> Option<Duration> {
    slower.map(|slower| match *slower {
        Slower::Takes(nanos) => Duration::from_nanos(nanos),
        Slower::Times(thousandths) => {
            let nanos = own.as_nanos() * u128::from(thousandths) / 1_000;
            Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX))
        }
    })
}
