//! Names the event of a machine in a span of `tracing`. The story of a panic shows the spans in which it happened.

use std::fmt::{self, Debug, Display, Write};

/// Shows the name of an enum's variant, and none of its fields, which may hold records or secrets.
pub struct Variant<'a>(pub &'a dyn Debug);

impl Display for Variant<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        /// Takes the first piece of a text, and refuses to go on.
        struct First<'a, 'b>(&'a mut fmt::Formatter<'b>);
        impl Write for First<'_, '_> {
            fn write_str(&mut self, text: &str) -> fmt::Result {
                self.0.write_str(text).and(Err(fmt::Error))
            }
        }
        let _ = write!(First(f), "{:?}", self.0);
        Ok(())
    }
}
