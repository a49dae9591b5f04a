//! Every kind of mistake is reported at its place, all of them at once; and valid scenarios read back from their
//! resolved form.

mod encodings;

use super::*;

/// A valid scenario, in which the tests make mistakes.
const GOOD: &str = r#"schema = 1
name   = "good"
about  = "Nothing is wrong here."
tags   = ["test"]

[cluster]
brokers = 3
timers  = "fast"
config  = { "min.insync.replicas" = 2 }

[hardware]
profile = "ideal"
link    = { latency = "200us" }
disk    = { fsync = "1ms" }

[hardware.b3]
disk = { fsync = "9ms" }

[topics.orders]
partitions = 6
replicas   = 3

[load.writers]
produce = "orders"
clients = 4
rate    = "2k/s"
record  = "1KiB"

[load.readers]
consume = "orders"

[timeline]
phases = [
  { name = "warmup", for = "5s", measure = false },
  { name = "steady", for = "15s" },
  { name = "drain",  for = "30s", pause = ["writers"], until = "lag == 0" },
]
faults = [
  { at = "steady", kill = "leader(orders/0)", restart_after = "8s", label = "kill-leader" },
  { at = "steady+1s", cut = "b1 -> {b2, b3}", for = "6s" },
  { at = "21s", slow_disk = "b3", fsync = "x40" },
]

[expect]
safety = "all"
slo = [
  "produce.p99 in steady <= 25ms",
  "unavailable(orders) in steady <= bound",
  "throughput in steady >= 98% of steady",
]
reach = ["leader_changed(orders/0)", "isr_shrunk(orders)"]
"#;

fn problems(text: &str) -> (String, Vec<&'static str>) {
    match read("scenarios/test.toml", text.as_bytes(), &[]) {
        Ok(reading) => {
            let codes = reading.problems.list.iter().map(|problem| problem.code).collect();
            (reading.problems.render(&reading.source, false), codes)
        }
        Err(rejection) => {
            let codes = rejection.problems.list.iter().map(|problem| problem.code).collect();
            (rejection.problems.render(&rejection.source, false), codes)
        }
    }
}

/// The report when `old` in the valid scenario is replaced by `new`.
fn problems_with(old: &str, new: &str) -> (String, Vec<&'static str>) {
    assert!(GOOD.contains(old), "the good scenario has no {old:?}");
    problems(&GOOD.replacen(old, new, 1))
}

#[test]
fn a_batch_above_a_limit_of_its_own_topic_is_a_warning() {
    let large = GOOD
        .replace(r#"record  = "1KiB""#, r#"batch = "2MiB""#)
        .replace(r#""min.insync.replicas" = 2"#, r#""min.insync.replicas" = 2, "message.max.bytes" = 4000000"#);
    for key in ["segment.bytes", "max.message.bytes"] {
        let config = |bytes: u64| format!("config = {{ \"{key}\" = {bytes} }}\n");
        let own = |bytes| problems(&large.replace("[topics.orders]\n", &format!("[topics.orders]\n{}", config(bytes))));
        let (report, codes) = own((2 << 20) - 1);
        assert_eq!(codes, [code::CANNOT_WORK], "{report}");
        assert!(report.starts_with("warning") && report.contains("full batches of `writers` are refused"), "{report}");
        assert_eq!(own(2 << 20).0, "");
        let other = format!("{large}\n[topics.other]\npartitions = 1\nreplicas = 3\n{}", config(1 << 20));
        assert_eq!(problems(&other).0, "");
    }
}

#[test]
fn a_resolved_scenario_reads_back() {
    let resolved = crate::good(GOOD).resolved();
    let again = crate::good(&resolved);
    assert_eq!(again.resolved(), resolved);
    assert_eq!(again.faults.len(), 3);
    insta::assert_snapshot!(resolved);
}

#[test]
fn the_properties_of_a_host_are_checked_together() {
    let with = |config: &str| problems_with("\"min.insync.replicas\" = 2", config);
    assert_eq!(with("\"replica.socket.timeout.ms\" = 300").1, [] as [&str; 0], "fast timers wait for 100 ms");
    let (said, codes) = with("\"replica.fetch.wait.max.ms\" = 900");
    assert_eq!(codes, [code::OUT_OF_RANGE], "{said}");
    assert!(said.contains("`replica.socket.timeout.ms` is 600 on b1") && said.contains("test.toml:9:"), "{said}");
}

/// Cuts each list of keys after its third key, so that a new key changes no snapshot.
pub(crate) fn shorten_key_lists(text: &str) -> String {
    let list = regex_lite::Regex::new(r"((?:valid keys|vary here): \w+, \w+, \w+).*").unwrap();
    list.replace_all(text, "$1").into_owned()
}

#[test]
fn ten_mistakes_are_reported_together() {
    let text = GOOD
        .replacen("tags   =", "tag    =", 1)
        .replacen("timers  = \"fast\"", "timers  = \"quick\"", 1)
        .replacen("\"min.insync.replicas\" = 2", "\"min.insync.replica\" = 2", 1)
        .replacen("latency = \"200us\"", "latency = \"200\"", 1)
        .replacen("replicas   = 3", "replicas   = 5\nmin_insync = 2", 1)
        .replacen("rate    = \"2k/s\"", "rate    = \"2k\"", 1)
        .replacen("record  = \"1KiB\"", "keys = \"zipf(10)\"", 1)
        .replacen("at = \"steady\", kill", "at = \"stedy\", kill", 1)
        .replacen("b1 -> {b2, b3}", "b1 -> {b2, b7}", 1)
        .replacen("slow_disk = \"b3\"", "slow_disc = \"b3\"", 1)
        .replacen("unavailable(orders)", "unavailable(order)", 1)
        .replacen("produce.p99 in steady", "produce.p99 in warmup", 1)
        .replacen("isr_shrunk(orders)", "isr_shrank(orders)", 1);
    let (said, codes) = problems(&text);
    assert!(codes.len() >= 10, "{codes:?}\n{said}");

    // A new fault should not change the snapshot.
    let faults = Vec::from_iter(crate::fault_words().filter(|word| crate::fault_is_here(word)));
    let said = said.replace(&faults.join(", "), "[all faults]");
    insta::assert_snapshot!(shorten_key_lists(&said));
}

#[test]
fn unknown_effects_and_twins_of_voters_are_explained() {
    let old = r#"kill = "leader(orders/0)", restart_after = "8s""#;
    let mut said = String::new();
    for new in [
        r#"crash_at = "b1", effect = "quorum.persit", nth = 3"#,
        r#"crash_at = "b1", effect = "kitchen.sink""#,
        r#"crash_at = "b1""#,
        r#"twin = "b2", for = "5s""#,
        r#"wipe = "leader(orders/0)", restart_after = "8s""#,
        r#"roll = ["b1", "b2"], pause = "soon""#,
    ] {
        said.push_str(&problems_with(old, new).0);
        said.push('\n');
    }
    insta::assert_snapshot!(said);
}

#[test]
fn each_mistake_has_a_code_and_a_suggestion() {
    let table: &[(&str, &str, &str, &str)] = &[
        ("schema = 1\n", "", code::MISSING_KEY, "`schema` is missing"),
        ("schema = 1", "schema = 3", code::OUT_OF_RANGE, "from 1 to 2"),
        (
            "tags   = [\"test\"]",
            "extends = \"base.toml\"",
            code::LATER,
            "`extends` in a scenario is not supported by this version",
        ),
        ("brokers = 3", "brokrs = 3", code::UNKNOWN_KEY, "did you mean `brokers`?"),
        ("brokers = 3", "broker = 3", code::WRONG_TYPE, "did you mean `brokers`?"),
        ("brokers = 3", "brokers = \"3\"", code::WRONG_TYPE, "this is a string"),
        ("brokers = 3", "brokers = 0", code::OUT_OF_RANGE, "from 1 to 99"),
        ("timers  = \"fast\"", "timers = \"fsat\"", code::UNKNOWN_WORD, "did you mean `fast`?"),
        (
            "\"min.insync.replicas\" = 2",
            "\"min.insync.replica\" = 2",
            code::UNKNOWN_PROPERTY,
            "did you mean `min.insync.replicas`?",
        ),
        ("\"min.insync.replicas\" = 2", "\"node.id\" = 2", code::UNKNOWN_PROPERTY, "remove this line"),
        ("\"min.insync.replicas\" = 2", "\"min.insync.replicas\" = \"two\"", code::OUT_OF_RANGE, "not a whole number"),
        ("\"min.insync.replicas\" = 2", "min.insync.replicas = 2", code::WRONG_TYPE, "must be quoted"),
        ("profile = \"ideal\"", "profile = \"cloud-gp3\"", code::UNKNOWN_WORD, "did you mean `cloud-ssd`?"),
        ("profile = \"ideal\"", "profile = \"ideel\"", code::UNKNOWN_WORD, "did you mean `ideal`?"),
        ("[hardware.b3]", "[hardware.b9]", code::NO_SUCH_HOST, "hosts: b1, b2, b3"),
        ("latency = \"200us\"", "latency = \"200 ticks\"", code::BAD_DURATION, "`ticks` is not a valid unit of time"),
        ("replicas   = 3", "replicas = 4", code::TOO_FEW_BROKERS, "a broker of its own"),
        (
            "replicas   = 3",
            "replicas = 3\nmin_insync = 2",
            code::UNKNOWN_KEY,
            "did you mean `config = { \"min.insync.replicas\" = 2 }`?",
        ),
        ("produce = \"orders\"", "produce = \"order\"", code::NO_SUCH_TOPIC, "did you mean `orders`?"),
        (
            "produce = \"orders\"",
            "",
            code::MISSING_KEY,
            "it needs `produce`, `consume`, `transact`, `echo` or `unusual`",
        ),
        (
            "produce = \"orders\"",
            "produce = \"orders\"\nconsume = \"orders\"",
            code::NOT_TOGETHER,
            "both produces and consumes",
        ),
        ("rate    = \"2k/s\"", "rate = \"fast\"", code::BAD_RATE, "`fast` is not a valid rate"),
        ("record  = \"1KiB\"", "record = \"1k\"", code::BAD_SIZE, "`k` could mean powers of 1000 or of 1024"),
        ("record  = \"1KiB\"", "record = \"4B\"", code::OUT_OF_RANGE, "from 16B to 64MiB"),
        ("record  = \"1KiB\"", "keys = \"zipf(10)\"", code::OUT_OF_RANGE, "and an exponent"),
        ("record  = \"1KiB\"", "acks = 1\nidempotent = true", code::NOT_TOGETHER, "idempotence needs `acks = \"all\"`"),
        (
            "record  = \"1KiB\"",
            "in_flight = 6\nidempotent = true",
            code::NOT_TOGETHER,
            "needs `in_flight` of at most 5",
        ),
        ("consume = \"orders\"", "consume = \"orders\"\ncommit = \"every 1s\"", code::NOT_TOGETHER, "set `group`"),
        (
            "consume = \"orders\"",
            "consume = \"orders\"\ngroup = \"billing\"\nassignor = \"uniform\"",
            code::NOT_TOGETHER,
            "`range` or `cooperative-sticky`",
        ),
        ("for = \"15s\"", "for = \"0s\"", code::OUT_OF_RANGE, "this time must be longer than zero"),
        ("name = \"steady\"", "name = \"warmup\"", code::NAMED_TWICE, "duplicate phase name `warmup`"),
        ("pause = [\"writers\"]", "pause = [\"writer\"]", code::NO_SUCH_LOAD, "did you mean `writers`?"),
        ("at = \"steady\", kill", "at = \"stedy\", kill", code::NO_SUCH_PHASE, "did you mean `steady`?"),
        ("kill = \"leader(orders/0)\"", "crash = \"b1\"", code::UNKNOWN_WORD, "unknown fault `crash`"),
        (
            "kill = \"leader(orders/0)\"",
            "slow_cpu = \"b1\"",
            code::LATER,
            "the fault `slow_cpu` is not supported by this version",
        ),
        ("kill = \"leader(orders/0)\"", "kill = \"leader(orders/9)\"", code::NO_SUCH_TOPIC, "0 to 5"),
        ("kill = \"leader(orders/0)\"", "kill = \"leader(order/0)\"", code::NO_SUCH_TOPIC, "did you mean `orders`?"),
        ("kill = \"leader(orders/0)\"", "kill = \"b4\"", code::NO_SUCH_HOST, "there is no host `b4`"),
        (
            "kill = \"leader(orders/0)\"",
            "kill = [\"b1\", \"b2\"]",
            code::QUORUM_LOSS,
            "2 of 3 controller quorum voters down",
        ),
        (
            "kill = \"leader(orders/0)\"",
            "kill = \"b1\", pause = \"b2\"",
            code::NOT_TOGETHER,
            "each fault as a separate entry",
        ),
        (
            "kill = \"leader(orders/0)\", restart_after",
            "kill = \"leader(orders/0)\", for",
            code::UNKNOWN_KEY,
            "did you mean `restart_after`?",
        ),
        ("cut = \"b1 -> {b2, b3}\"", "cut = \"b1 to b2\"", code::BAD_TERM, "`b1 to b2` is not a valid link"),
        ("fsync = \"x40\"", "fsync = \"40\"", code::BAD_DURATION, "a factor like `x40`"),
        ("at = \"21s\"", "at = \"51s\"", code::AFTER_THE_END, "the last phase ends at 50s"),
        ("produce.p99 in steady", "produce.p98 in steady", code::BAD_SLO, "unknown metric `produce.p98`"),
        ("produce.p99 in steady", "produce.p99 in warmup", code::VACUOUS_SLO, "phase `warmup` is not measured"),
        ("produce.p99 in steady", "echo.p99 in steady", code::VACUOUS_SLO, "would have no samples"),
        ("produce.p99 in steady", "produce.p99 in drain", code::VACUOUS_SLO, "would have no samples"),
        ("produce.p99 in steady", "drain_time in steady", code::VACUOUS_SLO, "a phase with `until`"),
        ("unavailable(orders)", "unavailable(order)", code::NO_SUCH_TOPIC, "`unavailable(order)`: no topic `order`"),
        ("98% of steady", "98% of stedy", code::NO_SUCH_PHASE, "did you mean `steady`?"),
        ("safety = \"all\"", "safety = [\"acked-durabel\"]", code::NOT_A_CHECK, "did you mean `acked-durable`?"),
        ("leader_changed(orders/0)", "leader_change(orders/0)", code::BAD_REACH, "did you mean `leader_changed`?"),
        ("[expect]", "[expect", code::SYNTAX, "not TOML"),
        ("[expect]", "[expects]", code::UNKNOWN_KEY, "did you mean `expect`?"),
    ];
    for (old, new, wanted, words) in table {
        let (said, codes) = problems_with(old, new);
        assert!(codes.contains(wanted), "{new:?} gave {codes:?}\n{said}");
        assert!(said.contains(words), "{new:?} did not say {words:?}:\n{said}");
    }
}

#[test]
fn an_allowed_quorum_loss_is_not_reported() {
    let text = GOOD.replacen("kill = \"leader(orders/0)\"", "kill = [\"b1\", \"b2\"]", 1).replacen(
        "[expect]",
        "[expect]\nallow = [{ what = \"quorum-loss\", why = \"it is the point\" }]",
        1,
    );
    assert_eq!(problems(&text).1, [""; 0]);
}

#[test]
fn an_unmeasured_fault_is_only_a_warning() {
    let (said, codes) = problems_with("pause = [\"writers\"]", "pause = [\"writers\"], measure = false");
    assert_eq!(codes, [code::AFTER_THE_LAST_MEASURED]);
    assert!(said.starts_with("warning[S102]: slow_disk at 21s is after the last measured phase"), "{said}");
}

#[test]
fn contradictions_are_warnings_at_their_line() {
    let old = "  { at = \"steady+1s\", cut = \"b1 -> {b2, b3}\", for = \"6s\" },";
    let table: &[(&[&str], &str, &str)] = &[
        (&[r#"cut = "b1 | b1""#], "`cut` between b1 and itself has no effect", "`isolate` to cut it off"),
        (&[r#"cut = "b1 -> {b2, b3}", for = "2h""#], "`for` 120min extends past the end", "ends at 50s"),
        (&[r#"kill = "b1", restart_after = "2h""#], "`restart_after` 120min comes after the end", "ends at 50s"),
        (
            &[r#"kill = "b1""#, r#"pause = "b1", for = "2s""#],
            "`pause` has no effect on b1, which is down",
            "has no `restart_after`",
        ),
        (&[r#"kill = "b1", restart_after = "5s""#, r#"kill = "b1""#], "`kill` has no effect on b1", "until 11s"),
        (
            &[r#"kill = "b1", restart_after = "5s""#, r#"isolate = "b1", for = "2s""#],
            "`isolate` has no effect on b1",
            "active from 6s",
        ),
        (
            &[r#"slow_disk = "b1", fsync = "20ms", for = "4s""#, r#"slow_disk = "b1", fsync = "1us", for = "2s""#],
            "does not slow down any disk",
            "an fsync on b1 already takes 20ms because of `slow_disk`, active from 6s",
        ),
        (
            &[r#"slow_disk = "b1", fsync = "1ms""#],
            "does not slow down any disk",
            "an fsync on b1 already takes 1ms without this fault",
        ),
        (
            &[r#"slow_link = "b1 | b2", latency = "10us""#],
            "does not slow down any link",
            "one-way latency is already 200us",
        ),
        (&[r#"cut = "b1 | b2", for = "9s""#, r#"cut = "b1 | b2", for = "1s""#], "duplicates a fault", "until 15s"),
        (
            &[r#"clock_offset = "b1", by = "5s", for = "9s""#, r#"clock_offset = "b1", by = "-5s""#],
            "cancels out another clock fault",
            "`clock_offset`, active from 6s",
        ),
        (
            &[r#"delete_topic = "orders""#, r#"delete_records = "orders""#],
            "topic `orders` is deleted",
            "active from 6s",
        ),
        (
            &[r#"lost_message = "Fetch answers writers-1 -> b1""#],
            "`lost_message` never triggers: writers-1 does not receive these requests",
            "go to the brokers: b1, b2, b3",
        ),
        (&[r#"cut = "b1 | b2", for = "500ms""#, r#"heal = "cut""#], "finds nothing to heal", "already ended at 6500ms"),
        (
            &[r#"reset_connections = "b1""#, r#"heal = "reset_connections""#],
            "finds nothing to heal",
            "is instantaneous",
        ),
    ];
    for (faults, title, label) in table {
        let lines = faults
            .iter()
            .enumerate()
            .map(|(second, fault)| format!("  {{ at = \"steady+{}s\", {fault} }},", second + 1));
        let text = GOOD.replacen(
            "  { at = \"steady\", kill = \"leader(orders/0)\", restart_after = \"8s\", label = \"kill-leader\" },\n",
            "",
            1,
        );
        let (said, codes) = problems(&text.replacen(old, &lines.collect::<Vec<_>>().join("\n"), 1));
        assert_eq!(codes.len(), 1, "{faults:?} gave {codes:?}\n{said}");
        assert!(said.starts_with("warning["), "{said}");
        assert!(
            said.contains(title) && said.contains(label),
            "{faults:?} did not say {title:?} and {label:?}:\n{said}"
        );
    }
}

#[test]
fn consecutive_faults_are_no_contradiction() {
    let old = "  { at = \"steady+1s\", cut = \"b1 -> {b2, b3}\", for = \"6s\" },";
    for faults in [
        [r#"kill = "b1", restart_after = "500ms""#, r#"kill = "b1", restart_after = "1s""#],
        [r#"kill = "b1""#, r#"bit_rot = "b1", files = "*.log", share = "1%""#],
        [r#"kill = "b1""#, r#"heal = "kill""#],
        [r#"slow_disk = "b1", fsync = "20ms", for = "4s""#, r#"slow_disk = "b1", fsync = "50ms", for = "2s""#],
        [r#"cut = "b1 | b2", for = "9s""#, r#"cut = "b1 | b3", for = "1s""#],
        [r#"lost_message = "Vote requests b1 -> b2""#, r#"lost_message = "Vote requests b1 -> b2", label = "next""#],
        [r#"cut = "b1 | b2""#, r#"on = "fenced", heal = "cut""#],
    ] {
        let [one, two] = faults;
        let lines = format!("  {{ at = \"steady+9s\", {one} }},\n  {{ at = \"steady+10s\", {two} }},");
        let (said, codes) = problems_with(old, &lines);
        assert_eq!(codes, [""; 0], "{said}");
    }
}

#[test]
fn what_says_or_does_little_is_a_warning() {
    let table: &[(&str, &str, &str, &str)] = &[
        (
            "produce.p99 in steady <= 25ms",
            "produce.p99 in steady <= 300us",
            code::NEVER_MET,
            "the link latency is 200us one way",
        ),
        (
            "[expect]",
            "[security]\nprotocol = 'SSL'\nmechanism = 'PLAIN'\n[expect]",
            code::IN_VAIN,
            "does not use a SASL mechanism",
        ),
        (
            "[expect]",
            "[security]\nquotas.readers.producer_byte_rate = 9\n[expect]",
            code::IN_VAIN,
            "does not apply to any load",
        ),
        ("throughput in steady >= 98% of steady", "throughput >= 4k/s", code::NEVER_MET, "the loads send only 2k/s"),
        (
            "consume = \"orders\"",
            "consume = \"audit\"\n[topics.audit]\nreplicas = 3",
            code::IN_VAIN,
            "no load produces to `audit`",
        ),
        (
            "disk    = { fsync = \"1ms\" }\n\n[hardware.b3]\ndisk = { fsync = \"9ms\" }",
            "",
            code::IDEAL_HARDWARE,
            "unrealistically fast hardware",
        ),
    ];
    for (old, new, wanted, words) in table {
        let (said, codes) = problems_with(old, new);
        assert_eq!(codes, [*wanted], "{new:?}\n{said}");
        assert!(said.starts_with("warning[") && said.contains(words), "{new:?} did not say {words:?}:\n{said}");
    }
}

#[test]
fn mistakes_in_messages_and_events_are_explained() {
    let table: &[(&str, &str, &str)] = &[
        (r#"lost_message = "Ftech requests b1 -> b2""#, code::UNKNOWN_WORD, "did you mean `Fetch`?"),
        (r#"lost_message = "Fetch b1 -> b2""#, code::BAD_TERM, "for example `Fetch requests b2 -> b1`"),
        (r#"lost_message = "Fetch requests b1 -> b9""#, code::NO_SUCH_HOST, "there is no host `b9`"),
        (r#"late_message = "Fetch requests b1 -> b2""#, code::MISSING_KEY, "`by` is missing"),
        (r#"lost_message = "Fetch requests b1 -> b2", nth = 0"#, code::OUT_OF_RANGE, "from 1 to 1000000"),
        (r#"force_error = "Produce writers-1 -> b1""#, code::MISSING_KEY, "`code` is missing"),
        (r#"force_error = "Produce writers-1 -> b1", code = 16"#, code::UNKNOWN_WORD, "cannot return NOT_COORDINATOR"),
        (
            r#"force_error = "Produce writers-1 -> b1", code = 0"#,
            code::UNKNOWN_WORD,
            "error codes for Produce: NOT_LEADER_OR",
        ),
        (r#"force_error = "Produce writers-1 -> b1", code = "not_enough_replica""#, code::UNKNOWN_WORD, "did you mean"),
        (r#"force_error = "{Produce, Fetch} writers-1 -> b1", code = 19"#, code::UNKNOWN_WORD, "for Produce and Fetch"),
        (r#"force_error = "writers-1 -> b1", code = 6"#, code::BAD_TERM, "does not name an API"),
        (r#"force_error = "Produce answers b1 -> writers-1", code = 6"#, code::BAD_TERM, "applies only to requests"),
        (r#"force_error = "Vote writers-1 -> b1", code = 6"#, code::BAD_TERM, "supported APIs: Produce, Fetch"),
        (r#"force_error = "Produce b2 -> b1", code = 6"#, code::NOT_TOGETHER, "only clients send Produce"),
        (r#"force_error = "AlterPartition writers-1 -> b1", code = 41"#, code::NOT_TOGETHER, "only nodes send"),
        (r#"force_error = "AlterPartition b2 -> b1", code = 74"#, code::UNKNOWN_WORD, "cannot return"),
        (r#"alter_config = "broker(b9)", config."log.roll.ms" = 9"#, code::NO_SUCH_HOST, "there is no broker `b9`"),
        (r#"alter_config = "broker(b1)", config."log.roll.hours" = 9"#, code::UNKNOWN_PROPERTY, "take `log.roll.ms`"),
        (r#"alter_config = "broker(default)", config."num.partitions" = 9"#, code::UNKNOWN_PROPERTY, "cannot change"),
        (r#"on = "leader_change", kill = "b1""#, code::BAD_REACH, "did you mean `leader_changed`?"),
        (r#"on = "truncated(order/0) + 1s", kill = "b1""#, code::NO_SUCH_TOPIC, "did you mean `orders`?"),
        (r#"on = "struck(lots)", kill = "b1""#, code::NO_SUCH_LABEL, "no fault has the label `lots`"),
        (r#"on = "struck(kill-leader)", kill = "b1""#, code::NOT_TOGETHER, "a `late_message`, `lost_message` or"),
        (r#"on = "quorum_candidate", kill = "there""#, code::NOT_TOGETHER, "`there` needs an `on` event"),
        (r#"kill = "b1", times = 2"#, code::MISSING_KEY, "add a trigger: `on = "),
    ];
    let old = r#"slow_disk = "b3", fsync = "x40""#;
    for (new, wanted, words) in table {
        let (said, codes) = problems_with(old, new);
        assert_eq!(codes, [*wanted], "{new:?}\n{said}");
        assert!(said.contains(words), "{new:?} did not say {words:?}:\n{said}");
    }
}

#[test]
fn schema_2_has_kafkas_timeouts() {
    let timers = |schema: &str, named: &str| {
        let text = GOOD.replacen("schema = 1", schema, 1).replacen("timers  = \"fast\"\n", named, 1);
        let scenario = read("x.toml", text.as_bytes(), &[]).expect("a good scenario").scenario;
        let again = read("y.toml", scenario.resolved().as_bytes(), &[]).expect("it reads back").scenario;
        assert_eq!((again.schema, again.cluster.timers), (scenario.schema, scenario.cluster.timers));
        scenario.cluster.timers
    };
    assert_eq!(timers("schema = 1", ""), Timers::Fast);
    assert_eq!(timers("schema = 2", ""), Timers::Kafka);
    assert_eq!(timers("schema = 2", "timers = \"fast\"\n"), Timers::Fast);
    assert_eq!(timers("schema = 1", "timers = \"kafka\"\n"), Timers::Kafka);
}

#[test]
fn command_line_values_replace_those_of_the_file() {
    let sets = [
        "load.writers.rate=4k/s".to_owned(),
        "cluster.brokers=5".to_owned(),
        "topics.orders.config.\"flush.messages\"=1".to_owned(),
    ];
    let reading = read("x.toml", GOOD.as_bytes(), &sets).unwrap();
    assert_eq!(reading.scenario.cluster.brokers, 5);
    assert_eq!(reading.scenario.topics[0].config["flush.messages"], "1");
    let Work::Produce(produce) = &reading.scenario.loads[0].work else { panic!("writers produce") };
    assert_eq!(produce.pace.rate, 4_000_000);
    let rejection = read("x.toml", GOOD.as_bytes(), &["load.writers.rat=4k/s".to_owned()]).unwrap_err();
    let said = rejection.problems.render(&rejection.source, false);
    assert!(said.contains("did you mean `rate`?"), "{said}");
}

proptest::proptest! {
    #[test]
    fn changed_bytes_never_make_the_reader_panic(at in 0usize..1200, with in "\\PC{0,3}", cut in 0usize..6) {
        let mut text = GOOD.to_owned();
        let at = text.floor_char_boundary(at);
        let end = (at + cut).min(text.len());
        text.replace_range(at..end, &with);
        let _ = problems(&text);
    }
}

#[test]
fn fuzzer_loads_and_keys_of_the_protocol_read_back() {
    let keys = "consume = \"orders\"\napi_version = 7\nbackoff = \"5ms\"\nfetch_session = true\nfetch_min = \"2KiB\"";
    let text =
        GOOD.replace("consume = \"orders\"", &format!("{keys}\n[load.odd]\nunusual = \"admin\"\nrate = \"3/s\""));
    for scenario in [good(&text), good(&good(&text).resolved())] {
        let shape = &scenario.loads[1].options.shape;
        assert_eq!((shape.api_version, shape.backoff, shape.fetch_min), (Some(7), Some(5_000_000), Some(2_048)));
        assert_eq!((shape.has_fetch_session, shape.fetch_max), (Some(true), None));
        assert_eq!(scenario.loads[2].work, Work::Fuzzer { kind: FuzzerKind::Admin, rate: 3_000 });
    }
    assert_eq!(problems(&text.replace("api_version = 7", "api_version = 7\ngroup = \"g\"")).1, [code::NOT_TOGETHER]);
}

#[test]
fn errors_and_pauses_have_limits() {
    let with = |line: &str| GOOD.replace("profile = \"ideal\"", &format!("profile = \"ideal\"\n{line}"));
    assert_eq!(problems(&with("errors.p99 = \"-99% .. +15%\"\ncpu.pause_every = \"1ms\"")).1, [""; 0]);
    for bad in [
        "errors.p99 = \"-100% .. 0%\"",
        "errors.p50 = \"5% .. 4%\"",
        "errors.p50 = \"5%\"",
        "cpu.pause_every = \"999us\"",
    ] {
        assert_eq!(problems(&with(bad)).1, [code::OUT_OF_RANGE], "{bad}");
    }
}

#[test]
fn the_profile_of_kafka_has_its_prices_on_the_usual_server() {
    let [usual, kafka] = ["nvme-plp", "kafka"].map(|name| crate::good(&GOOD.replace("ideal", name)));
    let request = |it| crate::prices(it)[runtime::Work::Request as usize].each;
    assert!(kafka.hardware.costs.are_kafkas && request(&kafka) > request(&usual));
    assert!(kafka.hardware.costs.errors.len() == 3 && crate::derived::hardware::pauses_of(&kafka, "b1").is_some());
    assert_eq!(kafka.hardware.costs.of("b1", "disk"), usual.hardware.costs.of("b1", "disk"));
    assert_eq!(crate::good(&kafka.resolved()).resolved(), kafka.resolved());
}

#[test]
fn an_instance_caps_its_volume_and_leaves_the_clients_their_own_machines() {
    let on = |hardware: &str| crate::good(&GOOD.replace("\"ideal\"", hardware));
    let write_mib_s =
        |hardware| crate::hardware::machine_of(&on(hardware), "b1").drive.unwrap().write_bytes_per_second >> 20;
    assert_eq!(write_mib_s("'m5.2xlarge'"), 125);
    assert_eq!(write_mib_s("'m5.2xlarge'\nvolume = 'gp2'"), 250);
    assert_eq!(write_mib_s("'m5.large'\nvolume = 'gp2'"), 77);
    assert_eq!(write_mib_s("'i3en.2xlarge'"), 635);

    let cores = |host| crate::hardware::machine_of(&on("'m5.large'"), host).cpu.unwrap().cores;
    assert_eq!((cores("b1"), cores("writers-1")), (2, 8));
    for profile in crate::profile_names() {
        let resolved = on(&format!("'{profile}'\nvolume = 'st1'")).resolved();
        assert_eq!(crate::good(&resolved).resolved(), resolved);
    }
}

#[test]
fn an_unquoted_name_with_dots_gets_its_quoted_form() {
    for (table, expected) in [
        ("[topics.orders.v1]\npartitions = 1", r#"topics."orders.v1""#),
        ("[topics.shop.orders.v1]", r#"topics."shop.orders.v1""#),
        ("[topics]\na.b.replicas = 1", r#"topics."a.b""#),
        ("[topics.a.b.config]\n'retention.ms' = 1", r#"topics."a.b""#),
        ("[swarm.topics.a.b]\npartitions = [1, 2]", r#"swarm.topics."a.b""#),
        ("[load.a.b]\nconsume = 'orders'", r#"load."a.b""#),
        ("[program.a.b]\ninstances = 2", r#"program."a.b""#),
        ("[security]\nprotocol = 'SSL'\nquotas.a.b.producer_byte_rate = 1", r#"security.quotas."a.b""#),
        ("[cluster.racks]\neu.west = ['b1']", r#""eu.west""#),
        ("[topics.orders.config]\nmin.insync.replicas = 1", r#""min.insync.replicas""#),
        ("[load.readers.config]\nmax.poll.records = 1", r#""max.poll.records""#),
    ] {
        let (report, _) = problems(&format!("{GOOD}{table}"));
        assert!(report.contains(&format!("did you mean `{expected}`?")), "{table}\n{report}");
    }

    for mistake in ["retention.ms = 1", "confg = { 'retention.ms' = 1 }"] {
        let (report, codes) = problems_with("partitions = 6", mistake);
        assert!(codes == [code::UNKNOWN_KEY] && !report.contains("must be quoted"), "{report}");
    }
}

#[test]
fn a_phase_rate_on_a_load_points_to_the_phase() {
    for rate in ["max", "sustainable", "70% of capacity"] {
        let (report, _) = problems_with("2k/s", rate);
        assert!(report.contains(&format!("timeline.phases.PHASE.rate={rate}")), "{report}");
    }

    let advice = ["load.writers.rate=phase", "timeline.phases.warmup.rate=max"].map(str::to_owned);
    assert!(read("test.toml", GOOD.as_bytes(), &advice).is_ok());
}

fn with_directories(config: &str, faults: &str) -> String {
    GOOD.replace(r#""min.insync.replicas" = 2"#, config).replace("faults = [", &format!("faults = [{faults}"))
}

#[test]
fn disk_faults_on_different_directories_are_not_duplicates() {
    for fault in ["stall_disk = 'b1'", "slow_disk = 'b1', fsync = '1s'"] {
        let codes = |second: &str| {
            let line = |label, dir| format!("{{ at = '6s', for = '1s', label = '{label}', dir = '{dir}', {fault} }},");
            problems(&with_directories("'log.dirs' = '/a,/b'", &(line("one", "/b") + &line("two", second)))).1
        };
        assert!(codes("/a").is_empty(), "{fault}");
        assert_eq!(codes("/b"), [code::IN_VAIN], "{fault}");
    }
}

#[test]
fn a_metadata_directory_is_a_separate_disk_if_a_fault_names_a_directory() {
    let config = "'log.dirs' = '/a', 'metadata.log.dir' = '/m'";
    let fault = "stall_disk = 'b1', dir = '/m', for = '1s'";
    let scenario = good(&with_directories(config, &format!("{{ at = '6s', {fault} }},")));
    assert_eq!(Vec::from_iter(node::layout(&scenario, "b1").all()), ["/m", "/a"]);

    let mut properties = node::properties(&scenario, "b1");
    node::confine_directories(&mut properties, "root");
    assert_eq!([&properties["metadata.log.dir"], &properties["log.dirs"]], ["root/0", "root/1"]);

    let mut running = good(&with_directories(config, ""));
    assert!(running.add_fault(fault, 0).unwrap_err().to_string().contains("only one simulated disk"));
    assert_eq!(node::layout(&running, "b1").all().count(), 1);
}
