//! Which loads have which keys of [`LoadOptions`], and the values of these keys for files and for `[swarm]`.

use protocol::batch::Codec;

use crate::formula::show_distribution;
use crate::handling_text;
use crate::model::avro::Avro;
use crate::model::content::Values;
use crate::model::load_options::{LoadOption, LoadOptions};
use crate::model::swarm::{Choice, Drawn, Key, Kind, PLACES, SwarmLine};
use crate::model::{Load, Work};
use crate::toml_text::{key, list, properties, quoted, table};
use crate::units::{show_duration, show_size};

impl LoadOption {
    /// All keys with their names.
    pub(super) fn all() -> impl Iterator<Item = (&'static str, Self)> {
        PLACES.iter().filter_map(|(path, key)| match key {
            Key::LoadOption(option) => Some((*path.last()?, *option)),
            _ => None,
        })
    }

    /// Whether loads of this kind have the key.
    pub(super) const fn is_of(self, load: &Load) -> bool {
        match load.work {
            Work::Produce(_) | Work::Consume { .. } if matches!(self, Self::RequestTimeout) => true,
            Work::Produce(_) => !matches!(self, Self::Isolation | Self::Rack | Self::Fetch | Self::FetchWait),
            Work::Consume { .. } if load.options.transacts() => {
                matches!(
                    self,
                    Self::Rack
                        | Self::Fetch
                        | Self::FetchWait
                        | Self::Partitioner
                        | Self::Aborts
                        | Self::Version
                        | Self::TransactionTimeout
                )
            }
            Work::Consume { .. } => {
                matches!(
                    self,
                    Self::Silence | Self::Lifetime | Self::Isolation | Self::Rack | Self::Fetch | Self::FetchWait
                )
            }
            Work::Echo { .. } | Work::Unusual { .. } => false,
        }
    }

    /// Why this load cannot have the key.
    pub(super) const fn obstacle(self, load: &Load) -> Option<&'static str> {
        match self {
            _ if !self.is_of(load) => Some("it is a key of another kind of load"),
            Self::Aborts | Self::Abandons | Self::Twins | Self::Offsets | Self::Version | Self::TransactionTimeout
                if !load.options.transacts() =>
            {
                Some("it is about transactions: give their number of records, like `transaction = 5`")
            }
            Self::Rack if load.queue().is_some() => Some("members of a share group read only from leaders"),
            Self::Fetch if load.queue().is_some() => Some("a share fetch has only `fetch_max` and `max.poll.records`"),
            Self::Silence | Self::Lifetime if load.group().is_some() || load.queue().is_some() => {
                Some("members of a group come and go by the faults `rest` and `kill`")
            }
            _ => None,
        }
    }
}

impl LoadOptions {
    /// Sets a value that was read as one of this key.
    pub(super) fn set(&mut self, option: LoadOption, value: &Drawn) -> Option<()> {
        match (option, value) {
            (_, Drawn::Number(number)) => *self.number(option)? = *number,
            (LoadOption::Compression, Drawn::Word(word)) => self.compression = Codec::from_name(word)?,
            (LoadOption::Isolation, Drawn::Word(word)) => self.reads_committed = word == "read_committed",
            (LoadOption::Rack, Drawn::Word(word)) => self.rack.clone_from(word),
            (LoadOption::Partitioner, Drawn::Word(word)) => self.shape.is_sticky = Some(word == "sticky"),
            _ => return None,
        }
        Some(())
    }

    fn get(&mut self, option: LoadOption) -> Drawn {
        match (self.number(option).copied(), option) {
            (Some(number), _) => Drawn::Number(number),
            (_, LoadOption::Compression) => Drawn::Word(self.compression.name().to_owned()),
            (_, LoadOption::Isolation) if self.reads_committed => Drawn::Word("read_committed".to_owned()),
            (_, LoadOption::Isolation) => Drawn::Word("read_uncommitted".to_owned()),
            (_, LoadOption::Partitioner) => {
                let word = self.shape.is_sticky.map(|is_sticky| if is_sticky { "sticky" } else { "round-robin" });
                Drawn::Word(word.unwrap_or_default().to_owned())
            }
            _ => Drawn::Word(self.rack.clone()),
        }
    }
}

/// The lines of a load's keys that differ from their defaults.
pub(super) fn lines(load: &Load) -> String {
    let mut own = load.options.clone();
    let mut usual = LoadOptions::default();
    let mut lines = String::new();
    for (name, option) in LoadOption::all().filter(|(_, option)| option.obstacle(load).is_none()) {
        let key = Key::LoadOption(option);
        let value = own.get(option);
        if value != usual.get(option) {
            let line = SwarmLine { path: Vec::new(), key, choice: Choice::Even(0, 0), span: 0..0 };
            let shown = line.show(&value);
            let shown = if matches!(key.kind(), Kind::Count(_)) { shown } else { quoted(&shown) };
            lines.extend([name, " = ", &shown, "\n"]);
        }
    }
    let shape = &load.options.shape;
    for line in handling_text::lines(&shape.handling) {
        lines.extend([&line, "\n"]);
    }
    let headers: Vec<_> =
        shape.headers.iter().map(|(name, it)| format!("{} = {}", key(name), quoted(&it.text))).collect();
    let copies = if load.options.copies_to.is_some() { shape.sizes.as_ref() } else { None };
    let others = [
        ("racks", (!shape.racks.is_empty()).then(|| list(shape.racks.iter().map(|rack| quoted(rack))))),
        ("record", copies.map(|sizes| quoted(&show_distribution(sizes, show_size)))),
        match &shape.content {
            Values::Random => ("", None),
            Values::Compressible(ratio) => ("compressible", Some(format!("\"{}x\"", *ratio as f64 / 100.0))),
            Values::Template(template) => ("template", Some(quoted(&template.text))),
            Values::Lines(lines) => ("lines", Some(list(lines.iter().map(|line| format!("\n  {}", quoted(line)))))),
        },
        ("headers", (!headers.is_empty()).then(|| table(&headers))),
        ("avro", shape.avro.as_ref().map(Avro::table)),
        ("ids", shape.has_ids_per_run.then(|| quoted("per-run"))),
        ("send_header", shape.omits_send_header.then(|| false.to_string())),
        ("config", (!shape.config.is_empty()).then(|| properties(&shape.config))),
        ("backoff", shape.backoff.map(|time| quoted(&show_duration(time)))),
        ("api_version", shape.api_version.map(|version| version.to_string())),
        ("fetch_session", shape.has_fetch_session.map(|has| has.to_string())),
        ("fetch_min", shape.fetch_min.map(|size| quoted(&show_size(size)))),
        ("fetch_max", shape.fetch_max.map(|size| quoted(&show_size(size)))),
    ];
    lines.extend(others.into_iter().filter_map(|(name, shown)| Some(format!("{name} = {}\n", shown?))));
    lines
}
