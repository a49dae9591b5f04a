//! Behaviour that the operating system and a simulated world have in common. Each test body runs on both.
//!
//! The last part of a test's name is `os` or `sim` and says where it ran. A body that can assert more in a world (an
//! exact time, shared bytes) looks at [`arm::Arm::world`]. [`arm`] has one machine on the operating system, [`wire`]
//! two machines with a cable, and [`peer`] another process. The other test files have what only a world can show:
//! faults, power losses, exact times. `README.md` lists all behaviours, and [`table`] compares it with the tests.

mod arm;
mod command;
mod degraded;
mod faulty;
mod files;
mod mounted;
mod peer;
mod processes;
mod streams;
mod table;
mod time;
mod wire;
