//! Record batches (magic 2): views of bytes that are stored and sent as they are.
//!
//! [`Batches`] finds the batches in a rope. A [`Batch`] is a [`BatchHeader`] and the batch's bytes, which are shared. A
//! leader overwrites only the first 16 bytes, which the checksum does not cover: [`Batch::assign`] gives the batch a
//! prefix of its own and shares the rest. [`validate`] checks what a producer sent and walks the records in place;
//! [`Batch::records`] reads them; [`BatchBuilder`] builds batches; [`Batch::retain`] removes some of their records.
//! KIP-98 and the page "Message Format" of the Kafka documentation describe the format.
//!
//! Walking, validating and removing read compressed records as a stream, so their memory does not grow with them.
//!
//! Batches of magic 0 and 1 are only read ([`AnyBatches`]): old logs hold them, but Kafka 4 neither writes nor accepts
//! them.

mod builder;
mod checksum;
mod codec;
mod compress;
mod control;
mod error;
mod header;
mod limits;
mod old;
mod plain;
mod records;
mod rewrite;
mod rope;
mod validate;
mod view;
mod walk;
mod zstd;

pub use builder::BatchBuilder;
pub use checksum::{Checksum, checksum};
pub use codec::Codec;
pub use compress::{compress, decompress};
pub use control::{ControlRecord, ControlType};
pub use error::BatchError;
pub use header::{Attributes, BatchHeader, HEADER_SIZE, LENGTH_END, TimestampType};
pub use limits::EXPANDED_MAX;
pub use old::{AnyBatch, AnyBatches, OldBatch, OldHeader};
pub use plain::{PlainBatch, PlainRecord};
pub use records::{Record, RecordHeader, Records};
pub use validate::{Invalid, QuickCheck, Rules, single, validate, validate_if_quick};
pub use view::{Batch, Batches};
pub use walk::{RecordFacts, walk};
