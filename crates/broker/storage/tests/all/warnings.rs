//! A log warns of each index that it builds again because of damage, and of no other.

use std::fmt::Debug;
use std::sync::{Arc, Mutex};

use protocol::Offset;
use storage::{LogConfig, OpenHow};
use tracing::field::Field;
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Level, Metadata, Subscriber};

use crate::support::disk::MemDisk;
use crate::support::driver::{DIR, Driver};
use crate::support::{Random, batch};

/// The fields of all warnings as one text.
#[derive(Default)]
struct Warnings(Mutex<String>);

impl Subscriber for Warnings {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        *metadata.level() == Level::WARN
    }

    fn event(&self, event: &Event<'_>) {
        event.record(&mut |_: &Field, value: &dyn Debug| runtime::lock(&self.0).push_str(&format!("{value:?} ")));
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn enter(&self, _: &Id) {}

    fn exit(&self, _: &Id) {}
}

/// The warnings of opening a log of one batch with this file beside it.
fn warnings_with(ending: &str, bytes: &[u8]) -> String {
    let disk = MemDisk::default();
    disk.put(&format!("{DIR}/{:020}.log", 0), &batch(0, 0, 2, 10, 1).bytes.to_vec());
    disk.put(&format!("{DIR}/{:020}.{ending}", 0), bytes);
    let how = OpenHow { clean: true, recovery_point: Offset(2), ..OpenHow::UNKNOWN };
    let warnings = Arc::new(Warnings::default());
    // While there is only one subscriber, another test's thread, which has none, can turn a line off for all threads.
    let _second = tracing::Dispatch::new(Warnings::default());
    let _listening = tracing::subscriber::set_default(Arc::clone(&warnings));
    Driver::open(&disk, &mut Random::new(1), &LogConfig::default(), how);
    runtime::lock(&warnings.0).clone()
}

#[test]
fn a_malformed_index_is_named() {
    for ending in ["index", "timeindex"] {
        let warnings = warnings_with(ending, &[0xff; 5]);
        assert!(warnings.contains("is malformed") && warnings.contains(&format!("0.{ending}")), "{warnings}");
        assert_eq!(warnings_with(ending, &[]), "");
    }
}
