//! The keys of a load with `protocol = "share"`.

use crate::model::Load;
use crate::model::handling::CommitAt;
use crate::model::queue::Queue;
use crate::parse::key::context::Context;
use crate::parse::key::declaration::field;
use crate::parse::key::format::{boolean, share};
use crate::parse::key::table::keys;
use crate::syntax::diagnostic::code;
use crate::syntax::document::Fields;
use crate::syntax::toml_text::quoted;
use crate::syntax::units::show_share;

keys! {
    static QUEUE: Load = "Share groups", only(Load::is_consumer);

    /// The percentage of records that are released and redelivered immediately, up to the delivery limit.
    "release": share() => field!(options.shape.handling.queue.as_mut()?.release), default("0%"), always;
    /// The percentage of records that are rejected and never redelivered.
    "reject": share() => field!(options.shape.handling.queue.as_mut()?.reject), default("0%"), always;
    /// The percentage of records that are not acknowledged, and are redelivered when their locks expire.
    "ignore": share() => field!(options.shape.handling.queue.as_mut()?.ignore), default("0%"), always;
    /// Whether a member renews the locks of unfinished records halfway through the lock duration.
    "renew": boolean() => field!(options.shape.handling.queue.as_mut()?.renews), default(false), always;
}

/// The keys of other consumers, each with the reason why a queue does not have it.
const REFUSED: [(&str, &str); 8] = [
    ("assignor", "the share group coordinator has only one assignor"),
    ("static", "a share group has no static members"),
    ("reset", "simulated share groups always start at the beginning of the log"),
    ("poison", "use `release` or `reject` to simulate failed deliveries"),
    ("autoscale", "use `members` to change the number of consumers over time"),
    ("order", "share groups do not preserve record order"),
    ("fetch_session", "share consumers always use share sessions"),
    ("api_version", "share consumers always use the latest ShareFetch version"),
];

/// Checks the rules between keys. `group` is the name of the load's share group, if it has one.
pub(super) fn complete(
    queue: Queue,
    group: Option<String>,
    fields: &Fields<'_>,
    cx: &mut Context<'_>,
) -> Option<Queue> {
    let Queue { release, reject, ignore, renews, .. } = queue;
    let Some(group) = group else {
        let uses = [("release", release > 0), ("reject", reject > 0), ("ignore", ignore > 0), ("renew", renews)];
        for (key, _) in uses.into_iter().filter(|(_, is_used)| *is_used) {
            let advice = "set `group` and `protocol = \"share\"`";
            cx.conflict(fields.place_of(key)?, format!("`{key}` needs a share group"), advice);
        }
        return None;
    };

    for (key, why) in REFUSED {
        let Some(span) = fields.place_of(key) else { continue };
        cx.conflict(span, format!("a share group cannot have `{key}`"), why);
    }
    if fields.has("commit") && fields.peek("commit") != CommitAt::AfterWork.word() {
        let advice =
            "omit `commit` to acknowledge with the next fetch, or use `after work` to acknowledge synchronously";
        cx.conflict(fields.place_of("commit")?, "a share group commits no offsets", advice);
    }

    let sum = release + reject + ignore;
    if sum > 1_000_000 {
        let span = ["release", "reject", "ignore"].iter().find_map(|key| fields.place_of(key))?;
        let title = format!("`release`, `reject` and `ignore` add up to {}", show_share(sum));
        cx.problems.error(code::OUT_OF_RANGE, span, title).label("at most 100%");
    }
    Some(Queue { group, ..queue })
}

/// Also writes the three keys that a share group borrows from consumer groups.
pub(super) fn write(load: &mut Load) -> Vec<String> {
    let Some(queue) = load.queue() else { return Vec::new() };
    let mut lines = vec![format!("group = {}", quoted(&queue.group)), "protocol = \"share\"".to_owned()];
    lines.extend(QUEUE.write(load));
    lines.extend(load.options.shape.handling.commit.map(|at| format!("commit = {}", quoted(at.word()))));
    lines
}
