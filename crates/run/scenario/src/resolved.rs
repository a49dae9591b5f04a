//! Writes a scenario back as TOML with all defaults: exactly what was run.

use std::fmt::Write;

use config::Conduct;

use crate::fault::FaultLine;
use crate::formula::{show_distribution, show_factor, show_phase_rate, show_price, show_steps};
use crate::load_options;
use crate::model::case::Cases;
use crate::model::chaos::Chaos;
use crate::model::costs::{Figure, IDEAL, NamedFigure};
use crate::model::program::{Copies, Life, Program};
use crate::model::rack_links::{RackLink, RackLinks};
use crate::model::security::{NEEDED, Security};
use crate::model::shape::{RateSource, Shape};
use crate::model::{
    Arrivals, Cluster, DiskSpec, Expect, GROUP_PROTOCOLS, Hardware, Keys, LinkSpec, Load, Pace, Phase, Scenario, Work,
};
use crate::toml_text::{key, list, properties, quoted, table};
use crate::units::{show_duration, show_rate, show_share, show_size};

impl Scenario {
    /// The scenario as TOML that reads back to the same scenario.
    pub fn resolved(&self) -> String {
        let mut out = String::new();
        self.write(&mut out).expect("a String takes everything");
        out
    }

    /// The value of `timeline.faults`, in one line.
    pub fn resolved_faults(&self) -> String {
        list(self.faults.iter().map(FaultLine::to_toml))
    }

    fn write(&self, out: &mut String) -> std::fmt::Result {
        writeln!(out, "schema = {}", self.schema)?;
        writeln!(out, "name = {}", quoted(&self.name))?;
        writeln!(out, "about = {}", quoted(&self.about))?;
        writeln!(out, "tags = {}", list(self.tags.iter().map(|tag| quoted(tag))))?;

        write_cluster(out, &self.cluster)?;
        write_hardware(out, &self.hardware)?;
        if !self.scale.is_full() {
            writeln!(out, "\n[scale]\nrecords = {}\nbrokers = {}", self.scale.records, self.scale.brokers)?;
        }
        if let Some(security) = &self.security {
            write_security(out, security)?;
        }
        for topic in &self.topics {
            writeln!(out, "\n[topics.{}]", key(&topic.name.value))?;
            writeln!(out, "partitions = {}", topic.partitions)?;
            writeln!(out, "replicas = {}", topic.replicas.value)?;
            writeln!(out, "config = {}", properties(&topic.config))?;
        }
        for load in &self.loads {
            write_load(out, load)?;
        }
        for program in &self.programs {
            write_program(out, program)?;
        }

        write_timeline(out, self)?;
        if let Some(chaos) = &self.chaos {
            write_chaos(out, chaos)?;
        }
        if !self.swarm.is_empty() {
            writeln!(out, "\n[swarm]")?;
            for line in &self.swarm {
                writeln!(out, "{line}")?;
            }
        }

        write_expect(out, &self.expect)
    }
}

fn write_cluster(out: &mut String, cluster: &Cluster) -> std::fmt::Result {
    writeln!(out, "\n[cluster]")?;
    writeln!(out, "brokers = {}", cluster.brokers)?;
    writeln!(out, "controllers = {}", cluster.controllers)?;
    writeln!(out, "timers = \"{}\"", cluster.timers.word())?;
    let mut config = cluster.config.clone();
    if config.remove(Conduct::PROPERTY).is_some() {
        writeln!(out, "conduct = \"{}\"", cluster.conduct().word())?;
    }
    writeln!(out, "config = {}", properties(&config))?;
    for (host, config) in &cluster.host_config {
        writeln!(out, "config_{host} = {}", properties(config))?;
    }
    Ok(())
}

fn write_hardware(out: &mut String, hardware: &Hardware) -> std::fmt::Result {
    writeln!(out, "\n[hardware]")?;
    let costs = &hardware.costs;
    for (key, text) in [
        ("profile", costs.preset.or(Some(IDEAL))),
        ("name", costs.name.as_deref()),
        ("compared", costs.compared.as_deref()),
        ("prices_of", costs.are_kafkas.then_some("kafka")),
    ] {
        out.extend(text.map(|text| format!("{key} = {}\n", quoted(text))));
    }
    if !costs.errors.is_empty() {
        let ranges = costs.errors.iter().map(|(key, [low, high])| format!("{key} = \"{low:+}% .. {high:+}%\""));
        writeln!(out, "errors = {}", table(&ranges.collect::<Vec<_>>()))?;
    }
    out.extend(costs.kernel.sendfile.map(|bytes| format!("sendfile = \"{}\"\n", show_size(bytes))));
    out.extend(costs.kernel.open_files.map(|limit| format!("open_files = {limit}\n")));
    if !costs.shared.is_empty() {
        let machines = costs
            .shared
            .iter()
            .map(|(name, hosts)| format!("{} = {}", key(name), list(hosts.iter().map(|host| quoted(&host.value)))));
        writeln!(out, "hosts = {}", table(&machines.collect::<Vec<_>>()))?;
    }
    if !costs.between_racks.is_empty() {
        writeln!(out, "between_racks = {}", rack_links(&costs.between_racks))?;
    }
    write_devices(out, &hardware.link, &hardware.disk, &costs.all)?;
    for (host, (link, disk)) in &hardware.hosts {
        writeln!(out, "\n[hardware.{host}]")?;
        write_devices(out, link, disk, costs.hosts.get(host).map_or(&[], Vec::as_slice))?;
    }
    Ok(())
}

fn rack_links(links: &RackLinks) -> String {
    let fields_of = |link: RackLink| {
        let mut fields = link_fields(&LinkSpec { latency: link.latency, jitter: link.jitter, mbit_s: link.mbit_s });
        if let Some(millionths) = link.price_per_gb {
            let price = format!("{}{}/GB", links.currency, millionths as f64 / 1e6);
            fields.push(format!("price = {}", quoted(&price)));
        }
        fields
    };
    let mut fields = fields_of(links.all);
    for pair in &links.pairs {
        fields.push(format!("{} = {}", quoted(&pair.racks.value.join(" | ")), table(&fields_of(pair.link))));
    }
    table(&fields)
}

fn write_timeline(out: &mut String, scenario: &Scenario) -> std::fmt::Result {
    writeln!(out, "\n[timeline]")?;
    writeln!(out, "phases = [")?;
    for phase in &scenario.phases {
        writeln!(out, "  {},", phase_line(phase))?;
    }
    writeln!(out, "]\nfaults = [")?;
    for fault in &scenario.faults {
        writeln!(out, "  {},", FaultLine::to_toml(fault))?;
    }
    writeln!(out, "]")?;
    if let Some(max_concurrent) = scenario.max_concurrent {
        writeln!(out, "max_concurrent = {max_concurrent}")?;
    }
    if scenario.core_first {
        writeln!(out, "core_first = true")?;
    }
    if scenario.early_end {
        writeln!(out, "early_end = true")?;
    }
    if scenario.fail_fast {
        writeln!(out, "fail_fast = true")?;
    }
    Ok(())
}

fn write_chaos(out: &mut String, chaos: &Chaos) -> std::fmt::Result {
    writeln!(out, "\n[chaos]")?;
    writeln!(out, "window = {}", quoted(&chaos.window.value))?;
    writeln!(out, "every = \"{}\"", chaos.every)?;
    writeln!(out, "swarm = {}", chaos.swarm)?;
    writeln!(out, "on_event = \"{}\"", show_share(chaos.on_event))?;
    writeln!(out, "chains = \"{}\"", show_share(chaos.chains))?;
    if chaos.follow_ups > 0 {
        writeln!(out, "follow_ups = \"{}\"", show_share(chaos.follow_ups))?;
    }
    writeln!(out, "service = \"{}\"", show_share(chaos.service))?;
    writeln!(out, "max_concurrent = {}", chaos.max_concurrent)?;
    writeln!(out, "heal_at_end = {}", chaos.heal_at_end)?;
    let menu = Vec::from_iter(chaos.menu.iter().map(|(word, weight)| format!("{} = {weight}", word.word())));
    writeln!(out, "menu = {}", table(&menu))
}

fn write_expect(out: &mut String, expect: &Expect) -> std::fmt::Result {
    writeln!(out, "\n[expect]")?;
    if expect.safety.is_empty() {
        writeln!(out, "safety = \"all\"")?;
    } else {
        writeln!(out, "safety = {}", list(expect.safety.iter().map(|slug| quoted(slug))))?;
    }
    writeln!(out, "slo = {}", list(expect.slo.iter().map(|slo| quoted(&slo.text.value))))?;
    writeln!(out, "keep = \"{}\"", expect.keep)?;
    writeln!(out, "reach = {}", list(expect.reach.iter().map(|reach| quoted(&reach.text.value))))?;
    let allow = expect.allow.iter();
    let allow = allow.map(|allow| format!("{{ what = {}, why = {} }}", quoted(&allow.what), quoted(&allow.why)));
    writeln!(out, "allow = {}", list(allow))
}

fn write_security(out: &mut String, security: &Security) -> std::fmt::Result {
    writeln!(out, "\n[security]")?;
    writeln!(out, "protocol = \"{}\"", security.protocol.name())?;
    security.sasl().map_or(Ok(()), |it| writeln!(out, "mechanism = \"{}\"", it.name()))?;
    for (user, clients) in &security.users {
        writeln!(out, "users.{} = {}", key(user), list(clients.iter().map(|client| quoted(&client.value))))?;
    }
    if let Some(acls) = &security.acls {
        let acls = acls.iter().map(|it| format!("{} {}", if it.value.1 { "allow" } else { "deny" }, it.value.0));
        let needed = security.grants_needed.then(|| NEEDED.to_owned());
        writeln!(out, "acls = {}", list(needed.into_iter().chain(acls).map(|acl| quoted(&acl))))?;
    }
    for (user, quotas) in &security.quotas {
        let quotas = quotas.iter().map(|(kind, value)| format!("{} = {}", kind.name(), *value as f64 / 1e3));
        writeln!(out, "quotas.{} = {}", key(&user.value), table(&Vec::from_iter(quotas)))?;
    }
    Ok(())
}

fn write_program(out: &mut String, program: &Program) -> std::fmt::Result {
    writeln!(out, "\n[program.{}]", key(&program.name.value))?;
    writeln!(out, "instances = {}", program.instances)?;
    if !program.racks.is_empty() {
        writeln!(out, "racks = {}", list(program.racks.iter().map(|rack| quoted(rack))))?;
    }
    match program.life {
        Life::Service => {}
        Life::Once => writeln!(out, "once = true")?,
        Life::AtStart => writeln!(out, "at_start = true")?,
        Life::AtEnd => writeln!(out, "at_end = true")?,
    }
    let env: Vec<_> = program.env.iter().map(|(name, value)| format!("{} = {}", key(name), quoted(value))).collect();
    writeln!(out, "env = {}", table(&env))?;
    out.extend(program.group.as_ref().map(|group| format!("group = {}\n", quoted(group))));
    if program.has_own_folder {
        writeln!(out, "folder = \"own\"")?;
    }
    if program.keeps_offsets_elsewhere {
        writeln!(out, "offsets = \"elsewhere\"")?;
    }
    if let Some(Copies { from, to, by, output_by, avro }) = &program.copies {
        let mut more = String::new();
        if let Some(avro) = avro {
            more += &format!(", avro = {}", avro.table());
        }
        if output_by != by {
            more += &format!(", as = {}", quoted(&output_by.to_string()));
        }
        let [from, to, by] = [&from.value, &to.value, &by.to_string()].map(|text| quoted(text));
        writeln!(out, "copies = {{ from = {from}, to = {to}, match = {by}{more} }}")?;
        writeln!(out, "promise = {}", list(program.promises.iter().map(|promise| quoted(promise.word()))))?;
        writeln!(out, "filters = {}", program.filters)?;
    }
    let says = [("accepted", &program.says.accepted), ("done", &program.says.done)];
    let says = says.iter().filter_map(|(key, it)| Some(format!("{key} = {}", quoted(it.as_ref()?.regex().as_str()))));
    writeln!(out, "says = {}", table(&says.collect::<Vec<_>>()))?;
    writeln!(out, "startup = \"{}\"", show_duration(program.startup))?;
    writeln!(out, "patience = \"{}\"", show_duration(program.patience))
}

fn link_fields(link: &LinkSpec) -> Vec<String> {
    let mut fields = Vec::new();
    for (key, value) in [("latency", link.latency), ("jitter", link.jitter)] {
        fields.extend(value.map(|nanos| format!("{key} = \"{}\"", show_duration(nanos))));
    }
    fields.extend(link.mbit_s.map(|mbit_s| format!("mbit_s = {mbit_s}")));
    fields
}

fn write_devices(out: &mut String, link: &LinkSpec, disk: &DiskSpec, figures: &[NamedFigure]) -> std::fmt::Result {
    writeln!(out, "link = {}", table(&link_fields(link)))?;
    let mut fields = Vec::new();
    for (key, value) in [("read", disk.read), ("write", disk.write), ("fsync", disk.fsync)] {
        fields.extend(value.map(|nanos| format!("{key} = \"{}\"", show_duration(nanos))));
    }
    let mut lines = String::new();
    for NamedFigure { table: part, key, figure } in figures {
        let value = match figure {
            Figure::Count(count) => count.to_string(),
            Figure::Time(nanos) => quoted(&show_duration(*nanos)),
            Figure::Size(bytes) => quoted(&show_size(*bytes)),
            Figure::Percent(hundredths) => quoted(&show_factor(*hundredths)),
            Figure::Times(times) => quoted(&show_distribution(times, show_duration)),
            Figure::Price(price) => quoted(&show_price(*price)),
        };
        match (*part, *key) {
            // A seed has drawn a time in place of the distribution.
            ("disk", "fsync") if disk.fsync.is_some() => {}
            ("disk", _) => fields.push(format!("{key} = {value}")),
            _ => writeln!(lines, "{part}.{key} = {value}")?,
        }
    }
    write!(out, "disk = {}\n{lines}", table(&fields))
}

fn write_load(out: &mut String, load: &Load) -> std::fmt::Result {
    writeln!(out, "\n[load.{}]", key(&load.name.value))?;
    match &load.work {
        Work::Produce(produce) => {
            writeln!(out, "produce = {}", quoted(&produce.topic.value))?;
            write_pace(out, &produce.pace, &load.options.shape)?;
            let keys = match produce.keys {
                Keys::None => "none".to_owned(),
                Keys::Seq => "seq".to_owned(),
                Keys::Uniform(n) => load
                    .options
                    .shape
                    .zipf
                    .map_or(format!("uniform({n})"), |it| format!("zipf({n}, {})", it as f64 / 100.0)),
            };
            writeln!(out, "keys = {}", quoted(&keys))?;
            if produce.tombstones > 0 {
                writeln!(out, "tombstones = \"{}\"", show_share(produce.tombstones))?;
            }
            let acks = if produce.acks == -1 { "\"all\"".to_owned() } else { produce.acks.to_string() };
            writeln!(out, "acks = {acks}")?;
            writeln!(out, "idempotent = {}", produce.idempotent)?;
            writeln!(out, "batch = \"{}\"", show_size(produce.batch))?;
            writeln!(out, "linger = \"{}\"", show_duration(produce.linger))?;
            writeln!(out, "timeout = \"{}\"", show_duration(produce.timeout))?;
            writeln!(out, "in_flight = {}", produce.in_flight)?;
        }
        Work::Unusual { kind, rate } => {
            writeln!(out, "unusual = \"{}\"\nrate = \"{}\"", kind.word(), show_rate(*rate))?;
        }
        Work::Consume { topic, group } => {
            let topic = quoted(&topic.value);
            match load.written() {
                Some(to) => writeln!(out, "transact = {{ from = {topic}, to = {} }}", quoted(&to.value))?,
                None if load.options.shape.more_topics.is_empty() => writeln!(out, "consume = {topic}")?,
                None => writeln!(out, "consume = {}", list(load.consumed_topics().map(|it| quoted(&it.value))))?,
            }
            if let Some(group) = group {
                let protocol = GROUP_PROTOCOLS.iter().find(|(_, known)| *known == group.protocol);
                writeln!(out, "group = {}", quoted(&group.name))?;
                match load.options.shape.handling.commit {
                    Some(at) => writeln!(out, "commit = \"{}\"", at.word())?,
                    None => writeln!(out, "commit = \"every {}\"", show_duration(group.commit))?,
                }
                writeln!(out, "protocol = \"{}\"", protocol.expect("every protocol has its word").0)?;
                writeln!(out, "assignor = \"{}\"", group.assignor.word())?;
                writeln!(out, "static = {}", group.is_static)?;
            }
        }
        Work::Echo { from, to, pace, timeout } => {
            writeln!(out, "echo = \"{} -> {}\"", from.value, to.value)?;
            write_pace(out, pace, &load.options.shape)?;
            writeln!(out, "timeout = \"{}\"", show_duration(*timeout))?;
        }
    }
    out.push_str(&load_options::lines(load));
    writeln!(out, "clients = {}", load.clients)
}

fn write_pace(out: &mut String, pace: &Pace, shape: &Shape) -> std::fmt::Result {
    let rate = match &shape.rate {
        RateSource::Fixed => show_rate(pace.rate),
        RateSource::Phases => "phase".to_owned(),
        RateSource::Steps(steps) => show_steps(steps),
    };
    let arrivals = match (shape.bursts, pace.arrivals) {
        (Some((records, every)), _) => format!("burst({records}, {})", show_duration(every)),
        (None, Arrivals::Uniform) => "uniform".to_owned(),
        (None, Arrivals::Poisson) => "poisson".to_owned(),
    };
    let record =
        shape.sizes.as_ref().map_or_else(|| show_size(pace.record), |sizes| show_distribution(sizes, show_size));
    writeln!(out, "rate = \"{rate}\"\narrivals = \"{arrivals}\"")?;
    if shape.content.size().is_some() { Ok(()) } else { writeln!(out, "record = \"{record}\"") }
}

fn phase_line(phase: &Phase) -> String {
    let mut fields = vec![
        format!("name = {}", quoted(&phase.name.value)),
        format!("for = \"{}\"", show_duration(phase.length)),
        format!("measure = {}", phase.measure),
    ];
    for (key, loads) in [("pause", &phase.pause), ("resume", &phase.resume)] {
        if !loads.is_empty() {
            fields.push(format!("{key} = {}", list(loads.iter().map(|load| quoted(&load.value)))));
        }
    }
    if phase.until_no_lag {
        let most = phase.pacing.lag_max;
        fields.push(format!("until = \"lag {} {most}\"", if most == 0 { "==" } else { "<=" }));
    }
    if phase.pacing.until_rolled {
        fields.push("until = \"rolled\"".to_owned());
    }
    if phase.pacing.until_working {
        fields.push("until = \"working\"".to_owned());
    }
    if let Some(cases) = &phase.pacing.cases {
        let value = match cases {
            Cases::All => quoted("all"),
            Cases::Random => quoted("random"),
            Cases::Named(cases) => list(cases.iter().map(|case| quoted(&case.to_string()))),
        };
        fields.push(format!("cases = {value}"));
    }
    fields.extend(phase.pacing.rate.as_ref().map(|rate| format!("rate = \"{}\"", show_phase_rate(rate.value))));
    fields.extend(phase.pacing.stops_when_saturated.then(|| "stop_when = \"saturated\"".to_owned()));
    table(&fields)
}
