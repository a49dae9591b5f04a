//! Each check fails once, and holds just outside each thing that is never a violation.

mod copies;
mod groups;
mod lab;
mod progress;
mod writers;
