//! `simctl schema`: the JSON schema of scenario files, for editors.

use std::io;

use crate::shared::terminal::Terminal;

pub fn schema(terminal: &mut Terminal) -> io::Result<u8> {
    terminal.print(&format!("{:#}", scenario::json_schema())).map(|()| 0)
}
