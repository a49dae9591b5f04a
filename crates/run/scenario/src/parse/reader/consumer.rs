//! The keys that make consumers and pipelines members of a group.

use client::GroupProtocol;

use crate::model::handling::CommitAt;
use crate::model::swarm::Kind;
use crate::model::{GROUP_PROTOCOLS, Group, GroupAssignor, Load, Work};
use crate::parse::key::context::Context;
use crate::parse::key::declaration::{Place, field};
use crate::parse::key::format::{Format, boolean, parsed, words};
use crate::parse::key::kafka::{self, Form, Of};
use crate::parse::key::table::keys;
use crate::parse::reader::queue;
use crate::syntax::diagnostic::code;
use crate::syntax::document::Fields;
use crate::syntax::units::{self, ParseError, show_duration};

keys! {
    static GROUP: Load = "Consumer groups", only(Load::reads);

    /// The clients join this group. Several loads can share a group. Without a group, client *p* modulo `clients`
    /// reads partition *p*.
    "group": parsed("name", parse_name, |name| name) => field!(group_mut()?.name),
        derived("none; a pipeline's own name"), kafka("group.id", Of::Readers, Form::Text);
    /// Consumers: how often a member commits the offsets of processed records. It also commits before it gives up a
    /// partition. `"after work"` and `"before work"` commit
    /// [once per poll](docs/reference/scenarios.md#consumer-processing). `[swarm]` takes plain times, such as
    /// `"log(100ms..2s)"`.
    "commit": commit(|text| parse_commit(text, false)) => COMMIT, only(Load::is_consumer), default("5s"), always, swarm,
        kafka("enable.auto.commit", Of::Committers, Form::Words(&[("true", ""), ("false", "after work")])),
        kafka("auto.commit.interval.ms", Of::Committers, Form::Interval);
    /// Pipelines: the minimum time between two transactions of a client.
    "commit": commit(|text| parse_commit(text, true)) => COMMIT, only(Load::is_pipeline), default("100ms"), always,
        swarm;
    /// Consumers: whether a member or the coordinator (KIP-848) assigns the partitions. With `"share"`, the group is
    /// a [queue](docs/guides/consumers.md).
    "protocol": words(&[GROUP_PROTOCOLS, &[SHARE]].concat()) => field!(group_mut()?.protocol), only(Load::is_consumer),
        default("classic"), always, swarm_as(Kind::Word(&["classic", "consumer"])), lint_extremes,
        kafka("group.protocol", Of::Members, Form::Words(&[("classic", "classic"), ("consumer", "consumer")]));
    /// Pipelines: the consumer group protocol. Share groups are not supported.
    "protocol": words(GROUP_PROTOCOLS) => field!(group_mut()?.protocol), only(Load::is_pipeline), default("classic"),
        always, swarm;
    /// [How partitions are assigned](docs/guides/consumers.md#several-topics-and-assignors).
    "assignor": words(GroupAssignor::WORDS) => field!(group_mut()?.assignor),
        derived("`range`; `uniform` with the protocol `consumer`"),
        swarm_as(Kind::Word(&["range", "cooperative-sticky", "uniform"])), lint_extremes,
        kafka("partition.assignment.strategy", Of::ClassicMembers, kafka::ASSIGNORS),
        kafka("group.remote.assignor", Of::ModernMembers, Form::Words(&[("uniform", "uniform"), ("range", "range")]));
    /// Whether members keep their identity across restarts, so that the group waits one session timeout for them.
    "static": boolean() => field!(group_mut()?.is_static), default(false), always, swarm,
        kafka("group.instance.id", Of::Members, Form::Presence);
}

/// The protocol is a placeholder: [`complete`] replaces the consumer group by a share group.
const SHARE: (&str, GroupProtocol) = ("share", GroupProtocol::Classic);

pub(super) const fn blank_group(name: String) -> Group {
    Group { name, commit: 0, protocol: GroupProtocol::Classic, assignor: GroupAssignor::Range, is_static: false }
}

/// Decides whether the load has a consumer group, a share group or neither, and checks the keys against that.
pub(super) fn complete(load: &mut Load, fields: &Fields<'_>, cx: &mut Context<'_>) {
    let is_consumer = load.is_consumer();
    let Work::Consume { group, .. } = &mut load.work else { return };
    if is_consumer {
        if fields.valid("group").is_none() {
            *group = None;
        }
        let share_group = if fields.peek("protocol") == SHARE.0 { group.take().map(|it| it.name) } else { None };
        let queue = &mut load.options.shape.handling.queue;
        *queue = queue.take().and_then(|queue| queue::complete(queue, share_group, fields, cx));
    }

    if let Some(Group { assignor, protocol, .. }) = group {
        match fields.valid("assignor") {
            None => *assignor = GroupAssignor::first(*protocol),
            Some(_) if assignor.fits(*protocol) => {}
            Some(span) => {
                let fitting = GroupAssignor::WORDS.iter().filter(|(_, it)| it.fits(*protocol));
                let fitting = Vec::from_iter(fitting.map(|(word, _)| format!("`{word}`"))).join(" or ");
                cx.conflict(span, format!("this group's protocol has no assignor `{}`", assignor.word()), fitting);
            }
        }
    } else if !fields.has("group") {
        for key in GROUP.keys_of(load) {
            let Some(span) = fields.valid(key.spec().name) else { continue };
            cx.conflict(span, format!("`{}` needs a consumer group", key.spec().name), "set `group`");
        }
    }
}

fn parse_name(text: &str) -> Result<String, ParseError> {
    match text {
        "" => Err(ParseError::new(code::OUT_OF_RANGE, 0..0, "the group name must not be empty")),
        name => Ok(name.to_owned()),
    }
}

/// The commit interval, and the point in each poll that overrides it.
type Commit = (u64, Option<CommitAt>);

const COMMIT: Place<Load, Commit> = Place::Computed(
    |load| Some((load.group()?.commit, load.options.shape.handling.commit)),
    |load, (interval, at)| {
        let Some(group) = load.group_mut() else { return };
        group.commit = interval;
        load.options.shape.handling.commit = at.or(load.options.shape.handling.commit);
    },
);

fn commit(parse: fn(&str) -> Result<Commit, ParseError>) -> Format<Commit> {
    let format = parsed("`\"every TIME\"`", parse, |commit| match commit {
        (_, Some(at)) => at.word().to_owned(),
        (interval, None) => format!("every {}", show_duration(interval)),
    });
    let parse_interval = |text: &str| Some((units::duration(text).ok()?.max(1), None));
    Format { kind: Some(Kind::Duration), parse: Box::new(parse_interval), ..format }
}

fn parse_commit(text: &str, is_of_pipeline: bool) -> Result<Commit, ParseError> {
    if let Some((_, at)) = CommitAt::WORDS.iter().find(|(word, _)| *word == text && !is_of_pipeline) {
        return Ok((Group::COMMIT, Some(*at)));
    }
    let Some(time) = text.strip_prefix("every ") else {
        let others = if is_of_pipeline { "" } else { ", `after work` or `before work`" };
        return Err(ParseError::new(code::UNKNOWN_WORD, 0..text.len(), format!("invalid `commit` value `{text}`"))
            .label(format!("for example `every 1s`{others}")));
    };
    match units::duration(time).map_err(|error| error.shifted(text.len() - time.len()))? {
        0 => Err(ParseError::new(code::OUT_OF_RANGE, 0..text.len(), "the commit interval must be greater than zero")
            .label("for example `every 1s`")),
        interval => Ok((interval, None)),
    }
}
