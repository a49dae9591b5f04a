//! The keys of `[hardware]`. A profile file has the same keys.

use crate::model::costs::{Costs, IDEAL, NamedParameter, PageCache, Parameter, Parameters};
use crate::model::swarm::Kind;
use crate::model::{DiskSpec, Hardware, LinkSpec};
use crate::parse::cloud::VOLUMES;
use crate::parse::key::context::Context;
use crate::parse::key::declaration::{Place, field};
use crate::parse::key::format::{
    Format, KeyValue, custom, duration, integer, interval, parsed, short_time, size, string, time_distribution, words,
};
use crate::parse::key::table::{StaticTable, keys, nested};
use crate::parse::presets::profile_names;
use crate::parse::reader::common::host_lists;
use crate::parse::reader::racks::rack_links;
use crate::syntax::document::Fields;
use crate::syntax::formula::{self, show_distribution, show_factor, show_price};
use crate::syntax::term;
use crate::syntax::toml_text::{self, quoted};
use crate::syntax::units::{self, ParseError, show_duration, show_size};

keys! {
    static HARDWARE: Costs = "Hardware";

    /// Supplies every value that is not set here. A profile file has the keys of this table.
    "profile": profile() => field!(preset), derived("`\"nvme-plp\"` since schema 2");
    /// The name of the hardware in reports.
    "name": string().optional() => field!(name), unset("the profile's");
    /// How the predictions compared with real brokers. Reports print this text.
    "compared": string().optional() => field!(compared);
    /// The broker on which the CPU costs were measured. Reports print it.
    "prices_of": words(&[("wavetank", false), ("kafka", true)]) => field!(are_kafkas), default("wavetank");
    /// How far real values were from the predictions. Reports then show
    /// [what to expect](docs/guides/benchmarks.md#ranges).
    "errors": nested(&ERRORS, read_errors) => field!(errors), unset("none");
    /// At or above this size, brokers send records [directly from files](docs/internals/simulator.md#files-and-limits).
    /// Real brokers do so at 64 KiB.
    "sendfile": size().optional() => field!(kernel.sendfile), unset("never");
    /// The [open file limit](docs/broker/operation.md#open-files) of each process. A controller that is also a broker
    /// has an eighth of it for its connections, and each broker needs up to five.
    "open_files": integer(64..=1 << 20).optional() => field!(kernel.open_files), unset("no limit");
    /// Hosts, loads or `all` that share the cores, disk and NIC of the first host in their list. Links between them
    /// take 1 µs.
    "hosts": host_lists(toml_text::table) => field!(shared), unset("none");
    /// [Latency and price between racks](docs/guides/zones.md#another-region).
    "between_racks": rack_links() => field!(between_racks), written_if(|costs| !costs.between_racks.is_empty());
    /// A [cloud volume](docs/guides/benchmarks.md#cloud-instances) that replaces the profile's disk.
    "volume": words(&Vec::from_iter(VOLUMES.iter().map(|it| (it.name, it.name)))).optional() => field!(volume),
        unset("the profile's");
    /// With `"auto"`, ramps and the rates `"max"` and `"sustainable"` measure what the drive can sustain. With
    /// `"steady"`, the page cache is full in every phase. With `"empty"`, it absorbs writes up to `disk.dirty`.
    "page_cache": words(&[("auto", PageCache::Auto), ("steady", PageCache::Steady), ("empty", PageCache::Empty)])
        => field!(page_cache), default("auto");
}

keys! {
    static ERRORS: Errors = "Prediction errors";

    /// The error of the predicted capacity.
    "capacity": error_range() => ERROR;
    /// The error of the predicted median latency.
    "p50": error_range() => ERROR;
    /// The error of the predicted 99th percentile.
    "p99": error_range() => ERROR;
}

keys! {
    static LINK: Machine = "Link";

    /// The one-way latency between two hosts.
    "latency": duration().optional() => field!(link.latency), unset("100 µs"), swarm;
    /// The maximum random delay that is added to the latency.
    "jitter": duration().optional() => field!(link.jitter), unset("none"), swarm;
    /// The bandwidth between two hosts in Mbit/s.
    "mbit_s": integer(1..=1_000_000).optional() => field!(link.mbit_s), unset("no limit"), swarm;
}

keys! {
    static DISK: Machine = "Disk";

    /// The latency of a read from the page cache.
    "read": duration().optional() => field!(disk.read), unset("5 µs"), swarm;
    /// The latency of a write into the page cache.
    "write": duration().optional() => field!(disk.write), unset("5 µs"), swarm;
    /// The latency of an fsync whose pages are already written. With Kafka's defaults, only the metadata log waits for
    /// fsyncs. Topics wait with `flush.messages` or `flush.ms`.
    "fsync": parsed("time or distribution", parse_fsync, show_figure) => FSYNC, derived("100 µs"),
        swarm_as(Kind::Duration);
    /// The read bandwidth in MiB/s.
    "read_mib_s": count(1_000_000) => OF_DISK, derived("no limit");
    /// The write bandwidth in MiB/s.
    "write_mib_s": count(1_000_000) => OF_DISK, derived("no limit");
    /// The maximum number of transfers per second.
    "iops": count(1_000_000_000) => OF_DISK, derived("no limit");
    /// The number of concurrent fsyncs.
    "queue": count(1_024) => OF_DISK, derived("32");
    /// With more dirty bytes in the page cache, writes wait for the drive. Write-back begins at half of this size.
    "dirty": parameter(size(), Parameter::Size) => OF_DISK, derived("1 GiB");
    /// The age at which dirty pages are always written.
    "write_back": parameter(short_time(), Parameter::Time) => OF_DISK, derived("30 s");
    /// Data must be read from the drive once this many bytes were written after it.
    "cache": parameter(size(), Parameter::Size) => OF_DISK, derived("no limit");
    /// The length of the drive's occasional stalls.
    "stall": parameter(time_distribution(), Parameter::Times) => OF_DISK, derived("none");
    /// The mean time that the drive spends on fsyncs between two stalls.
    "stall_every": parameter(interval(), Parameter::Time) => OF_DISK, derived("1 s");
    /// The instance's limit on the bandwidth of its volumes in MiB/s. It caps `read_mib_s` and `write_mib_s`.
    "max_mib_s": count(1_000_000) => OF_DISK, derived("no limit");
    /// The instance's limit on `iops`.
    "max_iops": count(1_000_000_000) => OF_DISK, derived("no limit");
}

keys! {
    static NIC: Machine = "NIC";

    /// The bandwidth of each host in Mbit/s, in each direction.
    "mbit_s": count(1_000_000) => OF_NIC, derived("no limit");
}

keys! {
    static CPU: Machine = "CPU";

    /// The cores that a host's [threads](docs/internals/cost-model.md#threads) share.
    "cores": count(1_024) => OF_CPU, derived("1");
    /// How many cores one client uses at a time. In a real run, a client has one thread.
    "client_threads": count(1_024) => OF_CPU, derived("no limit");
    /// Multiplies all [CPU costs](docs/internals/cost-model.md#cpu-costs).
    "scale": parameter(parsed("percentage", formula::factor, show_factor), Parameter::Percent) => OF_CPU, derived("100 %");
    /// Timers fire at multiples of this time, and up to one tick later if the process sleeps.
    "timer": parameter(short_time(), Parameter::Time) => OF_CPU, derived("exact");
    /// How long an idle core takes to start working.
    "wake_up": parameter(time_distribution(), Parameter::Times) => OF_CPU, derived("none");
    /// The length of a node's occasional pauses, such as garbage collections. Clients do not pause.
    "pause": parameter(time_distribution(), Parameter::Times) => OF_CPU, derived("none");
    /// The mean CPU time between two pauses.
    "pause_every": parameter(interval(), Parameter::Time) => OF_CPU, derived("1 s");
    /// A node decodes a request.
    "request": cost() => OF_CPU;
    /// A node encodes a response.
    "response": cost() => OF_CPU;
    /// A broker validates a produced batch.
    "check": cost() => OF_CPU;
    /// A broker decompresses a batch to validate it, whatever its codec.
    "decompress": cost() => OF_CPU;
    /// A leader appends a batch.
    "append": cost() => OF_CPU;
    /// A follower appends fetched batches.
    "copy": cost() => OF_CPU;
    /// A broker reads a partition.
    "read": cost() => OF_CPU;
    /// A partition's timer fires.
    "tick": cost() => OF_CPU;
    /// A producer creates a record.
    "produce": cost() => OF_CPU;
    /// A producer sends a batch.
    "batch": cost() => OF_CPU;
    /// A producer compresses a batch, whatever its codec.
    "compress": cost() => OF_CPU;
    /// A consumer receives the records of a partition.
    "consume": cost() => OF_CPU;
    /// A context switch.
    "switch": cost() => OF_CPU;
    /// An idle core wakes up to run a thread.
    "wake": cost() => OF_CPU;
    /// A process resumes after sleeping for 0.5 ms.
    "cold": cost() => OF_CPU;
    /// A task is polled.
    "poll": cost() => OF_CPU;
    /// A system call writes to a socket.
    "send": cost() => OF_CPU;
    /// A system call reads from a socket.
    "receive": cost() => OF_CPU;
    /// A system call on a file. The cost per record is paid once for the first 4 KiB of new pages, and again for each
    /// doubling.
    "file": cost() => OF_CPU;
    /// The system call of an fsync.
    "sync": cost() => OF_CPU;
    /// One side performs a TLS handshake.
    "handshake": cost() => OF_CPU;
    /// TLS encrypts or decrypts bytes.
    "encrypt": cost() => OF_CPU;
    /// What gzip [adds](docs/internals/cost-model.md#codecs) to compressing a batch, by its uncompressed size.
    "compress_gzip": cost() => OF_CPU, derived("measured");
    /// The same for snappy.
    "compress_snappy": cost() => OF_CPU, derived("measured");
    /// The same for lz4.
    "compress_lz4": cost() => OF_CPU, derived("measured");
    /// The same for zstd.
    "compress_zstd": cost() => OF_CPU, derived("measured");
    /// What gzip adds to reading a batch in a broker or a consumer, by its uncompressed size.
    "decompress_gzip": cost() => OF_CPU, derived("measured");
    /// The same for snappy.
    "decompress_snappy": cost() => OF_CPU, derived("measured");
    /// The same for lz4.
    "decompress_lz4": cost() => OF_CPU, derived("measured");
    /// The same for zstd.
    "decompress_zstd": cost() => OF_CPU, derived("measured");
}

/// A table that describes one part of a machine, for all hosts or for one.
pub(super) struct Device {
    pub key: &'static str,
    pub table: &'static StaticTable<Machine>,
    /// Its name in diagnostics.
    title: &'static str,
    unsupported_keys: &'static [&'static str],
    is_inline: bool,
}

pub(super) static DEVICES: [Device; 4] = [
    Device { key: "link", table: &LINK, title: "a link", unsupported_keys: &["buffer"], is_inline: true },
    Device { key: "disk", table: &DISK, title: "a disk", unsupported_keys: &[], is_inline: true },
    Device { key: "nic", table: &NIC, title: "a network card", unsupported_keys: &[], is_inline: false },
    Device { key: "cpu", table: &CPU, title: "a CPU", unsupported_keys: &[], is_inline: false },
];

/// The devices of `[hardware.clients]`: the NIC and the CPU.
fn client_devices() -> &'static [Device] {
    &DEVICES[2..]
}

/// The values of all devices.
#[derive(Default)]
pub(crate) struct Machine {
    link: LinkSpec,
    disk: DiskSpec,
    parameters: Parameters,
}

impl Machine {
    fn of_all_hosts(hardware: &Hardware) -> Self {
        Self { link: hardware.link, disk: hardware.disk, parameters: hardware.costs.all.clone() }
    }

    fn get(&self, table: &str, key: &str) -> Option<Parameter> {
        Some(self.parameters.iter().find(|it| it.table == table && it.key == key)?.figure.clone())
    }

    fn set(&mut self, table: &'static str, key: &'static str, parameter: Parameter) {
        self.parameters.retain(|it| it.table != table || it.key != key);
        self.parameters.push(NamedParameter { table, key, figure: parameter });
    }

    fn read(devices: &[Device], fields: &mut Fields<'_>, cx: &mut Context<'_>) -> Self {
        let mut machine = Self::default();
        for device in devices {
            let Some(mut fields) = fields.open(device.key, device.title, cx.problems) else { continue };
            fields.later(device.unsupported_keys);
            device.table.read(&mut machine, &mut fields, cx);
            fields.finish(cx.problems);
        }
        machine
    }

    fn write(mut self, devices: &[Device], lines: &mut Vec<String>) {
        for Device { key, table, is_inline, .. } in devices {
            if *is_inline {
                lines.push(format!("{key} = {}", table.write_inline(&mut self)));
            } else {
                lines.extend(table.write(&mut self).iter().map(|line| format!("{key}.{line}")));
            }
        }
    }
}

const OF_DISK: Place<Machine, Parameter> =
    Place::Named(|it, key| it.get("disk", key), |it, key, new| it.set("disk", key, new));
const OF_NIC: Place<Machine, Parameter> =
    Place::Named(|it, key| it.get("nic", key), |it, key, new| it.set("nic", key, new));
const OF_CPU: Place<Machine, Parameter> =
    Place::Named(|it, key| it.get("cpu", key), |it, key, new| it.set("cpu", key, new));

/// A fixed time, which `[swarm]` may have generated, overrides a distribution.
const FSYNC: Place<Machine, Parameter> = Place::Computed(
    |machine| machine.disk.fsync.map(Parameter::Time).or_else(|| machine.get("disk", "fsync")),
    |machine, fsync| match fsync {
        Parameter::Time(time) => machine.disk.fsync = Some(time),
        times => machine.set("disk", "fsync", times),
    },
);

fn parse_fsync(text: &str) -> Result<Parameter, ParseError> {
    if text.contains('(') {
        return formula::distribution(text, formula::short_time).map(Parameter::Times);
    }
    units::duration(text).map(Parameter::Time)
}

fn show_figure(parameter: Parameter) -> String {
    match parameter {
        Parameter::Count(count) => count.to_string(),
        Parameter::Time(nanos) => show_duration(nanos),
        Parameter::Size(bytes) => show_size(bytes),
        Parameter::Percent(hundredths) => show_factor(hundredths),
        Parameter::Times(times) => show_distribution(&times, show_duration),
        Parameter::Price(price) => show_price(price),
    }
}

fn parameter<V: KeyValue>(format: Format<V>, wrap: fn(V) -> Parameter) -> Format<Parameter> {
    let Format { values, read, .. } = format;
    custom(&values, move |fields, key, cx| read(fields, key, cx).map(wrap), |parameter| quoted(&show_figure(parameter)))
}

fn count(max: i64) -> Format<Parameter> {
    Format { show: Box::new(show_figure), ..parameter(integer(1..=max), Parameter::Count) }
}

fn cost() -> Format<Parameter> {
    parameter(parsed("cost", formula::price, show_price), Parameter::Price)
}

fn profile() -> Format<Option<&'static str>> {
    let presets = profile_names().map(|name| (name, Some(name)));
    words(&Vec::from_iter(presets.chain([(IDEAL, None), ("file:PATH", None)])))
}

type Errors = Vec<(&'static str, [i32; 2])>;

const ERROR: Place<Errors, [i32; 2]> =
    Place::Named(|all, key| Some(all.iter().find(|it| it.0 == key)?.1), |all, key, range| all.push((key, range)));

fn error_range() -> Format<[i32; 2]> {
    parsed("like `\"-5% .. +20%\"`", formula::errors, |[low, high]| format!("{low:+}% .. {high:+}%"))
}

fn read_errors(fields: &mut Fields<'_>, _: &Fields<'_>, cx: &mut Context<'_>) -> Option<Errors> {
    fields.title = "the prediction errors".to_owned();
    ERRORS.read_all(Errors::new(), fields, cx)
}

/// The profile's values have been merged into `fields` by now.
pub(crate) fn read(mut fields: Fields<'_>, cx: &mut Context<'_>) -> Hardware {
    fields.later(&["links"]);
    let mut hardware = Hardware::default();
    HARDWARE.read(&mut hardware.costs, &mut fields, cx);
    Machine { link: hardware.link, disk: hardware.disk, parameters: hardware.costs.all } =
        Machine::read(&DEVICES, &mut fields, cx);

    if let Some(mut fields) = fields.open("clients", "[hardware.clients]", cx.problems) {
        hardware.costs.clients = Machine::read(client_devices(), &mut fields, cx).parameters;
        fields.finish(cx.problems);
    }
    for host in fields.rest(term::is_host) {
        let Some(mut fields) = Fields::of(host, format!("[hardware.{}]", host.key), cx.problems) else { continue };
        let Machine { link, disk, parameters } = Machine::read(&DEVICES, &mut fields, cx);
        fields.finish(cx.problems);
        hardware.hosts.insert(host.key.clone(), (link, disk));
        hardware.costs.hosts.insert(host.key.clone(), parameters);
    }
    fields.finish_except(cx.problems, term::is_host);
    hardware
}

pub(super) fn write(hardware: &mut Hardware) -> Vec<String> {
    let mut lines = HARDWARE.write(&mut hardware.costs);
    Machine::of_all_hosts(hardware).write(&DEVICES, &mut lines);
    if !hardware.costs.clients.is_empty() {
        lines.push("\n[hardware.clients]".to_owned());
        let clients = Machine { parameters: hardware.costs.clients.clone(), ..Machine::default() };
        clients.write(client_devices(), &mut lines);
    }
    for (host, &(link, disk)) in &hardware.hosts {
        lines.push(format!("\n[hardware.{host}]"));
        let parameters = hardware.costs.hosts.get(host).cloned().unwrap_or_default();
        Machine { link, disk, parameters }.write(&DEVICES, &mut lines);
    }
    lines
}

/// Sets a generated value for all hosts. Returns whether the device has the key.
pub(super) fn put(hardware: &mut Hardware, device: &str, key: &str, text: &str) -> bool {
    let mut machine = Machine::of_all_hosts(hardware);
    let has_key = DEVICES.iter().any(|it| it.key == device && it.table.put(&mut machine, key, text));
    Machine { link: hardware.link, disk: hardware.disk, parameters: hardware.costs.all } = machine;
    has_key
}
