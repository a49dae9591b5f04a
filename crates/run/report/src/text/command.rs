//! Builds parts of the `simctl` command line that reproduces a run.

use scenario::{Life, Scenario};

/// Formats the options `--set` and `--plant` (the injected bug), each preceded by a space.
pub fn command_options(sets: &[String], plant: Option<&str>) -> String {
    let sets = sets.iter().map(|set| format!(" --set {}", shell_word(set)));
    sets.chain(plant.map(|plant| format!(" --plant {plant}"))).collect()
}

/// Formats the arguments of `simctl test` that start the user's programs, each preceded by a space. The placeholder
/// `COMMAND` replaces each program's command line, which may contain secrets. Returns `None` if the scenario has no
/// programs.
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

/// Hashes the options `--set` and `--plant` to eight hexadecimal digits. Returns `None` if there are no such options.
pub fn options_mark(sets: &[String], plant: Option<&str>) -> Option<String> {
    let options = command_options(sets, plant);
    (!options.is_empty()).then(|| format!("{:08x}", crc32c::crc32c(options.as_bytes())))
}

/// Quotes a word for a shell, unless all its characters are safe without quotes.
///
/// `shlex` 2.0 also quotes every word with `=`, `,` or `%`, and has no option against it. That would change
/// [`options_mark`], and so the names of stored results.
pub fn shell_word(word: &str) -> String {
    let is_safe = |c: char| c.is_ascii_alphanumeric() || "-_./=:,+@%".contains(c);
    if !word.is_empty() && word.chars().all(is_safe) {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', "'\\''"))
    }
}
