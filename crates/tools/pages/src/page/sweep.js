// The page of a sweep.

/** A link to the page of a run, if it has one. @type {(run: Row, text: Child, more?: Attributes) => HTMLElement} */
const runLink = (run, text, more = {}) =>
  run.folder ? html("a", { href: `./${data.root}${run.folder}/report.html`, ...more }, text) : html("span", more, text);

/** @param {Row} group @param {number} index */
function groupCard(group, index) {
  const { simplest, shrunk } = group;
  /** @type {Row[]} */
  const runs = group.runs;
  const diagnosis = shrunk?.diagnosis ?? group.diagnosis;
  document.body.append(html("section", { id: `group-${group.id}`, "data-tone": group.verdict === "inconclusive" ? "warn" : "bad" },
    html("h2", {}, `#${index + 1} ${group.check} — ${group.claim}`),
    facts([
      ["fingerprint", group.fingerprint && html("code", {}, group.fingerprint)],
      ["found at", html("code", {}, group.site)],
      ["violated later", group.later_checks.join(", ")],
      ["simplest run", runLink(simplest, `${simplest.scenario}, seed ${simplest.seed}, after ${plural(simplest.faults, "fault")}`)],
      ["shrunk", shrunk && runLink(shrunk, shrunk.size)],
    ]),
    diagnosis && [html("h3", {}, `The ${shrunk ? "shrunk" : "simplest"} run: ${diagnosis.failure.claim}`), ...account(diagnosis.failure, instant)],
    command((shrunk ?? group).command),
    shrunk && folded("The shrunk scenario", html("pre", {}, shrunk.scenario)),
    folded(plural(group.count, "run"), html("nav", {}, runs.map((run) => runLink(run, `${run.scenario} ${run.seed}`))))));
}

/**
 * A curve of steps, on axes from 0.
 * @param {string} title @param {number[][]} points @param {((value: number) => string)[]} show
 * @returns {HTMLElement}
 */
function curve(title, points, show) {
  const steps = [0, 1].map((axis) => round(Math.max(...points.map((point) => point[axis]), 5) / 5));
  const [x, y] = [[46, 62], [140, -26]].map(([zero, pixels], axis) => (/** @type {number} */ value) => zero + (pixels * value) / steps[axis]);
  const grid = [0, 1, 2, 3, 4, 5].flatMap((tick) => {
    const [across, up] = steps.map((step) => step * tick);
    return [stroke(`M46 ${y(up)}H356`, "line"), label(40, y(up) + 4, show[1](up), END), label(x(across), 157, show[0](across), MIDDLE)];
  });
  const line = stroke(`M46 140${points.map(([across, up]) => `H${x(across)}V${y(up)}`).join("")}`, "c0", { "stroke-width": 1.6 });
  return html("div", {}, note(title), svg("svg", { viewBox: "0 0 384 164", role: "img", "aria-label": title }, grid, line));
}

/** How an axis shows the values of each unit. @type {Record<string, (value: number) => string>} */
const AXES = { us: (value) => duration(value * 1e3), per_s: rate, count, percent: (value) => `${value} %` };

/** The seeds of a scenario as cells, and how its figures are distributed. @param {Row} scenario @param {Row[]} failed */
function distributions(scenario, failed) {
  /** @type {number[][]} */
  const cells = scenario.strip;
  const own = failed.filter((run) => run.scenario === scenario.name);
  const strip = cells.map(([first, last, runs, bad]) => {
    const title = runs === 1 ? `seed ${first}` : `seeds ${first} to ${last}: ${bad} of ${runs} did not pass`;
    return runLink((bad > 0 && own.find((run) => first <= run.seed && run.seed <= last)) || {}, "", { title, "data-tone": bad > 0 ? "bad" : "good" });
  });
  /** @type {Row[]} */
  const figures = scenario.figures;
  const curves = figures.filter((it) => it.percentiles?.[99] > 0).map((it) => curve(
    `${it.name}: median ${it.shown.median}, worst ${it.shown.worst} (seed ${it.seed})${it.bounded_runs > 0 ? `; only a lower bound in ${plural(it.bounded_runs, "run")}` : ""}`,
    Array.from(it.percentiles, (value, index) => [value, index + 1]), [AXES[it.unit], (share) => `${share} %`]));
  const spread = figures.length > 0 && table("", figures, 1, [
    ["metric", "A metric of the whole run, a workload, a consumer group or an SLO", (row) => html("span", { title: row.meaning }, row.name)],
    ["median", "Half of the runs were at least this good; > marks a lower bound", (row) => row.shown.median],
    ["p99", "99 % of the runs were at least this good", (row) => row.shown.p99],
    ["worst", "The worst value in any run", (row) => row.shown.worst],
    ["seed", "The seed of the worst run", (row) => String(row.seed)],
    ["runs", "The number of runs that measured this metric", (row) => count(row.runs)],
    ["lower bounds", "The runs that ended before the metric's final value was known", (row) => toned(count(row.bounded_runs), row.bounded_runs > 0 ? "warn" : "dim")],
  ]);
  const { runs, of } = scenario.not_recovered;
  const parts = [spread,
    runs > 0 && html("p", {}, `${count(runs)} of ${plural(of, "run")} did not recover from their last fault before the workloads ended.`),
    html("div", { class: "columns" }, curves),
    note("Each curve shows the share of the runs with at most this value. With lower bounds the true curve may lie further right.")];
  const caveat = note("Each seed generates a different cluster and workloads. Use these metrics to find extreme runs; the medians do not describe any one cluster.");
  return [html("div", { class: "strip" }, strip), ...(scenario.has_swarm ? [folded("Metrics of the random clusters", caveat, ...parts)] : parts)];
}

/** In how many runs two fault types both had an effect. @param {string[]} words @param {number[][]} pairs @returns {Child} */
function faultPairs(words, pairs) {
  const seen = [...words.keys()].filter((index) => pairs[index][index] > 0);
  const most = Math.max(...pairs.flat());
  const rows = seen.flatMap((one, row) => [
    ...seen.slice(0, row + 1).map((two, column) => {
      const runs = pairs[one][two];
      const cell = box(14 * column, 14 * row, 13, 13, runs > 0 ? "c0" : "warn", 0.25 + (0.75 * runs) / most);
      return fill(cell, {}, [svg("title", {}, `${words[one]} and ${words[two]}: ${plural(runs, "run")}`)]);
    }),
    label(14 * row + 18, 14 * row + 10, `${words[one]} ${count(pairs[one][one])}`),
  ]);
  const never = words.filter((_, index) => !seen.includes(index)).join(", ");
  return seen.length > 0 && folded(`${seen.length} of ${words.length} fault types had an effect`,
    note("Each number counts the runs with that fault type. Each cell shows how many runs combined the fault types of its row and column; yellow means none."),
    html("div", { class: "scroll" }, svg("svg", { width: 14 * seen.length + 190, height: 14 * seen.length }, rows)), never && note(`Never took effect: ${never}`));
}

/** What a search for bugs has found and tried. @returns {Row[]} */
function searchFigures() {
  /** @type {{ faults: string[], fault_pairs: number[][], branches: Row[] }} */
  const { faults, fault_pairs, branches } = data.coverage;
  return [
    { name: "distinct failures", value: count(data.groups.length), note: "grouped by first violation", is_bad: data.groups.length > 0 },
    { name: "fault types", value: `${fault_pairs.filter((row, index) => row[index] > 0).length} of ${faults.length}`, note: "had an effect" },
    { name: "branches", value: `${branches.filter((it) => it.runs > 0).length} of ${branches.length}`, note: "rare broker code paths were reached" },
  ];
}

/** Runs of different scenarios or of random clusters have no common median. @param {Row[]} scenarios @returns {Row[]} */
function keyFigures(scenarios) {
  if (scenarios.length !== 1 || scenarios[0].has_swarm) return searchFigures();
  /** @type {Row[]} */
  const figures = scenarios[0].figures;
  return figures.filter((it) => ["throughput", "p99", "e2e-p99", "outage", "recovered"].includes(it.key) || (it.is_harm && it.worst > 0)).map((it) =>
    ({ name: `median ${it.name}`, is_bad: it.is_harm && it.worst > 0, value: it.shown.median, note: `worst ${it.shown.worst}, seed ${it.seed}` }));
}

function sweepPage() {
  /** @type {Record<string, Row[]>} */
  const { groups, scenarios, branches } = { ...data, ...data.coverage };
  /** @type {(of: (scenario: Row) => number) => string} */
  const sum = (of) => count(scenarios.reduce((total, scenario) => total + of(scenario), 0));
  const names = [...new Set(scenarios.map((scenario) => scenario.name))];
  const { night } = data;
  const isWhole = scenarios.every((it) => it.runs >= it.planned);
  verdict(`sweep of ${names.length === 1 ? names[0] : plural(names.length, "scenario")}`,
    html("p", {}, html("strong", {}, `${sum((it) => it.totals.pass)} of ${sum((it) => it.runs)} runs passed`,
      !night && groups.length > 0 && `; the others are in ${plural(groups.length, "group")}`, !isWhole && `. ${sum((it) => it.planned)} were planned`)),
    tiles(night ? nightFigures(night) : keyFigures(scenarios)),
    ...Array.from(data.kafka_risks ?? [], (text) => html("p", { class: "warning" }, text)),
    facts([["nightly sweep", night && `${night.headline}${night.file ? `; compared with ${night.file}` : ""} on ${night.day}`], ["canary", data.canary], ["unseen bugs", data.rarity], ["corpus", data.corpus], ["build", `simctl ${data.build.version} (${data.build.commit})`]]),
    data.commands.length > 2 ? folded("Commands", ...data.commands.map(command)) : data.commands.map(command));
  if (night) nightSections(night);
  else section("Failures", table("", groups, 3, [
    ["group", "Runs in which the same rule was violated first", (row) => html("a", { href: `#group-${row.id}` }, `#${groups.indexOf(row) + 1}\u00a0${row.check}`)],
    ["first violation", "The violation message of the group's first run", (row) => row.claim],
    ["faults in all runs", "The fault types that had an effect before the first violation in every run of the group", (row) => row.common_faults.join(", ") || "-"],
    ["runs", "The size of the group", (row) => count(row.count)],
    ["simplest", "The seed with the fewest faults before the first violation", (row) => runLink(row.simplest, `seed ${row.simplest.seed}`)],
  ]));
  if (!night) groups.forEach(groupCard);
  /** @type {(name: string, meaning: string) => Column} */
  const total = (name, meaning) => [name, meaning, (row) => toned(count(row.totals[name]), row.totals[name] === 0 ? "dim" : name === "pass" ? "good" : "bad")];
  const failed = groups.flatMap((group) => group.runs);
  section("Runs", table("", scenarios, 1, [
    ["scenario", "The scenario's name, options and timeouts", (row) => html("span", {}, `${row.name} ${row.options} `, row.timers && toned(`timeouts ${row.timers}${row.hardware ? `, hardware ${row.hardware.join(": ")}` : ""}${row.whose ? `; compatibility mode: ${row.whose.sentence}` : ""}`, "dim"))],
    total("pass", "Every invariant held, and every SLO was met"),
    total("fail", "An invariant was violated, or a process crashed"),
    total("slo", "An SLO was missed"),
    total("inconclusive", "Nothing was checked, or a required event did not happen"),
    total("nondeterministic", "A second run of the seed produced a different trace"),
    total("hung", "The run did not end within --timeout"),
    total("bug", "simctl itself failed"),
    ["run twice", "Seeds that were run twice to check determinism", (row) => count(row.run_twice)],
  ]), scenarios.flatMap((it) => (scenarios.length === 1 ? distributions(it, failed) : folded(`Seeds and metrics of ${it.name} ${it.options}`, ...distributions(it, failed)))));
  const unused = data.checks.filter((/** @type {Row} */ row) => row.judged === 0).length;
  section("Checks", data.checks.length > 0 && folded(`What ${plural(data.checks.length, "check")} verified${unused > 0 ? `; ${unused} had nothing to check` : ""}`, table("", data.checks, 2, [
    ["check", "A Kafka invariant", (row) => row.slug],
    ["exempt", "Items to which the guarantee does not apply because of an observed event, such as an unclean election", (row) => excuses(row.excused)],
    ["by design", "The items that Kafka removes or forgets on purpose, by reason", (row) => excuses(row.by_design)],
    ["not checked", "Items for which the check had too little information", (row) => excuses(row.unjudged)],
    ["checked", "Items verified in the runs in which the check passed", (row) => (row.judged > 0 ? count(row.judged) : toned("none", "warn"))],
  ])));
  const situations = Object.entries(data.coverage.situations ?? {}).map(([name, runs]) => ({ name, runs }));
  section("Coverage",
    html("div", { class: "columns" }, curve("Rare code paths reached, by number of runs", data.coverage.discovery, [count, count])),
    faultPairs(data.coverage.faults, data.coverage.fault_pairs),
    folded(`${branches.filter((it) => it.runs > 0).length} of ${branches.length} rare code paths were reached`,
      table("", [...branches].sort((one, two) => one.runs - two.runs), 2, [
        ["branch", "A code path in the broker that a sweep should reach; the rarest come first", (row) => row.name],
        ["meaning", "What happens there", (row) => row.about],
        ["runs", "How many runs reached it", (row) => (row.runs > 0 ? count(row.runs) : toned("never", "warn"))],
        ["first", "The scenario and the seed that first reached it", (row) => row.first?.join(" ")],
      ])),
    situations.length > 0 && folded(`${situations.filter((it) => it.runs > 0).length} of ${situations.length} situations were reached`,
      table("", situations.sort((one, two) => one.runs - two.runs), 1, [
        ["situation", "An event and the state in which it arrives, a request and its fields, or a disk fault and its file; the rarest come first", (row) => row.name],
        ["runs", "How many runs reached it", (row) => (row.runs > 0 ? count(row.runs) : toned("never", "warn"))],
      ])),
    note("Every number on this page is also in the JSON file of the same name."));
}

sweepPage();
