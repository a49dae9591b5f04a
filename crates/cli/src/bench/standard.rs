//! `simctl bench --report`: one page with a sweep for each setting that benchmark reports compare.
//!
//! Each section has a folder with its scenario and all files of a sweep, which `simctl plot` can redraw.

use std::path::{Path, PathBuf};

use local_machine::folder::{self, marked};
use local_machine::interrupt;
use report::document::{Block, Content, Document, Priority, Table, Tone};
use scenario::Scenario;
use scenario::hardware::machine_of;
use seed_search::child::ChildRun;
use seed_search::sweep::groups::distinct;
use wording::counted;

use super::advice::{describe_trade, summarize};
use super::arguments::{BenchArguments, Target};
use super::baseline::describe_baseline;
use super::sections::{LOADS, Section, is_producer};
use super::sustained::{Searches, jobs_at_rate, mark_doubts};
use crate::arguments::target::{On, RealArguments};
use crate::grid::answer::{Answer, list_names};
use crate::grid::model::{Grid, GridPoint};
use crate::grid::plan::{Plan, Setup, is_unthrottled};
use crate::grid::{output, runner, stored};
use crate::shared::answers::batch;
use crate::shared::error::CommandError;
use crate::shared::load::load;
use crate::shared::other_broker;
use crate::shared::output::{publish, store};
use crate::shared::terminal::Terminal;

/// 1 Gbit/s.
const FAST_NIC_BYTES_PER_S: u64 = 125_000_000;
/// The typical number of runs that a search needs before all seeds confirm its result.
const PROBES_PER_SEARCH: usize = 3;

const SEARCHED: &str = "Each rate is the highest found at which no backlog grew.";
const REAL_BURSTS: &str = "These runs are too short to use up a page cache or the burst credit of a disk or network, \
    so the rates are not shown to be sustainable. Confirm them in a long run.";

pub fn report(arguments: &BenchArguments, terminal: &mut Terminal) -> Result<u8, CommandError> {
    let setup =
        Setup { seeds: (1..=arguments.repeat).collect(), real: real_target(arguments)?, jobs: arguments.batch.jobs };
    let sets = [fit_default_scenario(arguments, &setup)?, arguments.sets.clone()].concat();
    let scenario = load(&arguments.file, &sets)?.scenario;
    other_broker::refuse_for_capacity(&scenario)?;
    if !scenario.loads.iter().any(is_producer) || !scenario.swarm.is_empty() {
        return Err(CommandError::usage(
            "--report needs a scenario with a producer and without [swarm]; leave out FILE for the default",
        ));
    }
    let name = marked("report", &arguments.sets, None) + &setup.folder_suffix();
    let out = batch::claim_folder(&arguments.batch.out.join(&scenario.name), &name)?;
    let report = StandardReport { arguments, scenario, setup, out };

    let mut finished = Vec::new();
    match report.run(&mut finished, terminal) {
        Err(_) if interrupt::is_requested() && !finished.is_empty() => {}
        result => result?,
    }
    report.publish(&finished, terminal)
}

fn real_target(BenchArguments { target, on, .. }: &BenchArguments) -> Result<Option<RealArguments>, CommandError> {
    let mut real = RealArguments { target: on.clone(), ..RealArguments::default() };
    match (target, &on.on) {
        (Target::Both, _) | (Target::Local, Some(On::Sim)) => {
            return Err(CommandError::usage(
                "--report measures one target; make a report for each, and compare their sections with `simctl plot`",
            ));
        }
        (Target::Local, None) => real.target.on = Some(On::Local),
        _ => {}
    }
    Ok(real.target.is_real().then_some(real))
}

/// Fits the default scenario to the target. Real brokers need longer phases, fast simulated hardware can afford only
/// shorter ones, and a cluster may have fewer brokers.
fn fit_default_scenario(arguments: &BenchArguments, setup: &Setup) -> Result<Vec<String>, CommandError> {
    let mut sets = Vec::new();
    let is_default = arguments.file == Path::new(BenchArguments::REPORT_SCENARIO)
        && local_machine::shipped::file(&arguments.file).is_none_or(|file| {
            folder::read(&file).ok().as_deref() == local_machine::shipped::find(&arguments.file).map(|(_, text)| text)
        });
    if !is_default {
        return Ok(sets);
    }

    let mut brokers = arguments.cluster.brokers;
    if let Some(real) = &setup.real {
        sets.extend(["timeline.phases.warmup.for=1s", "timeline.phases.steady.for=2s"].map(str::to_owned));
        brokers = real_cluster::measure::brokers(&real.target.cluster())?.or(brokers);
    }
    if let Some(brokers) = brokers {
        sets.extend([format!("cluster.brokers={brokers}"), format!("topics.events.replicas={}", brokers.min(3))]);
    }

    let scenario = load(&arguments.file, &[&sets[..], &arguments.sets[..]].concat())?.scenario;
    let is_fast = machine_of(&scenario, "").card.is_none_or(|bytes_per_s| bytes_per_s >= FAST_NIC_BYTES_PER_S);
    if is_fast && setup.real.is_none() {
        sets.extend(["timeline.phases.warmup.for=250ms", "timeline.phases.steady.for=250ms"].map(str::to_owned));
    }
    Ok(sets)
}

struct StandardReport<'a> {
    arguments: &'a BenchArguments,
    scenario: Scenario,
    setup: Setup,
    out: PathBuf,
}

impl StandardReport<'_> {
    /// Adds each section to `finished` when its runs are complete.
    fn run(&self, finished: &mut Vec<(Section, Plan)>, terminal: &mut Terminal) -> Result<(), CommandError> {
        let mut plans = Vec::new();
        for section in Section::FIXED {
            plans.push((section, self.plan(section, 0.0)?));
        }
        plans[0].1.print_warnings(terminal);

        let is_searched = is_unthrottled(&self.scenario);
        let planned: usize = plans.iter().map(|(_, plan)| plan.valid_points()).sum();
        let further = planned * PROBES_PER_SEARCH / self.setup.seeds.len() + 2 * LOADS.len();
        let points = if is_searched { planned + further } else { planned };
        let seconds: f64 = plans.iter().map(|(_, plan)| plan.seconds).sum();
        runner::announce(&plans[0].1, points, seconds * points as f64 / planned.max(1) as f64, &self.setup, terminal);

        let mut searches = Searches::default();
        let mut peak = 0.0;
        for (section, mut plan) in plans {
            if is_searched {
                searches.run(&mut plan, &self.setup, section.key(), terminal)?;
            } else {
                runner::run(&mut plan, &self.setup, section.key(), terminal)?;
            }
            if section == Section::Acks {
                peak = plan.grid.points[0].median("throughput").unwrap_or(0.0);
            }
            mark_doubts(&mut plan)?;
            finished.push((section, plan));
        }
        if is_searched && peak > 0.0 {
            let mut plan = self.plan(Section::Rate, peak)?;
            runner::run(&mut plan, &self.setup, Section::Rate.key(), terminal)?;
            mark_doubts(&mut plan)?;
            finished.push((Section::Rate, plan));
        }
        Ok(())
    }

    fn plan(&self, section: Section, peak: f64) -> Result<Plan, CommandError> {
        let mut scenario = self.scenario.clone();
        let note = section.adapt(&mut scenario);
        let out = self.out.join(section.key());
        let file = out.join("scenario.toml");
        std::fs::create_dir_all(&out)?;
        folder::save(&file, scenario.resolved().as_bytes())?;

        let child = ChildRun { out, ..ChildRun::new(&file, 0, self.arguments.batch.timeout) };
        let child_of = |values: &[&str]| ChildRun { sets: section.sets(&scenario, values), ..child.clone() };
        let mut plan = Plan::new(section.lists(peak), &child_of, &self.setup);
        plan.caveats.extend(note.map(str::to_owned));
        plan.grid.caption.extend(note.map(str::to_owned));
        Ok(plan)
    }

    fn publish(&self, plans: &[(Section, Plan)], terminal: &mut Terminal) -> Result<u8, CommandError> {
        let mut document = Document::new(format!("standard report of {}", self.scenario.name));
        if interrupt::is_requested() {
            document.set_verdict("INTERRUPTED, SO SECTIONS ARE MISSING", Tone::Warn);
        } else {
            document.set_verdict("MEASURED", Tone::Good);
        }
        let first = &plans[0].1.grid;
        document.add_sentences([format!("{}.", first.caption[0]), describe_baseline(&self.scenario)]);
        if self.setup.real.is_some() {
            document.add(Block::caveat(REAL_BURSTS));
        } else if first.is_searched {
            document.add(Block::sentence(SEARCHED).with_priority(Priority::Extra));
        }

        let columns = [
            ("setting", "The setting that the section varies"),
            ("best", "The value with the best median. Of tied sustainable rates, the safest and cheapest"),
            ("tied", "The number of other values that the runs cannot tell apart from it"),
            ("result", "Its result, with the unit"),
            ("limit", "What limits it. In parentheses: the busiest resource, which is not saturated"),
        ];
        let mut table = Table::new("best", "The best value of each setting", 2, &columns);
        let mut trades = Vec::new();
        let mut reruns = Grid::default();
        let mut remarks = Vec::new();
        let mut notes = Vec::new();
        for (section, plan) in plans {
            let answer = Answer::of(&plan.grid, &[]);
            if *section != Section::Rate {
                table.rows.push(summarize(*section, &plan.grid, &answer));
            }
            let trade = describe_trade(*section, &plan.grid, &answer, &mut |point, rate| {
                let point = self.rerun(plan, point, rate, terminal)?;
                reruns.points.push(point.clone());
                Ok(point)
            });
            // A trade needs further runs.
            let trade = if interrupt::is_requested() { trade.unwrap_or_default() } else { trade? };
            // The screen must not lose a row of the table to a trade, unless that trade risks records.
            let priority = if *section == Section::Acks { Priority::Caveat } else { Priority::Extra };
            trades.extend(trade.map(|trade| Block::sentence(trade).with_priority(priority).counted_as("trade")));
            let part = self.write_section(*section, plan, &answer)?;
            notes.extend(part.notes().into_iter().map(str::to_owned));
            document.parts.push((section.key().to_owned(), part));
            for remark in [output::describe_problems(&plan.grid), plan.caveats.clone()].concat() {
                let remark = Block::caveat(format!("{}: {remark}", section.key()));
                remarks.push(remark.only_on_screen().counted_as("missed SLO or other problem"));
            }
        }
        document.add_notes(distinct(notes.into_iter()));

        let grids = Vec::from_iter(plans.iter().map(|(_, plan)| &plan.grid).chain([&reruns]));
        let code = output::report_failure(&grids, &self.setup, &mut document);
        document.add(Block::table(table).everywhere());
        document.add_all(trades);
        document.add_all(remarks);
        let seeds = counted(self.setup.seeds.len(), "seed");
        let ties = if first.is_searched { "of tied values, the safest and cheapest is best; " } else { "" };
        let legend = format!("medians of {seeds}; {ties}a ranking holds only while its limit is the same");
        document.add(Block::labelled("rows", &legend));
        output::add_conditions(&mut document, &plans[0].1);
        publish(document, &self.out, self.arguments.batch.verbose, terminal)?;
        Ok(code)
    }

    fn rerun(
        &self,
        plan: &Plan,
        point: &GridPoint,
        rate: &str,
        terminal: &mut Terminal,
    ) -> Result<GridPoint, CommandError> {
        let index = plan.grid.points.iter().position(|known| known.indexes == point.indexes);
        let jobs = jobs_at_rate(plan, index.expect("the point is in the plan"), rate, &self.setup.seeds)?;
        Ok(GridPoint { runs: runner::run_jobs(&jobs, &self.setup, "trades", terminal)?, ..GridPoint::default() })
    }

    /// Writes a section's folder, and returns the part of it that the report's page shows.
    fn write_section(&self, section: Section, plan: &Plan, answer: &Answer<'_>) -> Result<Document, CommandError> {
        let out = self.out.join(section.key());
        let mut document = output::document(plan, answer, &section.extra_metrics(self.setup.real.is_none()));
        output::report_failure(&[&plan.grid], &self.setup, &mut document);
        stored::save(&plan.grid, &out)?;
        store(&document, &out)?;

        // At a given rate, the values differ in their latency.
        let shows_latency = section != Section::Rate && !plan.grid.seeks_peak_throughput();
        let shows_capacity = plan.grid.has("capacity");
        section.title().clone_into(&mut document.title);
        document.blocks.retain(|block| match &block.content {
            Content::Chart { name, .. } => {
                section.plots().contains(&name.as_str())
                    || shows_latency && name == "latency"
                    || shows_capacity && name == "throughput"
            }
            Content::Table(table) => table.name == output::POINTS,
            _ => true,
        });
        let at_full_speed = Vec::from_iter(plan.grid.points.iter().filter(|point| point.is_unthrottled));
        if !at_full_speed.is_empty() {
            let names = list_names(&plan.grid, &at_full_speed);
            let text = format!("At {names}, producers ran at full speed, so latency is mostly time in their buffers.");
            document.add(Block::sentence(text));
        }
        let harm = output::worst_harm(&plan.grid);
        if !harm.is_empty() {
            document.add(Block::sentence(format!("In the worst run: {}.", harm.join(", "))));
        }
        Ok(document)
    }
}
