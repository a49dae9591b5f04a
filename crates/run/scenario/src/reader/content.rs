//! Reads what the records of a load contain: `compressible`, `template`, `value`, `lines` and `headers`.

use crate::diagnostic::{Spanned, code};
use crate::document::{self, Fields};
use crate::formula;
use crate::model::content::{Piece, Template, Values};
use crate::model::shape::RateSource;
use crate::model::{Load, Work};
use crate::reader::avro;
use crate::reader::context::Context;
use crate::units::{self, ParseError};

pub(super) const KEYS: [&str; 9] =
    ["compressible", "template", "value", "lines", "headers", "record", "avro", "ids", "send_header"];

/// The size of the longest value, as for `record`.
const TEXT_MAX: usize = 1 << 20;

const FIELDS: [&str; 8] = ["id", "seq", "key", "time", "uuid", "int", "pick", "letters"];

pub(super) fn read(fields: &mut Fields<'_>, load: &mut Load, cx: &mut Context<'_>) {
    let shape = &mut load.options.shape;
    if load.options.copies_to.is_some() {
        let sizes = |text: &str| formula::distribution(text, formula::record_size);
        shape.sizes = fields.read("record", cx.problems, cx.source, sizes).map(|found| found.value);
    } else {
        let ids = fields.word("ids", &[("from-zero", false), ("per-run", true)], &[], cx.problems);
        shape.has_ids_per_run = ids.is_some_and(|found| found.value);
        shape.omits_send_header = fields.boolean("send_header", cx.problems).is_some_and(|found| !found.value);
    }
    let given = [
        fields.read("compressible", cx.problems, cx.source, |text| ratio(text).map(Values::Compressible)),
        fields.read("template", cx.problems, cx.source, |text| template(text).map(Values::Template)),
        fields.read("value", cx.problems, cx.source, |text| value(text).map(Values::Template)),
        lines(fields, cx),
    ];
    let mut given = given.into_iter().flatten();
    if let Some(Spanned { value: content, span }) = given.next() {
        if let Some(second) = given.next() {
            cx.problems
                .error(code::NOT_TOGETHER, second.span, "this load has two kinds of values")
                .label("it takes one of `compressible`, `template`, `value` and `lines`");
        }
        if let Some(size) = content.size() {
            let is_sized =
                matches!(&shape.rate, RateSource::Steps(steps) if steps.iter().any(|it| it.record.is_some()));
            if fields.has("record") || is_sized {
                cx.problems
                    .error(code::NOT_TOGETHER, span, "the size of these values is that of their text")
                    .label("take out `record`, and any sizes of `rate`");
            }
            if let Work::Produce(produce) = &mut load.work {
                produce.pace.record = size.max(16);
            }
        }
        shape.content = content;
    }
    if let Some(Spanned { value: schema, span }) = avro::read(fields, cx) {
        avro::check(&schema, &shape.content, span, cx);
        shape.avro = Some(schema);
    }
    for header in fields.table("headers", cx.problems).map_or(&[][..], |(_, entries)| entries) {
        let value = document::text(&header.node, &header.key, cx.problems)
            .and_then(|text| document::read_at(text.value, text.span, cx.problems, cx.source, template));
        shape.headers.extend(value.map(|found| (header.key.clone(), found.value)));
    }
}

/// `4x`, or the share that compression saves: `75%`. In hundredths.
fn ratio(text: &str) -> Result<u64, ParseError> {
    let ratio = match text.trim().strip_suffix(['x', 'X', '×']) {
        Some(times) => units::percent(&format!("{}%", times.trim())),
        None => units::percent(text).and_then(|saved| 1_000_000u64.checked_div(10_000u64.checked_sub(saved)?)),
    };
    ratio.filter(|ratio| (100..=2_000).contains(ratio)).ok_or_else(|| {
        ParseError::new(code::OUT_OF_RANGE, 0..text.len(), format!("`{text}` is no ratio of compression"))
            .label("from `1x` to `20x`; `4x` and `75%` both leave a quarter")
    })
}

/// A list of texts. A file has become one before.
fn lines(fields: &mut Fields<'_>, cx: &mut Context<'_>) -> Option<Spanned<Values>> {
    let span = fields.get("lines")?.node.span.clone();
    let lines: Vec<String> = fields.texts("lines", cx.problems).into_iter().map(|line| line.value).collect();
    if lines.is_empty() || lines.iter().any(|line| line.len() > TEXT_MAX) {
        cx.problems
            .error(code::OUT_OF_RANGE, span, "`lines` needs one line or more, each of at most 1MiB")
            .label("like `\"file:access.log\"`");
        return None;
    }
    Some(Spanned::new(Values::Lines(lines.into()), span))
}

/// A template in which `{id}` needs no `$`. A `value` that names a file has become `lines` before.
fn value(text: &str) -> Result<Template, ParseError> {
    // The first reading has the right places for its mistakes.
    template(text)?;
    template(&text.replace("${id}", "{id}").replace("{id}", "${id}"))
}

/// A text with fields like `${int(1..100)}`.
fn template(text: &str) -> Result<Template, ParseError> {
    let mut pieces = Vec::new();
    let mut at = 0;
    while let Some(start) = text[at..].find("${").map(|found| at + found) {
        let Some(end) = text[start..].find('}').map(|found| start + found + 1) else {
            return Err(ParseError::new(code::SYNTAX, start..text.len(), "this field has no end").label("add `}`"));
        };
        pieces.push(Piece::Text(text[at..start].to_owned()));
        pieces.push(field(&text[start + 2..end - 1]).map_err(|error| error.shifted(start + 2))?);
        at = end;
    }
    pieces.push(Piece::Text(text[at..].to_owned()));
    let template = Template { text: text.to_owned(), pieces };
    if template.size() > TEXT_MAX {
        return Err(ParseError::new(code::OUT_OF_RANGE, 0..text.len(), "this text is too long").label("at most 1MiB"));
    }
    Ok(template)
}

fn field(text: &str) -> Result<Piece, ParseError> {
    let (name, argument) = text.split_once('(').map_or((text, None), |(name, rest)| (name, rest.strip_suffix(')')));
    let number = |text: &str| text.trim().replace('_', "").parse::<i64>().ok();
    let (piece, form) = match name.trim() {
        "id" => (Some(Piece::Id), ""),
        "seq" => (Some(Piece::Seq), ""),
        "key" => (Some(Piece::Key), ""),
        "time" => (Some(Piece::Time), ""),
        "uuid" => (Some(Piece::Uuid), ""),
        "int" => {
            let ends = argument.and_then(|it| it.split_once("..")).and_then(|(a, b)| number(a).zip(number(b)));
            (ends.filter(|(least, most)| least <= most).map(|(least, most)| Piece::Int(least, most)), "(1..100)")
        }
        "pick" => {
            let words = argument.map(|words| words.split(',').map(|word| word.trim().to_owned()).collect());
            (words.map(Piece::Pick), "(red, green)")
        }
        "letters" => {
            let count = argument.and_then(number).and_then(|count| usize::try_from(count).ok());
            (count.filter(|count| *count <= TEXT_MAX).map(Piece::Letters), "(20)")
        }
        other => {
            let error = ParseError::new(code::UNKNOWN_WORD, 0..name.len(), format!("no such field: `{other}`"));
            return Err(error.suggest(other, "fields", &FIELDS));
        }
    };
    match piece {
        Some(piece) if !form.is_empty() || text == name => Ok(piece),
        _ => Err(ParseError::new(code::OUT_OF_RANGE, 0..text.len(), "this field has wrong arguments")
            .label(format!("like `${{{}{form}}}`", name.trim()))),
    }
}
