//! The keys of `avro`.

use std::ops::Range;

use crate::model::avro::Avro;
use crate::model::content::Values;
use crate::parse::key::context::Context;
use crate::parse::key::declaration::field;
use crate::parse::key::format::{Format, custom, integer, string};
use crate::parse::key::table::keys;
use crate::syntax::diagnostic::code;
use crate::syntax::document::Fields;

keys! {
    static AVRO: (String, u32) = "Avro";

    /// The schema as JSON, or `"file:order.avsc"`.
    "schema": string() => field!(0), required;
    /// The schema's id in your registry.
    "id": integer(0..=i32::MAX.into()) => field!(1), default(1), always;
}

pub(super) fn schema() -> Format<Option<Avro>> {
    custom("[table](#avro)", read, |avro| AVRO.write_inline(&mut (avro.text, avro.id))).optional()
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

pub(super) fn check_has_values(values: &Values, span: Range<usize>, cx: &mut Context<'_>) {
    if matches!(values, Values::Random | Values::Compressible(_)) {
        cx.problems
            .error(code::MISSING_KEY, span, "`avro` is set, but the load has no values to encode")
            .label("add a `value` in JSON");
    }
}
