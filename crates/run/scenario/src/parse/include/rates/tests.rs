//! Tables as tools write them, and tables that must not be guessed at.

use super::*;
use crate::syntax::formula::{show_steps, steps};
use crate::syntax::units::RecordSize;

/// The steps with the titles of all warnings, or the place and the title of the first error.
fn outcome(text: &str, phases: Option<u64>) -> Result<(String, Vec<String>), (&str, String)> {
    let mut problems = Problems::default();
    let steps = read(text, None, phases, &mut problems).steps;
    if let Some(error) = problems.list.iter().find(|it| it.severity == problem::Severity::Error) {
        return Err((&text[error.place.clone().and_then(|place| place.span).unwrap_or(0..0)], error.title.clone()));
    }
    Ok((show_steps(&steps), problems.list.into_iter().map(|it| it.title).collect()))
}

#[test]
fn a_table_means_the_same_however_it_was_saved() {
    for text in [
        "second,records,bytes\n0,100,10000\n10,0.5,\n",
        "# traffic\n0, 100, 1e4\n\n10,\t0.5",
        "sep=;\r\nBytes;Seconds;Records/s;note\r\n10000;0;100;calm\r\n;10;0,5;\r\n;;;\r\n",
        "\"second\"\t\"records\"\t\"bytes\"\r1800000000\t100\t10000\r1800000010\t0.5\t",
        "Time,Messages in,Bytes in\n1800000000000,100 msg/s,10 kB/s\n1800000010000,0.5 msg/s,\n",
        "Time,Messages in,Bytes in\n0,100,80 kb/s\n10,0.5,\n",
        "Time,Messages in,Bytes in\n0,100,78.125 Kib/s\n10,0.5,\n",
        "time (ms),records/min,bytes (KiB)\n0,6000,9.765625\n10000,30,null\n",
    ] {
        let expected = "steps(0s: 100/s of 100B, 10s: 0.500/s, 20s: 0/s)".to_owned();
        assert_eq!(outcome(text, None), Ok((expected, vec![])), "{text}");
    }
}

#[test]
fn exports_of_tools_are_taken_as_they_are() {
    let query = "\"sum(rate(kafka_server_brokertopicmetrics_messagesin_total{a=\"\"b/min\"\"}[5m]))\"";
    for text in [
        "\"Time\",\"Messages in\"\r\n2026-03-02 10:00:00,850\r\n2026-03-02 10:00:20,1200.5\r\n",
        "\"Time\",\"1\"\n2026-03-02 10:00:00,850 ops/s\n2026-03-02 10:00:20,1.2005 K ops/s\n",
        &format!("Time,{query}\n1772445600000,850\n1772445620000,1.2005e+3\n"),
        "Series;Time;Value\n\"b1:9092\";\"2026-03-29T01:59:50+01:00\";850\n\"b1:9092\";\"2026-03-29T03:00:10+02:00\";1200.5",
        "query,group,time,value\nsum:kafka.messages_in.rate{*},*,2026-03-02T10:00:00.000Z,850\n\
         sum:kafka.messages_in.rate{*},*,2026-03-02T10:00:20.000Z,1200.5\n",
        r#"{"data":{"result":[{"metric":{},"values":[[1772445600.781,"850"],[1772445620.781,"1200.5"]]}]}}"#,
        r#"{"series":[{"expression":"sum:kafka.in{*}","pointlist":[[1772445600000.0,850],[1772445620000.0,1200.5]]}]}"#,
        r#"{"series":[{"unit":[{"name":"message"},{"name":"minute"}],"pointlist":[[0,51000],[20,72030]]}]}"#,
        "Orders, March\nExported;2026-03-02\n\nZeit;Nachrichten\n02.03.2026 10:00:00;850\n02.03.2026 10:00:20;1.200,5\n",
        "Date,Time,Rate\n3/2/2026,11:59:50 PM,850\n3/3/2026,12:00:10 AM,\"1,200.5\"\n",
        "time\trecords\n23:59:50\t850\n0:00:10\t1\u{202f}200,5\n",
        "second,records\n46083.4166667,850\n46083.4168981,1200.5\n",
        "Records per minute\ntime,orders\n20,72030\n0,51000\n",
        "@timestamp per 20 seconds,records/20s\n\"Mar 2, 2026 @ 10:00:00.000\",17000\n\"Mar 2, 2026 @ 10:00:20.000\",24010",
    ] {
        let expected = "steps(0s: 850/s, 20s: 1200.500/s, 40s: 0/s)".to_owned();
        assert_eq!(outcome(text, None), Ok((expected, vec![])), "{text}");
    }
}

#[test]
fn other_numbers_of_a_file_tell_what_a_mark_means() {
    let first =
        |text: &str| outcome(text, None).map(|(steps, _)| steps[10..].split(',').next().unwrap().to_owned()).ok();
    assert_eq!(first("0\t1.200\n1\t950,5").as_deref(), Some("1200/s"));
    assert_eq!(first("0\t1.200\n1\t1.200.000").as_deref(), Some("1200/s"));
    assert_eq!(first("0\t1.200\n1\t950.5").as_deref(), Some("1.200/s"));
    assert_eq!(first("0\t1,200\n1\t950.5").as_deref(), Some("1200/s"));
    assert_eq!(first("0,1.200\n1,950").as_deref(), Some("1.200/s"));
    assert_eq!(first("0,1.200\n1,\"950,5\"").as_deref(), Some("1200/s"));
    assert_eq!(first("0\t1.200\n1\t950"), None);
    assert_eq!(first("0;1.200\n1;950,5\n2;0.5"), None);
}

#[test]
fn a_wrong_row_is_shown() {
    for (row, words) in [
        ("0,5", "not later"),
        ("1,\"1,000\"", "a thousands separator"),
        ("1,1,000,50000", "4 cells"),
        ("1,100,300", "3 bytes"),
        ("1,-5", "not a non-negative number"),
        ("1,1 2", "not a non-negative number"),
        ("1,5 ms", "not a valid unit"),
        ("1,5 MB/s", "not a valid unit"),
        ("1", "no record rate"),
        ("Total,5", "not a valid time"),
        ("#REF!,5", "not a valid time"),
        ("1800000000000,5", "decades"),
    ] {
        let text = format!("second,records,bytes\r\n0,1,20\r\n{row}\r\n");
        let found = outcome(&text, None);
        assert!(found.as_ref().is_err_and(|(place, title)| *place == row && title.contains(words)), "{row}: {found:?}");
    }
}

#[test]
fn a_table_that_has_no_rate_of_a_load_is_refused_with_the_cause() {
    for (text, words) in [
        ("Time,Bytes in\n0,1\n5,2", "column with the record rate"),
        ("Time,orders\n0,1 MB/s\n5,2 MB/s", "column with the record rate"),
        ("Time,b1,b2\n0,1,2\n5,2,3", "several series: `b1`, `b2`"),
        ("series,time,value\na,0,1\nb,0,1\n", "not later"),
        (r#"[{"values":[]},{"values":[]}]"#, "2 series"),
        ("Time,orders per minute\n0,1\n5,2", "could be a unit, or only a name"),
        ("Orders per hour\nTime,orders\n0,1\n5,2", "could be a unit, or only a name"),
        ("Time,records,kb/s\n0,1,1\n5,2,2", "bits or bytes"),
        ("date,records\n01/02/2026,1\n02/02/2026,1", "the day or the month"),
        ("time,records\n0.4166667,1\n0.4168981,1", "fractions of a day"),
        ("time,records\n20260302100000,1\n20260302100020,1", "not a valid Unix time"),
        ("O,100\n5,100", "cannot find a time column"),
        ("second,records\n", "no rates"),
    ] {
        let found = outcome(text, None);
        assert!(found.as_ref().is_err_and(|(_, title)| title.contains(words)), "{text}: {found:?}");
    }
}

#[test]
fn a_name_is_no_unit_unless_all_its_words_are() {
    for name in ["k8s-logs", "billing.daily", "events.hourly", "cpu-offset", "mb-orders", "rate(bytes_total[1m])"] {
        let expected = "steps(0s: 100/s, 20s: 90/s, 40s: 0/s)".to_owned();
        assert_eq!(outcome(&format!("Time,{name}\n0,100\n20,90"), None), Ok((expected, vec![])), "{name}");
    }
}

#[test]
fn a_long_column_that_only_rises_needs_its_meaning() {
    let table = |name: &str, values: &[u64]| {
        let rows = values.iter().enumerate().map(|(index, value)| format!("\n{},{value}", 10 * index));
        format!("time,{name}{}", String::from_iter(rows))
    };
    let rising = [100, 200, 400, 500, 600, 700, 800, 900, 1_000];
    let restarted = [9_100, 9_200, 9_400, 100, 200, 300, 400, 500, 600];
    for values in [rising, restarted] {
        let text = table("orders", &values);
        assert!(outcome(&text, None).is_err_and(|(_, title)| title.contains("a rate or a counter")));
        let describe = |meaning| read(&text, Some(meaning), None, &mut Problems::default()).description;
        assert_eq!(describe(Meaning::Counter), "`orders` as a counter of records, mean 11.250/s, peak 20/s");
        assert!(describe(Meaning::Rate).starts_with("`orders` as records per second"));
    }
    assert!(outcome(&table("records/s", &rising), None).is_ok());
    assert!(outcome(&table("orders", &[1, 2, 3, 4, 5, 4, 6, 7, 8]), None).is_ok());
}

#[test]
fn what_is_left_out_or_filled_in_is_named() {
    let warned = |text: &str, phases: u64| {
        let (steps, warnings) = outcome(text, Some(phases * SECOND)).unwrap();
        format!("{steps} {}", warnings.join("; "))
    };
    assert_eq!(
        warned("second,records_failed,records\n0,1,7", 1),
        "steps(0s: 7/s, 1s: 0/s) using column `records` as the rate, and ignoring: `records_failed`"
    );
    assert_eq!(warned("Time,in\n0,7\n1,\n2,8\n3,NaN", 4), "steps(0s: 7/s, 2s: 8/s, 4s: 0/s) rows without a rate: 2");
    assert!(warned("10:00:00,1\n10:00:01,1\n10:00:02,1\n10:00:09,1", 16).ends_with("a gap of 7s after this row"));
    assert!(warned("0,1\n20,9", 29).ends_with("this rate file covers 40s, but the phases last 29s"));
    assert!(warned("0,1\n20,9", 30).ends_with(") "));
    assert!(warned("0,1\n20,9", 54).ends_with("this rate file covers 40s, but the phases last 54s"));
}

proptest::proptest! {
    #[test]
    fn any_text_gives_valid_steps_or_a_problem(
        text in "(Time,[a-z/ 0-9]{1,9}\n)?(([0-9]{1,13}|[0-9:./-]{1,19})[,;\t]([0-9., ]{1,9}|1e99|\"|\\PC){1,2}(,[0-9]{1,9})?(\r\n|\n|\r)){0,4}\\PC?"
    ) {
        proptest::prop_assert!(outcome(&text, Some(SECOND)).map_or(true, |(shown, _)| steps(&shown, RecordSize::PROVISIONAL).is_ok()));
    }
}
