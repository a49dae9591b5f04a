//! A table of key declarations, and the macro that declares one.

use std::sync::LazyLock;

use crate::parse::key::context::Context;
use crate::parse::key::declaration::{AnyKey, Spec};
use crate::parse::key::format::Format;
use crate::syntax::document::Fields;
use crate::syntax::toml_text;

/// Declares a static [`Table`]. Each key is `"name": FORMAT => PLACE, OPTIONS;`. Keys are read and written in
/// this order.
macro_rules! keys {
    (
        static $table:ident: $target:ty = $title:literal $(, only($applies:expr))?;
        $(
            $(#[doc = $help:literal])+
            $name:literal: $format:expr $(=> $place:expr)?
            $(, $option:ident $(($($argument:expr),*))?)*;
        )+
    ) => {
        pub(crate) static $table: $crate::parse::key::table::StaticTable<$target> = std::sync::LazyLock::new(|| {
            $crate::parse::key::table::Table::<$target> {
                title: $title,
                conditions: &[$($applies)?],
                keys: vec![$(Box::new(
                    $crate::parse::key::declaration::Key::<$target, _>::new($name, concat!($($help),+), $format)
                        $(.at($place))?
                        $(.$option($($($argument),*)?))*
                )),+],
            }
        });
    };
}
pub(crate) use keys;

pub(crate) type StaticTable<T> = LazyLock<Table<T>>;

/// The keys whose values are kept in a `T`. One TOML table can consist of several.
pub(crate) struct Table<T: 'static> {
    /// The heading in the manual.
    pub title: &'static str,
    /// The keys are unknown unless these conditions hold.
    pub conditions: &'static [fn(&T) -> bool],
    pub keys: Vec<Box<dyn AnyKey<T>>>,
}

impl<T> Table<T> {
    pub fn specs(&self) -> Vec<&Spec> {
        self.keys.iter().map(|key| key.spec()).collect()
    }

    pub fn spec(&self, name: &str) -> Option<&Spec> {
        self.keys.iter().map(|key| key.spec()).find(|spec| spec.name == name)
    }

    /// The keys that this target can have.
    pub fn keys_of(&self, target: &T) -> Vec<&dyn AnyKey<T>> {
        if !self.conditions.iter().all(|holds| holds(target)) {
            return Vec::new();
        }
        self.keys.iter().map(Box::as_ref).filter(|key| key.applies(target)).collect()
    }

    pub fn with_defaults(&self, mut target: T) -> T {
        for key in &self.keys {
            key.reset(&mut target);
        }
        target
    }

    /// Reads all keys. Returns whether the required ones are valid.
    pub fn read(&self, target: &mut T, fields: &mut Fields<'_>, cx: &mut Context<'_>) -> bool {
        let mut is_complete = true;
        for key in self.keys_of(target) {
            key.read(target, fields, cx);
            if let Spec { name, is_required: true, .. } = key.spec() {
                is_complete &= fields.require(name, fields.valid(name), cx.problems).is_some();
            }
        }
        is_complete
    }

    /// Reads a TOML table that has no other keys. Returns `None` if a required key is missing or invalid.
    pub fn read_all(&self, mut target: T, fields: &mut Fields<'_>, cx: &mut Context<'_>) -> Option<T> {
        let is_complete = self.read(&mut target, fields, cx);
        fields.finish(cx.problems);
        is_complete.then_some(target)
    }

    /// The lines of the resolved scenario.
    pub fn write(&self, target: &mut T) -> Vec<String> {
        self.keys_of(target).into_iter().filter_map(|key| key.write(target)).collect()
    }

    /// The same as an inline table.
    pub fn write_inline(&self, target: &mut T) -> String {
        toml_text::table(&self.write(target))
    }

    /// Sets a value that `[swarm]` has generated. Returns whether the target can have it.
    pub fn put(&self, target: &mut T, name: &str, text: &str) -> bool {
        let key = self.keys_of(target).into_iter().find(|key| key.spec().name == name && key.spec().swarm.is_some());
        key.is_some_and(|key| key.put(target, text))
    }
}

/// The format of a key whose value is an inline table. `read` gets the inner table and the one around it.
pub(crate) fn nested<V>(
    table: &'static Table<V>,
    read: fn(&mut Fields<'_>, &Fields<'_>, &mut Context<'_>) -> Option<V>,
) -> Format<V> {
    Format {
        values: format!("[table](#{})", table.title.to_lowercase().replace(' ', "-")),
        kind: None,
        read: Box::new(move |outer, key, cx| read(&mut outer.open(key, &format!("`{key}`"), cx.problems)?, outer, cx)),
        parse: Box::new(|_| None),
        show: Box::new(|mut value| table.write_inline(&mut value)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::parse::key::declaration::field;
    use crate::parse::key::format::duration;
    use crate::syntax::diagnostic::{Problems, Source};

    pub(crate) struct Settings {
        delay: u64,
    }

    keys! {
        static SETTINGS: Settings = "Settings";

        /// A key with a default.
        "delay": duration() => field!(delay), default("5ns"), swarm;
    }

    #[test]
    fn a_key_is_read_written_and_varied() {
        let mut settings = SETTINGS.with_defaults(Settings { delay: 0 });
        assert_eq!(settings.delay, 5);

        let source = Source { path: String::new(), text: String::new(), sets_from: 0 };
        let mut problems = Problems::default();
        let entries = crate::syntax::document::parse_piece("delay = '1000ns'", 0, &mut problems);
        let mut cx = Context::new(&mut problems, &source);
        SETTINGS.read(&mut settings, &mut Fields::new("a", 0..0, &entries), &mut cx);
        assert_eq!(settings.delay, 1_000);
        assert_eq!(SETTINGS.write(&mut settings), ["delay = \"1us\""]);

        assert!(SETTINGS.put(&mut settings, "delay", "5ns"));
        assert!(SETTINGS.write(&mut settings).is_empty(), "the default is omitted");
    }
}
