//! Reads `avro`, and checks that the values of a load fit its schema.

use std::ops::Range;

use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

use crate::diagnostic::{Spanned, code};
use crate::document::Fields;
use crate::model::avro::Avro;
use crate::model::content::{TemplateFields, Values};
use crate::reader::context::Context;

/// So many values of a template are tried, with numbers as large as those of a run.
const SAMPLES: usize = 256;
const LARGEST: TemplateFields = TemplateFields { id: 2_000_000_000, seq: 1 << 24, key: 1 << 56, time_ms: 1 << 41 };

/// A file has become the text of `schema` before.
pub(super) fn read(fields: &mut Fields<'_>, cx: &mut Context<'_>) -> Option<Spanned<Avro>> {
    let (entry, entries) = fields.table("avro", cx.problems)?;
    let mut fields = Fields::new("`avro`", entry.key_span.clone(), entries);
    let schema = fields.text("schema", cx.problems);
    let schema = fields.require("schema", schema, cx.problems);
    let id = fields.integer("id", 0..=i32::MAX.into(), cx.problems).and_then(|found| u32::try_from(found.value).ok());
    fields.finish(cx.problems);
    let Spanned { value: text, span } = schema?;
    match Avro::new(text, id.unwrap_or(1)) {
        Ok(avro) => Some(Spanned::new(avro, span)),
        Err(error) => {
            let problem = cx.problems.error(code::OUT_OF_RANGE, span, "this is no schema of Avro");
            problem.label(error.to_string()).note("write its JSON here, or name its file: `\"file:order.avsc\"`");
            None
        }
    }
}

pub(super) fn check(avro: &Avro, values: &Values, span: Range<usize>, cx: &mut Context<'_>) {
    let mut texts: Vec<Vec<u8>> = Vec::new();
    match values {
        Values::Lines(lines) => texts.extend(lines.iter().map(|line| line.clone().into_bytes())),
        Values::Template(template) => {
            let mut rng = ChaCha8Rng::seed_from_u64(0);
            texts.resize(SAMPLES, Vec::new());
            for text in &mut texts {
                template.write(text, LARGEST, &mut rng);
            }
        }
        Values::Random | Values::Compressible(_) => {
            cx.problems.error(code::MISSING_KEY, span, "there is nothing to encode").label("add a `value` in JSON");
            return;
        }
    }
    for (number, text) in (1..).zip(texts) {
        if let Err(error) = avro.encode(&text, Vec::new()) {
            let title = format!("value {number} of this load does not fit its schema");
            cx.problems.error(code::OUT_OF_RANGE, span, title).label(error.to_string());
            return;
        }
    }
}
