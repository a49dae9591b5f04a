//! The units of a rate file: `records/min`, `Bytes in (KiB)`, `1.2 K ops/s`.
//!
//! A text is a unit only if all its words are in these lists. Monitoring tools name a column after a topic or a query,
//! whose words mean nothing here.

const TIMES: &[(&[&str], f64)] = &[
    (&["ns", "nanos", "nanoseconds"], 1e-9),
    (&["us", "µs", "micros", "microseconds"], 1e-6),
    (&["ms", "msec", "millis", "millisecond", "milliseconds"], 1e-3),
    (&["s", "sec", "secs", "second", "seconds"], 1.0),
    (&["m", "min", "mins", "minute", "minutes"], 60.0),
    (&["h", "hr", "hour", "hours"], 3_600.0),
    (&["d", "day", "days"], 86_400.0),
    (&["week", "weeks"], 604_800.0),
];
/// Words for a rate, with the seconds that it counts.
const RATES: &[(&[&str], f64)] = &[
    (&["ops", "rps", "wps", "cps", "mps", "eps", "tps", "qps"], 1.0),
    (&["opm", "rpm", "wpm", "cpm", "mpm", "epm", "tpm", "qpm"], 60.0),
];
const SIZES: &[(&[&str], f64)] = &[
    (&["kb", "kbyte", "kbytes", "kilobytes"], 1e3),
    (&["mb", "mbyte", "mbytes", "megabytes"], 1e6),
    (&["gb", "gbyte", "gbytes", "gigabytes"], 1e9),
    (&["kib"], 1_024.0),
    (&["mib"], 1_048_576.0),
    (&["gib"], 1_073_741_824.0),
    (&["kbit", "kbits", "kbps"], 125.0),
    (&["mbit", "mbits", "mbps"], 125e3),
    (&["gbit", "gbits", "gbps"], 125e6),
    (&["kibit"], 128.0),
    (&["mibit"], 131_072.0),
    (&["gibit"], 134_217_728.0),
    (&["bit", "bits", "bps"], 0.125),
    (&["byte", "bytes"], 1.0),
];
const SCALES: &[(&[&str], f64)] = &[(&["k", "thousand", "thousands"], 1e3), (&["mil", "million", "millions"], 1e6)];
const RECORDS: &[&str] =
    &["record", "records", "rec", "message", "messages", "msg", "msgs", "event", "events", "req", "c", "wr"];
const TIME_NAMES: &[&str] = &["time", "timestamp", "date", "datetime", "t", "ts", "epoch", "elapsed"];
/// Words that add nothing to the name of a column of records or bytes.
const PLAIN: &[&str] = &["per", "in", "sent", "produced", "written", "rate", "value", "total", "count", "b"];

/// The words of a text, with what they say.
#[derive(Clone, Debug, Default)]
pub(super) struct Unit {
    /// In lower case; a slash is `per`.
    words: Vec<String>,
    /// The time that the metric counts.
    pub seconds: Option<f64>,
    /// The bytes of one, if it counts bytes.
    pub bytes: Option<f64>,
    /// What one stands for: a thousand, a million.
    pub scale: Option<f64>,
}

fn value_of(table: &[(&[&str], f64)], word: &str) -> Option<f64> {
    table.iter().find(|(words, _)| words.contains(&word)).map(|(_, value)| *value)
}

/// Whether a word is the symbol of bits, which people also write for bytes.
pub(super) fn may_be_bits(word: &str) -> bool {
    ["b", "kb", "Kb", "Kib", "mb", "Mb", "Mib", "gb", "Gb", "Gib"].contains(&word)
}

/// Cuts a text into words and numbers, also within `camelCase`. The labels of a query, in braces, are left out.
fn words(text: &str) -> Vec<String> {
    let letters: Vec<char> = text.chars().take(1_000).collect();
    let mut spaced = String::new();
    let mut in_braces = false;
    for (at, &letter) in letters.iter().enumerate() {
        let before = letters[at.saturating_sub(1)];
        let after = letters.get(at + 1).copied().unwrap_or(' ');
        let begins_word = letter.is_uppercase() && before.is_lowercase() && after.is_lowercase()
            || letter.is_ascii_digit() != before.is_ascii_digit();
        match letter {
            '{' | '}' => in_braces = letter == '{',
            _ if in_braces => {}
            '/' => spaced.push_str(" per "),
            '%' => spaced.push_str(" percent "),
            _ if !letter.is_alphanumeric() => spaced.push(' '),
            _ => spaced.extend(begins_word.then_some(' ').into_iter().chain(letter.to_lowercase())),
        }
    }
    spaced.split_whitespace().map(str::to_owned).collect()
}

impl Unit {
    /// The unit that a name states. `None` if it has other words too.
    pub fn of_name(name: &str) -> Option<Self> {
        Some(Self::of(name)).filter(Self::is_plain)
    }

    /// What the words of a text would say if it were a unit.
    pub fn of(text: &str) -> Self {
        let words = words(text);
        let per = |rest: &[String]| match rest {
            [per, unit, ..] if per == "per" && value_of(TIMES, unit).is_some() => value_of(TIMES, unit),
            [per, count, unit, ..] if per == "per" => {
                Some(f64::from(count.parse::<u32>().ok()?) * value_of(TIMES, unit)?)
            }
            _ => None,
        };
        let first = |table: &[(&[&str], f64)]| {
            table.iter().find(|(known, _)| words.iter().any(|word| known.contains(&&**word))).map(|(_, value)| *value)
        };
        let follows = |one: &str, other: &str| words.windows(2).any(|pair| pair[0] == one && pair[1] == other);
        let seconds = (0..words.len()).find_map(|at| per(&words[at..])).filter(|it| *it > 0.0).or(first(RATES));
        let bytes = first(SIZES).or(follows("b", "per").then_some(1.0));
        Self { seconds, bytes, scale: first(SCALES), words }
    }

    /// Of the text behind a number. `None` if that is no unit of a rate.
    pub fn of_suffix(text: &str) -> Option<Self> {
        let spelled = match text.strip_prefix('M') {
            Some(rest) if !rest.starts_with(char::is_alphabetic) => format!("million {rest}"),
            _ if text == "B" => "bytes".to_owned(),
            // As monitoring tools write them.
            _ if text.split('/').next().is_some_and(may_be_bits) => text.replacen('b', "bit", 1),
            _ => text.to_owned(),
        };
        let unit = Self::of(&spelled);
        let is_time = unit.words.first().is_some_and(|word| value_of(TIMES, word).is_some());
        let is_known = text.chars().all(|letter| letter.is_alphabetic() || letter.is_whitespace() || letter == '/');
        (is_known && unit.is_plain() && !is_time).then_some(unit)
    }

    fn has(&self, wanted: &[&str]) -> bool {
        self.words.iter().any(|word| wanted.contains(&word.as_str()))
    }

    /// Whether it states a period other than a second, as in `per minute`.
    pub fn states_period(&self) -> bool {
        self.has(&["per"]) && self.seconds.is_some_and(|seconds| seconds != 1.0)
    }

    /// Whether it says no more than records or bytes, with a unit.
    fn is_plain(&self) -> bool {
        let is_unit = |word: &str| [TIMES, RATES, SIZES, SCALES].iter().any(|table| value_of(table, word).is_some());
        let is_period = |word: &str| self.seconds.is_some() && word.parse::<u32>().is_ok();
        let is_known = |word: &str| RECORDS.contains(&word) || PLAIN.contains(&word) || is_unit(word);
        self.words.iter().all(|word| is_known(word) || is_period(word))
    }

    /// Whether it names a column of times.
    pub fn is_time(&self) -> bool {
        let begins_with_unit = self.words.first().is_some_and(|word| value_of(TIMES, word).is_some());
        (self.has(TIME_NAMES) || begins_with_unit) && !self.has(RECORDS) && self.bytes.is_none()
    }

    /// The seconds of one, in a column of times.
    pub fn of_times(&self) -> Option<f64> {
        let mut own = self.words.iter().take_while(|word| *word != "per");
        own.find_map(|word| value_of(TIMES, word)).or(self.has(&["date"]).then_some(86_400.0))
    }
}

/// Cuts a cell into its number, with marks and exponent, and what follows.
pub(super) fn split(cell: &str) -> (&str, &str) {
    let is_exponent = |at: usize| {
        let rest = cell[at..].trim_start_matches(['e', 'E']).trim_start_matches(['+', '-']);
        cell[..at].ends_with(|before: char| before.is_ascii_digit() || "eE".contains(before))
            && rest.starts_with(|next: char| next.is_ascii_digit())
            && (cell[at..].starts_with(['e', 'E']) || cell[..at].ends_with(['e', 'E']))
    };
    let is_of_number = |at: usize, letter: char| {
        letter.is_ascii_digit() || letter.is_whitespace() || ".,_'’".contains(letter) || is_exponent(at)
    };
    let end = cell.char_indices().find(|(at, letter)| !is_of_number(*at, *letter)).map_or(cell.len(), |(at, _)| at);
    (cell[..end].trim_end(), &cell[end..])
}

/// Whether a cell looks like a number or a time, and not like a name.
pub(super) fn is_value(cell: &str) -> bool {
    let digits = cell.trim_start_matches(['+', '-', '.']);
    let is_clock = cell.as_bytes().windows(4).any(|it| matches!(it, [b'0'..=b'9', b':', b'0'..=b'5', b'0'..=b'9']));
    let has_one_field = !cell.contains([';', '\t', '|', '{']);
    let is_host = cell.rsplit(':').next().is_some_and(|port| port.len() > 3 && port.parse::<u16>().is_ok());
    let is_date = is_clock && cell.len() < 50 && cell.chars().filter(char::is_ascii_alphabetic).count() < 16;
    let is_number = digits.starts_with(|first: char| first.is_ascii_digit()) && !cell.ends_with(',');
    has_one_field && !(is_host && cell.contains(':')) && (is_number || is_date)
}
