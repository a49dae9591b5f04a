//! The keys of `avro`, and the check that a load's values fit its schema.

use std::ops::Range;

use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

use crate::model::avro::Avro;
use crate::model::content::{TemplateFields, Values};
use crate::parse::key::context::{Context, Store};
use crate::parse::key::declaration::field;
use crate::parse::key::format::{Format, custom, integer, string};
use crate::parse::key::table::keys;
use crate::syntax::diagnostic::code;
use crate::syntax::document::Fields;

/// So many values of a template are tried, with numbers as large as those of a run.
const SAMPLES: usize = 256;
const LARGEST: TemplateFields = TemplateFields { id: 2_000_000_000, seq: 1 << 24, key: 1 << 56, time_ms: 1 << 41 };

keys! {
    static AVRO: (String, u32) = "Avro";

    /// The schema as JSON, or `"file:order.avsc"`.
    "schema": string() => field!(0), required;
    /// The schema's id in your registry.
    "id": integer(0..=i32::MAX.into()) => field!(1), default(1), always;
}

pub(super) fn schema() -> Format<Option<Avro>> {
    custom("[table](#avro)", read, |avro| AVRO.write_inline(&mut (avro.text, avro.id), &Store::default())).optional()
}

/// A schema file has been replaced by its text by now.
fn read(fields: &mut Fields<'_>, key: &'static str, cx: &mut Context<'_>) -> Option<Avro> {
    let mut fields = fields.open(key, "`avro`", cx.problems)?;
    let (text, id) = AVRO.read_all(Default::default(), &mut fields, cx)?;
    let avro = Avro::new(&text, id);
    if let Err(error) = &avro {
        let problem = cx.problems.error(code::OUT_OF_RANGE, fields.valid("schema")?, "invalid Avro schema");
        problem.label(error.to_string()).note("give the schema as inline JSON or as a file: `\"file:order.avsc\"`");
    }
    avro.ok()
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
            cx.problems
                .error(code::MISSING_KEY, span, "`avro` is set, but the load has no values to encode")
                .label("add a `value` in JSON");
            return;
        }
    }
    for (number, text) in (1..).zip(texts) {
        if let Err(error) = avro.encode(&text, Vec::new()) {
            let title = format!("value {number} of this load does not match its Avro schema");
            cx.problems.error(code::OUT_OF_RANGE, span, title).label(error.to_string());
            return;
        }
    }
}
