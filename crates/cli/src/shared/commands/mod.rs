//! Assigns the commands from the command line to the programs of a scenario, and adds programs that the scenario lacks.

mod executable;

use std::ffi::OsString;

use collections::SortedMap;
use scenario::{Life, Program, Scenario};

use crate::arguments::commands::CommandArguments;
use executable::StartError;

/// The name of the program that is added for `-- COMMAND`.
pub(crate) const APP: &str = "app";

/// The option `--prepare` or `--verify`, whose command runs before or after the other programs.
struct Step<'a> {
    /// The option's name, which is also the name of the program that is added for it.
    option: &'static str,
    /// The key that marks such a program in a scenario.
    key: &'static str,
    life: Life,
    line: &'a str,
}

fn steps(arguments: &CommandArguments) -> impl Iterator<Item = Step<'_>> {
    let prepare = |line| Step { option: "prepare", key: "at_start", life: Life::AtStart, line };
    let verify = |line| Step { option: "verify", key: "at_end", life: Life::AtEnd, line };
    arguments.prepare.as_deref().map(prepare).into_iter().chain(arguments.verify.as_deref().map(verify))
}

/// The commands by the names of their programs.
pub type Commands = SortedMap<String, Vec<OsString>>;

/// Shell command lines by the names of their programs.
type Lines<'a> = SortedMap<&'a str, &'a str>;

/// Why the commands do not fit the programs.
#[derive(Debug, thiserror::Error)]
pub enum AssignError {
    #[error("--program: expected NAME=COMMAND, like --program 'mailer=node mail.js'")]
    BadForm,
    #[error("--program: `{name}` has two commands")]
    TwoCommands { name: String },
    #[error("--program: the scenario has no program `{name}`")]
    UnknownProgram { name: String },
    #[error("the command after `--` is unused: no program in the scenario still needs a command")]
    NoProgramForCommand,
    #[error("--{option} is unused: no program with `{key} = true` still needs a command")]
    NoProgramForStep { option: &'static str, key: &'static str },
    #[error("the program `{name}` has no command: add `-- COMMAND` or --program {name}=COMMAND")]
    NoCommand { name: String },
    #[error("the program `{name}`: {error}")]
    BadLine { name: String, error: StartError },
    #[error(transparent)]
    BadCommand(#[from] StartError),
}

/// The command lines of `--program NAME=COMMAND`, by name.
fn named(arguments: &CommandArguments) -> Result<Lines<'_>, AssignError> {
    let is_name =
        |name: &str| !name.is_empty() && name.chars().all(|it| it.is_ascii_alphanumeric() || "-_".contains(it));
    let mut lines = SortedMap::new();
    for text in &arguments.programs {
        let pair = text.split_once('=').filter(|(name, _)| is_name(name));
        let (name, line) = pair.ok_or(AssignError::BadForm)?;
        if lines.insert(name, line).is_some() {
            return Err(AssignError::TwoCommands { name: name.to_owned() });
        }
    }
    Ok(lines)
}

/// The first program that has no command yet, and whose lifetime satisfies `fits`.
fn first_without_command<'a>(
    programs: &'a [Program],
    named: &Lines<'_>,
    fits: impl Fn(Life) -> bool,
) -> Option<&'a Program> {
    programs.iter().find(|it| fits(it.life) && !named.contains_key(&*it.name.value))
}

/// The `--set` options that add a program for each command that matches none of these programs.
pub(crate) fn additions(arguments: &CommandArguments, programs: &[Program]) -> Result<Vec<String>, AssignError> {
    let named = named(arguments)?;
    let has = |name: &str| programs.iter().any(|program| program.name.value == name);
    let mut sets = Vec::new();
    if !arguments.command.is_empty()
        && first_without_command(programs, &named, Life::meets_faults).is_none()
        && !has(APP)
    {
        sets.push(format!("program.{APP}.instances=1"));
    }
    sets.extend(named.keys().filter(|name| !has(name)).map(|name| format!("program.{name}.instances=1")));
    for Step { option, key, life, .. } in steps(arguments) {
        if first_without_command(programs, &named, |it| it == life).is_none() && !has(option) {
            sets.push(format!("program.{option}.{key}=true"));
        }
    }
    Ok(sets)
}

/// The command of each program.
pub fn assign(arguments: &CommandArguments, scenario: &Scenario) -> Result<Commands, AssignError> {
    let programs = &scenario.programs;
    let mut lines = named(arguments)?;
    let main = if arguments.command.is_empty() {
        None
    } else {
        Some(first_without_command(programs, &lines, Life::meets_faults).ok_or(AssignError::NoProgramForCommand)?)
    };
    for Step { option, key, life, line } in steps(arguments) {
        let program = first_without_command(programs, &lines, |it| it == life)
            .ok_or(AssignError::NoProgramForStep { option, key })?;
        lines.insert(&program.name.value, line);
    }
    let mut commands = Commands::new();
    for program in programs {
        let name = &program.name.value;
        let path = program.env.get("PATH").map(String::as_str);
        let command = match lines.remove(&**name) {
            Some(line) => {
                executable::check_line(line, path)
                    .map_err(|error| AssignError::BadLine { name: name.clone(), error })?;
                ["sh", "-c", line].map(OsString::from).into()
            }
            None if Some(program) == main => {
                executable::check(&arguments.command[0], path)?;
                arguments.command.clone()
            }
            None => return Err(AssignError::NoCommand { name: name.clone() }),
        };
        commands.insert(name.clone(), command);
    }
    match lines.into_keys().next() {
        Some(name) => Err(AssignError::UnknownProgram { name: name.to_owned() }),
        None => Ok(commands),
    }
}
