//! Faults of processes and of whole machines.

use runtime::effect::EFFECTS;
use runtime::{EffectPoint, Side};
use world::Lose;

use super::spec::*;
use crate::syntax::diagnostic::closest;

pub(super) const FAMILY: Family = Family { title: "Processes and machines", faults: FAULTS, write };

const STOPPING: Traits = Traits { has_duration: false, stops_process: StopsProcess::Always, ..Traits::NODES };

const FAULTS: &[FaultSpec] = &[
    FaultSpec {
        kind: FaultKind::Kill,
        help: "The process is killed immediately, as with `kill -9`; the page cache survives",
        example: r#"kill = "b1", restart_after = "1s""#,
        traits: Traits { clients: Clients::Killable, needs_process: NeedsProcess::AtStart, ..STOPPING },
        parse: |keys| Some(ProcessAction::Kill(keys.hosts()?).into()),
        impact: |_, _| &[EndsProcess],
        no_effect: "no running process was terminated",
        random: Generated(|targets, dice| {
            Some(with_restart(
                ProcessAction::Kill(targets.pick_nodes_or_member(dice)),
                dice.log_uniform(100 * MS, 10 * S),
            ))
        }),
    },
    FaultSpec {
        kind: FaultKind::Stop,
        help: "A controlled shutdown, as with SIGTERM",
        example: r#"stop = "leader(orders/0)", restart_after = "1s""#,
        traits: Traits { clients: Clients::Services, needs_process: NeedsProcess::AtStart, ..STOPPING },
        parse: |keys| Some(ProcessAction::Stop(keys.hosts()?).into()),
        impact: |_, _| &[EndsProcess],
        no_effect: "no running process was terminated",
        random: Generated(|targets, dice| {
            Some(with_restart(ProcessAction::Stop(targets.pick_nodes(dice)), dice.log_uniform(100 * MS, 10 * S)))
        }),
    },
    FaultSpec {
        kind: FaultKind::Roll,
        help: "A rolling restart: each host in turn is shut down cleanly and restarted, and must be unfenced before \
               the next host stops. That takes two or three `broker.heartbeat.interval.ms` for each host. With \
               `in_sync`, the roll also waits until no partition is under-replicated, before each host and before it \
               ends. Without it, only a roll of [real \
               brokers](docs/guides/real-clusters.md#on-a-cluster-that-others-use) waits for replicas. For consumer group members, \
               this is a [rolling deployment](docs/guides/consumers.md#a-rolling-deployment)",
        example: r#"roll = ["b1", "b2", "b3"], pause = "500ms", in_sync = true, to = "this""#,
        traits: Traits {
            has_duration: false,
            clients: Clients::Rollable,
            details: &[Detail::To, Detail::InSync],
            on_real_cluster: Support::HookOf(FaultKind::Stop),
            ..Traits::NODES
        },
        parse: |keys| {
            let pause = keys.optional("pause", units::duration).unwrap_or(0);
            Some(ProcessAction::Roll { hosts: keys.hosts()?, pause }.into())
        },
        // One host stops at a time, but when its turn comes is unpredictable.
        impact: |_, _| &[EndsProcess, MayEndLater],
        no_effect: "no process was restarted",
        random: Generated(|targets, dice| {
            let hosts = targets.pick_several_nodes(dice);
            let pause = dice.log_uniform(50 * MS, 3 * S);
            Some(at_once(ProcessAction::Roll { hosts, pause }))
        }),
    },
    FaultSpec {
        kind: FaultKind::Pause,
        help: "The process freezes, as with SIGSTOP or a long garbage collection pause",
        example: r#"pause = "b3", for = "800ms""#,
        traits: Traits { clients: Clients::All, needs_process: NeedsProcess::AtStart, ..Traits::NODES },
        parse: |keys| Some(ProcessAction::Pause(keys.hosts()?).into()),
        impact: |_, _| &[Unreachable],
        no_effect: "no process was running",
        random: Generated(|targets, dice| {
            Some(lasting(ProcessAction::Pause(targets.pick_nodes_or_member(dice)), dice.log_uniform(50 * MS, 10 * S)))
        }),
    },
    FaultSpec {
        kind: FaultKind::CrashAt,
        help: "The process crashes immediately before or after one of its side \
               [effects](docs/reference/generated/faults.md#effects-for-crash_at); `for` limits how long the fault \
               waits for that effect",
        example: r#"crash_at = "c1", effect = "quorum.persist", nth = 2, for = "5s", restart_after = "1s""#,
        traits: Traits { has_duration: true, on_real_cluster: Support::SimulationOnly, ..STOPPING },
        parse: |keys| {
            let effect = keys.optional("effect", parse_effect);
            let side = keys.choice("when", SIDES).unwrap_or(Side::Before);
            let nth = keys.integer("nth", 1..=1_000_000).unwrap_or(1);
            let hosts = keys.hosts()?;
            Some(ProcessAction::CrashAt { hosts, effect: keys.require("effect", effect)?, side, nth }.into())
        },
        impact: |_, _| &[EndsProcess, MayEndLater],
        no_effect: "no running process was terminated",
        random: Generated(|targets, dice| {
            let hosts = targets.pick_nodes(dice);
            let effect = EffectPoint::of_row(dice.below(EFFECTS.len() as u64));
            let side = *dice.pick(&[Side::Before, Side::After]);
            let nth = u32::try_from(dice.log_uniform(1, 30)).unwrap_or(1);
            let action = Action::Process(ProcessAction::CrashAt { hosts, effect, side, nth });
            // After this time the effect is no longer waited for.
            let lasts = Some(dice.log_uniform(S, 10 * S));
            Some(DrawnFault { lasts, restart_after: Some(dice.log_uniform(100 * MS, 10 * S)), ..at_once(action) })
        }),
    },
    FaultSpec {
        kind: FaultKind::PowerOff,
        help: "The machine loses power: its connections go silent, and data that was not fsynced is lost",
        example: r#"power_off = ["b1", "b2"], lose = "mix", torn_write = "4KiB", restart_after = "1s""#,
        traits: Traits { clients: Clients::Killable, ..STOPPING },
        parse: |keys| {
            let lose = keys.choice("lose", LOSE_WORDS).unwrap_or(Lose::Unsynced);
            let torn_write = keys.optional("torn_write", parse_page_size);
            Some(ProcessAction::PowerOff { hosts: keys.hosts()?, lose, torn_write }.into())
        },
        impact: |action, _| match action {
            Action::Process(ProcessAction::PowerOff { lose: Lose::Nothing, .. }) => &[EndsProcess],
            _ => &[EndsProcess, Damages(Harm::Unsynced)],
        },
        no_effect: "no running process was terminated",
        random: Generated(|targets, dice| {
            let hosts = targets.pick_nodes(dice);
            let lose = *dice.pick(&[Lose::Unsynced, Lose::Unsynced, Lose::Mix, Lose::Mix, Lose::Nothing]);
            let torn_write = *dice.pick(&[None, Some(512), Some(4096)]);
            let torn_write = if lose == Lose::Nothing { None } else { torn_write };
            Some(with_restart(ProcessAction::PowerOff { hosts, lose, torn_write }, dice.log_uniform(100 * MS, 10 * S)))
        }),
    },
    FaultSpec {
        kind: FaultKind::Wipe,
        help: "The process is killed and comes back with an empty disk",
        example: r#"wipe = "b3", restart_after = "500ms""#,
        traits: STOPPING,
        parse: |keys| Some(ProcessAction::Wipe(keys.hosts()?).into()),
        impact: |_, _| &[EndsProcess, Damages(Harm::Wiped)],
        no_effect: "no data was erased",
        random: Generated(|targets, dice| {
            let host = without_span(targets.pick_non_voter(dice)?);
            Some(with_restart(ProcessAction::Wipe(vec![host]), dice.log_uniform(100 * MS, 10 * S)))
        }),
    },
    FaultSpec {
        kind: FaultKind::Twin,
        help: "A duplicate broker: a second process with the same `node.id` and a copy of the disk starts on \
               another machine. When the fault ends, the duplicate is killed, and the original broker is restarted \
               if it has exited",
        example: r#"twin = "b2", for = "1s""#,
        traits: Traits { on_real_cluster: Support::SimulationOnly, ..Traits::NODES },
        parse: |keys| Some(ProcessAction::Twin(keys.hosts()?).into()),
        impact: |_, _| &[Unreachable, Damages(Harm::Twin)],
        no_effect: "no duplicate broker started",
        random: Generated(|targets, dice| {
            // A voter is never duplicated, whatever the budget is: it would vote twice.
            if targets.brokers_vote() {
                return None;
            }
            let host = without_span(targets.pick_non_voter(dice)?);
            Some(lasting(ProcessAction::Twin(vec![host]), dice.log_uniform(500 * MS, 10 * S)))
        }),
    },
];

fn write(action: &Action, out: &mut KeyWriter) {
    match action {
        Action::Process(ProcessAction::Roll { pause, .. }) => out.text("pause", show_duration(*pause)),
        Action::Process(ProcessAction::CrashAt { effect, side, nth, .. }) => {
            out.text("effect", effect.name());
            out.text("when", word_of(SIDES, side));
            out.plain("nth", nth);
        }
        Action::Process(ProcessAction::PowerOff { lose, torn_write, .. }) => {
            out.text("lose", word_of(LOSE_WORDS, lose));
            out.optional_text("torn_write", torn_write.map(show_size));
        }
        _ => {}
    }
}

/// The words of [`Side`].
const SIDES: &[(&str, Side)] = &[("before", Side::Before), ("after", Side::After)];

/// The words of [`Lose`].
const LOSE_WORDS: &[(&str, Lose)] = &[("unsynced", Lose::Unsynced), ("mix", Lose::Mix), ("nothing", Lose::Nothing)];

/// The word of a value in a complete table.
fn word_of<T: PartialEq>(table: &[(&'static str, T)], value: &T) -> &'static str {
    table.iter().find(|(_, known)| known == value).expect("every value has its word").0
}

/// Reads `machine.effect`. If it is unknown, the error lists the effects of the machine, or the machines.
fn parse_effect(text: &str) -> Result<EffectPoint, ParseError> {
    if let Some(point) = EffectPoint::find(text) {
        return Ok(point);
    }
    let names: Vec<&str> = EFFECTS.iter().map(|effect| effect.name).collect();
    let error = ParseError::new(code::UNKNOWN_WORD, 0..text.len(), format!("unknown crash point `{text}`"));
    let mut error = match closest(text, &names) {
        Some(best) => error.label(format!("did you mean `{best}`?")),
        None => error.label("expected `COMPONENT.EFFECT`, like `quorum.persist`"),
    };
    let mut machines: Vec<&str> = names.iter().filter_map(|name| name.split('.').next()).collect();
    machines.dedup();
    for machine in machines {
        let effects = names.iter().filter_map(|name| name.strip_prefix(machine)?.strip_prefix('.'));
        error.notes.push(format!("{machine}: {}", effects.collect::<Vec<_>>().join(", ")));
    }
    Err(error)
}

fn parse_page_size(text: &str) -> Result<u64, ParseError> {
    let bytes = units::size(text)?;
    if bytes >= 512 && bytes.is_power_of_two() {
        return Ok(bytes);
    }
    Err(ParseError::new(code::OUT_OF_RANGE, 0..text.len(), "`torn_write` must be a page size")
        .label("expected a power of two, at least 512B"))
}
