//! The hardware profiles that come with the program. All but that of Kafka are typical values, and no measurement.

/// The profile of a scenario of schema 2 that names none.
pub(crate) const DEFAULT: &str = "nvme-plp";

/// What all presets have: a server with eight cores in a data centre.
pub(crate) const SERVER: &str = r#"
link = { latency = "100us", jitter = "20us" }
nic = { mbit_s = 10000 }
disk = { read = "1us", write = "1us", dirty = "1GiB", write_back = "30s", cache = "8GiB" }

[cpu]
cores = 8
timer = "1ms"
wake_up = "lognormal(p50=5us, p99=50us)"
request = "3us"
response = "2us"
check = "1us + 15ns/record + 80ns/KiB"
decompress = "5us + 200ns/KiB"
append = "3us"
copy = "3us + 80ns/KiB"
read = "2us"
tick = "1us"
produce = "0s + 400ns/record + 500ns/KiB"
batch = "4us + 300ns/record"
compress = "5us + 400ns/KiB"
consume = "2us + 200ns/record + 300ns/KiB"
switch = "3us"
wake = "3us"
cold = "10us"
poll = "1us"
send = "6us + 150ns/KiB"
receive = "2us + 150ns/KiB"
file = "3us + 3us/record + 200ns/KiB"
sync = "30us + 300ns/KiB"
handshake = "500us"
encrypt = "1us + 400ns/KiB"
"#;

/// Each preset with what it has in place of the values of the first one and of [`SERVER`].
pub(crate) const PRESETS: &[(&str, &str)] = &[
    (
        DEFAULT,
        r#"disk = { fsync = "lognormal(p50=50us, p99=200us)", read_mib_s = 3000, write_mib_s = 2000, iops = 200000, queue = 32 }"#,
    ),
    (
        "nvme-consumer",
        r#"disk = { fsync = "lognormal(p50=1.6ms, p99=9ms)", read_mib_s = 3000, write_mib_s = 900, iops = 50000, queue = 1 }"#,
    ),
    (
        "cloud-ssd",
        r#"disk = { fsync = "lognormal(p50=1.5ms, p99=5ms)", read_mib_s = 125, write_mib_s = 125, iops = 3000, queue = 16 }"#,
    ),
    (
        "hdd",
        r#"disk = { fsync = "lognormal(p50=6ms, p99=30ms)", read_mib_s = 180, write_mib_s = 180, iops = 200, queue = 1 }"#,
    ),
    ("kafka", include_str!("kafka.toml")),
];
