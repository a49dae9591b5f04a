// The part of a sweep's page that says what is new, known and gone.

/** @type {Record<string, string>} */
const TONES = { new: "bad", above: "bad", expired: "bad", known: "warn", gone: "good", red: "bad", incomplete: "warn", green: "good" };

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
      ["claim", alarm.claim],
      ["known", entry?.about],
      ["ceiling", entry?.share],
      ["last day", entry?.until],
      ["no entry may cover", alarm.never_known],
      ["simplest run", runLink(simplest, `${simplest.scenario}, seed ${simplest.seed}, after ${plural(simplest.faults, "fault")}`)],
      ["shrunk", shrunk && runLink(shrunk, shrunk.size)],
    ]),
    alarm.status === "known" ? diagnosis && folded("The story of the simplest run", ...story) : story,
    command((shrunk ?? alarm).command),
    shrunk && folded("The shrunk scenario", html("pre", {}, shrunk.scenario)),
    alarm.proposal && folded("An entry for it", html("pre", {}, alarm.proposal)),
    folded(plural(alarm.count, "run"), html("nav", {}, runs.map((run) => runLink(run, `${run.scenario} ${run.seed}`))))));
}

/** @param {Row} night @returns {Row[]} */
const nightFigures = (night) => Object.entries(night.counts)
  .filter(([name, number]) => number > 0 || ["new", "known", "gone"].includes(name))
  .sort(([one], [two]) => Object.keys(TONES).indexOf(one) - Object.keys(TONES).indexOf(two))
  .map(([name, number]) => ({ name: name === "above" ? "above a ceiling" : name, value: count(number), is_bad: number > 0 && TONES[name] === "bad" }));

/** @param {Row} night */
function nightSections(night) {
  /** @type {Record<string, Row[]>} */
  const { alarms, nights } = night;
  section("Alarms", table("", alarms, 4, [
    ["status", "new: without an entry; those of one number probably have one cause. above: more runs than its ceiling allows. expired: past its last day. gone: it has an entry or came the night before, and has no run now",
      (row) => toned(`${row.status}${row.cause ? `\u00a0#${row.cause}` : ""}`, TONES[row.status])],
    ["fingerprint", "The rule of the first wrong step, and what had happened to its subject", (row) => (row.count > 0 ? html("a", { href: `#alarm-${alarms.indexOf(row)}` }, row.fingerprint) : row.fingerprint)],
    ["about", "What its entry or its rule says", (row) => row.entry?.about ?? row.claim],
    ["trend", "Its runs in the last nights, this one last", (row) => trendStrip(night, row)],
    ["runs", "In this night", (row) => count(row.count)],
    ["last seen", "The last earlier night that had it", (row) => row.last_seen ?? "-"],
    ["last day", "Of its entry", (row) => row.entry?.until ?? "-"],
  ]));
  alarms.forEach((alarm, index) => alarm.count > 0 && alarmCard(alarm, index));
  section("Nights", nights.length > 1 && table("", [...nights].reverse(), 3, [
    ["day", "The latest comes first", (row) => row.day],
    ["night", "Its verdict on that day", (row) => toned(row.colour, TONES[row.colour])],
    ["build", "The commit of simctl", (row) => row.commit],
    ["runs", "Of all scenarios", (row) => count(row.runs)],
    ["alarms", "The runs that did not pass", (row) => count(Object.values(row.alarms).reduce((sum, runs) => sum + runs, 0))],
    ["fingerprints", "Of these runs", (row) => count(Object.keys(row.alarms).length)],
  ]));
}
