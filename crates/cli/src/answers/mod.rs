//! Commands that answer an operator's questions. Each makes a [`batch`] of runs or reads some, and fills a sheet.

pub mod batch;
mod bench;
mod cluster;
mod compare;
mod comparing;
mod knee;
mod overview;
mod pairs;
mod side;
mod size;
mod survive;
mod unpaired;
mod values;
mod welch;
mod whatif;

use std::io;

use batch::CommandError;
pub use bench::bench;
pub use compare::compare;
pub use size::size;
pub use survive::survive;
pub use values::{has_values, values};
pub use whatif::whatif;

use crate::exit::INTERRUPTED;
use crate::interrupt;
use crate::terminal::Terminal;

/// Runs a command, and says why it has no result if it has none.
pub fn run<A>(
    command: fn(&A, &mut Terminal) -> Result<u8, CommandError>,
    arguments: &A,
    terminal: &mut Terminal,
) -> io::Result<u8> {
    interrupt::listen_for_sweep();
    let result = command(arguments, terminal);
    if interrupt::is_requested() { Ok(INTERRUPTED) } else { batch::explain(result, terminal) }
}
