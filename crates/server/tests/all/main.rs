//! The crate's tests as one program, which builds and links much faster than one for each file.

mod common;
mod directories;
mod disk_faults;
mod hostile;
mod kafka_disks;
mod open_files;
mod placeholders;
mod program;
mod secrets;
mod security;
mod settings;
