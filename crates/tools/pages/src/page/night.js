// The part of a sweep's page that says what is new, suspect, known and gone.

/** @type {Record<string, string>} */
const TONES = { new: "bad", above: "bad", expired: "bad", suspect: "warn", known: "warn", gone: "good", red: "bad", incomplete: "warn", green: "good" };

/** @type {Record<string, string>} */
const TILE_NAMES = { above: "above the allowed share", suspect: "suspects" };

/** A cell for each night. @param {Row} night @param {Row} alarm @returns {HTMLElement} */
function trendStrip(night, alarm) {
  /** @type {number[]} */
  const trend = alarm.trend;
  const cells = trend.map((runs, index) => html("span", { title: `${night.nights[index].day}: ${plural(runs, "run")}`, "data-tone": runs > 0 ? "bad" : "good" }));
  return html("div", {}, trend.slice(-7).join(" "), html("div", { class: "strip" }, cells.slice(-30)));
}

/** @param {Row} alarm @param {number} index */
function alarmCard(alarm, index) {
  const { simplest, shrunk, entry } = alarm;
  /** @type {Row[]} */
  const runs = alarm.runs;
  const diagnosis = shrunk?.diagnosis ?? alarm.diagnosis;
  const story = diagnosis ? account(diagnosis.failure, instant) : [];
  document.body.append(html("section", { id: `alarm-${index}`, "data-tone": TONES[alarm.status] },
    html("h2", {}, `${alarm.status}${alarm.cause ? ` #${alarm.cause}` : ""}: ${alarm.fingerprint}`),
    facts([
      ["violation", alarm.claim],
      ["assessment", alarm.assessment],
      ["known", entry?.about],
      ["allowed share of runs", entry?.share],
      ["known until", entry?.until],
      ["cannot be marked as known", alarm.never_known],
      ["simplest run", runLink(simplest, `${simplest.scenario}, seed ${simplest.seed}, after ${plural(simplest.faults, "fault")}`)],
      ["shrunk", shrunk && runLink(shrunk, shrunk.size)],
    ]),
    alarm.status === "known" ? diagnosis && folded("The failure timeline of the simplest run", ...story) : story,
    command((shrunk ?? alarm).command),
    shrunk && folded("The shrunk scenario", html("pre", {}, shrunk.scenario)),
    alarm.proposal && folded("Suggested entry for the known-failures file", html("pre", {}, alarm.proposal)),
    folded(plural(alarm.count, "run"), html("nav", {}, runs.map((run) => runLink(run, `${run.scenario} ${run.seed}`))))));
}

/** @param {Row} night @returns {Row[]} */
const nightFigures = (night) => Object.entries(night.counts)
  .filter(([name, number]) => number > 0 || ["new", "known", "gone"].includes(name))
  .sort(([one], [two]) => Object.keys(TONES).indexOf(one) - Object.keys(TONES).indexOf(two))
  .map(([name, number]) => ({ name: TILE_NAMES[name] ?? name, value: count(number), is_bad: number > 0 && TONES[name] === "bad" }));

/** @param {Row} night */
function nightSections(night) {
  /** @type {Record<string, Row[]>} */
  const { alarms, nights } = night;
  section("Failures", table("", alarms, 4, [
    ["status", "new: not in the known-failures file; failures with the same number probably share a cause. above: more frequent than its entry allows. expired: its entry has expired. suspect: rare, and violates no critical rule; one that recurs is marked for triage. gone: known or seen in the previous sweep, but not seen in this sweep",
      (row) => toned(`${row.status}${row.cause ? `\u00a0#${row.cause}` : ""}${row.needs_triage ? ",\u00a0triage" : ""}`, TONES[row.status])],
    ["fingerprint", "The rule that was violated first, with a suffix for earlier events such as disk corruption", (row) => (row.count > 0 ? html("a", { href: `#alarm-${alarms.indexOf(row)}` }, row.fingerprint) : row.fingerprint)],
    ["about", "The description in the known-failures file, or else the rule's message", (row) => row.entry?.about ?? row.claim],
    ["trend", "The number of failing runs in recent nightly sweeps, oldest first", (row) => trendStrip(night, row)],
    ["runs", "The number of failing runs in this sweep", (row) => count(row.count)],
    ["last seen", "The most recent earlier sweep with this failure", (row) => row.last_seen ?? "-"],
    ["known until", "The last day on which the known-failure entry applies", (row) => row.entry?.until ?? "-"],
  ]));
  alarms.forEach((alarm, index) => alarm.count > 0 && alarmCard(alarm, index));
  section("Nightly sweeps", nights.length > 1 && table("", [...nights].reverse(), 3, [
    ["day", "The latest comes first", (row) => row.day],
    ["verdict", "The verdict of that day's sweep", (row) => toned(row.colour, TONES[row.colour])],
    ["build", "The commit of simctl", (row) => row.commit],
    ["runs", "The number of runs across all scenarios", (row) => count(row.runs)],
    ["failures", "The runs that did not pass", (row) => count(Object.values(row.alarms).reduce((sum, runs) => sum + runs, 0))],
    ["fingerprints", "The number of distinct failures", (row) => count(Object.keys(row.alarms).length)],
  ]));
}
