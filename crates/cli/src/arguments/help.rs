//! Arranges `--help`: the commands stand under headings, and only those that can use the limits of a run show them.

use clap::{Arg, Command};
use local_machine::exit::{BUG, INTERRUPTED, OUT_OF_TIME, UNFIT, USAGE};
use report::Verdict;

/// The commands that are listed under one heading of `--help`.
pub struct Group {
    pub heading: &'static str,
    pub commands: &'static [&'static str],
}

/// Every command is in one group.
pub const GROUPS: &[Group] = &[
    Group { heading: "Write scenarios", commands: &["init", "list", "check"] },
    Group {
        heading: "Ask about performance and outages",
        commands: &["run", "whatif", "size", "survive", "bench", "compare", "plot"],
    },
    Group { heading: "Test for bugs", commands: &["test", "sweep", "report", "judge", "hunt"] },
    Group { heading: "Debug a run", commands: &["explain", "shrink", "replay", "why"] },
    Group { heading: "Serve clients", commands: &["serve", "ctl"] },
    Group { heading: "Set up and clean up", commands: &["calibrate", "schema", "completions", "clean"] },
];

/// The commands that never compare a scenario with the limits of a run. They accept the limit options, but hide them.
const WITHOUT_LIMITS: &[&str] =
    &["init", "list", "compare", "plot", "report", "judge", "explain", "ctl", "schema", "completions", "clean"];

pub struct ExitCode {
    pub code: u8,
    pub meaning: &'static str,
}

const fn exit(code: u8, meaning: &'static str) -> ExitCode {
    ExitCode { code, meaning }
}

pub(crate) const EXIT_CODES: &[ExitCode] = &[
    exit(Verdict::Pass.exit_code(), "success: every invariant held and every SLO was met"),
    exit(Verdict::Safety.exit_code(), "an invariant was violated, or a process crashed"),
    exit(USAGE, "invalid arguments or an invalid scenario; nothing was run"),
    exit(
        Verdict::Slo.exit_code(),
        "no invariant was violated, but an SLO was missed or `compare --gate` found a regression",
    ),
    exit(Verdict::Inconclusive.exit_code(), "inconclusive: too little happened, or too little could be checked"),
    exit(Verdict::Nondeterminism.exit_code(), "nondeterminism: two runs with the same seed produced different traces"),
    exit(UNFIT, "real brokers could not be run or cleaned up, or this machine could not be measured"),
    exit(BUG, "a bug in simctl, a run that did not finish, or a report that could not be written"),
    exit(OUT_OF_TIME, "a sweep used up its `--budget`; all completed runs passed"),
    exit(INTERRUPTED, "interrupted"),
];

/// Explains the exit code of a command that makes several runs.
pub(crate) const SEVERAL_RUNS: &str =
    "With several runs, the most severe code is returned, in the order 70, 5, 1, 4, 3, 0.";

const VERBOSE: &str =
    "WAVETANK_VERBOSE=1  Print the full tables instead of a one-screen summary, for example in scripts";

/// Rearranges the help of the command line, without changing which arguments it accepts.
pub(crate) fn arrange(program: Command) -> Command {
    let limits: Vec<Arg> = program.get_arguments().filter(|option| option.is_global_set()).cloned().collect();
    let template = template(&program);
    let mut end = format!("{}\n\nExit codes:", program.get_after_help().cloned().unwrap_or_default());
    for ExitCode { code, meaning } in EXIT_CODES {
        end.push_str(&format!("\n  {code:>3}  {meaning}"));
    }
    end.push_str(&format!("\n  {SEVERAL_RUNS}"));
    end.push_str(&format!("\n\nEnvironment:\n  {VERBOSE}"));

    // A subcommand's own copy of a global option replaces that option, so each subcommand can hide or show it.
    let with_limits = |command: Command| {
        let is_hidden = WITHOUT_LIMITS.contains(&command.get_name());
        command.args(limits.iter().map(|limit| limit.clone().hide(is_hidden)))
    };
    program.mut_args(|limit| limit.hide(true)).mut_subcommands(with_limits).help_template(template).after_help(end)
}

/// The template of the top-level help. clap can show only one list of commands, so the grouped lists are written into
/// the template.
fn template(program: &Command) -> String {
    let header = program.get_styles().get_header();
    let literal = program.get_styles().get_literal();
    let width = program.get_subcommands().map(|command| command.get_name().len()).max().unwrap_or(0);
    let mut text = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    for Group { heading, commands } in GROUPS {
        text.push_str(&format!("\n{header}{heading}:{header:#}\n"));
        for name in *commands {
            let about = program.find_subcommand(name).and_then(Command::get_about).cloned().unwrap_or_default();
            text.push_str(&format!("  {literal}{name:width$}{literal:#}  {about}\n"));
        }
    }
    text.push_str("\n`simctl help COMMAND` shows the options of a command, with examples.\n");
    text + &format!("\n{header}Options:{header:#}\n") + "{options}{after-help}"
}
