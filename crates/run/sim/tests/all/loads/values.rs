//! What records contain, and how they compress.

use report::HostKind;

use super::{assert_near, passed, problems_of, row};

/// The bytes on the wire for the records of the writers, in full batches.
fn bytes(sets: &[&str]) -> f64 {
    let of = |rate: &str| {
        let full = ["topics.orders.partitions=1", "load.writers.linger=1s", "load.writers.record=2KiB", rate];
        passed(&[&full, sets].concat()).measurements.usage.network_bytes as f64
    };
    of("load.writers.rate=steps(0s: 0/s, 2s: 600/s)") - of("load.writers.rate=steps(0s: 0/s, 2s: 1/s)")
}

#[test]
fn bytes_on_the_wire_follow_the_ratio() {
    let plain = bytes(&["load.writers.batch=64KiB"]);
    for (codec, ratio) in [("gzip", 2.0), ("snappy", 3.0), ("lz4", 4.0), ("zstd", 5.0)] {
        let sets = [format!("load.writers.compression={codec}"), format!("load.writers.compressible={ratio}x")];
        assert_near(plain / bytes(&[&sets[0], &sets[1], "load.writers.batch=64KiB"]), ratio, 0.05);
    }
}

#[test]
fn producers_brokers_and_consumers_pay_for_their_codec() {
    let cpu_ns = |codec: &str| {
        let codec = format!("load.writers.compression={codec}");
        let records = ["load.writers.record=2KiB", "load.writers.compressible=3x"];
        let result = passed(&[&["hardware.profile=kafka", &codec][..], &records].concat());
        let work = &result.measurements.usage.work;
        [(HostKind::Clients, "compress"), (HostKind::Nodes, "decompress"), (HostKind::Clients, "decompress")]
            .map(|wanted| work.iter().find(|row| (row.of, row.kind) == wanted).expect("a row").cpu_ns)
    };
    assert_eq!(cpu_ns("none"), [0; 3]);
    for (lz4, gzip) in cpu_ns("lz4").into_iter().zip(cpu_ns("gzip")) {
        assert!(lz4 > 0 && gzip > 2 * lz4, "{lz4} and {gzip}");
    }
}

#[test]
fn texts_have_their_sizes_and_are_recognized() {
    let mean = |values: &str| {
        let texts =
            format!(r#"load.texts={{ produce = "orders", rate = "100/s", headers.a = "${{uuid}}", {values} }}"#);
        let result = passed(&["load.writers.rate=1/s", &texts]);
        let own = result
            .measurements
            .measured
            .phases
            .iter()
            .find(|it| it.load == "texts" && it.phase == "steady")
            .expect("a row");
        assert_eq!(row(&result, "steady").errors() + own.errors() + own.e2e.censored, 0);
        own.bytes_within as f64 / own.acked_within as f64
    };
    assert_near(mean(r#"template = '{"id":"${uuid}","n":${int(10..99)},"a":${letters(3)}}'"#), 8.0 + 60.0, 0.0);
    assert_near(mean(r#"lines = ["a", "bcd", "größer"]"#), 8.0 + 4.0, 0.01);
}

#[test]
fn mistakes_are_named() {
    for (set, expected) in [
        ("load.writers.compressible=50x", "from `1x` to `20x`"),
        ("load.writers.compressible=100%", "from `1x` to `20x`"),
        ("load.writers.template=${uid}", "did you mean `uuid`"),
        ("load.writers.template=${int(9..1)}", "like `${int(1..100)}`"),
        ("load.writers.template=${seq", "field is not closed"),
        ("load.writers.template=text", "remove `record`"),
        ("load.writers.lines=[]", "one line or more"),
    ] {
        let refused = problems_of(set);
        assert!(refused.contains(expected), "{refused}");
    }
}
