//! `report.html`: a single file that embeds its data, styles and script, and loads nothing else.
//!
//! The embedded data is JSON that is also in the files beside the page. The script puts texts only into text nodes, so
//! no text from a user is interpreted as markup.

mod lanes;
mod messages;
mod replica_logs;
mod replica_state;
mod timeline;

use explain::diagnosis::Diagnosis;
use report::document::{self, Document};
use report::markup::escape;
use report::measure::RampRow;
use report::operations::BrokerUsage;
use report::{Headline, LowerBounds, RunResult, StepLoad, StoredResult, svg};
use serde_json::{Value, json};

use crate::{outliers, plot};
pub use timeline::timeline;

/// The maximum number of rows of a table on a page.
const MAX_ROWS: usize = 500;

/// The texts of a run that its page shows.
pub struct Texts<'a> {
    /// The scenario as it ran, as TOML.
    pub resolved: &'a str,
    /// The text that identifies the run in the commands that the page suggests.
    pub token: &'a str,
    /// The text report, which a browser shows if it runs no scripts.
    pub summary: &'a str,
}

/// The page of a run.
pub fn of_run(result: &RunResult, failure: Option<&Diagnosis>, timeline: &Value, texts: &Texts<'_>) -> String {
    // Drop the lists that grow with the length of a run. The timeline has the same data in a bounded form.
    let mut stored = StoredResult::from(result);
    stored.measured.bins.clear();
    stored.measured.groups = Some(Vec::new());
    stored.losses.clear();
    stored.operations.brokers = BrokerUsage::default();
    if let Some(delivery) = stored.usage.as_mut().and_then(|usage| usage.delivery.as_mut()) {
        delivery.group_sizes.clear();
    }

    let measured = &result.measurements.measured;
    let mut data = json!({
        "result": stored,
        "failure": failure,
        "headline": Headline::of(result),
        "scale": result.scale_sentence(),
        "bounds": LowerBounds::of(result),
        "step_loads": Vec::from_iter(measured.ramps.iter().map(|it| StepLoad::all(it, &measured.bins))),
        "verdict": result.verdict().word(),
        "command": result.command(),
        // A run with programs can be replayed only from the journal in its folder, so its commands take that folder.
        "token": if result.identity.command_places.is_some() { "FOLDER" } else { texts.token },
        "command_places": result.identity.command_places,
        "resolved": texts.resolved,
    });
    data["is_cut"] = (truncate_arrays(&mut data["result"]) | truncate_arrays(&mut data["step_loads"])).into();
    truncate_arrays(&mut data["bounds"]);
    data["timeline"] = timeline.clone();
    data["smoothed"] = timeline::smoothed(timeline, &measured.faults);
    data["limits"] = timeline::limits(result);
    data["left_out"] = json!({ "rows": outliers::similar_rows(&measured.phases), "groups": outliers::similar_groups(&measured.groups) });
    data["capacities"] = measured.ramps.iter().map(RampRow::range).collect();
    data["plots"] = plot::of_last_ramp(result).into();
    data["cluster_plots"] = report::cluster_plot(result).into_iter().collect();
    let title = format!("{} {} seed {}", result.verdict().word(), result.identity.scenario, result.identity.seed);
    let script = concat!(
        include_str!("timeline.js"),
        include_str!("logs.js"),
        include_str!("messages.js"),
        include_str!("percentiles.js"),
        include_str!("histogram.js"),
        include_str!("errors.js"),
        include_str!("run.js")
    );
    html(&title, data, script, texts.summary)
}

/// The page of a sweep, from the content of its `report.json`.
pub fn of_sweep(report: &Value, summary: &str) -> String {
    let mut data = report.clone();
    data["is_cut"] = (truncate_arrays(&mut data["groups"]) | data.get_mut("night").is_some_and(truncate_arrays)).into();
    let script = concat!(include_str!("night.js"), include_str!("sweep.js"));
    html(&format!("{} sweep", report["verdict"].as_str().unwrap_or_default()), data, script, summary)
}

/// The page of a command's document. Its data are those of `report.json`, with the charts and the parts, and without
/// the hidden tables.
pub fn of_document(document: &Document) -> String {
    let tables = |document: &Document| json!(Vec::from_iter(document.visible_tables()));
    let charts = |document: &Document| Value::from_iter(document.charts().map(|(_, svg)| svg));
    let parts = document.parts.iter().map(|(folder, part)| {
        let answer = part.sentences();
        let plots = charts(part);
        json!({ "title": part.title, "folder": folder, "answer": answer, "plots": plots, "tables": tables(part) })
    });

    let mut data = document::json::write(document, &local_machine::program::build());
    data["tables"] = tables(document);
    data["parts"] = parts.collect();
    data["is_cut"] = truncate_arrays(&mut data["tables"]).into();
    data["plots"] = charts(document);
    html(&document.title, data, include_str!("document.js"), &document::text::write(document))
}

/// The page that a control port serves. Its script fetches live data from that port.
pub fn live() -> String {
    let page =
        html("Wavetank", json!({}), include_str!("live.js"), "This page needs scripts: try `simctl ctl status`.");
    page.replacen("default-src 'none';", "default-src 'none'; connect-src 'self';", 1)
}

/// Calls `change` for a JSON value, and then recursively for each value nested in it.
fn visit(value: &mut Value, change: &mut dyn FnMut(&mut Value)) {
    change(value);
    match value {
        Value::Array(list) => {
            for item in list {
                visit(item, change);
            }
        }
        Value::Object(map) => {
            for item in map.values_mut() {
                visit(item, change);
            }
        }
        _ => {}
    }
}

/// Truncates every nested array to [`MAX_ROWS`] elements. Returns whether any array was longer.
fn truncate_arrays(value: &mut Value) -> bool {
    let mut was_truncated = false;
    visit(value, &mut |value| {
        if let Value::Array(list) = value {
            was_truncated |= list.len() > MAX_ROWS;
            list.truncate(MAX_ROWS);
        }
    });
    was_truncated
}

fn html(title: &str, mut data: Value, script: &str, summary: &str) -> String {
    // JavaScript would round an integer of 2^53 or more, such as a large seed, so such integers become strings.
    visit(&mut data, &mut |value| {
        if value.as_u64().is_some_and(|number| number >= 1 << 53) {
            *value = value.to_string().into();
        }
    });
    format!(
        include_str!("page.html"),
        title = escape(title),
        style = svg::css_variables() + include_str!("style.css"),
        summary = escape(summary),
        data = data.to_string().replace('<', "\\u003c"),
        common = include_str!("common.js"),
        script = script,
    )
}
