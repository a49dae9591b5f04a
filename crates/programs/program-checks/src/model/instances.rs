//! The programs and their instances: which process runs, what it has said, and how it has ended.

use std::sync::Arc;
use std::time::Duration;

use collections::{SortedMap, SortedSet};
use history::exchanges::LoadExchanges;
use history_checks::StoryLine;
use program_host::{BridgeEvent, DependencyFault, Direction, Exit};
use protocol::run_time::Time;
use protocol::{ApiKey, Str};
use report::{CaseRow, ProcessExit};
use scenario::Life;

use crate::model::parts::identify_item;
use crate::model::requests::Requests;
use crate::subject::Subject;
use crate::words::{line, shown};

const SIGABRT: i32 = 6;
const SIGSEGV: i32 = 11;

/// One process of an instance.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Process {
    /// The index of its program.
    pub program: usize,
    /// The index of its host.
    pub instance: usize,
    /// It grows whenever a process of the host starts or ends.
    start: u32,
}

/// A printed line or an HTTP request that names an input or an effect.
pub(crate) struct OutputClaim {
    pub at: Time,
    pub by: Process,
    pub text: String,
}

pub(crate) struct Instance {
    pub host: Arc<str>,
    pub process: Process,
    /// When its last process started.
    pub started_at: Time,
    /// `None` while a process runs.
    pub exit: Option<LastExit>,
}

/// How the last process of an instance ended.
pub(crate) struct LastExit {
    pub at: Time,
    pub exit: Exit,
    /// Whether it had been asked to end.
    pub was_asked: bool,
    pub last_lines: String,
}

/// A fault that a program should have worked through.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum StandstillCause {
    /// The cluster served without one of its brokers.
    BrokerDown,
    SlowDependency,
}

/// A time in which the program made no progress, although it could have.
pub(crate) struct Standstill {
    pub cause: StandstillCause,
    pub since: Time,
    pub until: Time,
    /// Its last requests in that time.
    pub story: Vec<StoryLine>,
}

/// What is known of a program beside its records and its groups.
pub(crate) struct Program {
    pub subject: Subject,
    pub requests: u64,
    pub first_request_at: Option<Time>,
    pub exchanges: LoadExchanges,
    pub said: Vec<OutputClaim>,
    pub http: Vec<(Direction, OutputClaim)>,
    pub exits: Vec<ProcessExit>,
    /// The process of each of `exits`.
    pub exited: Vec<Process>,
    /// The signals by which processes have crashed when they had been asked to end.
    pub crashes_at_stop: SortedSet<i32>,
    pub cases: Vec<CaseRow>,
    pub standstills: Vec<Standstill>,
    /// When it first asked for a topic that did not exist, fetched, or sent a heartbeat.
    pub asked_at: Option<Time>,
    /// Why bytes that it has sent were no request.
    pub no_requests: SortedSet<String>,
    /// How often a connection ended at once behind a request of this API and version; `None` once one was answered.
    pub abandoned: SortedMap<(ApiKey, i16), Option<u32>>,
    /// The requests that it has sent in versions that Wavetank's broker lacks.
    pub other_versions: SortedSet<(ApiKey, i16)>,
    /// The identities of the inputs whose calls the endpoint refuses for good, each with the time of the first refusal.
    pub refused_inputs: SortedMap<u64, Time>,
    /// The status of each call that the endpoint could not read, with the time of the first such call.
    pub unreadable_calls: SortedMap<String, Time>,
    /// Whether a case has waited in vain for it to get past the last bad input.
    pub is_held_by_bad_input: bool,
    pub created: SortedSet<String>,
    /// The topics that Metadata has called unknown.
    pub unknown_topics: SortedSet<Str>,
}

#[derive(Default)]
pub(crate) struct Instances {
    pub programs: Vec<Program>,
    pub all: Vec<Instance>,
    pub requests: SortedMap<Process, Requests>,
    by_host: SortedMap<Arc<str>, usize>,
    /// Faults and the ends of processes, in order of time.
    pub incidents: Vec<StoryLine>,
    /// The incidents that are faults.
    pub faults: Vec<StoryLine>,
    /// The error codes that `force_error` has put into responses, each with its time.
    pub forced_errors: Vec<(Time, i16)>,
    /// The last incident about its host when a process ended.
    ends: SortedMap<Process, usize>,
    /// When the world was behind the wall clock, and by how much.
    pub behind: Vec<(Time, Duration)>,
    /// When a dependency began to fail.
    pub dependency_failures: Vec<Time>,
    /// The processes in which a busy loop was seen.
    pub busy: SortedSet<Process>,
}

/// Whether an incident happened on a host, or names it.
pub(crate) fn is_about(incident: &StoryLine, host: &str) -> bool {
    *incident.host == *host || incident.text.split([' ', ',']).any(|word| word == host)
}

impl Instances {
    /// A program whose name is known gets one more instance.
    pub fn add(&mut self, subject: Subject, host: &str) {
        let known = self.programs.iter().position(|program| program.subject.name == subject.name);
        let program = known.unwrap_or_else(|| {
            self.programs.push(Program {
                subject,
                requests: 0,
                first_request_at: None,
                exchanges: LoadExchanges::default(),
                said: Vec::new(),
                http: Vec::new(),
                exits: Vec::new(),
                exited: Vec::new(),
                crashes_at_stop: SortedSet::new(),
                cases: Vec::new(),
                standstills: Vec::new(),
                asked_at: None,
                no_requests: SortedSet::new(),
                abandoned: SortedMap::new(),
                other_versions: SortedSet::new(),
                refused_inputs: SortedMap::new(),
                unreadable_calls: SortedMap::new(),
                is_held_by_bad_input: false,
                created: SortedSet::new(),
                unknown_topics: SortedSet::new(),
            });
            self.programs.len() - 1
        });
        let instance = self.all.len();
        self.by_host.insert(host.into(), instance);
        self.all.push(Instance {
            host: host.into(),
            process: Process { program, instance, start: 0 },
            started_at: Time::ZERO,
            exit: None,
        });
    }

    /// The first service that is not declared as a driver.
    pub fn main_service(&self) -> Option<usize> {
        self.programs.iter().position(|it| it.subject.life == Life::Service && !it.subject.is_driver)
    }

    /// Whether a program only feeds another: it is declared so, or it reports accepted inputs without using Kafka.
    pub fn is_driver(&self, index: usize) -> bool {
        let Program { subject, requests, said, .. } = &self.programs[index];
        let reports_only = *requests == 0 && subject.says.accepted.is_some() && !said.is_empty();
        subject.is_driver || reports_only && self.main_service().is_some_and(|main| main != index)
    }

    /// Whether a program lists the rows of another.
    pub fn is_lister(&self, name: &str) -> bool {
        self.programs.iter().flat_map(|it| it.subject.externals()).any(|external| external.is_listed_by(name))
    }

    /// The present process of a host; `None` if it is no program's.
    pub fn on(&self, host: &str) -> Option<Process> {
        Some(self.all[*self.by_host.get(host)?].process)
    }

    pub fn host(&self, process: Process) -> &str {
        &self.all[process.instance].host
    }

    pub fn is_present(&self, process: Process) -> bool {
        self.all[process.instance].process == process
    }

    pub fn of(&self, program: usize) -> impl Iterator<Item = &Instance> {
        self.all.iter().filter(move |instance| instance.process.program == program)
    }

    /// The present processes of a program that have sent a request.
    pub fn connected(&self, program: usize) -> impl Iterator<Item = (Process, &Requests)> {
        self.of(program).filter_map(|instance| Some((instance.process, self.requests.get(&instance.process)?)))
    }

    /// Adds the incident that a fault has begun, or has struck a message.
    pub fn add_fault(&mut self, at: Time, text: &str) {
        let incident = line(at, "fault", text);
        self.faults.push(incident.clone());
        self.incidents.push(incident);
    }

    /// The process of this host ends by the last incident about it.
    pub fn note_cause_of_end(&mut self, host: &str) {
        if let Some(process) = self.on(host)
            && let Some(index) = self.incidents.iter().rposition(|incident| is_about(incident, host))
        {
            self.ends.insert(process, index);
        }
    }

    /// A process of this host has started or ended.
    pub fn advance_process(&mut self, host: &str) {
        if let Some(instance) = self.by_host.get(host) {
            self.all[*instance].process.start += 1;
        }
    }

    /// The fault or the exit that has ended a process.
    pub fn end_of(&self, process: Process) -> Option<StoryLine> {
        self.ends.get(&process).map(|index| self.incidents[*index].clone())
    }

    /// The sum of what the world was behind the wall clock in this time.
    pub fn time_behind(&self, from: Time, to: Time) -> Duration {
        self.behind.iter().filter(|(at, _)| (from..=to).contains(at)).map(|(_, delay)| delay).sum()
    }

    fn note_dependencies(&mut self, at: Time, host: &str, fault: Option<DependencyFault>) {
        let text = match fault {
            Some(DependencyFault::Errors) => "gets 503 from the endpoint from now on",
            Some(DependencyFault::Resets) => "has its connections to dependencies reset from now on",
            Some(DependencyFault::Stalls) => "gets no responses from its dependencies from now on",
            Some(DependencyFault::Slow) => "gets slow responses from its dependencies from now on",
            _ => return,
        };
        self.dependency_failures.push(at);
        self.incidents.push(line(at, host, text));
    }

    pub fn note(&mut self, at: Time, host: &str, what: &BridgeEvent) {
        if let BridgeEvent::Behind(ns) = what {
            self.behind.push((at, Duration::from_nanos(*ns)));
        }
        let Some(by) = self.on(host) else { return };
        let program = &mut self.programs[by.program];
        let has_ended = matches!(what, BridgeEvent::Exited { .. });
        if has_ended && program.subject.life == Life::Supporting {
            self.dependency_failures.push(at);
        }

        match what {
            BridgeEvent::Dependencies(fault) => self.note_dependencies(at, host, *fault),
            BridgeEvent::Busy => _ = self.busy.insert(by),
            BridgeEvent::Started => {
                // Each listing of rows replaces the one before it.
                if program.subject.life == Life::AtEnd {
                    program.said.retain(|said| said.by.instance != by.instance);
                    program.exits.retain(|exit| exit.host != host);
                    program.exited.retain(|process| process.instance != by.instance);
                }
                self.all[by.instance].exit = None;
                self.all[by.instance].started_at = at;
                self.advance_process(host);
            }
            BridgeEvent::Said(text) => program.said.push(OutputClaim { at, by, text: text.clone() }),
            BridgeEvent::Http(direction, text) => {
                program.http.push((*direction, OutputClaim { at, by, text: text.clone() }))
            }
            BridgeEvent::RecordRefused(text) => {
                let input = program.subject.effects.as_ref().and_then(|effects| identify_item(effects, text));
                program.refused_inputs.extend(input.map(|input| (input, at)));
                self.incidents.push(line(at, host, format!("gets 400 for `{}`, now and at each retry", shown(text))));
            }
            BridgeEvent::CallUnreadable(status) => _ = program.unreadable_calls.entry(shown(status)).or_insert(at),
            BridgeEvent::SentOtherVersion(api, version) => _ = program.other_versions.insert((*api, *version)),
            BridgeEvent::SentNoRequest(why) => drop(program.no_requests.insert(shown(why))),
            BridgeEvent::Exited { exit, was_asked, last_lines } => {
                if !was_asked {
                    let row = ProcessExit {
                        at_ns: at.0,
                        host: host.to_owned(),
                        how: exit.to_string(),
                        is_success: *exit == Exit::Code(0),
                        last_lines: last_lines.clone(),
                    };
                    program.exits.push(row);
                    program.exited.push(by);
                    if program.subject.life.meets_faults() || program.subject.life == Life::Supporting {
                        self.incidents.push(line(at, host, shown(&exit.to_string())));
                        self.note_cause_of_end(host);
                    }
                } else if let Exit::Signal(signal @ (SIGABRT | SIGSEGV)) = exit {
                    program.crashes_at_stop.insert(*signal);
                }
                self.all[by.instance].exit =
                    Some(LastExit { at, exit: exit.clone(), was_asked: *was_asked, last_lines: last_lines.clone() });
                self.advance_process(host);
            }
            BridgeEvent::Signalled(_) | BridgeEvent::Behind(_) => {}
        }
    }
}
