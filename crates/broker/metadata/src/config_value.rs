//! How Kafka parses and prints the values of configurations.
//!
//! Blanks around a value are ignored, numbers have Java's syntax, and lists are split at commas. Values are stored as
//! they were written, so everything that uses or prints a value parses it here.

/// The type of a value, under Kafka's name.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ConfigType {
    /// `true` or `false`, in any case.
    Boolean,
    /// A whole number of 16 bits.
    Short,
    /// A whole number of 32 bits.
    Int,
    /// A whole number of 64 bits.
    Long,
    /// A number.
    Double,
    /// Any text.
    String,
    /// Words that are separated by commas.
    List,
    /// The name of a Java class.
    Class,
    /// Text that is never shown.
    Password,
}

/// A parsed value.
#[derive(Clone, PartialEq, Debug)]
pub(crate) enum Read<'a> {
    Boolean(bool),
    Whole(i64),
    Fraction(f64),
    Text(&'a str),
    /// Distinct words in their order.
    Words(Vec<&'a str>),
}

/// A value without the blanks around it.
pub fn trimmed(value: &str) -> &str {
    value.trim_matches(|c: char| c <= ' ')
}

/// Whether a boolean value is true.
pub fn is_true(value: &str) -> bool {
    trimmed(value).eq_ignore_ascii_case("true")
}

/// A value as DescribeConfigs prints it. A value that does not have the type is printed as it was written.
pub fn printed(kind: ConfigType, value: &str) -> String {
    match read(kind, value) {
        Ok(Read::Boolean(value)) => value.to_string(),
        Ok(Read::Whole(number)) => number.to_string(),
        Ok(Read::Fraction(number)) => as_java_writes_it(number),
        Ok(Read::Text(text)) => text.to_owned(),
        Ok(Read::Words(words)) => words.join(","),
        Err(_) => value.to_owned(),
    }
}

/// What is wrong with the value of a configuration.
#[derive(Clone, PartialEq, Debug, thiserror::Error)]
pub enum ValueError {
    #[error("neither true nor false")]
    NotBoolean,
    #[error("not a whole number")]
    NotWhole,
    #[error("not a number")]
    NotNumber,
    #[error("does not fit: the greatest is {max}")]
    Overflow { max: i64 },
    #[error("does not fit: the least is {min}")]
    Underflow { min: i64 },
    #[error("must be at least {least}")]
    TooSmall { least: String },
    #[error("must be no more than {greatest}")]
    TooLarge { greatest: String },
    #[error("must be at least 1, or -1 for no limit")]
    ZeroRetention,
    #[error("must not be empty")]
    Empty,
    #[error("has an empty word")]
    EmptyWord,
    #[error("must be one of {known}")]
    UnknownWord { known: String },
    #[error("must be between 1 and 9, or -1")]
    GzipLevel,
    #[error("must be compact, delete, both or neither")]
    CleanupPolicy,
    #[error("must be *, or a list of replicas as partition:broker")]
    ThrottledReplicas,
    #[error("must be latest, earliest or by_duration: and a duration such as P1DT2H")]
    OffsetReset,
    #[error("must be read_committed or read_uncommitted")]
    IsolationLevel,
    #[error("{why}")]
    Unsupported { why: &'static str },
}

/// Parses a value, or says what is wrong with it.
pub(crate) fn read(kind: ConfigType, value: &str) -> Result<Read<'_>, ValueError> {
    let text = trimmed(value);
    let whole = |min: i64, max: i64| match text.parse::<i128>() {
        Ok(number) if number > i128::from(max) => Err(ValueError::Overflow { max }),
        Ok(number) if number < i128::from(min) => Err(ValueError::Underflow { min }),
        Ok(number) => Ok(Read::Whole(number as i64)),
        Err(_) => Err(ValueError::NotWhole),
    };
    match kind {
        ConfigType::Boolean if text.eq_ignore_ascii_case("true") => Ok(Read::Boolean(true)),
        ConfigType::Boolean if text.eq_ignore_ascii_case("false") => Ok(Read::Boolean(false)),
        ConfigType::Boolean => Err(ValueError::NotBoolean),
        ConfigType::Short => whole(i16::MIN.into(), i16::MAX.into()),
        ConfigType::Int => whole(i32::MIN.into(), i32::MAX.into()),
        ConfigType::Long => whole(i64::MIN, i64::MAX),
        ConfigType::Double => fraction(text).map(Read::Fraction).ok_or(ValueError::NotNumber),
        ConfigType::List => Ok(Read::Words(words(text))),
        ConfigType::String | ConfigType::Class | ConfigType::Password => Ok(Read::Text(text)),
    }
}

fn words(text: &str) -> Vec<&str> {
    let mut words = Vec::new();
    if !text.is_empty() {
        for word in text.split(',').map(trimmed) {
            if !words.contains(&word) {
                words.push(word);
            }
        }
    }
    words
}

/// Parses a number like Java, which accepts `0.5f` and `NaN` but not `inf`.
fn fraction(text: &str) -> Option<f64> {
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    if matches!(unsigned, "NaN" | "Infinity") {
        return text.parse().ok();
    }
    let digits = text.strip_suffix(['f', 'F', 'd', 'D']).unwrap_or(text);
    digits.ends_with(|c: char| c.is_ascii_digit() || c == '.').then(|| digits.parse().ok())?
}

/// Prints at least one decimal digit, and very large and very small numbers with an exponent.
fn as_java_writes_it(number: f64) -> String {
    if number == 0.0 || !number.is_finite() || (1e-3..1e7).contains(&number.abs()) {
        return format!("{number:?}").replace("inf", "Infinity");
    }
    let text = format!("{number:E}");
    match text.split_once('E') {
        Some((digits, exponent)) if !digits.contains('.') => format!("{digits}.0E{exponent}"),
        _ => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fractions_are_read_and_told_as_java_does() {
        for (written, expected) in [
            ("0.5", "0.5"),
            ("1", "1.0"),
            (" .25 ", "0.25"),
            ("5e-1", "0.5"),
            ("0.5f", "0.5"),
            ("1.D", "1.0"),
            ("1.7976931348623157E308", "1.7976931348623157E308"),
            ("0.00001", "1.0E-5"),
            ("NaN", "NaN"),
            ("-Infinity", "-Infinity"),
        ] {
            assert_eq!(printed(ConfigType::Double, written), expected, "{written}");
        }
        for written in ["", "inf", "nan", "infinity", "f", "0.5ff", "1,5", "0x1p"] {
            assert!(read(ConfigType::Double, written).is_err(), "{written}");
        }
    }

    #[test]
    fn blanks_are_those_that_java_trims() {
        assert_eq!(trimmed("\t 5000\r\n"), "5000");
        assert!(read(ConfigType::Long, "\u{a0}5000").is_err());
        assert_eq!(printed(ConfigType::List, " delete , compact,delete "), "delete,compact");
    }
}
