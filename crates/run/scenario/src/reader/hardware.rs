//! Reads `[hardware]`, or the file of a profile, which has the same keys.

use std::ops::Range;

use runtime::Work;

use crate::diagnostic::{Problems, Source};
use crate::document::{Entry, Fields, duration, table};
use crate::model::costs::{Figure, Figures, IDEAL, NamedFigure};
use crate::model::{DiskSpec, Hardware, LinkSpec};
use crate::presets::PRESETS;
use crate::reader::context::{Context, host_lists};
use crate::reader::racks;
use crate::units::{self, ParseError};
use crate::{formula, term};

/// The values of the profile are among the entries by now.
pub(crate) fn read(span: Range<usize>, entries: &[Entry], problems: &mut Problems, source: &Source) -> Hardware {
    let mut fields = Fields::new("[hardware]", span, entries);
    let cx = &mut Context { problems, source };
    fields.later(&["links"]);
    let presets = PRESETS.iter().map(|(word, _)| (*word, Some(*word)));
    let profiles: Vec<_> = presets.chain([(IDEAL, None), ("file:PATH", None)]).collect();
    let mut hardware = Hardware::default();
    let costs = &mut hardware.costs;
    costs.preset = fields.word("profile", &profiles, &[], cx.problems).and_then(|found| found.value);
    [costs.name, costs.compared] =
        ["name", "compared"].map(|key| Some(fields.text(key, cx.problems)?.value.to_owned()));
    let brokers = [("wavetank", false), ("kafka", true)];
    costs.are_kafkas = fields.word("prices_of", &brokers, &[], cx.problems).is_some_and(|found| found.value);
    if let Some((entry, entries)) = fields.table("errors", cx.problems) {
        let mut errors = Fields::new("the errors of predictions", entry.node.span.clone(), entries);
        for key in ["capacity", "p50", "p99"] {
            costs.errors.extend(errors.read(key, cx.problems, source, formula::errors).map(|found| (key, found.value)));
        }
        errors.finish(cx.problems);
    }
    costs.shared = host_lists(&mut fields, "hosts", cx.problems);
    costs.kernel.sendfile = fields.read("sendfile", cx.problems, source, units::size).map(|found| found.value);
    let open_files = fields.integer("open_files", 64..=1 << 20, cx.problems);
    costs.kernel.open_files = open_files.and_then(|found| found.value.try_into().ok());
    costs.between_racks = racks::links(&mut fields, cx);
    let of_all = parts(&mut fields, cx);
    hardware.link = of_all.link;
    hardware.disk = of_all.disk;
    costs.all = of_all.figures;
    for extra in fields.rest(term::is_host) {
        if let Some(inner) = table(&extra.node, &extra.key, cx.problems) {
            let mut inner = Fields::new(format!("[hardware.{}]", extra.key), extra.key_span.clone(), inner);
            let Machine { link, disk, figures } = parts(&mut inner, cx);
            inner.finish(cx.problems);
            hardware.hosts.insert(extra.key.clone(), (link, disk));
            costs.hosts.insert(extra.key.clone(), figures);
        }
    }
    fields.finish_except(cx.problems, term::is_host);
    hardware
}

/// The table of one part of a machine.
struct Part<'a, 'c> {
    name: &'static str,
    fields: Fields<'a>,
    cx: &'a mut Context<'c>,
    figures: &'a mut Figures,
}

impl Part<'_, '_> {
    fn time(&mut self, key: &'static str) -> Option<u64> {
        Some(duration(&mut self.fields, key, self.cx.problems, self.cx.source)?.value)
    }

    fn number(&mut self, key: &'static str, most: i64) -> Option<u64> {
        Some(self.fields.integer(key, 1..=most, self.cx.problems)?.value.cast_unsigned())
    }

    fn count(&mut self, key: &'static str, most: i64) {
        if let Some(count) = self.number(key, most) {
            self.figures.push(NamedFigure { table: self.name, key, figure: Figure::Count(count) });
        }
    }

    fn figure(&mut self, key: &'static str, read: fn(&str) -> Result<Figure, ParseError>) {
        if let Some(found) = self.fields.read(key, self.cx.problems, self.cx.source, read) {
            self.figures.push(NamedFigure { table: self.name, key, figure: found.value });
        }
    }
}

fn times(text: &str) -> Result<Figure, ParseError> {
    formula::distribution(text, formula::short_time).map(Figure::Times)
}

/// What a table says of all hosts, or of one.
struct Machine {
    link: LinkSpec,
    disk: DiskSpec,
    figures: Figures,
}

fn parts(fields: &mut Fields<'_>, cx: &mut Context<'_>) -> Machine {
    let mut link = LinkSpec::default();
    let mut disk = DiskSpec::default();
    let mut figures = Figures::new();
    let mut read = |name: &'static str, title: &str, keys: &mut dyn FnMut(&mut Part<'_, '_>)| {
        if let Some((entry, entries)) = fields.table(name, cx.problems) {
            let mut part =
                Part { name, fields: Fields::new(title, entry.node.span.clone(), entries), cx, figures: &mut figures };
            keys(&mut part);
            part.fields.finish(part.cx.problems);
        }
    };
    read("link", "a link", &mut |part| {
        part.fields.later(&["buffer"]);
        link = LinkSpec {
            latency: part.time("latency"),
            jitter: part.time("jitter"),
            mbit_s: part.number("mbit_s", 1_000_000),
        };
    });
    read("disk", "a disk", &mut |part| {
        disk.read = part.time("read");
        disk.write = part.time("write");
        if part.fields.peek("fsync").contains('(') {
            part.figure("fsync", times);
        } else {
            disk.fsync = part.time("fsync");
        }
        part.count("read_mib_s", 1_000_000);
        part.count("write_mib_s", 1_000_000);
        part.count("iops", 1_000_000_000);
        part.count("queue", 1_024);
        part.figure("dirty", |text| units::size(text).map(Figure::Size));
        part.figure("write_back", |text| formula::short_time(text).map(Figure::Time));
        part.figure("cache", |text| units::size(text).map(Figure::Size));
        part.figure("stall", times);
        part.figure("stall_every", |text| formula::interval(text).map(Figure::Time));
    });
    read("nic", "a network card", &mut |part| part.count("mbit_s", 1_000_000));
    read("cpu", "a CPU", &mut |part| {
        part.count("cores", 1_024);
        part.count("client_threads", 1_024);
        part.figure("scale", |text| formula::factor(text).map(Figure::Percent));
        part.figure("timer", |text| formula::short_time(text).map(Figure::Time));
        part.figure("wake_up", times);
        part.figure("pause", times);
        part.figure("pause_every", |text| formula::interval(text).map(Figure::Time));
        for (word, _) in Work::WORDS {
            part.figure(word, |text| formula::price(text).map(Figure::Price));
        }
    });
    Machine { link, disk, figures }
}
