//! What the build script puts into `simctl`.

#![doc(hidden)]

pub const COMMIT: &str = env!("WAVETANK_COMMIT");
pub const PROFILE: &str = env!("WAVETANK_PROFILE");
/// The name and the text of each shipped scenario.
pub const SCENARIOS: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/shipped.rs"));
