//! The declaration of one key, and the options that it can have.

use crate::model::swarm::Kind;
use crate::parse::key::context::Context;
use crate::parse::key::format::{Format, KeyValue};
use crate::parse::key::kafka::{ClientProperty, Form, Of};
use crate::syntax::document::Fields;

/// Where the value `V` of a key is kept in `T`, the struct of its table.
pub(crate) enum Place<T, V: 'static> {
    /// The key is only validated. Other code takes its value from the document.
    Nowhere,
    /// See `field!`.
    Field(fn(&mut T) -> Option<&mut V>),
    /// A getter and a setter, for a value that is not exactly one field.
    Computed(fn(&T) -> Option<V>, fn(&mut T, V)),
    /// A getter and a setter for a collection that is indexed by key name.
    Named(fn(&T, &str) -> Option<V>, fn(&mut T, &'static str, V)),
}

/// The place of a field: `field!(options.burst)`. With `?` in its path, the key is omitted when the field is absent.
macro_rules! field {
    ($($path:tt)+) => {
        $crate::parse::key::declaration::Place::Field(|target| Some(&mut target.$($path)+))
    };
}
pub(crate) use field;

/// The part of a declaration that does not depend on Rust types.
#[derive(Default)]
pub(crate) struct Spec {
    pub name: &'static str,
    pub help: &'static str,
    /// The allowed values and the default, as the manual shows them.
    pub values: String,
    pub default: String,
    pub is_required: bool,
    pub properties: Vec<ClientProperty>,
    pub swarm: Option<Kind>,
    pub lints_extremes: bool,
    hints: Vec<&'static str>,
    writes_default: bool,
    is_dotted: bool,
}

pub(crate) struct Key<T, V: 'static> {
    spec: Spec,
    format: Format<V>,
    place: Place<T, V>,
    default: Option<V>,
    applies: fn(&T) -> bool,
    is_written: fn(&T) -> bool,
    obstacle: fn(&T) -> Option<&'static str>,
}

impl<T, V: KeyValue> Key<T, V> {
    pub fn new(name: &'static str, help: &'static str, format: Format<V>) -> Self {
        let spec = Spec { name, help, values: format.values.clone(), ..Spec::default() };
        let place = Place::Nowhere;
        Self { spec, format, place, default: None, applies: |_| true, is_written: |_| true, obstacle: |_| None }
    }

    pub fn at(self, place: Place<T, V>) -> Self {
        Self { place, ..self }
    }

    /// The default, as a file would have it. Resolved scenarios omit it, so a new key does not change their digests.
    pub fn default(mut self, text: impl ToString) -> Self {
        let value = (self.format.parse)(&text.to_string());
        let value = value.unwrap_or_else(|| panic!("the default of `{}` is invalid", self.spec.name));
        self.spec.default = format!("`{}`", (self.format.show)(value.clone()));
        Self { default: Some(value), ..self }
    }

    /// The default is the zero or empty value, and means what the text says.
    pub fn unset(self, meaning: &str) -> Self
    where
        V: Default,
    {
        Self { default: Some(V::default()), ..self.derived(meaning) }
    }

    /// Other code computes the default, as the text says.
    pub fn derived(mut self, rule: &str) -> Self {
        rule.clone_into(&mut self.spec.default);
        self
    }

    pub fn required(mut self) -> Self {
        self.spec.is_required = true;
        self.derived("required")
    }

    /// Resolved scenarios have the key even if its value is the default.
    pub fn always(mut self) -> Self {
        self.spec.writes_default = true;
        self
    }

    /// Resolved scenarios have the key only under this condition.
    pub fn written_if(self, is_written: fn(&T) -> bool) -> Self {
        Self { is_written, ..self }
    }

    /// Each line of the written value gets the prefix `NAME.`.
    pub fn dotted(mut self) -> Self {
        self.spec.is_dotted = true;
        self
    }

    /// The key is unknown unless this condition holds.
    pub fn only(self, applies: fn(&T) -> bool) -> Self {
        Self { applies, ..self }
    }

    /// A load cannot have the key if this function returns a reason.
    pub fn unless(self, obstacle: fn(&T) -> Option<&'static str>) -> Self {
        Self { obstacle, ..self }
    }

    /// Suggests this key to users who write `mistake`.
    pub fn hint(mut self, mistake: &'static str) -> Self {
        self.spec.hints.push(mistake);
        self
    }

    /// A Kafka client property that sets this key of a load. Of several properties, the first one wins.
    pub fn kafka(mut self, name: &'static str, of: Of, form: Form) -> Self {
        self.spec.properties.push(ClientProperty { name, of, key: self.spec.name, form });
        self
    }

    /// `[swarm]` can vary the key.
    pub fn swarm(self) -> Self {
        let kind = self.format.kind.clone().expect("a key of this format needs `swarm_as`");
        self.swarm_as(kind)
    }

    /// `[swarm]` can vary the key, with other limits than a file has.
    pub fn swarm_as(mut self, kind: Kind) -> Self {
        self.spec.swarm = Some(kind);
        self
    }

    /// The value decides whether a cluster works, so the lints try the extremes that `[swarm]` can generate.
    pub fn lint_extremes(mut self) -> Self {
        self.spec.lints_extremes = true;
        self
    }

    /// Returns `None` if the target has no such field.
    fn set(&self, target: &mut T, value: V) -> Option<()> {
        match self.place {
            Place::Nowhere => {}
            Place::Field(field) => *field(target)? = value,
            Place::Computed(_, set) => set(target, value),
            Place::Named(_, set) => set(target, self.spec.name, value),
        }
        Some(())
    }
}

/// A [`Key`] with any type of value.
pub(crate) trait AnyKey<T>: Send + Sync {
    fn spec(&self) -> &Spec;
    fn applies(&self, target: &T) -> bool;
    fn obstacle(&self, target: &T) -> Option<&'static str>;
    /// Sets the value from the file. An invalid value is reported and replaced by the default, to avoid further errors.
    fn read(&self, target: &mut T, fields: &mut Fields<'_>, cx: &mut Context<'_>);
    /// Sets the default, if the key declares one.
    fn reset(&self, target: &mut T);
    /// The key's line in the resolved scenario. `target` is mutable only because a field has a single accessor.
    fn write(&self, target: &mut T) -> Option<String>;
    /// Sets a generated value. Returns whether the target can have it.
    fn put(&self, target: &mut T, text: &str) -> bool;
}

impl<T, V: KeyValue> AnyKey<T> for Key<T, V> {
    fn spec(&self) -> &Spec {
        &self.spec
    }

    fn applies(&self, target: &T) -> bool {
        (self.applies)(target)
    }

    fn obstacle(&self, target: &T) -> Option<&'static str> {
        (self.obstacle)(target)
    }

    fn read(&self, target: &mut T, fields: &mut Fields<'_>, cx: &mut Context<'_>) {
        for mistake in &self.spec.hints {
            fields.hint(mistake, self.spec.name);
        }

        if let Some(value) = (self.format.read)(fields, self.spec.name, cx) {
            fields.accept(self.spec.name);
            self.set(target, value);
        } else {
            self.reset(target);
        }
    }

    fn reset(&self, target: &mut T) {
        if let Some(default) = &self.default {
            self.set(target, default.clone());
        }
    }

    fn write(&self, target: &mut T) -> Option<String> {
        let name = self.spec.name;
        let value = match self.place {
            Place::Nowhere => return None,
            Place::Field(field) => field(target)?.clone(),
            Place::Computed(get, _) => get(target)?,
            Place::Named(get, _) => get(target, name)?,
        };
        let is_implied = !self.spec.writes_default && self.default.as_ref() == Some(&value);
        if is_implied || !(self.is_written)(target) || self.obstacle(target).is_some() {
            return None;
        }

        match (self.format.show)(value) {
            text if text.is_empty() => None,
            text if self.spec.is_dotted => Some(format!("{name}.{}", text.replace('\n', &format!("\n{name}.")))),
            text => Some(format!("{name} = {text}")),
        }
    }

    fn put(&self, target: &mut T, text: &str) -> bool {
        let value = (self.format.parse)(text).expect("[swarm] generates only valid values");
        self.obstacle(target).is_none() && self.set(target, value).is_some()
    }
}
