//! Faults of links and connections.

use super::spec::*;

pub(super) const FAMILY: Family = Family { title: "Network", faults: FAULTS, write };

const NETWORK: Traits = Traits { clients: Clients::All, on_real_cluster: Support::ProxyOrHook, ..Traits::NODES };
const HOSTS: Traits = Traits { needs_process: NeedsProcess::AtSomeTime, ..NETWORK };
pub(super) const LINK: Traits = Traits { target: TargetKind::Link, ..NETWORK };

const FAULTS: &[FaultSpec] = &[
    FaultSpec {
        kind: FaultKind::Cut,
        help: "The link carries nothing. Neither side is notified: connections wait and time out",
        example: r#"cut = "b3 -> b1", for = "3s""#,
        traits: LINK,
        parse: |keys| Some(NetworkAction::Cut(keys.link()?).into()),
        impact: |_, _| &[CutsLink],
        no_effect: "it met no traffic",
        random: Generated(|targets, dice| {
            Some(lasting(NetworkAction::Cut(placeless(targets.link(dice)?)), dice.log(100 * MS, 10 * S)))
        }),
    },
    FaultSpec {
        kind: FaultKind::Isolate,
        help: "All links between this host and the others are cut",
        example: r#"isolate = "leader(orders/0)", for = "5s""#,
        traits: Traits { target: TargetKind::Host, ..HOSTS },
        parse: |keys| Some(NetworkAction::Isolate(keys.host()?).into()),
        impact: |_, _| &[Unreachable],
        no_effect: "it met no traffic",
        random: Generated(|targets, dice| {
            Some(lasting(NetworkAction::Isolate(placeless(targets.one_or_member(dice))), dice.log(100 * MS, 10 * S)))
        }),
    },
    FaultSpec {
        kind: FaultKind::SlowLink,
        help: "The link gets these values; at least one is needed",
        example: r#"slow_link = "b1 | b2", latency = "50ms", jitter = "5ms", mbit_s = 10, for = "5s""#,
        traits: LINK,
        parse: |keys| {
            let latency = keys.optional("latency", units::duration);
            let jitter = keys.optional("jitter", units::duration);
            let mbit_s = keys.integer("mbit_s", 1..=1_000_000);
            let link = keys.link()?;
            if !keys.has_any(&["latency", "jitter", "mbit_s"]) {
                let help = "say `latency`, `jitter` or `mbit_s`";
                return keys.reject(keys.name, code::MISSING_KEY, "this link gets no slower", help);
            }
            Some(NetworkAction::SlowLink { link, latency, jitter, mbit_s }.into())
        },
        impact: |_, _| &[DegradesLink],
        no_effect: "it delayed no traffic",
        random: Generated(|targets, dice| {
            let link = placeless(targets.link(dice)?);
            let latency = dice.log(5 * MS, 500 * MS);
            let jitter = dice.one_in(2).then(|| dice.log(MS, 200 * MS));
            let mbit_s = dice.one_in(3).then(|| dice.log(1, 100));
            let action = NetworkAction::SlowLink { link, latency: Some(latency), jitter, mbit_s };
            Some(lasting(action, dice.log(500 * MS, 15 * S)))
        }),
    },
    FaultSpec {
        kind: FaultKind::Loss,
        help: "This share of the packets is lost and sent again",
        example: r#"loss = "b1 | except(b1)", share = "5%", for = "5s""#,
        // The proxy sees messages, not packets.
        traits: Traits { on_real_cluster: Support::Hook, ..LINK },
        parse: |keys| {
            let share = keys.required("share", units::share);
            Some(NetworkAction::Loss { link: keys.link()?, share: share? }.into())
        },
        impact: |_, _| &[DegradesLink],
        no_effect: "it dropped no traffic",
        random: Generated(|targets, dice| {
            let link = placeless(targets.link(dice)?);
            let share = random_share(dice, 10, 3_000);
            Some(lasting(NetworkAction::Loss { link, share }, dice.log(500 * MS, 15 * S)))
        }),
    },
    FaultSpec {
        kind: FaultKind::Flap,
        help: "The link is cut for this time, whole for this time, and so on",
        example: r#"flap = "b1 | b3", every = "300ms", for = "5s""#,
        traits: LINK,
        parse: |keys| {
            let every = parse_flap_period(keys);
            Some(NetworkAction::Flap { link: keys.link()?, every: every? }.into())
        },
        impact: |_, _| &[CutsLink, DegradesLink],
        no_effect: "it met no traffic",
        random: Generated(|targets, dice| {
            let link = placeless(targets.link(dice)?);
            let every = dice.log(20 * MS, 3 * S);
            Some(lasting(NetworkAction::Flap { link, every }, dice.log(500 * MS, 15 * S)))
        }),
    },
    FaultSpec {
        kind: FaultKind::DelayMessages,
        help: "This share of the packets arrives later by this time",
        example: r#"delay_messages = "b2 -> b3", share = "0.1%", by = "2s", for = "5s""#,
        traits: LINK,
        parse: |keys| {
            let share = keys.required("share", units::share);
            let by = keys.positive_duration("by");
            Some(NetworkAction::DelayMessages { link: keys.link()?, share: share?, by: by? }.into())
        },
        impact: |_, _| &[DegradesLink],
        no_effect: "it delayed no traffic",
        random: Generated(|targets, dice| {
            let link = placeless(targets.link(dice)?);
            let share = random_share(dice, 1, 1_000);
            let by = dice.log(20 * MS, 5 * S);
            Some(lasting(NetworkAction::DelayMessages { link, share, by }, dice.log(500 * MS, 15 * S)))
        }),
    },
    FaultSpec {
        kind: FaultKind::ResetConnections,
        help: "Both ends of each open connection get a reset",
        example: r#"reset_connections = "b1""#,
        traits: Traits {
            target: TargetKind::Other("link or hosts"),
            has_duration: false,
            needs_process: NeedsProcess::AtStart,
            ..NETWORK
        },
        parse: |keys| {
            if term::is_link(keys.fields.peek(keys.name)) {
                return Some(NetworkAction::ResetLink(keys.link()?).into());
            }
            Some(NetworkAction::ResetHosts(keys.hosts()?).into())
        },
        impact: |_, _| &[DegradesLink, Disturbs],
        no_effect: "no connection was open",
        random: Generated(|targets, dice| match targets.link(dice) {
            Some(link) if dice.one_in(2) => Some(at_once(NetworkAction::ResetLink(placeless(link)))),
            _ => Some(at_once(NetworkAction::ResetHosts(targets.some(dice)))),
        }),
    },
    FaultSpec {
        kind: FaultKind::RefuseConnections,
        help: "New connections to the host are refused; open ones live",
        example: r#"refuse_connections = ["b1", "b2"], for = "1s""#,
        traits: HOSTS,
        parse: |keys| Some(NetworkAction::RefuseConnections(keys.hosts()?).into()),
        // Connections that the node opens itself still work.
        impact: |_, _| &[GreyFailure],
        no_effect: "nobody tried to connect",
        random: Generated(|targets, dice| {
            Some(lasting(NetworkAction::RefuseConnections(targets.some(dice)), dice.log(100 * MS, 10 * S)))
        }),
    },
    FaultSpec {
        kind: FaultKind::Swizzle,
        help: "The hosts are cut off one after the other, then come back in another order; `for` is needed",
        example: r#"swizzle = ["b1", "b2", "b3"], for = "6s""#,
        traits: Traits { on_real_cluster: Support::Hook, ..HOSTS },
        parse: |keys| {
            let hosts = keys.hosts()?;
            if !keys.fields.has("for") {
                let help = "hosts are cut off in its first half and come back in the second";
                return keys.reject("for", code::MISSING_KEY, "the fault `swizzle` needs the key `for`", help);
            }
            Some(NetworkAction::Swizzle(hosts).into())
        },
        impact: |_, _| &[Unreachable],
        no_effect: "it met no traffic",
        random: Generated(|targets, dice| {
            Some(lasting(NetworkAction::Swizzle(targets.several(dice)), dice.log(S, 15 * S)))
        }),
    },
    FaultSpec {
        kind: FaultKind::Hang,
        help: "The process accepts connections and requests, and never answers them. Its own connections, disk and \
               timers work, so it keeps its session and its leadership",
        example: r#"hang = "b2", for = "4s""#,
        traits: Traits { needs_process: NeedsProcess::AtStart, ..NETWORK },
        parse: |keys| Some(NetworkAction::Hang(keys.hosts()?).into()),
        impact: |_, _| &[GreyFailure, Unreachable],
        no_effect: "it met no traffic",
        random: Generated(|targets, dice| {
            Some(lasting(NetworkAction::Hang(targets.some(dice)), dice.log(100 * MS, 10 * S)))
        }),
    },
];

fn write(action: &Action, out: &mut KeyWriter) {
    match action {
        Action::Network(NetworkAction::SlowLink { latency, jitter, mbit_s, .. }) => {
            out.optional_text("latency", latency.map(show_duration));
            out.optional_text("jitter", jitter.map(show_duration));
            out.optional_plain("mbit_s", *mbit_s);
        }
        Action::Network(NetworkAction::Loss { share, .. }) => out.text("share", show_share(*share)),
        Action::Network(NetworkAction::Flap { every, .. }) => out.text("every", show_duration(*every)),
        Action::Network(NetworkAction::DelayMessages { share, by, .. }) => {
            out.text("share", show_share(*share));
            out.text("by", show_duration(*by));
        }
        _ => {}
    }
}

/// Each change of the link is an event, so a run with a tiny period would not end.
fn parse_flap_period(keys: &mut Keys<'_>) -> Option<u64> {
    const MIN_PERIOD: u64 = 100_000;

    let period = keys.positive_duration("every")?;
    if period < MIN_PERIOD {
        let help = format!("at least {}; to drop single packets, use `loss`", show_duration(MIN_PERIOD));
        return keys.reject("every", code::OUT_OF_RANGE, "`every` of the fault `flap` is too short", &help);
    }
    Some(period)
}
