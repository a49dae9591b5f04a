//! The keys and the tokens of an identity provider: by HTTP, or from a command.

mod command;
mod download;
mod https;
#[cfg(test)]
mod tests;

pub use command::output_of;
pub use download::download;
