//! The table of the network traffic between racks, and its monthly cost.

use wording::grouped;

use crate::document::{Block, Table};
use crate::measure::racks::RackTraffic;
use crate::result::decided::RunResult;
use crate::text::format::megabytes;

pub(super) fn rack_traffic(result: &RunResult) -> Vec<Block> {
    let Some(traffic) = result.measurements.usage.racks.as_ref().filter(|traffic| traffic.measured_ns > 0) else {
        return Vec::new();
    };
    let mut rows = Vec::new();
    for row in &traffic.kinds {
        rows.push(traffic_row(traffic, row.kind.word(), row.crossing_bytes, row.bytes, row.month_cost_micros));
    }
    let bytes = traffic.kinds.iter().map(|row| row.bytes).sum();
    rows.push(traffic_row(traffic, "in all", traffic.crossing_bytes(), bytes, traffic.month_cost_micros()));
    let header = ["between racks", "MB/s", "of its bytes", "GB a month", "cost a month"];
    let mut blocks = vec![Block::table(Table::of_texts(&header, 1, rows))];

    if result.measurements.measured.faults.iter().any(|fault| fault.span.hits > 0) {
        let note = "this month repeats the run with its faults; a healthy month may cost more or less";
        blocks.push(Block::paragraph("  ", note));
    }
    if !traffic.without_rack.is_empty() {
        let names = traffic.without_rack.join(", ");
        let note = format!("not counted, because these hosts have no rack (see `racks`): {names}");
        blocks.push(Block::paragraph("  ", &note));
    }
    let without_price =
        traffic.links.iter().filter(|link| link.price_per_gb_micros.is_none() && link.prices_by_kind.is_empty());
    let links = Vec::from_iter(without_price.map(|link| format!("{} -> {}", link.from, link.to)));
    if !links.is_empty() && links.len() < traffic.links.len() {
        blocks.push(Block::paragraph("  ", &format!("links without a price: {}", links.join(", "))));
    } else if !links.is_empty() {
        blocks.push(Block::paragraph("  ", "to see the cost, set a price: --set hardware.between_racks.price=0.02/GB"));
    }
    blocks
}

/// The row for one kind of traffic. Of `all` bytes of that kind, `crossing` bytes went from one rack to another.
fn traffic_row(traffic: &RackTraffic, name: &str, crossing: u64, all: u64, cost_micros: Option<u64>) -> Vec<String> {
    vec![
        name.to_owned(),
        megabytes(crossing as f64 * 1e9 / traffic.measured_ns as f64),
        if all == 0 { "-".to_owned() } else { format!("{:.0} %", 100.0 * crossing as f64 / all as f64) },
        format_amount(traffic.month_gb(crossing)),
        match cost_micros.map(|micros| format_amount(micros as f64 / 1e6)) {
            None => "-".to_owned(),
            Some(cost) if traffic.currency.chars().count() > 1 => format!("{cost} {}", traffic.currency),
            Some(cost) => format!("{}{cost}", traffic.currency),
        },
    ]
}

fn format_amount(value: f64) -> String {
    if value < 100.0 { format!("{value:.2}") } else { grouped(value.round() as i64) }
}
