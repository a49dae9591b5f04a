//! One run with programs, in this process.

use std::cell::RefCell;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use collections::SortedMap;
use explain::diagnosis::Diagnosis;
use explain::journal::{self, Journal};
use explain::played::{RecordedRun, USUAL};
use gateway::control::link::Link;
use gateway::control::port::{Port, VARIABLE};
use gateway::{Clock, FixedPorts, Gateway, Launch, Log, Secure, SimulatedClock, WallClock};
use local_machine::exit::{BUG, INTERRUPTED};
use local_machine::folder::RunFolder;
use local_machine::machine::Meter;
use local_machine::{folder, interrupt};
use protocol::run_time::SECOND;
use report::layout::paragraph;
use report::{Contention, Cost, ProgramClock, ProgramRow, Style, Verdict, duration};
use scenario::{Life, Program, Scenario};
use seed_search::run_summary::RunSummary;
use seed_search::sweep::export::junit;
use seed_search::sweep::record::{Record, title};
use seed_search::sweep::verdict::SweepVerdict;
use seed_search::token::{build_name, digest};
use sim::{Detail, Extras};

use super::clock;
use super::files::{self, RunFiles};
use super::ports::Ports;
use super::silence::silence_notice;
use super::state::shares_state;
use crate::arguments::commands::ClockOption;
use crate::arguments::test::TestArguments;
use crate::shared::commands::Commands;
use crate::shared::load::simulation_options;
use crate::shared::run_report::{self, Printer};
use crate::shared::terminal::Terminal;

/// Lists each lost, duplicated or reordered input of a run.
pub(crate) const INPUTS_FILE: &str = "inputs.txt";

/// A scenario with the commands of its programs. A program without a command is not started, and only gets its ports.
pub struct Test<'a> {
    pub arguments: &'a TestArguments,
    pub file: &'a Path,
    pub scenario: Scenario,
    pub commands: Commands,
}

/// A run that has ended.
pub struct TestRun {
    pub played: RecordedRun,
    pub record: Record,
    diagnosis: Option<Diagnosis>,
    cost: Cost,
    /// The report folder. `None` if the run needs none, or if it could not be written.
    pub folder: Option<PathBuf>,
    /// The errors that occurred while writing the report.
    errors: Vec<io::Error>,
}

/// A finished run whose report is not written yet.
struct Attempt {
    played: RecordedRun,
    run_folder: RunFolder,
    files: RunFiles,
    cost: Cost,
    errors: Vec<io::Error>,
    /// Whether an outside connection of a program held simulated time to the pace of real time.
    has_kept_real_pace: bool,
}

impl Test<'_> {
    /// Makes the run, and writes its folder.
    pub fn run(&self, terminal: &mut Terminal) -> io::Result<TestRun> {
        if let Some(reason) = clock::reason_for_wall_clock(self.arguments, &self.scenario) {
            return Ok(self.finish(self.attempt(Some(ProgramClock::wall(reason)), terminal)?));
        }

        // Try simulated time first. If that result cannot be trusted, repeat the run on the wall clock.
        let attempt = self.attempt(None, terminal)?;
        let reason = clock::reason_to_repeat(self.arguments, &attempt.played.result, attempt.has_kept_real_pace);
        let Some(reason) = reason else { return Ok(self.finish(attempt)) };
        if !self.arguments.one_of_many {
            terminal.error(&paragraph("", &format!("starting again on the wall clock: {reason}")));
        }
        // The second attempt needs the same temporary paths.
        drop(attempt);
        Ok(self.finish(self.attempt(Some(ProgramClock::wall(reason)), terminal)?))
    }

    /// Makes the run on the wall clock, with a control port that is already open and the broker ports that the user
    /// chose.
    pub fn run_with(
        &self,
        port: &Port,
        link: Link,
        fixed: Option<FixedPorts>,
        terminal: &mut Terminal,
    ) -> io::Result<TestRun> {
        Ok(self.finish(self.attempt_with(port, link, fixed, false, terminal)?))
    }

    /// Makes the run in simulated time, or on the wall clock if `wall_clock` is set.
    fn attempt(&self, wall_clock: Option<ProgramClock>, terminal: &mut Terminal) -> io::Result<Attempt> {
        let (port, link) = Port::open()?;
        // The URL contains the access token, so it is printed only on a terminal and never into a CI log.
        if terminal.is_live() && !self.arguments.one_of_many && wall_clock.is_some() {
            terminal.error(&format!("live {}", port.url()));
        }
        let fixed = self.fixed_ports().map_err(io::Error::other)?;
        let mut attempt = self.attempt_with(&port, link, fixed, wall_clock.is_none(), terminal)?;
        if wall_clock.is_some() {
            attempt.played.result.notes.clock = wall_clock;
        }
        Ok(attempt)
    }

    fn attempt_with(
        &self,
        port: &Port,
        link: Link,
        fixed: Option<FixedPorts>,
        is_simulated: bool,
        terminal: &mut Terminal,
    ) -> io::Result<Attempt> {
        let &TestArguments { seed, turn, one_of_many, no_report, ref out, ref sets, .. } = self.arguments;
        let name = folder::run_name(seed, turn, sets, None);
        let run_folder = RunFolder::new(out, &self.scenario.name, &name, one_of_many);
        let unfinished = (!no_report).then(|| run_folder.unfinished());
        if let Some(unfinished) = &unfinished {
            run_folder.remove_earlier_verdict();
            std::fs::create_dir_all(unfinished)?;
        }

        let meter = Meter::start();
        let has_own_folder = self.scenario.programs.iter().any(|it| it.has_own_folder);
        let working = has_own_folder.then(std::env::current_dir).transpose()?;
        let files = RunFiles::new(working.as_deref(), self.key())?;
        // Only runs that share nothing may have the same date and the same ids.
        let day = (is_simulated && !shares_state(&self.scenario)).then(|| self.arguments.commands.day());
        let run = if day.is_some() { self.key().to_string() } else { files.id.clone() };
        let mut ports = Ports::new(&self.scenario, is_simulated, &run)?;
        let secure = self.secure(terminal)?;
        let launches =
            self.launches(unfinished.as_deref(), &files, &mut ports, day.is_some(), port, secure.as_ref())?;
        let clock: Box<dyn Clock> = if is_simulated {
            let mut clock = SimulatedClock::new(self.key(), day.map(clock::midnight))?;
            clock.must_skip_time = clock::chosen_clock(self.arguments, &self.scenario) == ClockOption::Auto;
            Box::new(clock)
        } else {
            Box::new(WallClock::new(self.debugged_host()))
        };

        let mut gateway = Gateway::new(clock, launches, ports.services, secure);
        gateway.limit_memory(self.arguments.commands.memory);
        gateway.take_commands(link);
        if let Some(fixed) = fixed {
            gateway.use_ports(fixed);
        }

        let mut errors = Vec::new();
        let mut played = self.play(&mut gateway, is_simulated, unfinished.as_deref(), &mut errors, terminal)?;
        if played.result.verdict() != Verdict::Pass {
            user_files::temporary::require_room(&std::env::temp_dir())?;
        }
        played.result.notes.clock = gateway.clock.leaks().map(ProgramClock::simulated);
        played.result = played.result.revised(|mut parts| {
            if let Some(places) = &mut parts.identity.command_places {
                let date = day.map(|day| format!(" --date={day}")).unwrap_or_default();
                places.insert_str(0, &(date + &self.arguments.repeated_options()));
            }
            parts
        });
        let has_kept_real_pace = gateway.clock.has_kept_real_pace();
        drop(gateway);
        Ok(Attempt { played, run_folder, files, cost: meter.cost(), errors, has_kept_real_pace })
    }

    /// The seed of the programs' randomness. It differs between the cases of one seed, so that they get different
    /// record ids.
    fn key(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        (&self.scenario.name, self.arguments.seed).hash(&mut hasher);
        hasher.finish()
    }

    /// Explains the run, and writes its folder.
    fn finish(&self, Attempt { mut played, run_folder, files, cost, mut errors, .. }: Attempt) -> TestRun {
        let &TestArguments { seed, turn, one_of_many, keep, no_report, .. } = self.arguments;
        let unfinished = (!no_report).then(|| run_folder.unfinished());
        let has_folder = !no_report && (keep || !one_of_many || played.result.verdict() != Verdict::Pass);
        let diagnosis = if has_folder { Diagnosis::of(&mut played) } else { None };
        let result = &played.result;
        let line = RunSummary { diagnosis: diagnosis.clone(), ..RunSummary::of(result, &cost) };
        let record = Record::of(line, SweepVerdict::of_code(result.verdict().exit_code()), turn, cost.wall_s);

        let mut folder = None;
        if has_folder {
            errors.extend(unfinished.and_then(|run| files.keep(&run).err()));
            let mut files = run_report::contents(&played, diagnosis.as_ref(), &cost);
            let junit = junit(&result.identity.scenario, [(title(record.key()), &record)], &[], "");
            files.push(("junit.xml".to_owned(), junit));
            if result.findings.programs.iter().any(|program| !program.affected.is_empty()) {
                files.push((INPUTS_FILE.to_owned(), affected_inputs(&result.findings.programs).into_bytes()));
            }
            match run_folder.write(&files, Some(seed)) {
                Ok(written) => folder = Some(written),
                Err(error) => errors.push(error),
            }
        } else if let Some(unfinished) = unfinished {
            drop(std::fs::remove_dir_all(unfinished));
        }
        TestRun { played, record, diagnosis, cost, folder, errors }
    }

    /// Runs the cluster and the programs. The programs' output and the journal go into `folder`.
    fn play(
        &self,
        gateway: &mut Gateway,
        is_simulated: bool,
        folder: Option<&Path>,
        errors: &mut Vec<io::Error>,
        terminal: &mut Terminal,
    ) -> io::Result<RecordedRun> {
        let &TestArguments { seed, one_of_many, show_output, ref sets, .. } = self.arguments;
        let plan = self.scenario.derive(seed);
        let length = duration(plan.phase_starts().last().copied().unwrap_or(0));

        // A command that makes several runs has already said how long it takes.
        let is_announced =
            terminal.is_brief(self.arguments.verbose) && self.arguments.file.as_deref() != Some(self.file);
        if !one_of_many && !self.commands.is_empty() && !is_announced && !is_simulated {
            let takes = if plan.phases.iter().any(|phase| phase.pacing.follows_program()) {
                "waiting for the program to use $KAFKA_BOOTSTRAP_SERVERS".to_owned()
            } else {
                format!("the phases take {length} after the program's first request")
            };
            terminal.error(&format!("test {}  seed {seed}  {takes}", plan.name));
        }

        let silence = self.watch_silence(gateway);
        let unit = if is_simulated { " simulated" } else { "" };
        let mut shown = 0;
        let mut progress = |at_ns: u64| {
            if let Some(last_lines) = silence.as_ref().and_then(|it| it.try_recv().ok()) {
                terminal.error(&silence_notice(&last_lines));
            }
            let second = at_ns / SECOND;
            if std::mem::replace(&mut shown, second) != second && !show_output && !one_of_many && !self.arguments.debug
            {
                terminal.progress(&format!("  {}  running for {second}s{unit}", plan.name));
            }
        };

        let options = simulation_options(&self.file.display().to_string(), sets, seed);
        let mut extras =
            Extras { detail: if folder.is_some() { USUAL } else { Detail::default() }, ..Extras::default() };
        let played = match folder.map(Journal::in_folder) {
            Some(journal) => {
                let run = journal::run_name(build_name(&options.build), seed, &digest(&plan.resolved()));
                let mut recording = journal.record(gateway, &run)?;
                extras.outside = Some(&mut recording);
                let mut played = RecordedRun::run(&self.scenario, options, extras, &mut progress);
                match (recording.finish(), &mut played) {
                    (Ok(()), Ok(played)) => played.journal = Some(journal),
                    (written, _) => errors.extend(written.err()),
                }
                played
            }
            None => {
                extras.outside = Some(gateway);
                RecordedRun::run(&self.scenario, options, extras, &mut progress)
            }
        };
        terminal.clear();

        let mut played = played.map_err(io::Error::other)?;
        if gateway.was_port_in_use {
            played.result.notes.contention = Some(Contention::PortInUse);
        }
        Ok(played)
    }

    /// Makes the certificates and the client configuration files, if the cluster has security.
    fn secure(&self, terminal: &mut Terminal) -> io::Result<Option<Secure>> {
        let plan = self.scenario.derive(self.arguments.seed);
        let secure = plan.security.as_ref().map(|security| Secure::new(&plan, security)).transpose()?;
        if let Some(secure) = &secure
            && self.commands.len() < plan.programs.len()
        {
            terminal.error(&format!("the client configuration files are in {}", secure.folder().display()));
        }
        Ok(secure)
    }

    /// How each program instance is started, by its host.
    fn launches(
        &self,
        folder: Option<&Path>,
        files: &RunFiles,
        ports: &mut Ports,
        shares_nothing: bool,
        port: &Port,
        secure: Option<&Secure>,
    ) -> io::Result<SortedMap<String, Launch>> {
        let mut launches = SortedMap::new();
        for program @ Program { name, env, says, life, .. } in &self.scenario.programs {
            let Some(command) = self.commands.get(&name.value) else { continue };
            let mut env = env.clone();
            files::export(&mut env, files::VARIABLE, "{dir}", &files.empty.display().to_string());
            files::export(&mut env, "WAVETANK_RUN_ID", "{run}", &files.id);
            if shares_nothing {
                files.export_temporary_folder(&mut env)?;
            }
            if *life == Life::Supporting {
                let data = files.create_data_folder(&name.value)?;
                files::export(&mut env, "WAVETANK_DATA_DIR", "{data}", &data.display().to_string());
            }
            let lists_rows = self.scenario.programs.iter().any(|it| it.is_listed_by(&name.value));
            // The `--prepare` and `--verify` steps must see the same files as the program.
            let has_own_folder = program.has_own_folder;
            let working = if has_own_folder || !life.meets_faults() { files.working.clone() } else { None };
            env.insert(VARIABLE.to_owned(), port.url());
            if let Some(secure) = secure {
                secure.extend(&name.value, &mut env);
            }
            for host in program.hosts() {
                let file = folder.map(|folder| folder.join(format!("{host}.log")));
                let log = Rc::new(RefCell::new(Log::new(&host, file.as_deref(), self.arguments.show_output)?));
                let mut env = env.clone();
                ports.connect(program, &host, &mut env)?;
                let command = command.clone();
                let secret = port.token().to_owned();
                let launch =
                    Launch { command, env, lists_rows, folder: working.clone(), says: says.clone(), secret, log };
                launches.insert(host, launch);
            }
        }
        Ok(launches)
    }
}

/// Each lost, duplicated or reordered input, with its timeline.
fn affected_inputs(programs: &[ProgramRow]) -> String {
    let mut text = String::new();
    for program in programs {
        for it in &program.affected {
            text += &format!("{} {}: {}\n  {}\n\n", program.name, it.check, it.input, it.timeline.join("\n  "));
        }
    }
    text
}

impl TestRun {
    /// Prints the result, and returns the exit code.
    pub fn print(&self, arguments: &TestArguments, terminal: &mut Terminal) -> u8 {
        if arguments.one_of_many
            && let Some(line) = &self.record.line
        {
            terminal.print_result(&line.to_json());
        } else {
            self.print_summary(arguments.verbose, terminal);
        }
        for error in &self.errors {
            terminal.error(&format!("error: the report is incomplete: {error}"));
        }
        match self.played.result.verdict().exit_code() {
            // A parent process counts an interrupted run as not run, unless the run has found a violation.
            code if arguments.one_of_many && self.played.result.verdict() == Verdict::Safety => code,
            _ if interrupt::is_requested() => INTERRUPTED,
            0 if !self.errors.is_empty() => BUG,
            // A parent process needs the verdict of a failed run, and reports the error itself.
            _ if !self.errors.is_empty() && !arguments.one_of_many => BUG,
            code => code,
        }
    }

    /// The report, with the diagnosis of a failure.
    pub fn summary(&self, style: Style) -> String {
        run_report::summary(&self.played.result, self.diagnosis.as_ref(), style, style.verbose)
    }

    fn print_summary(&self, verbose: bool, terminal: &mut Terminal) {
        let printer = Printer {
            played: &self.played,
            diagnosis: self.diagnosis.as_ref(),
            is_quiet: false,
            is_verbose: verbose,
            is_interrupted: interrupt::is_requested(),
        };
        printer.print_summary(&[], terminal);
        printer.print_closing(self.folder.as_deref(), &self.cost, terminal);
    }
}
