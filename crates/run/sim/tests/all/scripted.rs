//! A scripted program beside the cluster: what it is told, and what becomes of its records.

use std::collections::VecDeque;

use program_host::{Exit, Input, Output, Outside, Signal, Time};
use protocol::batch::{BatchBuilder, Codec};
use protocol::messages::ProduceRequest;
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::run_time::MILLISECOND as MS;
use protocol::{Message, Timestamp};
use report::{Build, CheckOutcome, RunResult};
use sim::{Extras, Options};

const DATE_MS: i64 = 1_900_000_000_000;

/// Each of its processes sends one record, and ends when it is told to.
#[derive(Default)]
struct Script {
    value: Vec<u8>,
    now: Time,
    inputs: VecDeque<Input>,
    /// What it was told, apart from responses.
    told: Vec<String>,
    responses: u32,
}

impl Script {
    fn produce(&self) -> Vec<u8> {
        let mut batch = BatchBuilder::new(Codec::None);
        batch.append(Timestamp(DATE_MS), None, Some(self.value.clone().into()), &[]);
        let records = Some(batch.build().expect("a batch").bytes);
        let partition_data = vec![PartitionProduceData { records, ..Default::default() }];
        let topic_data = vec![TopicProduceData { name: "copies".into(), partition_data, ..Default::default() }];
        let request = ProduceRequest { acks: -1, timeout_ms: 1_000, topic_data, ..Default::default() };
        let frame = [&[0, 0, 0, 7, 0, 0, 0, 1, 0xff, 0xff][..], &request.to_bytes(7).expect("a request")].concat();
        [&(frame.len() as u32).to_be_bytes()[..], &frame].concat()
    }
}

impl Outside for Script {
    fn date_ms(&mut self) -> i64 {
        DATE_MS
    }

    fn wait(&mut self, now: Time, next: Option<Time>) -> Option<(Time, Input)> {
        let at = now.max(self.now);
        let input = next.is_none_or(|next| at < next).then(|| self.inputs.pop_front())??;
        self.now = Time(at.0 + MS);
        Some((at, input))
    }

    fn put(&mut self, output: Output) {
        match output {
            Output::Start { host, start } => {
                self.told.push(format!("start {start}"));
                let connection = start.into();
                self.inputs.push_back(Input::Connected { connection, host, server: "b1".to_owned() });
                self.inputs.push_back(Input::Bytes { connection, bytes: self.produce().into() });
            }
            Output::Signal { host, start, signal } => {
                self.told.push(format!("{signal:?} {start}"));
                let exited = Input::Exited { host, start, exit: Exit::Code(0), last_lines: String::new() };
                self.inputs.extend(matches!(signal, Signal::Kill | Signal::Terminate).then_some(exited));
            }
            Output::Port { state, .. } => self.told.push(format!("{state:?}")),
            Output::Response { .. } => self.responses += 1,
            _ => {}
        }
    }
}

fn run(faults: &str, script: &mut Script) -> RunResult {
    let allow = if faults.contains("b1") { r#"{ what = "quorum-loss", why = "There is one node." }"# } else { "" };
    let scenario = scenario::good(&format!(
        r#"schema = 1
name  = "outside"
about = "A scripted program."
cluster.brokers = 1
topics = {{ orders = {{}}, copies = {{}} }}
load.writers = {{ produce = "orders", rate = "10/s", value = '{{"id": {{id}}}}' }}
load.readers = {{ consume = "copies" }}
program.app = {{ patience = "2s" }}
timeline = {{ phases = [{{ name = "steady", for = "8s" }}], faults = [{faults}] }}
expect = {{ safety = "all", allow = [{allow}] }}
"#
    ));
    let build = Build { version: String::new(), commit: String::new(), profile: String::new() };
    let options = Options { path: String::new(), sets: Vec::new(), seed: 1, trace: None, build, record: None };
    let extras = Extras { outside: Some(script), ..Extras::default() };
    sim::run(&scenario, &options, extras, &mut |_| {}).expect("a run").result
}

#[test]
fn faults_of_an_instance_become_signals_and_those_of_links_and_brokers_states_of_ports() {
    let mut script = Script::default();
    let faults = r#"{ at = "1s", pause = "app-1", for = "100ms" }, { at = "2s", kill = "app-1", restart_after = "100ms" },
        { at = "3s", stop = "app-1", restart_after = "200ms" }, { at = "4s", cut = "app-1 | b1", for = "100ms" },
        { at = "5s", kill = "b1", restart_after = "100ms" }"#;
    run(faults, &mut script);
    let of_instance = "start 1, Pause 1, Resume 1, Kill 1, start 2, Terminate 2, start 3";
    assert_eq!(script.told.join(", "), format!("Open, {of_instance}, Silent, Open, Refusing, Open, Terminate 3"));
    assert_eq!(script.responses, 3);
}

#[test]
fn the_checks_of_the_cluster_pass_over_the_records_of_a_program() {
    let mut script = Script { value: b"not from a load".to_vec(), ..Script::default() };
    let result = run("", &mut script);
    let broken: Vec<_> =
        result.findings.checks.iter().filter(|it| matches!(it.outcome, CheckOutcome::Violated(_))).collect();
    assert_eq!(broken, Vec::<&report::CheckRow>::new());
    // The reader and the read-back have each seen it.
    assert!(result.findings.by_design.contains(&report::Exemption::new(
        "no-phantom",
        2,
        &result.findings.reasons["sent-by-program"]
    )));
    let acknowledged = result.findings.checks.iter().find(|it| it.slug == "acked-durable").expect("a row");
    assert!(matches!(acknowledged.outcome, CheckOutcome::Held { judged: 60.., .. }), "{acknowledged:?}");
}

#[test]
fn the_trace_follows_the_inputs() {
    let hash =
        |value: &[u8]| run("", &mut Script { value: value.to_vec(), ..Script::default() }).identity.trace_hash.clone();
    assert_eq!(hash(b"a"), hash(b"a"));
    assert_ne!(hash(b"a"), hash(b"b"));
}
