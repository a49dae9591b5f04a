//! The rule of each word that a seed may draw: hosts, duration and severity.
//!
//! Ranges are log-uniform, so short faults are as frequent as long ones, and mild faults as frequent as severe ones.
//! Durations reach from below the shortest timeout of `timers = "fast"` to well above the longest one (a session
//! takes 1.5 s). So some faults stay unnoticed and others affect every node.

use history::Keep;
use runtime::effect::EFFECTS;
use runtime::{EffectPoint, Side};
use world::{Lose, Which};

use crate::chaos::dice::Dice;
use crate::chaos::drawn::{DrawnFault, MS, S, at_once, elect, held, lasting, returning};
use crate::chaos::messages::Exchange;
use crate::chaos::targets::{Targets, placeless};
use crate::chaos::{configs, directories, errors, files, voters};
use crate::fault::{
    Action, ClientAction, ClockAction, DiskAction, ELR_FEATURE, NetworkAction, ProcessAction, Slower, Target,
    TopicAction, TopicOrder, Upgrade, VoterOrder,
};
use crate::model::chaos::ChaosWord;
use crate::term::NodeTerm;

impl ChaosWord {
    /// Draws a fault of this word. `None` if there is no host that it could hit.
    pub(super) fn draw(self, targets: &Targets, dice: &mut Dice) -> Option<DrawnFault> {
        Some(match self {
            Self::Cut
            | Self::Isolate
            | Self::SlowLink
            | Self::Loss
            | Self::Flap
            | Self::DelayMessages
            | Self::ResetConnections
            | Self::RefuseConnections
            | Self::Swizzle
            | Self::Hang
            | Self::LateMessage
            | Self::LostMessage => self.draw_network(targets, dice)?,
            Self::ClockOffset | Self::ClockJump | Self::ClockDrift | Self::ClockFreeze => {
                self.draw_clock(targets, dice)
            }
            Self::Kill
            | Self::Stop
            | Self::Roll
            | Self::CrashAt
            | Self::Wipe
            | Self::Twin
            | Self::Pause
            | Self::PowerOff => self.draw_process(targets, dice)?,
            Self::SlowDisk
            | Self::StallDisk
            | Self::ReadError
            | Self::WriteError
            | Self::FsyncError
            | Self::FsyncLie
            | Self::DiskFull
            | Self::ShortWrite
            | Self::LostRename
            | Self::BitRot
            | Self::MisdirectedWrite
            | Self::ZeroTail => self.draw_disk(targets, dice),
            Self::CreateTopic
            | Self::DeleteTopic
            | Self::RecreateTopic
            | Self::DeleteRecords
            | Self::ElectLeaders
            | Self::Reassign
            | Self::AddPartitions => self.draw_topic(targets, dice)?,
            Self::AddVoter => voters::draw(VoterOrder::Add, targets, dice)?,
            Self::RemoveVoter => voters::draw(VoterOrder::Remove, targets, dice)?,
            Self::ReplaceVoter => voters::draw(VoterOrder::Replace, targets, dice)?,
            Self::FailDisk => directories::failure(targets.with_directories(dice)?, dice),
            Self::MoveReplicas => directories::moving(targets.with_directories(dice)?, dice),
            Self::BadStart => directories::bad_start(targets, dice),
            Self::AlterConfig => configs::draw(targets, dice)?,
            Self::ForceError => errors::draw(targets, dice)?,
            Self::Upgrade => {
                targets.topic(dice)?;
                at_once(Action::Upgrade(Upgrade::highest(dice.pick::<&str>(&["metadata.version", ELR_FEATURE]))?))
            }
            // These depend on more than the hosts: see `security::draw`.
            Self::ExpireCertificate | Self::ChangePassword | Self::Revoke => return None,
            Self::Rest => {
                let client = placeless(targets.client(dice)?);
                lasting(ClientAction::Rest(vec![client]), dice.log(200 * MS, 10 * S))
            }
        })
    }

    fn draw_network(self, targets: &Targets, dice: &mut Dice) -> Option<DrawnFault> {
        Some(match self {
            Self::Cut => lasting(NetworkAction::Cut(placeless(targets.link(dice)?)), dice.log(100 * MS, 10 * S)),
            Self::Isolate => {
                lasting(NetworkAction::Isolate(placeless(targets.one_or_member(dice))), dice.log(100 * MS, 10 * S))
            }
            Self::SlowLink => {
                let link = placeless(targets.link(dice)?);
                let latency = dice.log(5 * MS, 500 * MS);
                let jitter = dice.one_in(2).then(|| dice.log(MS, 200 * MS));
                let mbit_s = dice.one_in(3).then(|| dice.log(1, 100));
                let action = NetworkAction::SlowLink { link, latency: Some(latency), jitter, mbit_s };
                lasting(action, dice.log(500 * MS, 15 * S))
            }
            Self::Loss => {
                let link = placeless(targets.link(dice)?);
                let share = share(dice, 10, 3_000);
                lasting(NetworkAction::Loss { link, share }, dice.log(500 * MS, 15 * S))
            }
            Self::Flap => {
                let link = placeless(targets.link(dice)?);
                let every = dice.log(20 * MS, 3 * S);
                lasting(NetworkAction::Flap { link, every }, dice.log(500 * MS, 15 * S))
            }
            Self::DelayMessages => {
                let link = placeless(targets.link(dice)?);
                let share = share(dice, 1, 1_000);
                let by = dice.log(20 * MS, 5 * S);
                lasting(NetworkAction::DelayMessages { link, share, by }, dice.log(500 * MS, 15 * S))
            }
            Self::ResetConnections => at_once(match targets.link(dice) {
                Some(link) if dice.one_in(2) => NetworkAction::ResetLink(placeless(link)),
                _ => NetworkAction::ResetHosts(targets.some(dice)),
            }),
            Self::RefuseConnections => {
                lasting(NetworkAction::RefuseConnections(targets.some(dice)), dice.log(100 * MS, 10 * S))
            }
            Self::Swizzle => lasting(NetworkAction::Swizzle(targets.several(dice)), dice.log(S, 15 * S)),
            Self::Hang => lasting(NetworkAction::Hang(targets.some(dice)), dice.log(100 * MS, 10 * S)),
            Self::LateMessage | Self::LostMessage => {
                let exchange = targets.exchange(2, dice)?;
                let (nth, lasts) = which_messages(dice);
                // Few messages have a given content.
                let nth = nth.map(|nth| if exchange.details.with.is_some() { 1 } else { nth });
                let Exchange { of, details, .. } = match self {
                    Self::LateMessage if dice.one_in(3) => {
                        let state = exchange.awaited(dice);
                        return Some(held(exchange, state, nth, lasts, dice));
                    }
                    _ => exchange,
                };
                let action = match self {
                    Self::LateMessage => NetworkAction::LateMessage { of, nth, by: dice.log(20 * MS, 5 * S) },
                    _ => NetworkAction::LostMessage { of, nth },
                };
                DrawnFault { details, ..lasting(action, lasts) }
            }
            _ => unreachable!("{self:?} is no fault of the network"),
        })
    }

    fn draw_clock(self, targets: &Targets, dice: &mut Dice) -> DrawnFault {
        match self {
            Self::ClockOffset => {
                let hosts = targets.some(dice);
                let by = dice.either_way(MS, 24 * 3_600 * S);
                lasting(ClockAction::Offset { hosts, by }, dice.log(500 * MS, 15 * S))
            }
            Self::ClockJump => {
                // A jump is not corrected later, and a broker whose clock is an hour late refuses the timestamps of
                // its producers (`message.timestamp.after.max.ms`). The sum of several jumps must stay far below
                // that.
                let hosts = targets.some(dice);
                let by = dice.either_way(MS, 600 * S);
                at_once(ClockAction::Jump { hosts, by })
            }
            Self::ClockDrift => {
                // From a bad crystal to a virtual machine that gets four fifths of its time.
                let hosts = targets.some(dice);
                let ppm = dice.either_way(10, 200_000);
                lasting(ClockAction::Drift { hosts, ppm }, dice.log(500 * MS, 15 * S))
            }
            Self::ClockFreeze => lasting(ClockAction::Freeze(targets.some(dice)), dice.log(500 * MS, 15 * S)),
            _ => unreachable!("{self:?} is no fault of clocks"),
        }
    }

    fn draw_process(self, targets: &Targets, dice: &mut Dice) -> Option<DrawnFault> {
        Some(match self {
            Self::Kill => returning(ProcessAction::Kill(targets.some_or_member(dice)), dice.log(100 * MS, 10 * S)),
            Self::Stop => returning(ProcessAction::Stop(targets.some(dice)), dice.log(100 * MS, 10 * S)),
            Self::Roll => {
                let hosts = targets.several(dice);
                let pause = dice.log(50 * MS, 3 * S);
                at_once(ProcessAction::Roll { hosts, pause })
            }
            Self::CrashAt => {
                let hosts = targets.some(dice);
                let effect = EffectPoint::of_row(dice.below(EFFECTS.len() as u64));
                let side = *dice.pick(&[Side::Before, Side::After]);
                let nth = u32::try_from(dice.log(1, 30)).unwrap_or(1);
                let action = Action::Process(ProcessAction::CrashAt { hosts, effect, side, nth });
                // After this time the effect is no longer waited for.
                let lasts = Some(dice.log(S, 10 * S));
                DrawnFault { lasts, restart_after: Some(dice.log(100 * MS, 10 * S)), ..at_once(action) }
            }
            Self::Wipe => {
                let host = placeless(targets.one_without_a_vote(dice)?);
                returning(ProcessAction::Wipe(vec![host]), dice.log(100 * MS, 10 * S))
            }
            // A voter never gets a twin, whatever the budget is: the two would vote twice.
            Self::Twin if targets.brokers_vote() => return None,
            Self::Twin => {
                let host = placeless(targets.one_without_a_vote(dice)?);
                lasting(ProcessAction::Twin(vec![host]), dice.log(500 * MS, 10 * S))
            }
            Self::Pause => lasting(ProcessAction::Pause(targets.some_or_member(dice)), dice.log(50 * MS, 10 * S)),
            Self::PowerOff => {
                let hosts = targets.some(dice);
                let lose = *dice.pick(&[Lose::Unsynced, Lose::Unsynced, Lose::Mix, Lose::Mix, Lose::Nothing]);
                let torn_write = *dice.pick(&[None, Some(512), Some(4096)]);
                let torn_write = if lose == Lose::Nothing { None } else { torn_write };
                returning(ProcessAction::PowerOff { hosts, lose, torn_write }, dice.log(100 * MS, 10 * S))
            }
            _ => unreachable!("{self:?} is no fault of processes"),
        })
    }

    fn draw_disk(self, targets: &Targets, dice: &mut Dice) -> DrawnFault {
        match self {
            Self::SlowDisk => {
                let host = placeless(targets.one(dice));
                let slower = |dice: &mut Dice| Some(Slower::Takes(dice.log(2 * MS, 500 * MS)));
                let (read, write, fsync) = match dice.below(4) {
                    0 => (slower(dice), None, None),
                    1 => (None, slower(dice), None),
                    2 => (None, None, slower(dice)),
                    _ => (slower(dice), slower(dice), slower(dice)),
                };
                lasting(DiskAction::Slow { host, read, write, fsync }, dice.log(500 * MS, 15 * S))
                    .of_files(files::sometimes(files::BACKGROUND, dice))
            }
            Self::StallDisk => lasting(DiskAction::Stall(placeless(targets.one(dice))), dice.log(50 * MS, 10 * S)),
            Self::ReadError => {
                let action = DiskAction::ReadError(targets.storing(dice), Which::Share(share(dice, 500, 10_000)));
                stopping(action, dice, 15 * S).of_files(files::sometimes(files::READ, dice))
            }
            Self::WriteError | Self::FsyncError => {
                let host = placeless(targets.one(dice));
                let files = files::sometimes(files::WRITTEN, dice);
                // Few operations concern some files only.
                let (nth_max, lasts_max) = match (files, self) {
                    (Some(_), _) => (6, 15 * S),
                    (None, Self::WriteError) => (300, 5 * S),
                    (None, _) => (50, 10 * S),
                };
                let error = if self == Self::WriteError { DiskAction::WriteError } else { DiskAction::SyncError };
                stopping(error(host, Which::Nth(dice.log(1, nth_max))), dice, lasts_max).of_files(files)
            }
            Self::FsyncLie => lasting(DiskAction::SyncLie(placeless(targets.one(dice))), dice.log(500 * MS, 15 * S)),
            Self::DiskFull => {
                let after = dice.log_binary(64, 256 << 10);
                let host = if dice.one_in(2) { targets.storing(dice) } else { placeless(targets.one(dice)) };
                lasting(DiskAction::Full(host, after), dice.log(500 * MS, 10 * S))
            }
            Self::ShortWrite => {
                let action =
                    DiskAction::ShortWrite(placeless(targets.one(dice)), Which::Share(share(dice, 100, 10_000)));
                lasting(action, dice.log(500 * MS, 15 * S))
            }
            Self::LostRename => lasting(DiskAction::LostRename(targets.storing(dice)), dice.log(S, 20 * S)),
            Self::BitRot => {
                let files = *dice.pick(&["*.log", "*.log", "*.index", "*-checkpoint", "*"]);
                // Indexes and checkpoints have only a sector or two.
                let share = if files == "*.log" { share(dice, 100, 2_000) } else { share(dice, 500, 5_000) };
                // A vote that rots may become another vote, which no quorum can handle. Therefore the file with a
                // voter's vote is spared; it is the only one without a dot in its name.
                let safe = if targets.brokers_vote() { None } else { targets.one_without_a_vote(dice) };
                let (host, files) = match safe {
                    Some(host) if files == "*" => (host, files),
                    _ if files == "*" => (targets.one(dice), "*.*"),
                    _ => (targets.one(dice), files),
                };
                let host = placeless(host);
                let files = files.to_owned();
                let restart_after = Some(dice.log(100 * MS, 10 * S));
                DrawnFault { restart_after, ..at_once(DiskAction::BitRot { host, files, share }) }
            }
            Self::MisdirectedWrite => {
                let action =
                    DiskAction::MisdirectedWrite(placeless(targets.one(dice)), Which::Share(share(dice, 200, 3_000)));
                stopping(action, dice, 10 * S)
            }
            Self::ZeroTail => lasting(DiskAction::ZeroTail(targets.storing(dice)), dice.log(S, 20 * S)),
            _ => unreachable!("{self:?} is no fault of disks"),
        }
    }

    fn draw_topic(self, targets: &Targets, dice: &mut Dice) -> Option<DrawnFault> {
        Some(match self {
            Self::CreateTopic => {
                let (partitions, replicas) = targets.shape(dice)?;
                let topic = placeless(format!("extra-{}", dice.below(3)));
                let order = TopicOrder::Create { partitions, replicas };
                lasting(TopicAction { topic, order }, dice.log(200 * MS, 15 * S))
            }
            Self::DeleteTopic => {
                let topic = placeless(targets.topic(dice)?);
                let mut fault = at_once(TopicAction { topic, order: TopicOrder::Delete });
                // Programs are judged by what their topics hold in the end.
                fault.details.for_good = !targets.has_programs && dice.one_in(3);
                fault.lasts = (!fault.details.for_good).then(|| dice.log(50 * MS, 5 * S));
                fault
            }
            Self::RecreateTopic => {
                at_once(TopicAction { topic: placeless(targets.topic(dice)?), order: TopicOrder::Recreate })
            }
            Self::DeleteRecords => {
                let topic = placeless(targets.topic(dice)?);
                let leave = if dice.one_in(4) { 0 } else { u32::try_from(dice.log(1, 50)).unwrap_or(1) };
                at_once(TopicAction { topic, order: TopicOrder::DeleteRecords { leave } })
            }
            Self::ElectLeaders => {
                let topic = targets.topic(dice)?;
                elect(topic, targets.keep == Keep::Nothing && dice.one_in(2))
            }
            Self::Reassign => {
                let topic = placeless(targets.topic(dice)?);
                let replicas = dice.one_in(2).then(|| targets.replicas(dice));
                let cancel_after = dice.one_in(3).then(|| dice.log(MS, 2 * S));
                at_once(TopicAction { topic, order: TopicOrder::reassign(replicas, cancel_after) })
            }
            Self::AddPartitions => {
                let topic = placeless(targets.topic(dice)?);
                at_once(TopicAction { topic, order: TopicOrder::AddPartitions(*dice.pick(&[1, 1, 2])) })
            }
            _ => unreachable!("{self:?} is no fault of topics"),
        })
    }
}

/// The next message, one of the next, or all for a while. The last value is how long the fault waits or lasts.
fn which_messages(dice: &mut Dice) -> (Option<u64>, u64) {
    match dice.below(4) {
        0 => (Some(1), dice.log(S, 10 * S)),
        1 => (Some(dice.log(1, 30)), dice.log(S, 10 * S)),
        _ => (None, dice.log(100 * MS, 10 * S)),
    }
}

/// Faults that follow a fault on the same hosts: the delay, and the fault.
pub(super) type Follows = Vec<(u64, DrawnFault)>;

impl ChaosWord {
    /// Some faults only have an effect together with another one: a tail or a name is lost when the power fails, and
    /// logs are read when a process opens them. Therefore such a fault is usually followed by the other one on the
    /// same hosts.
    pub(super) fn followed_by(self, hit: &DrawnFault, dice: &mut Dice) -> Follows {
        let (Target::Hosts([host]), Some(lasts)) = (hit.action.target(), hit.lasts) else { return Vec::new() };
        let hosts = vec![host.clone()];
        let often = !dice.one_in(4);
        // Within the duration of the first fault, and early enough to leave some of it.
        let after = |dice: &mut Dice, from: u64| dice.log(from.min(lasts / 2), lasts / 2) / MS * MS;
        let power_off = |dice: &mut Dice| {
            let lose = *dice.pick(&[Lose::Unsynced, Lose::Mix]);
            let action = ProcessAction::PowerOff { hosts: hosts.clone(), lose, torn_write: None };
            returning(action, dice.log(100 * MS, 5 * S))
        };
        match self {
            Self::ReadError if often => {
                // The process starts and reads its logs while reads fail.
                let after = after(dice, 100 * MS);
                let back = dice.log(100 * MS, lasts - after) / MS * MS;
                vec![(after, returning(ProcessAction::Kill(hosts), back))]
            }
            // The process starts while there is no room.
            Self::DiskFull if often && matches!(host.value, NodeTerm::Host(_)) => {
                let after = after(dice, 100 * MS);
                let end = *dice.pick::<fn(_) -> _>(&[ProcessAction::Kill, ProcessAction::Stop]);
                vec![(after, returning(end(hosts), dice.log(100 * MS, lasts - after) / MS * MS))]
            }
            Self::ZeroTail if often => {
                let after = after(dice, 100 * MS);
                vec![(after, power_off(dice))]
            }
            // A name is fsynced right after it is created, so hardly any is in danger unless fsyncs are slow.
            Self::LostRename if often => {
                let after = after(dice, 500 * MS);
                let fsync = Some(Slower::Takes(dice.log(300 * MS, 3 * S)));
                let slow = DiskAction::Slow { host: host.clone(), read: None, write: None, fsync };
                let slow = lasting(slow, after + 100 * MS);
                let off = power_off(dice);
                vec![(0, slow), (after, off)]
            }
            _ => Vec::new(),
        }
    }
}

/// A share in parts per million. It is a multiple of 0.01 %, since a scenario cannot express finer ones.
fn share(dice: &mut Dice, from: u64, to: u64) -> u32 {
    u32::try_from(dice.log(from, to) * 100).expect("at most a million")
}

/// A fault of a disk that may stop a process, which is then started again.
fn stopping(action: DiskAction, dice: &mut Dice, lasts_max: u64) -> DrawnFault {
    let lasts = dice.log(500 * MS, lasts_max);
    DrawnFault { restart_after: Some(lasts + dice.log(100 * MS, 5 * S)), ..lasting(action, lasts) }
}
