//! Reads a history line by line.

mod cluster;
mod coordinators;
mod declarations;
mod groups;
mod logs;
mod order;
mod origin;
mod records;
mod state;
mod transactions;

use std::io::{BufRead, Read as _};

use super::error::ReadError;
use super::fields::{Fields, Read};
use crate::run::Run;
use state::Reader;

/// The longest line, in bytes.
const LINE_MAX: u64 = 16 << 20;

const FIRST_LINE: &str = r#"a history begins with {"type": "history", "version": 1}"#;

type Line = fn(&mut Reader, &Fields<'_>) -> Read<()>;

/// The types of lines.
pub(super) const TYPES: &[(&str, Line)] = &[
    ("history", cluster::header),
    ("topic", cluster::topic),
    ("load", cluster::load),
    ("send", records::send),
    ("read", records::read),
    ("read_back", records::read_back),
    ("record", records::record),
    ("latest", records::latest),
    ("lookup", records::lookup),
    ("deletion", records::deletion),
    ("member", groups::member),
    ("assigned", groups::assigned),
    ("revoked", groups::revoked),
    ("lost", groups::lost),
    ("commit", groups::commit),
    ("reset", groups::reset),
    ("group_offsets", groups::offsets),
    ("transaction", transactions::transaction),
    ("input", transactions::input),
    ("transaction_offset", transactions::offset),
    ("takeover", transactions::takeover),
    ("group_size", coordinators::size),
    ("offset_expiry", coordinators::offset_expiry),
    ("group_expiry", coordinators::group_expiry),
    ("coordinator", coordinators::coordinator),
    ("two_coordinators", coordinators::two_coordinators),
    ("sole_coordinator", coordinators::sole_coordinator),
    ("fast_clock", coordinators::fast_clock),
    ("rebalance_timeout", coordinators::rebalance_timeout),
    ("late_heartbeat", coordinators::late_heartbeat),
    ("missed_revocation", coordinators::missed_revocation),
    ("classic_generation", coordinators::classic_generation),
    ("rollback", coordinators::rollback),
    ("upset", coordinators::upset),
    ("halted", coordinators::halted),
    ("home", coordinators::home),
    ("election", logs::election),
    ("forgotten_producer", logs::forgotten),
    ("log_start", logs::start),
    ("compaction", logs::compaction),
    ("lost_marker", coordinators::lost_marker),
    ("deleted_record", logs::deleted),
    ("missing_premise", logs::missing_premise),
    ("wrong_clock", logs::wrong_clock),
    ("loss", cluster::loss),
    ("crash", cluster::crash),
    ("unbootable", cluster::unbootable),
    ("overload", cluster::overload),
    ("stuck", cluster::stuck),
    ("end", cluster::end),
];

/// Reads a history from JSON lines.
///
/// # Errors
/// The first line that is wrong, with its column and with what was probably meant.
pub fn read(mut input: impl BufRead) -> Result<Run<'static>, ReadError> {
    lines(&mut input)
}

fn lines(input: &mut dyn BufRead) -> Read<Run<'static>> {
    let mut reader = Reader::default();
    let mut bytes = Vec::new();
    let mut number = 0;
    while input.take(LINE_MAX + 1).read_until(b'\n', &mut bytes)? > 0 {
        number += 1;
        let line = text(number, &bytes)?;
        if !line.is_empty() {
            let fields = Fields::parse(number, line)?;
            take(&mut reader, &fields)?;
        }
        bytes.clear();
    }
    if !reader.has_begun {
        return Err(ReadError::in_line(1, format!("the file is empty; {FIRST_LINE}")));
    }
    if reader.end.is_none() {
        let problem = r#"the file may be cut off: its last line must be {"type": "end"}"#;
        return Err(ReadError::in_line(number, problem));
    }
    origin::settle(&mut reader, number)?;
    order::finish(reader)
}

/// A line without the mark of UTF-8 and without the spaces at its end.
fn text(number: u64, bytes: &[u8]) -> Read<&str> {
    let refuse = |problem: &str| Err(ReadError::in_line(number, problem));
    match bytes {
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] | [b'{', 0, ..] | [0, b'{', ..] => {
            refuse("the file is UTF-16 or UTF-32; save it as UTF-8")
        }
        [0x1f, 0x8b, ..] | [0x28, 0xb5, 0x2f, 0xfd, ..] => refuse("the file is compressed; decompress it first"),
        _ if bytes.len() as u64 > LINE_MAX => refuse("the line is longer than 16 MiB; write one JSON object per line"),
        _ => match str::from_utf8(bytes) {
            Ok(text) => Ok(text.trim_start_matches('\u{feff}').trim_end()),
            Err(error) => {
                let column = String::from_utf8_lossy(&bytes[..error.valid_up_to()]).chars().count() + 1;
                Err(ReadError::Invalid {
                    line: number,
                    column,
                    problem: "invalid UTF-8; save the file as UTF-8".to_owned(),
                })
            }
        },
    }
}

fn take(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let kind = fields.maybe("type", |kind| kind.label())?.unwrap_or_default();
    if !reader.has_begun && kind != "history" {
        return Err(fields.error(FIRST_LINE));
    }
    if reader.end.is_some() {
        return Err(fields.error("this line follows the `end` line; a history has one `end` line, which must be last"));
    }

    let is_repeated = reader.declarations.record(&kind, fields)?;
    if is_repeated {
        return Ok(());
    }
    fields.need("type")?.word(TYPES)?(reader, fields)?;
    fields.finish()
}
