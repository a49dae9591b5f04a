//! Each check fails once, and holds just outside each thing that is never accused.

mod copies;
mod groups;
mod lab;
mod progress;
mod writers;
