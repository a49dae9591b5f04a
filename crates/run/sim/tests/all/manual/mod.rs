//! The manual and the code say the same: tables of `docs/` are compared with the code in both directions, examples are
//! run.
//!
//! Whatever names a key, a fault, a check or an API here fails until its page has a row for it, and a row without such
//! a thing fails, too.

mod checks;
mod kafka;
mod links;
mod page;
mod scenarios;
