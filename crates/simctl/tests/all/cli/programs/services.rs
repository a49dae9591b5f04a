//! Services with a supporting program, HTTP calls or HTTP inputs.

use serde_json::Value;

use crate::cli::support::Workdir;

const CALLS: &str = r#"effects = { topic = "orders", match = "number:1", http = "/" }"#;
const ROWS: &str = r#"effects = { topic = "orders", match = "number:1", rows = "rows" }, env = { DB_PORT = "{port:db}" }, state = "per-run""#;
const DATABASE: &str = "--program db=sh<db.sh --program rows=sh<rows.sh";

/// A folder with `service.py`, and with `s.toml`, in which `app` has these keys and gets orders.
fn workdir(program: &str, faults: &str) -> Workdir {
    let workdir = super::workdir(program, faults);
    workdir.write("service.py", include_str!("service.py"));
    workdir.write("db.sh", "exec python3 service.py database");
    workdir.write("rows.sh", "exec python3 service.py rows");

    let mut scenario = workdir.read("s.toml");
    if program.contains("effects") {
        scenario += "load.shop = { produce = 'orders', rate = '5/s', value = 'order {id};' }\n";
    }
    if program.contains("{port:db}") {
        scenario += "program.db.supporting = true\n";
    }
    workdir.write("s.toml", &scenario);
    workdir
}

/// Lets `simctl test` choose the faults.
fn remove_timeline(workdir: &Workdir) {
    let scenario = workdir.read("s.toml");
    let lines = scenario.lines().filter(|line| !line.starts_with("timeline"));
    workdir.write("s.toml", &Vec::from_iter(lines).join("\n"));
}

fn latest_trace(workdir: &Workdir) -> Value {
    workdir.json("results/runs/latest/result.json")["trace_hash"].clone()
}

#[test]
fn a_call_that_is_given_up_is_found_at_once_and_ends_the_test_if_asked() {
    let workdir = workdir(&format!(r#"{CALLS}, patience = "5s""#), "");
    remove_timeline(&workdir);
    let cases = "dependency-resets,dependency-errors,dependency-stalls";
    let test = format!("test s.toml --case {cases} --fail-fast --jobs 1 -- python3 service.py charges");
    workdir.run(&test, 0, "3 passed");

    let mut simctl = crate::program::with_default_output();
    let output = simctl.current_dir(workdir.path("")).args(test.split(' ')).arg("drops").output().unwrap();
    let progress = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.code() == Some(1) && progress.contains("found input-lost in dependency-resets"),
        "{output:?}"
    );
    assert_eq!(workdir.json("results/runs/cases.json")["cases"][2]["outcome"], "not-tried");
}

#[test]
fn a_row_that_is_given_up_while_the_database_is_down_is_lost() {
    let workdir = workdir(&format!(r#"{ROWS}, patience = "5s""#), "");
    remove_timeline(&workdir);
    let test = format!("test s.toml --case dependency-restarts {DATABASE} -- python3 service.py books");
    workdir.run(&format!("{test} drops"), 1, "have no row");
    workdir.run(&test, 0, "1 passed");
}

#[test]
fn an_endpoint_that_only_the_environment_names_is_served_and_fails() {
    let keys = ROWS.replace("env = {", r#"env = { URL = "{endpoint}","#);
    let workdir = workdir(&format!(r#"{keys}, patience = "5s""#), "");
    remove_timeline(&workdir);
    let test = format!("test s.toml --case dependency-errors {DATABASE} -- python3 service.py charges-and-books");
    workdir.run(&format!("{test} drops"), 1, "have no row");
    workdir.run(&test, 0, "1 passed");
}

#[test]
fn a_run_with_a_database_repeats_and_waits_for_late_rows() {
    let workdir = workdir(ROWS, r#"{ at = "1s", kill = "db-1", restart_after = "1s" }"#);
    let test = format!("test s.toml {DATABASE} -- python3 service.py books late");
    workdir.run(&test, 0, "simulated and repeatable");
    assert!(!workdir.read("results/runs/latest/summary.txt").contains("not checked: db"));
    let first = latest_trace(&workdir);
    workdir.run(&test, 0, "input-lost");
    assert_eq!(latest_trace(&workdir), first);
    workdir.run("replay results/runs/latest", 0, "which did not run");
}

#[test]
fn a_network_fault_of_a_database_gets_a_warning() {
    let workdir = workdir(ROWS, r#"{ at = "1s", cut = "app-1 | db-1", for = "1s" }"#);
    workdir.run("check s.toml", 0, "network faults do not reach the supporting program `db-1`");
}

#[test]
fn a_database_works_on_the_wall_clock_and_must_listen() {
    let workdir = workdir(ROWS, "");
    workdir.run(&format!("test s.toml --clock wall {DATABASE} -- python3 service.py books"), 0, "input-lost");

    workdir.write("db.sh", "sleep 600");
    workdir.run(
        &format!("test s.toml --clock simulated {DATABASE} -- python3 service.py books"),
        4,
        "db-1 did not listen",
    );
    let test = format!("test s.toml --set program.db.supporting=false {DATABASE} -- python3 service.py books");
    workdir.run(&test, 2, "no program `db` with `supporting = true`");
}

#[test]
fn an_http_service_gets_its_inputs_in_simulated_time() {
    let workdir = workdir(r#"inputs = { http = "/", topic = "orders", match = "json:/id" }, patience = "2s""#, "");
    workdir.run("test s.toml -- python3 service.py web drops", 1, "HTTP requests, the first is");
    workdir.run("test s.toml -- python3 service.py web", 0, "simulated and repeatable");
    let first = latest_trace(&workdir);
    workdir.run("test s.toml -- python3 service.py web", 0, "input-lost");
    assert_eq!(latest_trace(&workdir), first);
}

#[test]
fn a_compressed_and_chunked_call_is_an_effect_and_a_refused_one_is_reported_with_its_status() {
    let workdir = workdir(&format!(r#"{CALLS}, patience = "5s""#), "");
    workdir.run("test s.toml -- python3 service.py charges chunks", 0, "input-lost");
    workdir.run("test s.toml -- python3 service.py charges chunks brotli", 4, "415 Unsupported");
}

#[test]
fn every_partition_must_be_read_unless_the_program_lists_its_own() {
    let workdir = workdir(&format!(r#"{CALLS}, patience = "5s""#), "");
    let test = |set: &str| format!("test s.toml --set topics.orders.partitions=3 {set}-- python3 service.py charges");
    workdir.run(&test(""), 1, "never fetched orders/1, orders/2");
    workdir.run(&test("--set program.app.partitions=[0] "), 0, "input-lost");
}

#[test]
fn an_added_partition_must_be_read_and_allow_leaves_a_case_out() {
    let workdir = workdir(CALLS, "");
    remove_timeline(&workdir);
    workdir.run("test s.toml --case added-partition -- python3 service.py charges", 1, "never fetched orders/1");

    let allow = "expect.allow = [{ what = 'added-partition', why = 'the topic never grows' }]";
    workdir.write("s.toml", &workdir.read("s.toml").replace(r#"expect.safety = "all""#, allow));
    workdir.run("test s.toml --budget 1s --jobs 1 -- python3 service.py charges", 0, "runs only with --case");
    let cases = workdir.read("results/runs/cases.json");
    assert!(cases.contains("start-before-kafka") && !cases.contains("added-partition"), "{cases}");
}

#[test]
fn a_service_gets_a_port_without_inputs() {
    let workdir = workdir(&format!(r#"{CALLS}, env = {{ HEALTH = "{{port}}" }}"#), "");
    workdir.write("start.sh", "test $HEALTH = $WAVETANK_PORT && exec python3 service.py charges");
    workdir.run("test s.toml --listen 127.0.0.1:1 --jobs 2 -- sh start.sh", 2, "remove --jobs");
    workdir.run("test s.toml -- sh start.sh", 0, "input-lost");
}

#[test]
fn a_request_that_kafka_4_has_dropped_is_named_in_the_headline() {
    let workdir = workdir(&format!(r#"{CALLS}, patience = "5s""#), "");
    let printed = workdir.run("test s.toml -- python3 service.py charges old", 4, "INCONCLUSIVE");
    let headline = printed.lines().find(|line| line.starts_with("INCONCLUSIVE")).unwrap();
    assert!(headline.contains("Fetch v3"), "{printed}");
}

#[test]
fn a_program_that_floods_its_log_after_sigterm_is_killed_early() {
    let workdir = workdir(CALLS, "");
    workdir.run("test s.toml -- python3 service.py charges floods", 0, "input-lost");
    assert!(workdir.read("results/runs/latest/app-1.log").contains("keeps printing after SIGTERM"));
}

#[test]
fn the_cases_run_on_a_broker_that_the_command_line_names() {
    let workdir = workdir(CALLS, "");
    remove_timeline(&workdir);
    let start = format!(r#"exec "{}" serve --config "$WAVETANK_PROPERTIES_FILE""#, env!("CARGO_BIN_EXE_simctl"));
    workdir.write("broker.toml", &format!("name = 'another'\nstart = '''{start}'''"));
    workdir.run(
        "test s.toml --broker broker.toml --case bad-record-bytes -- python3 service.py charges",
        0,
        "1 passed",
    );
}
