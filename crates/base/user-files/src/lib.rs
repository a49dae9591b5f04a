//! The files that a user names: [`input`] reads a file up to a size limit.

#![cfg_attr(not(internal_docs), doc(hidden))]

pub mod input;
