//! What several commands use.

pub mod answers;
pub mod clocks;
pub mod commands;
pub mod error;
pub mod estimate;
pub mod injected_bug;
pub mod load;
pub mod named_brokers;
pub mod nightly;
pub mod other_broker;
pub mod output;
pub mod reading;
pub mod run_report;
pub mod side;
pub mod subject;
pub mod terminal;
pub mod warnings;
