//! One word that names a run: `wt1:SCENARIO:SEED:PLAN:BUILD:TRACE:OPTIONS`, and then each option.
//!
//! `PLAN` is a digest of the plan that the seed made of the scenario, `OPTIONS` one of the options that follow.

use std::fmt::{self, Write};

use report::{Build, RunResult, command_options};
use server::secret::hide_setting;

/// What every token begins with.
pub const PREFIX: &str = "wt1:";

/// Eight hexadecimal digits that stand for a text (FNV-1a).
pub fn digest(text: &str) -> String {
    format!(
        "{:08x}",
        text.bytes().fold(0x811c_9dc5_u32, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193))
    )
}

/// The name of a build in a token. Profiles give the same runs, so the name has none.
pub fn build_name(build: &Build) -> &str {
    if build.commit.is_empty() { &build.version } else { &build.commit }
}

/// All that decides a run, and the beginning of its trace hash.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Token {
    /// The scenario's file or name, as it was given.
    pub path: String,
    pub seed: u64,
    /// The digest of the plan.
    pub plan: String,
    pub build: String,
    pub trace: String,
    pub sets: Vec<String>,
    pub plant: Option<String>,
    /// Such a run needs its journal. Its scenario may not show that, since `simctl test` adds programs.
    pub has_programs: bool,
}

impl Token {
    /// The token of a run whose plan has this text.
    pub fn of(result: &RunResult, resolved: &str) -> Self {
        Self {
            path: result.path.clone(),
            seed: result.seed,
            plan: digest(resolved),
            build: build_name(&result.build).to_owned(),
            trace: result.trace_hash.chars().take(8).collect(),
            sets: result.sets.clone(),
            plant: result.plant.clone(),
            has_programs: result.command_places.is_some(),
        }
    }

    /// The options as on a command line, each after a blank.
    pub fn options(&self) -> String {
        command_options(&self.sets, self.plant.as_deref())
    }

    pub fn read(text: &str) -> Result<Self, String> {
        let parts: Vec<String> = text.trim().split(':').map(decode).collect::<Result<_, _>>()?;
        let [_, path, seed, plan, build, trace, mark, options @ ..] = &parts[..] else {
            return Err(format!("the token is cut short; its form is {PREFIX}SCENARIO:SEED:PLAN:BUILD:TRACE:OPTIONS"));
        };
        if trace.len() != 8 {
            return Err(format!("the token's trace, `{trace}`, does not have eight digits"));
        }
        let values = |name: &'static str| options.iter().filter_map(move |it| it.strip_prefix(name)).map(str::to_owned);
        let mut token = Self {
            path: path.clone(),
            seed: seed.parse().map_err(|_| format!("the token's seed, `{seed}`, is no number"))?,
            plan: plan.clone(),
            build: build.clone(),
            trace: trace.clone(),
            sets: values("set=").collect(),
            plant: values("plant=").next(),
            has_programs: options.iter().any(|option| option == "programs"),
        };
        if digest(&token.options()) != *mark {
            return Err("the options differ from those of the run: the token's end was cut or changed".to_owned());
        }
        token.sets.iter_mut().for_each(|set| *set = hide_setting(set));
        Ok(token)
    }
}

impl fmt::Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { path, seed, plan, build, trace, sets, plant, has_programs } = self;
        write!(f, "{PREFIX}{}:{seed}:{plan}:{build}:{trace}:{}", encode(path), digest(&self.options()))?;
        f.write_str(if *has_programs { ":programs" } else { "" })?;
        sets.iter().try_for_each(|set| write!(f, ":set={}", encode(set)))?;
        plant.iter().try_for_each(|plant| write!(f, ":plant={}", encode(plant)))
    }
}

/// Writes each byte that a shell or a token would read as something else as `%XX`.
fn encode(text: &str) -> String {
    text.bytes().fold(String::new(), |mut out, byte| {
        if byte.is_ascii_alphanumeric() || b"-_./=".contains(&byte) {
            out.push(char::from(byte));
        } else {
            write!(out, "%{byte:02X}").expect("a String takes everything");
        }
        out
    })
}

fn decode(text: &str) -> Result<String, String> {
    let damaged = || format!("the token is damaged at `{text}`; copy it again from token.txt or report.html");
    let mut pieces = text.split('%');
    let mut bytes = pieces.next().unwrap_or_default().as_bytes().to_vec();
    for piece in pieces {
        let (digits, rest) = piece.split_at_checked(2).ok_or_else(damaged)?;
        bytes.push(u8::from_str_radix(digits, 16).map_err(|_| damaged())?);
        bytes.extend(rest.as_bytes());
    }
    String::from_utf8(bytes).map_err(|_| damaged())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_reads_back_and_no_damaged_one_does() {
        let [path, plan, build, trace] = ["C:\\my ü%.toml", "01234567", "abc", "89abcdef"].map(str::to_owned);
        let sets = vec!["about=\"$(x): 5%\"".to_owned()];
        let token = Token {
            path,
            seed: u64::MAX - 1,
            plan,
            build,
            trace,
            sets,
            plant: Some("bug".to_owned()),
            has_programs: true,
        };
        let text = token.to_string();
        assert_eq!(report::shell_word(&text), text);
        assert_eq!(Token::read(&text).as_ref(), Ok(&token));
        for at in PREFIX.len()..text.len() {
            assert!(Token::read(&text[..at]).is_err(), "{}", &text[..at]);
            for stray in ["%", "é", "%FF"] {
                assert_ne!(Token::read(&[&text[..at], stray, &text[at..]].concat()).as_ref(), Ok(&token));
            }
        }
    }
}
