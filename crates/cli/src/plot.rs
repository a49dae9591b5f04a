//! `simctl plot`: draws stored runs over time, together in one SVG file.

use std::io;
use std::path::{Path, PathBuf};

use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use collections::SortedSet;
use computer::folder;
use history::{Seconds, counted};
use pages::curves::{Choice, NamedRun, OverlayError, Series, overlay};
use pages::plot::Axis;
use report::metrics::{self, Kind};
use report::{StoredResult, read_result};
use scenario::metric::DecimalUnit;
use server::paths::typed;

use crate::arguments::values::instant;
use crate::shared::terminal::Terminal;

const RESULT: &str = "result.json";

/// `simctl plot`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl plot results/runs/latest                     throughput, latency, lag and consumers
  simctl plot RUN1 RUN2 -o both.svg                   two runs in one plot
  simctl plot RUN1 RUN2 --name before --name after    with your own names in the legend
  simctl plot RUN --series lag,consumers --group pay  two panels about one consumer group
  simctl plot RUN --load web --load batch             a curve for each of two loads
  simctl plot RUN --from 18s --to 30s                 only this time range

The series are throughput, offered, consumed, errors, mb, p50, p99, max, e2e-p50, e2e-p99, lag and
consumers. Without --load and --group, rates and counts are sums, and latency is that of the
worst load. A dashed line is a lower bound, because some records never finished.")]
pub struct PlotArguments {
    /// Run folders or their result.json files, from this or an earlier release
    #[arg(required = true, value_name = "RUN", value_parser = typed())]
    pub runs: Vec<PathBuf>,
    /// The series to draw [default: throughput,p99,e2e-p99,lag,consumers]
    #[arg(long, value_name = "NAME", value_delimiter = ',', value_parser = series(), hide_possible_values = true)]
    pub series: Vec<Series>,
    /// Draw one bar per run for this metric, like outage or lag(billing)
    #[arg(long, value_name = "NAME")]
    #[arg(conflicts_with_all = ["series", "loads", "groups", "from", "to"])]
    pub metric: Option<Kind>,
    /// Draw this producing load instead of the total; may be repeated
    #[arg(long = "load", value_name = "NAME")]
    pub loads: Vec<String>,
    /// Draw the lag and the consumers of this group; may be repeated
    #[arg(long = "group", value_name = "NAME")]
    pub groups: Vec<String>,
    /// Start of the time range, on the first run's clock
    #[arg(long, value_name = "TIME", value_parser = instant)]
    pub from: Option<u64>,
    /// End of the time range, on the first run's clock
    #[arg(long, value_name = "TIME", value_parser = instant)]
    pub to: Option<u64>,
    /// Legend name, once per run [default: how the runs differ]
    #[arg(long = "name", value_name = "TEXT")]
    pub names: Vec<String>,
    /// The title; by default the names of the scenarios
    #[arg(long, value_name = "TEXT")]
    pub title: Option<String>,
    /// The SVG file, or - for standard output
    #[arg(short, long, value_name = "FILE", default_value = "plot.svg", value_parser = typed())]
    pub out: PathBuf,
}

fn series() -> impl TypedValueParser<Value = Series> {
    let of_word = |word: String| Series::ALL.into_iter().find(|it| it.word() == word).expect("a possible value");
    PossibleValuesParser::new(Series::ALL.map(Series::word)).map(of_word)
}

/// Why there is no plot.
#[derive(Debug, thiserror::Error)]
enum PlotError {
    #[error(
        "{} is not a run: it has no {RESULT}\n  a run is a folder like results/runs/SCENARIO/SEED, or \
         results/runs/latest",
        path.display()
    )]
    NoRun { path: PathBuf },
    #[error("{} is not a run, but contains runs\n  name one, like {}", path.display(), inner.display())]
    AboveRuns { path: PathBuf, inner: PathBuf },
    #[error("got {} but {}\n  give --name once for each run", counted(*runs, "run"), counted(*names, "name"))]
    Names { runs: usize, names: usize },
    #[error("the plot is SVG, and {} does not end with .svg\n  try -o {}", path.display(), meant.display())]
    NotSvg { path: PathBuf, meant: PathBuf },
    #[error("{run} did not record {metric}")]
    NotMeasured { run: String, metric: String },
    #[error(transparent)]
    File(#[from] folder::ReadError),
    #[error(transparent)]
    Result(#[from] report::ReadError),
    #[error(transparent)]
    Overlay(#[from] OverlayError),
}

/// Runs the command.
pub fn plot(arguments: &PlotArguments, terminal: &mut Terminal) -> io::Result<u8> {
    let out = &arguments.out;
    if out != Path::new("-")
        && let Err(error) = computer::lock::claim_file(out)
    {
        return Ok(terminal.refuse(&error));
    }
    let svg = match draw(arguments) {
        Ok(svg) => svg,
        Err(error) => return Ok(terminal.refuse(&error)),
    };
    if out == Path::new("-") {
        terminal.print(&svg)?;
        return Ok(0);
    }
    let made = std::fs::create_dir_all(out.parent().unwrap_or(Path::new(""))).map_err(|error| folder::at(out, &error));
    if let Err(error) = made.and_then(|()| folder::save(out, svg.as_bytes())) {
        return Ok(terminal.refuse_output(&format!("{error}\n  name another file with -o"), &error));
    }
    terminal.print(&format!("plot   {}", out.display()))?;
    Ok(0)
}

fn draw(arguments: &PlotArguments) -> Result<String, PlotError> {
    let PlotArguments { runs: paths, names, out, .. } = arguments;
    // This also keeps a slip of the hand from replacing a result.
    if out != Path::new("-") && !out.extension().is_some_and(|end| end.eq_ignore_ascii_case("svg")) {
        let meant = if out.is_dir() { out.join("plot.svg") } else { out.with_extension("svg") };
        return Err(PlotError::NotSvg { path: out.clone(), meant });
    }
    if !names.is_empty() && names.len() != paths.len() {
        return Err(PlotError::Names { runs: paths.len(), names: names.len() });
    }
    let mut results = Vec::new();
    for path in paths {
        results.push(read(path)?);
    }
    let mut choice = Choice::default();
    choice.title = arguments.title.clone().unwrap_or_else(|| title(&results));
    choice.series.clone_from(&arguments.series);
    choice.loads.clone_from(&arguments.loads);
    choice.groups.clone_from(&arguments.groups);
    choice.from = arguments.from.map(|ns| Seconds(ns).as_f64());
    choice.to = arguments.to.map(|ns| Seconds(ns).as_f64());
    let names = if names.is_empty() { own_names(&results, paths) } else { names.clone() };
    if let Some(metric) = &arguments.metric {
        return draw_bars(metric, &choice.title, names, &results);
    }

    let mut runs = Vec::new();
    for (name, result) in names.into_iter().zip(results) {
        runs.push(NamedRun::new(name, result));
    }
    Ok(overlay(&runs, &choice)?)
}

fn draw_bars(kind: &Kind, title: &str, mut names: Vec<String>, runs: &[StoredResult]) -> Result<String, PlotError> {
    let mut values = Vec::new();
    for (name, run) in names.iter_mut().zip(runs) {
        let amounts = metrics::of_result(run);
        let Some(amount) = amounts.get(&kind.key) else {
            let metric = metrics::describe_missing(kind, &[&amounts]);
            return Err(PlotError::NotMeasured { run: name.clone(), metric });
        };

        // Each run may have its own currency.
        if kind.metric.spec().unit == DecimalUnit::CostPerMonth
            && let Some(traffic) = run.usage.as_ref().and_then(|usage| usage.racks.as_ref())
            && !traffic.currency.is_empty()
        {
            name.push_str(&format!(" (in {})", traffic.currency));
        }
        if amount.is_lower_bound {
            name.push_str(" (lower bound)");
        }
        values.push(Some(amount.value));
    }
    Ok(Axis { name: "", values: names, mark: None }.bars(title, kind.unit, &[(&kind.label(), values)]))
}

fn read(path: &Path) -> Result<StoredResult, PlotError> {
    let is_result = path.is_file() && path.extension().is_some_and(|end| end == "json");
    let file = if is_result { path.to_owned() } else { path.join(RESULT) };
    if file.is_file() {
        return Ok(read_result(&file, &folder::read(&file)?)?);
    }
    let inner = std::fs::read_dir(path).into_iter().flatten().flatten().map(|entry| entry.path());
    match inner.filter(|inner| inner.join(RESULT).is_file()).min() {
        Some(inner) => Err(PlotError::AboveRuns { path: path.to_owned(), inner }),
        None => Err(PlotError::NoRun { path: path.to_owned() }),
    }
}

fn title(results: &[StoredResult]) -> String {
    let mut names: Vec<&str> = Vec::new();
    for result in results {
        if !names.contains(&result.scenario.as_str()) {
            names.push(&result.scenario);
        }
    }
    names.join(", ")
}

/// Names each run by what not all runs have. If that does not tell them apart, their builds or their paths do.
fn own_names(results: &[StoredResult], paths: &[PathBuf]) -> Vec<String> {
    let facts: Vec<Vec<String>> = results.iter().map(facts).collect();
    if let [only] = &facts[..] {
        return vec![only[1..].join(", ")];
    }
    let mut differences = Vec::new();
    for own in &facts {
        let mut special = own.clone();
        special.retain(|fact| !facts.iter().all(|other| other.contains(fact)));
        differences.push(if special.is_empty() { "baseline".to_owned() } else { special.join(", ") });
    }
    let builds = results.iter().map(|result| format!("build {}", result.build.commit)).collect();
    for names in [differences, builds] {
        if SortedSet::from_iter(&names).len() == names.len() {
            return names;
        }
    }
    paths.iter().map(|path| path.display().to_string()).collect()
}

/// What makes a run what it is. Its scenario comes first.
fn facts(result: &StoredResult) -> Vec<String> {
    let mut facts = vec![result.scenario.clone(), format!("seed {}", result.seed), format!("on {}", result.target)];
    facts.extend(result.sets.iter().cloned());
    if let Some(bug) = &result.plant {
        facts.push(format!("injected bug {bug}"));
    }
    facts
}
