//! The ordinary fault cases that fit what a program does.

use report::Commits;

use super::activity::{ProgramActivity, is_plain};

const BROKERS: &str = "{b1, b2, b3}";

pub struct FaultCase {
    pub name: &'static str,
    pub about: &'static str,
    pub instances: u32,
    /// The keys of each fault.
    faults: Vec<String>,
    seconds: u64,
}

impl FaultCase {
    /// Each fault has its second in the phase.
    fn new(name: &'static str, about: &'static str, seconds: u64, faults: &[(u64, String)]) -> Self {
        let faults = faults.iter().map(|(at, keys)| format!(r#"at = "test + {at}s", {keys}"#)).collect();
        Self { name, about, instances: 1, faults, seconds }
    }

    pub fn scenario(&self, program: &ProgramActivity) -> String {
        program.scenario(self.name, self.about, self.instances, &self.faults, self.seconds)
    }
}

pub fn fitting(program: &ProgramActivity) -> Vec<FaultCase> {
    let mut all = of_writing(program);
    all.extend(of_reading(program));
    if !program.is_job() {
        all.extend(of_instances(program));
    }
    let cut = format!(r#"cut = "app-1 | {BROKERS}", for = "4s""#);
    let reset = format!(r#"reset_connections = "app-1 | {BROKERS}""#);
    all.push(FaultCase::new(
        "network-outage",
        "Its links are cut, and its connections reset",
        8,
        &[(0, cut), (3, reset)],
    ));
    let roll = r#"roll = ["b1", "b2", "b3"], pause = "1s""#.to_owned();
    all.push(FaultCase::new("rolling-restart", "The brokers restart one after the other", 10, &[(0, roll)]));
    all
}

fn lost_response(api: &str) -> String {
    format!(r#"lost_message = "{api} answers {BROKERS} -> app-1""#)
}

fn kill(hosts: &str, seconds: u64) -> String {
    format!(r#"kill = "{hosts}", restart_after = "{seconds}s""#)
}

fn of_writing(program: &ProgramActivity) -> Vec<FaultCase> {
    let writes = &program.activity.writes;
    let Some(most) = writes.iter().max_by_key(|it| it.records) else { return Vec::new() };
    let mut all = Vec::new();
    if writes.iter().any(|it| it.acks != 0) {
        let faults = [0, 3].map(|at| (at, lost_response("Produce")));
        all.push(FaultCase::new("lost-response", "Records are stored, and the response is lost", 6, &faults));
    }
    let leader = program.leader(&most.topic, &most.partitions);
    let faults = [(0, format!(r#"cut = "{leader} | except({leader})", for = "2s""#)), (1, kill(&leader, 5))];
    all.push(FaultCase::new("lost-leader", "A leader is cut off from its followers, then killed", 8, &faults));
    if writes.iter().any(|it| it.is_transactional) {
        let faults = [(0, lost_response("EndTxn"))];
        all.push(FaultCase::new("lost-commit", "A transaction ends, and the response is lost", 6, &faults));
    }
    all
}

fn of_reading(program: &ProgramActivity) -> Vec<FaultCase> {
    let mut all = Vec::new();
    if let Some(most) = program.activity.reads.iter().max_by_key(|it| it.records) {
        let faults = [(0, kill(&program.leader(&most.topic, &most.partitions), 4))];
        all.push(FaultCase::new("killed-source", "A broker that it reads from is killed", 6, &faults));
    }
    if let Some(group) = program.activity.groups.first() {
        let host = if is_plain(&group.name) { format!("coordinator({})", group.name) } else { "any".to_owned() };
        all.push(FaultCase::new(
            "killed-coordinator",
            "The coordinator of its group is killed",
            8,
            &[(0, kill(&host, 4))],
        ));
    }
    all
}

fn of_instances(program: &ProgramActivity) -> Vec<FaultCase> {
    let group = program.group();
    let beyond = group.map_or(0, |group| group.session_ms.div_ceil(1_000)) + 3;
    let mut all = vec![match program.activity.groups.iter().map(|group| group.commits).max() {
        None | Some(Commits::Never) => {
            FaultCase::new("killed", "It is killed, and starts again", 5, &[(0, kill("app-1", 1))])
        }
        Some(_) => {
            let commits = format!("{{OffsetCommit, TxnOffsetCommit}} answers {BROKERS} -> app-1");
            let faults = [
                (0, format!(r#"late_message = "{commits}", by = "1ms", label = "commit""#)),
                (0, format!(r#"on = "struck(commit) + 50ms", {}"#, kill("app-1", 1))),
            ];
            // Clients commit every 5 s unless they are told otherwise.
            FaultCase::new("killed-after-commit", "It is killed just after a commit", 8, &faults)
        }
    }];
    let Some(group) = group else { return all };
    let pause = [(0, format!(r#"pause = "app-1", for = "{beyond}s""#))];
    all.push(FaultCase::new("long-pause", "It stands still for longer than its session", beyond + 4, &pause));
    // Two instances with one fixed id would only fence each other.
    if !group.is_static && program.activity.transactional_ids.is_empty() {
        let faults = [(1, kill("app-2", beyond))];
        let second =
            FaultCase::new("second-instance", "A second instance is killed, and comes back", beyond + 9, &faults);
        all.push(FaultCase { instances: 2, ..second });
    }
    all
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use search::plan::valid;

    /// The names of the fault cases of a program that has done this. Each must be a valid scenario.
    fn names(done: serde_json::Value) -> Vec<&'static str> {
        let mut activity = json!(report::Activity::default());
        for (key, value) in done.as_object().unwrap().iter() {
            activity[key] = value.clone();
        }
        let mut program = ProgramActivity::default();
        program.add(serde_json::from_value(activity).unwrap());
        let all = fitting(&program);
        for it in all.iter() {
            assert!(valid(&it.scenario(&program)).is_some(), "{}", it.scenario(&program));
        }
        all.iter().map(|it| it.name).collect()
    }

    fn writes(acks: i16, is_transactional: bool) -> serde_json::Value {
        json!([{ "topic": "a.b", "partitions": [2], "acks": acks, "is_idempotent": true, "is_transactional": is_transactional, "records": 9 }])
    }

    #[test]
    fn a_job_without_responses_loses_none_and_is_not_killed() {
        let exits = json!([{ "at_ns": 1, "host": "app-1", "how": "", "is_success": true, "last_lines": "" }]);
        let got = names(json!({ "writes": writes(0, false), "exits": exits, "created": ["a.b"] }));
        assert_eq!(got, ["lost-leader", "network-outage", "rolling-restart"]);
    }

    #[test]
    fn a_pipeline_gets_a_second_instance_unless_it_has_a_transactional_id() {
        for (name, ids) in [("billing", json!([])), ("no \"plain\" (name)\n", json!(["tx"]))] {
            let groups = json!([{ "name": name, "protocol": "classic", "is_static": false, "session_ms": 45_000, "commits": "directly", "topics": ["in"] }]);
            let reads = json!([{ "topic": "in", "partitions": [0], "is_read_committed": true, "records": 9 }]);
            let transacts = ids != json!([]);
            let got = names(
                json!({ "writes": writes(-1, transacts), "reads": reads, "groups": groups, "transactional_ids": ids, "missing": ["\"no topic"] }),
            );
            assert_eq!(
                (got.len(), got.contains(&"second-instance"), got.contains(&"lost-commit")),
                (9, !transacts, transacts)
            );
        }
    }
}
