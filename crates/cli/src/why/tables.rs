//! The tables of `simctl why`: the waits of an interval, and the steps of a record.

use std::cmp::Reverse;
use std::ops::Range;

use collections::StableSort;
use explain::played::RecordedRun;
use explain::record_path;
use explain::waits::{Account, Wait};
use history::{Read, Send};
use protocol::run_time::{Time, nanos};
use report::layout::{WIDTH, clip, paragraph};
use report::times::exact_time;
use report::{duration, story_time};
use wording::counted;

/// The maximum number of causes in the one-screen output.
pub const MAX_CAUSES: usize = 4;

/// A row for each of the largest causes, described by its longest wait, and one row that sums up the other causes.
pub(crate) fn of_largest_shares(account: &Account) -> Vec<String> {
    let total_ns = nanos(account.length()).max(1);
    let label = |ns: u64| format!("{:>8} {:>4.0} %  ", duration(ns), ns as f64 * 100.0 / total_ns as f64);
    let mut shares = account.shares();
    shares.stable_sort_by_key(|share| Reverse(share.length));
    let notable = shares.partition_point(|share| account.is_notable(share.length));
    let (largest, others) = shares.split_at(notable.min(MAX_CAUSES));

    let mut lines = Vec::new();
    for share in largest {
        let waits = account.waits.iter().filter(|wait| wait.reason.name() == share.name);
        // A share without a setting, such as the network, sums the waits of many hosts.
        let text = match waits.max_by_key(|wait| wait.length()) {
            Some(longest) if share.setting.is_some() => longest.reason.to_string(),
            _ => share.name.clone(),
        };
        let text = account.with_mechanism(&share.name, &clip(&text, WIDTH * 3 / 2));
        lines.push(paragraph(&label(nanos(share.length)), &text));
    }
    if !others.is_empty() {
        let others_ns = others.iter().map(|share| nanos(share.length)).sum();
        lines.push(label(others_ns) + &counted(others.len(), "smaller cause"));
    }
    lines
}

/// A row for each wait that took at least 1 % of the time. Consecutive shorter waits share one row.
pub(crate) fn of_waits(account: &Account) -> Vec<String> {
    let total_ns = account.time.end.0 - account.time.start.0;
    let is_long = |wait: &Wait| wait.length() * 100 >= account.length();
    let mut lines = vec![heading("for")];
    for waits in account.waits.chunk_by(|one, next| !is_long(one) && !is_long(next)) {
        let head = head(waits[0].time.start.0..waits[waits.len() - 1].time.end.0, total_ns);
        let text = match waits {
            [wait] => wait.reason.to_string(),
            _ => several(waits),
        };
        lines.push(paragraph(&head, &text));
    }
    lines
}

/// Describes consecutive short waits by their number and by the cause that took most of their time.
fn several(waits: &[Wait]) -> String {
    let time = waits[0].time.start..waits[waits.len() - 1].time.end;
    let shares = Account::new(time, waits.to_vec()).shares();
    let largest = shares.iter().max_by_key(|share| share.length).expect("there are several");
    format!("{} short waits, mostly {}", waits.len(), largest.name)
}

/// A row for each step of a record's path. A step that took at least 10 % of the time also names the faults that were
/// active during it.
pub(crate) fn of_steps(played: &RecordedRun, send: &Send, read: Option<&Read>, end: Time) -> Vec<String> {
    let total_ns = end.0 - send.intended_ns;
    let mut lines = vec![heading("until")];
    for record_path::Step { time, until } in record_path::steps(played, send.borrowed(), read.copied(), end.0) {
        let head = head(time.clone(), total_ns);
        lines.push(paragraph(&head, &until));
        let mut faults = Vec::new();
        for span in played.result.measurements.measured.faults.iter().map(|row| &row.span) {
            if span.hits > 0 && span.start_ns < time.end && span.end_ns > time.start {
                faults.push(format!("{} since {}", span.describe(), story_time(span.start_ns)));
            }
        }
        if (time.end - time.start) * 10 >= total_ns && !faults.is_empty() {
            let head = format!("{}  meanwhile: ", " ".repeat(head.len()));
            lines.push(paragraph(&head, &faults.join("; ")));
        }
    }
    lines
}

fn heading(last: &str) -> String {
    format!("{:>12} {:>8} {:>6}  {last}", "from", "waited", "share")
}

/// The first three columns of a row.
fn head(time_ns: Range<u64>, total_ns: u64) -> String {
    let length = time_ns.end - time_ns.start;
    let share = length as f64 * 100.0 / total_ns.max(1) as f64;
    format!("{:>12} {:>8} {share:>4.0} %  ", exact_time(time_ns.start), duration(length))
}
