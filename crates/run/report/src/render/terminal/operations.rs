//! The tables of reassignments and of the brokers' peak usage.

use scenario::Metric;
use scenario::metric::{Aggregation, Quantity};

use crate::document::{Block, TableBuilder};
use crate::measure::operations::{Operations, sampled_metrics};
use crate::metrics::unit::Unit;
use crate::render::headline::operations::describe_outcome;
use crate::text::format::count;

pub(super) fn reassignments(operations: &Operations) -> Vec<Block> {
    let mut table = TableBuilder::new(&operations.reassignments);
    table.add("reassignment", |row| &row.what);
    table.add("outcome", describe_outcome);
    table.add("partitions", |row| count(row.partitions));
    table.add("not moved", |row| count(row.remaining));
    table.into_section(2)
}

pub(super) fn broker_usage(operations: &Operations) -> Vec<Block> {
    let mut table = TableBuilder::new(operations.brokers.names());
    table.add("peak of", |broker| broker);
    // Hardware without costs has no utilization.
    let is_shown = |metric: &Metric| {
        metric.spec().quantity != Quantity::Share || !operations.brokers.series(None, *metric).is_empty()
    };
    for metric in sampled_metrics().into_iter().filter(is_shown) {
        let suffix = if metric.spec().aggregation == Aggregation::Sum { " (total)" } else { "" };
        table.add(&(metric.name().replace("-utilization", "").replace('-', " ") + suffix), |broker| {
            let value = operations.brokers.aggregate(broker, metric, &|_| true);
            value.map_or("not measured".to_owned(), |value| Unit::of(metric).show(value as f64))
        });
    }
    table.into_section(1)
}
