//! The command that repeats a run.

use scenario::{Life, Scenario};

/// `--set` and `--plant` of the command that repeats a run, each after a blank.
pub fn command_options(sets: &[String], plant: Option<&str>) -> String {
    let sets = sets.iter().map(|set| format!(" --set {}", shell_word(set)));
    sets.chain(plant.map(|plant| format!(" --plant {plant}"))).collect()
}

/// The end of a `simctl test` for the programs of a scenario, after a blank. It has the word `COMMAND` in place of each
/// command, since those may hold secrets. `None` if there are no programs.
pub fn command_places(scenario: &Scenario) -> Option<String> {
    let programs = &scenario.programs;
    let main = programs.iter().find(|program| program.life.meets_faults());
    let others = programs.iter().filter(|program| Some(*program) != main).map(|program| match &*program.name.value {
        "verify" if program.life == Life::AtEnd => " --verify COMMAND".to_owned(),
        "prepare" if program.life == Life::AtStart => " --prepare COMMAND".to_owned(),
        name => format!(" --program {name}=COMMAND"),
    });
    (!programs.is_empty()).then(|| others.chain(main.map(|_| " -- COMMAND".to_owned())).collect())
}

/// Eight hexadecimal digits that identify the options that change a run. `None` if there are none.
pub fn options_mark(sets: &[String], plant: Option<&str>) -> Option<String> {
    let options = command_options(sets, plant);
    (!options.is_empty()).then(|| format!("{:08x}", crc32c::crc32c(options.as_bytes())))
}

/// Quotes a word for a shell if it needs that.
pub fn shell_word(word: &str) -> String {
    let plain = |c: char| c.is_ascii_alphanumeric() || "-_./=:,+@%".contains(c);
    if !word.is_empty() && word.chars().all(plain) {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', "'\\''"))
    }
}
