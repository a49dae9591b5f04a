//! Reads the keys of a load with `protocol = "share"`.

use crate::diagnostic::code;
use crate::document::Fields;
use crate::model::queue::Queue;
use crate::reader::context::Context;
use crate::units::{self, show_share};

const SHARES: [&str; 3] = ["release", "reject", "ignore"];

/// The keys of other consumers, each with the reason why a queue does not have it.
const REFUSED: [(&str, &str); 8] = [
    ("assignor", "its coordinator has only one"),
    ("static", "a share group has no static members"),
    ("reset", "it begins at the start of the log"),
    ("poison", "`release` and `reject` make deliveries fail"),
    ("autoscale", "`members` changes their number over time"),
    ("order", "a queue keeps no order"),
    ("fetch_session", "its members always have share sessions"),
    ("api_version", "its members send ShareFetch in the newest version"),
];

/// `group` is the name of the load's share group, if it has one.
pub(super) fn read(fields: &mut Fields<'_>, group: Option<String>, cx: &mut Context<'_>) -> Option<Queue> {
    let [release, reject, ignore] =
        SHARES.map(|key| fields.read(key, cx.problems, cx.source, units::share_or_none).map_or(0, |found| found.value));
    let renews = fields.boolean("renew", cx.problems).is_some_and(|found| found.value);
    let Some(group) = group else {
        for (key, is_used) in
            [("release", release > 0), ("reject", reject > 0), ("ignore", ignore > 0), ("renew", renews)]
        {
            if let Some(span) = fields.place_of(key)
                && is_used
            {
                let problem = cx.problems.error(code::NOT_TOGETHER, span, format!("`{key}` is about a share group"));
                problem.label("it takes a `group` with `protocol = \"share\"`");
            }
        }
        return None;
    };
    for (key, why) in REFUSED {
        if let Some(span) = fields.place_of(key) {
            cx.problems.error(code::NOT_TOGETHER, span, format!("a share group cannot have `{key}`")).label(why);
        }
    }
    if let Some(span) = fields.place_of("commit")
        && fields.peek("commit") != "after work"
    {
        let problem = cx.problems.error(code::NOT_TOGETHER, span, "a share group commits no offsets");
        problem.label("without `commit`, acknowledgements go with the next fetch; `after work` waits for them");
    }
    let sum = release + reject + ignore;
    if let Some(span) = SHARES.iter().find_map(|key| fields.place_of(key))
        && sum > 1_000_000
    {
        let title = format!("`release`, `reject` and `ignore` add up to {}", show_share(sum));
        cx.problems.error(code::OUT_OF_RANGE, span, title).label("at most 100%");
    }
    Some(Queue { group, release, reject, ignore, renews })
}
