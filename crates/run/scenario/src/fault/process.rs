//! Faults of processes and of whole machines.

use runtime::effect::EFFECTS;
use runtime::{EffectPoint, Side};
use world::Lose;

use crate::diagnostic::{Problems, Source, Spanned, closest, code};
use crate::document::{Fields, duration};
use crate::fault::target::{Target, hosts};
use crate::term::NodeTerm;
use crate::units::{self, show_duration, show_size};

pub(super) const WORDS: &[&str] = &["kill", "stop", "roll", "pause", "crash_at", "power_off", "wipe", "twin"];

/// What happens to processes and machines.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ProcessAction {
    /// Processes exit: sockets close, and the page cache stays.
    Kill(Vec<Spanned<NodeTerm>>),
    /// Processes are asked to stop, and stop cleanly.
    Stop(Vec<Spanned<NodeTerm>>),
    /// Processes freeze.
    Pause(Vec<Spanned<NodeTerm>>),
    /// Hosts lose power: they are silent, and unsynced data is lost or torn.
    PowerOff {
        hosts: Vec<Spanned<NodeTerm>>,
        /// What becomes of unsynced data.
        lose: Lose,
        /// The number of bytes that a drive writes atomically. An interrupted write tears between two such units.
        torn_write: Option<u64>,
    },
    /// Each host in turn is stopped cleanly, started again, and waited for until it serves.
    Roll {
        /// In their order.
        hosts: Vec<Spanned<NodeTerm>>,
        /// The time before the next host, in ns.
        pause: u64,
    },
    /// Processes end between two effects of a machine, as if they were killed. The fault is cancelled if that has not
    /// happened within its duration (`for`).
    CrashAt {
        hosts: Vec<Spanned<NodeTerm>>,
        effect: EffectPoint,
        /// Before or after the effect.
        side: Side,
        /// How many such effects there must be, counted from the beginning of the fault.
        nth: u32,
    },
    /// Processes are killed, and their hosts come back with empty disks.
    Wipe(Vec<Spanned<NodeTerm>>),
    /// A second process with the same id runs on another host with a copy of the disk.
    Twin(Vec<Spanned<NodeTerm>>),
}

/// The words of [`Side`].
const SIDES: &[(&str, Side)] = &[("before", Side::Before), ("after", Side::After)];

/// The words of [`Lose`].
const LOSE_WORDS: &[(&str, Lose)] = &[("unsynced", Lose::Unsynced), ("mix", Lose::Mix), ("nothing", Lose::Nothing)];

impl ProcessAction {
    pub(crate) const fn word(&self) -> &'static str {
        match self {
            Self::Kill(_) => "kill",
            Self::Stop(_) => "stop",
            Self::Pause(_) => "pause",
            Self::PowerOff { .. } => "power_off",
            Self::Roll { .. } => "roll",
            Self::CrashAt { .. } => "crash_at",
            Self::Wipe(_) => "wipe",
            Self::Twin(_) => "twin",
        }
    }

    pub(crate) fn target(&self) -> Target<'_> {
        match self {
            Self::Kill(hosts)
            | Self::Stop(hosts)
            | Self::Pause(hosts)
            | Self::Wipe(hosts)
            | Self::Twin(hosts)
            | Self::PowerOff { hosts, .. }
            | Self::Roll { hosts, .. }
            | Self::CrashAt { hosts, .. } => Target::Hosts(hosts),
        }
    }

    /// Whether its hosts stop serving, so that `restart_after` can start them again.
    pub(super) const fn downs(&self) -> bool {
        match self {
            Self::Kill(_) | Self::Stop(_) | Self::PowerOff { .. } | Self::CrashAt { .. } | Self::Wipe(_) => true,
            Self::Pause(_) | Self::Roll { .. } | Self::Twin(_) => false,
        }
    }

    pub(crate) const fn has_length(&self) -> bool {
        match self {
            Self::Pause(_) | Self::Twin(_) | Self::CrashAt { .. } => true,
            Self::Kill(_) | Self::Stop(_) | Self::PowerOff { .. } | Self::Roll { .. } | Self::Wipe(_) => false,
        }
    }

    /// Whether the fault has no effect at its beginning and continues by itself: hosts stop and start when their time
    /// comes.
    pub const fn goes_on(&self) -> bool {
        matches!(self, Self::Roll { .. } | Self::CrashAt { .. })
    }

    pub(super) fn arguments(&self) -> Vec<String> {
        match self {
            Self::Kill(_) | Self::Stop(_) | Self::Pause(_) | Self::Wipe(_) | Self::Twin(_) => Vec::new(),
            Self::Roll { pause, .. } => vec![format!("pause = \"{}\"", show_duration(*pause))],
            Self::CrashAt { effect, side, nth, .. } => {
                let side = word_of(SIDES, side);
                vec![format!("effect = \"{}\"", effect.name()), format!("when = \"{side}\""), format!("nth = {nth}")]
            }
            Self::PowerOff { lose, torn_write, .. } => {
                let mut arguments = vec![format!("lose = \"{}\"", word_of(LOSE_WORDS, lose))];
                arguments.extend(torn_write.map(|bytes| format!("torn_write = \"{}\"", show_size(bytes))));
                arguments
            }
        }
    }
}

/// The word of a value in a complete table.
fn word_of<T: PartialEq>(table: &[(&'static str, T)], value: &T) -> &'static str {
    table.iter().find(|(_, known)| known == value).expect("every value has its word").0
}

pub(super) fn read(
    name: &'static str,
    fields: &mut Fields<'_>,
    problems: &mut Problems,
    source: &Source,
) -> Option<ProcessAction> {
    Some(match name {
        "kill" => ProcessAction::Kill(hosts(name, fields, problems, source)?),
        "stop" => ProcessAction::Stop(hosts(name, fields, problems, source)?),
        "pause" => ProcessAction::Pause(hosts(name, fields, problems, source)?),
        "power_off" => {
            let lose = fields.word("lose", LOSE_WORDS, &[], problems);
            let torn_write = fields.read("torn_write", problems, source, |text| {
                let bytes = units::size(text)?;
                if bytes >= 512 && bytes.is_power_of_two() {
                    return Ok(bytes);
                }
                Err(units::ParseError::new(code::OUT_OF_RANGE, 0..text.len(), "`torn_write` is the size of a page")
                    .label("a power of two from 512B"))
            });
            ProcessAction::PowerOff {
                hosts: hosts(name, fields, problems, source)?,
                lose: lose.map_or(Lose::Unsynced, |lose| lose.value),
                torn_write: torn_write.map(|size| size.value),
            }
        }
        "roll" => {
            let pause = duration(fields, "pause", problems, source);
            let hosts = hosts(name, fields, problems, source)?;
            ProcessAction::Roll { hosts, pause: pause.map_or(0, |pause| pause.value) }
        }
        "crash_at" => {
            let effect = fields.read("effect", problems, source, effect_point);
            let side = fields.word("when", SIDES, &[], problems);
            let nth = fields.integer("nth", 1..=1_000_000, problems);
            let hosts = hosts(name, fields, problems, source)?;
            let effect = fields.require("effect", effect, problems)?;
            ProcessAction::CrashAt {
                hosts,
                effect: effect.value,
                side: side.map_or(Side::Before, |side| side.value),
                nth: nth.and_then(|nth| u32::try_from(nth.value).ok()).unwrap_or(1),
            }
        }
        "wipe" => ProcessAction::Wipe(hosts(name, fields, problems, source)?),
        "twin" => ProcessAction::Twin(hosts(name, fields, problems, source)?),
        _ => return None,
    })
}

/// Reads `machine.effect`. If it is unknown, the error lists the effects of the machine, or the machines.
fn effect_point(text: &str) -> Result<EffectPoint, units::ParseError> {
    if let Some(point) = EffectPoint::find(text) {
        return Ok(point);
    }
    let names: Vec<&str> = EFFECTS.iter().map(|effect| effect.name).collect();
    let error = units::ParseError::new(code::UNKNOWN_WORD, 0..text.len(), format!("no machine has an effect `{text}`"));
    let mut error = match closest(text, &names) {
        Some(best) => error.label(format!("did you mean `{best}`?")),
        None => error.label("`machine.effect`, like `quorum.persist`"),
    };
    let mut machines: Vec<&str> = names.iter().filter_map(|name| name.split('.').next()).collect();
    machines.dedup();
    for machine in machines {
        let effects = names.iter().filter_map(|name| name.strip_prefix(machine)?.strip_prefix('.'));
        error.notes.push(format!("{machine}: {}", effects.collect::<Vec<_>>().join(", ")));
    }
    Err(error)
}
