//! The page that describes each case of `simctl test`.

use protocol::ErrorCode;
use scenario::{Incident, ProgramState, RequestFault};

use super::markdown::{paragraph, table};

const INTRODUCTION: &str = "`simctl test` injects these [cases](docs/reference/program-checks.md#cases) into a run of \
    your program. Select cases by name with `--case`.";

const REQUESTS: &str = "These cases affect one API. A name consists of the API, a fault and an optional state, as in \
    `Produce-lost` or `OffsetFetch-NOT_COORDINATOR-at-rejoin`.";

pub fn page() -> String {
    let row = |name: &str, description: &str| {
        let name = if name.is_empty() { "none".to_owned() } else { format!("`{name}`") };
        vec![name, description.to_owned()]
    };
    let incidents = Incident::WORDS.iter().map(|(name, incident)| row(name, describe_incident(*incident)));
    let faults = RequestFault::WITHOUT_ERROR.into_iter().chain([RequestFault::Error(ErrorCode::NotCoordinator)]);
    let faults = faults.map(|fault| row(fault.word(), describe_fault(fault)));
    let states = ProgramState::ALL.map(|state| row(state.suffix(), describe_state(state)));

    let core: Vec<String> = program_cases::CORE.iter().map(|case| format!("`{case}`")).collect();

    format!(
        "# Case catalog\n\n{}{}## Incidents\n\n{}## Requests\n\n{}{}{}",
        paragraph(INTRODUCTION),
        paragraph(&format!("The core cases are {}.", core.join(", "))),
        table(&["case", "what happens"], &Vec::from_iter(incidents)),
        paragraph(REQUESTS),
        table(&["fault", "what happens"], &Vec::from_iter(faults)),
        table(&["state", "when the request is sent"], &states)
    )
}

const fn describe_incident(incident: Incident) -> &'static str {
    match incident {
        Incident::LostResponse => "The broker stores a batch, but the Produce response is lost.",
        Incident::KilledAfterCommit => "The program is killed just after a commit, while its file writes are slow.",
        Incident::LostLeader => "A leader accepts records while it is cut off from its followers, and is then killed.",
        Incident::WritesFailThenKilled => "Only the program's writes fail, and then the program is killed.",
        Incident::Killed => "The program is killed and restarted.",
        Incident::Restarted => "The program receives SIGTERM and is restarted.",
        Incident::LostCommit => "A transaction ends, but the EndTxn response is lost.",
        Incident::KilledSource => {
            "A broker that the program consumes from stays down; each in turn if it only consumes."
        }
        Incident::KilledDestination => "Each broker in turn is killed and stays down while the program produces.",
        Incident::KilledCoordinator => "The group coordinator is killed and stays down.",
        Incident::KilledTransactionCoordinator => "The transaction coordinator is killed and stays down.",
        Incident::RollingRestart => "The brokers restart one after another.",
        Incident::NetworkOutage => "The program loses its network, and its connections are reset.",
        Incident::LeadersChangeTwice => "Leaders change twice while the program receives nothing.",
        Incident::LeadersReturn => "A leader restarts and takes its partitions back.",
        Incident::HalfOpen => "The program's requests arrive but get no responses. Then its connections are reset.",
        Incident::RetryRefused => "Several in-flight Produce requests are lost, and their retry is rejected.",
        Incident::ResponsesLost => "All Produce responses are lost for 8 s.",
        Incident::CoordinatorMoves => "The coordinators restart, and the new coordinators take 4 s to load.",
        Incident::LeadersFlap => "A leader changes again while the program is still handling the first change.",
        Incident::RestartAtFailover => {
            "Leaders change while the program is down, and again while it reads its backlog."
        }
        Incident::SlowNetwork => "The program's network is slow, and some of its in-flight requests fail.",
        Incident::RebalanceAtFailover => "The group coordinator is killed while a second instance joins.",
        Incident::ClusterRestart => "All brokers are killed and restarted.",
        Incident::AbortedInputs => {
            "The inputs are written in transactions, and some are aborted. Output for an aborted input is a failure \
             only with `read_committed` or the guarantee `exactly-once`."
        }
        Incident::SecondInstance => "A second instance is killed and restarted.",
        Incident::Rebalances => "A second instance leaves and rejoins three times.",
        Incident::LongPause => "The program is paused for longer than its session timeout.",
        Incident::Zombie => "The program is paused while a second instance takes over its partitions.",
        Incident::SilentBroker => "A broker is isolated, but its connections stay open.",
        Incident::WritesFail => "The program's writes fail for 40 s.",
        Incident::LongOutage => {
            "All brokers are down for half of `--budget` (at most 310 s), or until the program exits. The default \
             outlasts Java's `delivery.timeout.ms`. For librdkafka, use `--budget 11m`."
        }
        Incident::DependencyResets => "Connections to supporting programs and to the HTTP endpoint are reset for 15 s.",
        Incident::DependencyErrors => "The HTTP endpoint responds with 503 for 15 s.",
        Incident::DependencyStalls => "Supporting programs and the HTTP endpoint do not respond for 35 s.",
        Incident::DependencyRestarts => "Each supporting program in turn is killed, and restarted after 3 s.",
        Incident::DependencyResetsThenKilled => "Those connections are reset, and then the program is killed.",
        Incident::DependencyStallsThenKilled => "Those connections stall, and then the program is killed.",
        Incident::KilledBeforeFirstCommit => {
            "The program is killed before its group has any committed offset. Only for a program with `copies`, \
             `effects` or `says.done`."
        }
        Incident::BadRecordBytes => "One input lacks its last byte, one is not UTF-8, and one is empty.",
        Incident::BadRecordMissingField => {
            "For each field of a JSON value, one input lacks that field. With Avro, only optional fields."
        }
        Incident::BadRecordTombstone => "One input has a null value.",
        Incident::BadRecordOddText => {
            "For each text field, one input has a NUL character in it, and one has quotes and an emoji."
        }
        Incident::BadRecordLargeField => {
            "For each text field, one input has 5,000 more letters in it. For each number, one has 2^52."
        }
        Incident::BadRecordHugeValue => "One input is 1,040,000 letters, which a dead letter topic may not take.",
        Incident::BadRecordRefused => "The endpoint of `effects` responds with 400 to every call for one input.",
        Incident::DependencyResetsThenStopped => {
            "Connections to dependencies are reset, and the program receives SIGTERM while it retries."
        }
        Incident::DependencyResetsThenRebalance => {
            "Connections to dependencies are reset, and the program must rejoin its group and reconnect while it \
             retries."
        }
        Incident::DependencySlow => {
            "The program restarts with a backlog of up to 1,500 records, and each request to a dependency takes 700 \
             ms. It must commit, and not reread the same records forever. Needs simulated time."
        }
        Incident::ExpiredOffset => "While the program is down, its unread inputs are deleted.",
        Incident::AddedPartition => {
            "An input topic gets another partition. The program must read it from its beginning within 10.5 minutes. \
             On the wall clock, only with `--case`."
        }
        Incident::StartBeforeKafka => "The program starts while all brokers are down, for 35 s or until it exits.",
    }
}

const fn describe_fault(fault: RequestFault) -> &'static str {
    match fault {
        RequestFault::Lost => "The response is lost, and the connection is reset.",
        RequestFault::Late => "The response is delayed by 2 s.",
        RequestFault::Timeout => "The response is delayed by 35 s.",
        RequestFault::KillBefore => "The program is killed after sending the request, and the request never arrives.",
        RequestFault::KillAfter => "The program is killed after the request has taken effect.",
        RequestFault::Error(_) => "The request gets the named error code. A retriable error is returned twice.",
    }
}

const fn describe_state(state: ProgramState) -> &'static str {
    match state {
        ProgramState::Steady => "During normal operation, for requests that the program sends regularly.",
        ProgramState::Start => "After SIGTERM and a restart of the program.",
        ProgramState::Rejoin => "After a heartbeat response tells the program to rejoin its group.",
        ProgramState::Failover => "After a restart of the leader or coordinator.",
    }
}
