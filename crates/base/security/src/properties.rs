//! Properties that may hold secrets, and the prefixes by which a listener has values of its own.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use collections::SortedMap;
use ring::digest::{SHA256, digest};
use subtle::ConstantTimeEq as _;

/// A password or a token. It cannot be printed by accident.
#[derive(Clone)]
pub struct Secret(String);

impl Secret {
    pub fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }

    pub fn expose(&self) -> &str {
        &self.0
    }

    /// Takes a time that does not tell how much of the guess is right.
    pub fn is(&self, guess: &str) -> bool {
        let [own, guess] = [self.expose(), guess].map(|text| digest(&SHA256, text.as_bytes()));
        own.as_ref().ct_eq(guess.as_ref()).into()
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[hidden]")
    }
}

/// What is wrong with a property. Neither text has a secret.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Mistake {
    pub property: String,
    pub cause: String,
    pub cure: String,
}

impl fmt::Display for Mistake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}`: {}; {}", self.property, self.cause, self.cure)
    }
}

/// Properties by name.
#[derive(Clone, Default, Debug)]
pub struct Properties(SortedMap<String, Secret>);

impl<K: AsRef<str>, V: AsRef<str>> FromIterator<(K, V)> for Properties {
    fn from_iter<T: IntoIterator<Item = (K, V)>>(pairs: T) -> Self {
        let mut all = Self::default();
        for (name, value) in pairs {
            all.set(name.as_ref(), value.as_ref());
        }
        all
    }
}

impl Properties {
    pub fn set(&mut self, name: &str, value: &str) {
        self.0.insert(name.to_owned(), Secret::new(value.trim()));
    }

    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    /// The values without a prefix.
    pub fn common(&self) -> Scope<'_> {
        Scope { all: self, prefixes: vec![String::new()] }
    }

    /// The values of a listener.
    pub fn of_listener(&self, listener: &str) -> Scope<'_> {
        self.common().below(&format!("listener.name.{listener}"))
    }
}

/// Properties as a listener, or one of its mechanisms, sees them.
#[derive(Clone, Debug)]
pub struct Scope<'a> {
    all: &'a Properties,
    /// The longest comes first, and wins.
    prefixes: Vec<String>,
}

impl<'a> Scope<'a> {
    /// The scope with a further part of the prefix.
    #[must_use]
    pub fn below(&self, part: &str) -> Self {
        let mut scope = self.clone();
        scope.prefixes.insert(0, format!("{}{}.", self.prefixes[0], part.to_lowercase()));
        scope
    }

    /// The scope that inherits nothing.
    #[must_use]
    pub fn own(&self) -> Self {
        Self { all: self.all, prefixes: self.prefixes[..1].to_vec() }
    }

    fn entry(&self, name: &str) -> Option<(&'a String, &'a Secret)> {
        self.prefixes.iter().find_map(|prefix| self.all.0.get_key_value(&format!("{prefix}{name}")))
    }

    /// A value, even if it is empty.
    pub fn given(&self, name: &str) -> Option<&'a str> {
        self.entry(name).map(|(_, value)| value.expose())
    }

    pub fn text(&self, name: &str) -> Option<&'a str> {
        self.given(name).filter(|value| !value.is_empty())
    }

    pub fn list(&self, name: &str) -> Vec<&'a str> {
        self.given(name).unwrap_or_default().split(',').map(str::trim).filter(|word| !word.is_empty()).collect()
    }

    pub fn flag(&self, name: &str) -> Result<bool, Mistake> {
        let word = self.text(name).unwrap_or("false").to_lowercase();
        word.parse().map_err(|_| self.mistake(name, "it is not a boolean", "write `true` or `false`"))
    }

    pub fn number<T: FromStr>(&self, name: &str, default: T) -> Result<T, Mistake> {
        let wrong =
            |_| self.mistake(name, "it is not a number within the allowed range", "write a non-negative integer");
        self.given(name).map_or(Ok(default), |text| text.parse().map_err(wrong))
    }

    /// A number of milliseconds.
    pub fn duration(&self, name: &str, default: u64) -> Result<Duration, Mistake> {
        Ok(Duration::from_millis(self.number(name, default)?.min(1 << 40)))
    }

    /// A mistake in the property that counts here, or that is missing.
    pub fn mistake(&self, name: &str, cause: impl Into<String>, fix: impl Into<String>) -> Mistake {
        let missing = || format!("{}{name}", self.prefixes[self.prefixes.len() - 1]);
        let property = self.entry(name).map_or_else(missing, |(name, _)| name.clone());
        Mistake { property, cause: cause.into(), cure: fix.into() }
    }
}
