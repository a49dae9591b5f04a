//! The command that repeats a run.

/// `--set` and `--plant` of the command that repeats a run, each after a blank.
pub fn command_options(sets: &[String], plant: Option<&str>) -> String {
    let sets = sets.iter().map(|set| format!(" --set {}", shell_word(set)));
    sets.chain(plant.map(|plant| format!(" --plant {plant}"))).collect()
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
