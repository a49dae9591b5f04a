//! The names of the cases that a phase can try on a program.

use std::fmt;

use protocol::{ApiKey, ErrorCode};

use crate::fault::{Senders, forced_errors};
use crate::syntax::diagnostic::{closest, code};
use crate::syntax::units::ParseError;

/// `cases` of a phase.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Cases {
    /// All that fit the program, the likeliest first.
    All,
    /// The same in an order that the seed draws.
    Random,
    Named(Vec<Case>),
}

/// Faults that are aimed at a program, after which it must work again.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Case {
    Incident(Incident),
    Request { api: ApiKey, fault: RequestFault, state: ProgramState },
}

/// What happens to a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RequestFault {
    Error(ErrorCode),
    /// Its response is lost with the connection.
    Lost,
    Late,
    /// Its response is later than clients wait.
    Timeout,
    /// The program is killed when it has sent the request, which never arrives.
    KillBefore,
    /// The program is killed when the request has had its effect.
    KillAfter,
}

impl RequestFault {
    pub const WITHOUT_ERROR: [Self; 5] = [Self::Lost, Self::Late, Self::Timeout, Self::KillBefore, Self::KillAfter];

    pub fn word(self) -> &'static str {
        match self {
            Self::Error(code) => code.name(),
            Self::Lost => "lost",
            Self::Late => "late",
            Self::Timeout => "timeout",
            Self::KillBefore => "kill-before",
            Self::KillAfter => "kill-after",
        }
    }

    /// All that a request of this API can meet.
    pub fn all(api: ApiKey) -> Vec<Self> {
        let mut all = Self::WITHOUT_ERROR.to_vec();
        for code in forced_errors(api) {
            if !all.contains(&Self::Error(code)) {
                all.push(Self::Error(code));
            }
        }
        all
    }
}

/// The state in which a program makes a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ProgramState {
    Steady,
    /// A new process begins where the last one has ended.
    Start,
    /// It joins its group again.
    Rejoin,
    /// A leader or a coordinator has moved.
    Failover,
}

impl ProgramState {
    pub const ALL: [Self; 4] = [Self::Steady, Self::Start, Self::Rejoin, Self::Failover];

    /// The end of a case's name.
    pub const fn suffix(self) -> &'static str {
        match self {
            Self::Steady => "",
            Self::Start => "-at-start",
            Self::Rejoin => "-at-rejoin",
            Self::Failover => "-at-failover",
        }
    }
}

/// A case that is not about one request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Incident {
    LostResponse,
    KilledAfterCommit,
    LostLeader,
    WritesFailThenKilled,
    Killed,
    Restarted,
    LostCommit,
    KilledSource,
    KilledDestination,
    KilledCoordinator,
    KilledTransactionCoordinator,
    RollingRestart,
    NetworkOutage,
    LeadersChangeTwice,
    LeadersReturn,
    HalfOpen,
    RetryRefused,
    ResponsesLost,
    CoordinatorMoves,
    LeadersFlap,
    RestartAtFailover,
    SlowNetwork,
    RebalanceAtFailover,
    ClusterRestart,
    AbortedInputs,
    SecondInstance,
    Rebalances,
    LongPause,
    Zombie,
    SilentBroker,
    WritesFail,
    LongOutage,
    DependencyResets,
    DependencyErrors,
    DependencyStalls,
    DependencyRestarts,
    DependencyResetsThenKilled,
    DependencyStallsThenKilled,
    KilledBeforeFirstCommit,
    BadRecordBytes,
    BadRecordMissingField,
    BadRecordTombstone,
    BadRecordOddText,
    BadRecordLargeField,
    BadRecordHugeValue,
    BadRecordRefused,
    DependencyResetsThenStopped,
    DependencyResetsThenRebalance,
    DependencySlow,
    ExpiredOffset,
    AddedPartition,
    StartBeforeKafka,
}

impl Incident {
    /// Each with its name, in the order of the variants. Those that find most come first.
    pub const WORDS: &'static [(&'static str, Self)] = &[
        ("lost-response", Self::LostResponse),
        ("killed-after-commit", Self::KilledAfterCommit),
        ("lost-leader", Self::LostLeader),
        ("writes-fail-then-killed", Self::WritesFailThenKilled),
        ("killed", Self::Killed),
        ("restarted", Self::Restarted),
        ("lost-commit", Self::LostCommit),
        ("killed-source", Self::KilledSource),
        ("killed-destination", Self::KilledDestination),
        ("killed-coordinator", Self::KilledCoordinator),
        ("killed-transaction-coordinator", Self::KilledTransactionCoordinator),
        ("rolling-restart", Self::RollingRestart),
        ("network-outage", Self::NetworkOutage),
        ("leaders-change-twice", Self::LeadersChangeTwice),
        ("leaders-return", Self::LeadersReturn),
        ("half-open", Self::HalfOpen),
        ("retry-refused", Self::RetryRefused),
        ("responses-lost", Self::ResponsesLost),
        ("coordinator-moves", Self::CoordinatorMoves),
        ("leaders-flap", Self::LeadersFlap),
        ("restart-at-failover", Self::RestartAtFailover),
        ("slow-network", Self::SlowNetwork),
        ("rebalance-at-failover", Self::RebalanceAtFailover),
        ("cluster-restart", Self::ClusterRestart),
        ("aborted-inputs", Self::AbortedInputs),
        ("second-instance", Self::SecondInstance),
        ("rebalances", Self::Rebalances),
        ("long-pause", Self::LongPause),
        ("zombie", Self::Zombie),
        ("silent-broker", Self::SilentBroker),
        ("writes-fail", Self::WritesFail),
        ("long-outage", Self::LongOutage),
        ("dependency-resets", Self::DependencyResets),
        ("dependency-errors", Self::DependencyErrors),
        ("dependency-stalls", Self::DependencyStalls),
        ("dependency-restarts", Self::DependencyRestarts),
        ("dependency-resets-then-killed", Self::DependencyResetsThenKilled),
        ("dependency-stalls-then-killed", Self::DependencyStallsThenKilled),
        ("killed-before-first-commit", Self::KilledBeforeFirstCommit),
        ("bad-record-bytes", Self::BadRecordBytes),
        ("bad-record-missing-field", Self::BadRecordMissingField),
        ("bad-record-tombstone", Self::BadRecordTombstone),
        ("bad-record-odd-text", Self::BadRecordOddText),
        ("bad-record-large-field", Self::BadRecordLargeField),
        ("bad-record-huge-value", Self::BadRecordHugeValue),
        ("bad-record-refused", Self::BadRecordRefused),
        ("dependency-resets-then-stopped", Self::DependencyResetsThenStopped),
        ("dependency-resets-then-rebalance", Self::DependencyResetsThenRebalance),
        ("dependency-slow", Self::DependencySlow),
        ("expired-offset", Self::ExpiredOffset),
        ("added-partition", Self::AddedPartition),
        ("start-before-kafka", Self::StartBeforeKafka),
    ];
}

impl fmt::Display for Case {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Incident(incident) => f.write_str(Incident::WORDS[*incident as usize].0),
            Self::Request { api, fault, state } => write!(f, "{api}-{}{}", fault.word(), state.suffix()),
        }
    }
}

impl Case {
    /// Those that have a name, whether they fit a program or not.
    pub fn all() -> Vec<Self> {
        let mut all: Vec<Self> = Incident::WORDS.iter().map(|(_, incident)| Self::Incident(*incident)).collect();
        for &api in ApiKey::ALL.iter().filter(|api| Senders::of(**api) != Senders::Nodes) {
            for state in ProgramState::ALL {
                all.extend(RequestFault::all(api).into_iter().map(|fault| Self::Request { api, fault, state }));
            }
        }
        all
    }

    /// Reads a name, in capital or small letters.
    pub fn read(text: &str) -> Result<Self, ParseError> {
        let mut all = Self::all();
        let first_word = text.split('-').next().unwrap_or(text);
        all.retain(|case| !matches!(case, Self::Request { api, .. } if !api.name().eq_ignore_ascii_case(first_word)));
        let names: Vec<String> = all.iter().map(ToString::to_string).collect();
        if let Some(index) = names.iter().position(|name| name.eq_ignore_ascii_case(text)) {
            return Ok(all[index]);
        }
        let label = match closest(text, &Vec::from_iter(names.iter().map(String::as_str))) {
            Some(meant) => format!("did you mean `{meant}`?"),
            None => {
                "for example `lost-leader`, `Produce-NOT_ENOUGH_REPLICAS` or `OffsetFetch-late-at-start`".to_owned()
            }
        };
        Err(ParseError::new(code::UNKNOWN_WORD, 0..text.len(), format!("unknown test case `{text}`")).label(label))
    }

    /// The label of one of its faults.
    pub fn label(self, number: usize) -> String {
        format!("{self}.{number}")
    }

    /// The case that has given a fault this label.
    pub fn of_label(label: &str) -> Option<Self> {
        Self::read(label.rsplit_once('.')?.0).ok()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn names_and_labels_read_back() {
        let incidents = Incident::WORDS.iter().map(|(_, incident)| Case::Incident(*incident));
        for case in incidents.chain(Case::all().into_iter().step_by(41)) {
            assert_eq!(Case::read(&case.to_string().to_lowercase()), Ok(case));
            assert_eq!(Case::of_label(&case.label(7)), Some(case));
        }
        for (word, incident) in Incident::WORDS {
            assert_eq!(Case::Incident(*incident).to_string(), *word);
        }
        assert_eq!(Case::read("Produce-lots").unwrap_err().label.unwrap(), "did you mean `Produce-lost`?");
        assert!(Case::read("Produce-NOT_COORDINATOR").is_err());
    }

    proptest! {
        #[test]
        fn a_text_is_refused_unless_it_is_the_name(text in "(Fetch-|killed)?(lost|\\PC{0,6})") {
            prop_assert!(Case::read(&text).ok().is_none_or(|case| case.to_string().eq_ignore_ascii_case(&text)));
        }
    }
}
