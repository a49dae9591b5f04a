//! Files on the user's computer: [`input`] reads a file that the user names, up to a size limit, and [`temporary`]
//! creates and removes the temporary folders of runs.

#![cfg_attr(not(internal_docs), doc(hidden))]

pub mod input;
pub mod temporary;
