//! One word that names a run: `wt1:SCENARIO:SEED:PLAN:BUILD:TRACE:OPTIONS`, and then each option.
//!
//! `PLAN` is a digest of the plan that the seed made of the scenario, `OPTIONS` one of the options that follow.

use std::fmt;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, PercentEncode, percent_decode_str, utf8_percent_encode};
use problem::secret::hide_setting;
use report::{Build, RunResult, command_options};

/// What every token begins with.
pub const PREFIX: &str = "wt1:";

/// The bytes that a shell or a token would read as something else.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'/').remove(b'=');

/// Why a text is no token.
#[derive(PartialEq, Eq, Debug, thiserror::Error)]
pub enum TokenError {
    #[error("the token is damaged at `{part}`; copy it again from token.txt or report.html")]
    Damaged { part: String },
    #[error("the replay token is truncated; expected {PREFIX}SCENARIO:SEED:PLAN:BUILD:TRACE:OPTIONS")]
    CutShort,
    #[error("the token's trace hash, `{trace}`, does not have eight digits")]
    InvalidTrace { trace: String },
    #[error("the token's seed, `{seed}`, is not a number")]
    InvalidSeed { seed: String },
    #[error("the token's options differ from those of the original run: its end was truncated or edited")]
    OtherOptions,
}

/// Eight hexadecimal digits that stand for a text (FNV-1a).
pub fn digest(text: &str) -> String {
    let mut hash = 0x811c_9dc5_u32;
    for byte in text.bytes() {
        hash = (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193);
    }
    format!("{hash:08x}")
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
            path: result.identity.path.clone(),
            seed: result.identity.seed,
            plan: digest(resolved),
            build: build_name(&result.identity.build).to_owned(),
            trace: result.identity.trace_hash.chars().take(8).collect(),
            sets: result.identity.sets.clone(),
            plant: result.identity.plant.clone(),
            has_programs: result.identity.command_places.is_some(),
        }
    }

    /// The options as on a command line, each after a blank.
    pub fn options(&self) -> String {
        command_options(&self.sets, self.plant.as_deref())
    }

    pub fn read(text: &str) -> Result<Self, TokenError> {
        let parts: Vec<String> = text.trim().split(':').map(decode).collect::<Result<_, _>>()?;
        let [_, path, seed, plan, build, trace, options_digest, options @ ..] = &parts[..] else {
            return Err(TokenError::CutShort);
        };
        if trace.len() != 8 {
            return Err(TokenError::InvalidTrace { trace: trace.clone() });
        }
        let values = |name: &'static str| options.iter().filter_map(move |it| it.strip_prefix(name)).map(str::to_owned);
        let mut token = Self {
            path: path.clone(),
            seed: seed.parse().map_err(|_| TokenError::InvalidSeed { seed: seed.clone() })?,
            plan: plan.clone(),
            build: build.clone(),
            trace: trace.clone(),
            sets: values("set=").collect(),
            plant: values("plant=").next(),
            has_programs: options.iter().any(|option| option == "programs"),
        };
        if digest(&token.options()) != *options_digest {
            return Err(TokenError::OtherOptions);
        }
        for set in &mut token.sets {
            *set = hide_setting(set);
        }
        Ok(token)
    }
}

impl fmt::Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { path, seed, plan, build, trace, sets, plant, has_programs } = self;
        write!(f, "{PREFIX}{}:{seed}:{plan}:{build}:{trace}:{}", encode(path), digest(&self.options()))?;
        if *has_programs {
            f.write_str(":programs")?;
        }
        for set in sets {
            write!(f, ":set={}", encode(set))?;
        }
        if let Some(plant) = plant {
            write!(f, ":plant={}", encode(plant))?;
        }
        Ok(())
    }
}

fn encode(text: &str) -> PercentEncode<'_> {
    utf8_percent_encode(text, ESCAPED)
}

fn decode(part: &str) -> Result<String, TokenError> {
    // The library would pass over a `%` without two digits.
    let has_digits = |rest: &str| rest.bytes().take(2).filter(u8::is_ascii_hexdigit).count() == 2;
    if part.split('%').skip(1).all(has_digits)
        && let Ok(text) = percent_decode_str(part).decode_utf8()
    {
        return Ok(text.into_owned());
    }
    Err(TokenError::Damaged { part: part.to_owned() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_but_letters_digits_and_five_signs_is_escaped() {
        for byte in 0..128_u8 {
            let text = char::from(byte).to_string();
            let is_plain = byte.is_ascii_alphanumeric() || b"-_./=".contains(&byte);
            let expected = if is_plain { text.clone() } else { format!("%{byte:02X}") };
            assert_eq!(encode(&text).to_string(), expected);
            assert_eq!(decode(&expected), Ok(text));
        }
        assert_eq!(encode("ü").to_string(), "%C3%BC");
        for part in ["a%", "a%4", "%zz", "%FF"] {
            assert_eq!(decode(part), Err(TokenError::Damaged { part: part.to_owned() }));
        }
    }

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
