//! Formats a state machine's event for a `tracing` span. The report of a panic lists the spans in which it happened,
//! and so shows which event was being processed.

use std::fmt::{self, Debug, Display, Write};

/// Shows the name of an enum's variant, and none of its fields, which may hold records or secrets.
pub struct Variant<'a>(pub &'a dyn Debug);

impl Display for Variant<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        /// Writes the first string that it gets, and then fails in order to stop the formatting. A derived `Debug`
        /// writes the variant's name first.
        struct FirstStringOnly<'a, 'b>(&'a mut fmt::Formatter<'b>);
        impl Write for FirstStringOnly<'_, '_> {
            fn write_str(&mut self, text: &str) -> fmt::Result {
                self.0.write_str(text).and(Err(fmt::Error))
            }
        }

        let _ = write!(FirstStringOnly(f), "{:?}", self.0);
        Ok(())
    }
}
