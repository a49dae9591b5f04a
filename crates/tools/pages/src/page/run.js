// The page of a run.

/** The most rows of the table of partitions. */
const PARTITIONS = 8;
/** The most missed SLOs, and the most broken invariants, in the head. */
const MISSED = 6;

/** A time, with > before a lower bound. @type {(ns: number, isBound: boolean) => string} */
const marked = (ns, isBound) => (isBound ? `> ${duration(ns)}` : duration(ns));

/** Gives each row what says which of its figures are lower bounds. @type {(rows: Row[], bounds: Row[]) => Row[]} */
const bounded = (rows, bounds) => Array.from(rows, (row, index) => ({ ...row, bound: bounds[index] }));

/**
 * A table that shows the worst of similar workloads or groups, and all rows on request.
 * @type {(title: string, rows: Row[], isLeftOut: (row: Row) => boolean, texts: number, columns: Column[]) => Child}
 */
const shortTable = (title, rows, isLeftOut, texts, columns) => rows.length > 0 && html("div", {},
  table(title, rows.filter((row) => !isLeftOut(row)), texts, columns),
  rows.some(isLeftOut) && folded(`Of similar rows, only the worst are shown. All ${count(rows.length)} rows`, table("", rows, texts, columns)));

/** @param {Row} result @returns {Child[]} */
function numbers(result) {
  /** @type {(of: string, key: string) => (row: Row) => string} */
  const latency = (of, key) => (row) => (row[of].samples > 0 ? marked(row[of][key] * 1e3, (row.bound?.[`${of}_from_us`] ?? Infinity) <= row[of][key]) : "-");
  /** @type {(key: string) => (row: Row) => string} */
  const perSecond = (key) => (row) => rate((row[key] * 1e9) / (row.end_ns - row.start_ns || 1));
  /** @type {Record<string, Record<string, Row[]>>} */
  const { delivery } = result.usage;
  /** @type {(key: string) => Row[]} */
  const joined = (key) => bounded(result.measured[key], data.bounds[key]).map((row, index) => ({ ...row, ...delivery[key][index] }));
  const [phases, faults] = [joined("phases"), joined("faults")];
  const seconds = Array.from(result.windows).reduce((sum, it) => sum + (it.measured ? it.end_ns - it.start_ns : 0), 0) / 1e9;
  const busiest = Math.max(...delivery.partitions.map((row) => row.records));
  /** @type {(share: number) => string} */
  const percent = (share) => `${(100 * share).toFixed(1)} %`;
  const { groups } = data.left_out;
  const similarRows = new Set(Array.from(data.left_out.rows, String));
  return [
    shortTable("Phases", phases.filter((row) => row.latency.samples > 0), (row) => similarRows.has(String([row.phase, row.load])), 2, [
      ["phase", "A part of the scenario's timeline", (row) => (row.measured ? row.phase : toned(`${row.phase} (not measured)`, "dim"))],
      ["workload", "The producer workload", (row) => row.load],
      ["offered", "Records per second that the workload was scheduled to send", perSecond("offered")],
      ["throughput", "Records per second that were acknowledged within the phase", perSecond("acked_within")],
      ["MB/s", "Megabytes of acknowledged record values per second, before compression", (row) => megabytes((row.bytes_within * 1e9) / (row.end_ns - row.start_ns || 1))],
      ["errors", "Records that failed, or never got a response", (row) => count(row.failed + row.unknown + row.unresolved)],
      ["p50", "Half of the records took at most this long, from the intended send to the acknowledgement", latency("latency", "p50_us")],
      ["p99", "99 % of the records took at most this long", latency("latency", "p99_us")],
      ["p99.9", "99.9 % of the records took at most this long", latency("latency", "p999_us")],
      ["max", "The slowest record; simctl why shows where its time went", latency("latency", "max_us")],
      ["e2e p99", "From the intended send to the arrival at a consumer, for 99 % of the records", latency("e2e", "p99_us")],
      ["lag max", "The highest lag of the topic's slowest consumer, in records", (row) => count(row.lag_max)],
      ["expired", "Records that were deleted in the phase before a consumer had read them", (row) => count(row.expired)],
    ]),
    table("Busiest partitions", bounded(delivery.partitions, data.bounds.partitions).slice(0, PARTITIONS), 2, [
      ["partition", "A hot partition received more than 150 % of an even share", (row) => html("span", {}, row.partition, row.is_hot && toned(" hot", "warn"))],
      ["records", "Records acknowledged in the measured phases, relative to the busiest partition", (row) =>
        html("div", { class: "bar", style: `width: ${(100 * row.records) / busiest}%`, title: count(row.records), "data-tone": row.is_hot ? "warn" : "" })],
      ["throughput", "Acknowledged records per second", (row) => rate(row.records / seconds)],
      ["MB/s", "Megabytes of acknowledged record values per second, before compression", (row) => megabytes(row.bytes / seconds)],
      ["share", "The partition's share of the topic's records", (row) => percent(row.records / row.topic_records)],
      ["if even", "The share of each partition if records were spread evenly", (row) => percent(1 / row.topic_partitions)],
      ["p99", "99 % of the partition's records were acknowledged within this time", (row) => duration(row.p99_us * 1e3)],
      ["e2e p99", "99 % of the partition's records reached a consumer within this time", (row) => marked(row.e2e_p99_us && row.e2e_p99_us * 1e3, row.bound)],
    ]),
    table("Faults", faults, 2, [
      ["fault", "The fault's label in the scenario", (row) => row.label],
      ["what", "What was done to which hosts", (row) => row.what],
      ["at", "When the fault began, counted from the start of the cluster", (row) => instant(row.start_ns)],
      ["hits", "How many times the fault took effect", (row) => count(row.hits)],
      ["outage", "The longest time between two acknowledgements of a partition while a send waited", (row) => marked(row.unavailable_ns, row.bound.outage)],
      ["no progress", "The longest time for which a consumer read nothing from a partition that had unread records", (row) => marked(row.no_progress_ns, row.bound.no_progress)],
      ["recovered", "The time from the start of the fault until no partition or consumer was stalled, and errors and p99 were back to normal for 2 s; - if unknown", (row) =>
        html("span", { title: row.recover_why_not ?? "" }, row.recover_ns === null && row.recover_after_ns ? `> ${duration(row.recover_after_ns)}` : duration(row.recover_ns))],
      ["dip", "The largest drop in throughput, relative to the throughput before the fault", (row) => `${Math.round(row.dip_bp / 100)} %`],
      ["late records", "Records that took longer than any in the 5 s before the fault", (row) => count(row.delayed)],
    ]),
    table("Outages", bounded(result.outages, data.bounds.outages), 1, [
      ["cause", "What was wrong with the cluster meanwhile", (row) => html("div", {}, Array.from(row.causes, (cause) => html("div", {}, cause)))],
      ["from", "The last acknowledgement before the outage", (row) => instant(row.from_ns)],
      ["to", "The first acknowledgement after the outage", (row) => instant(row.to_ns)],
      ["partitions", "Partitions that acknowledged nothing for more than 500 ms, out of all partitions that were written to", (row) => `${row.partitions} of ${row.of}`],
      ["longest", "The longest wait of one partition", (row) => marked(row.longest_ns, row.bound)],
    ]),
    table("Brokers", result.responses?.brokers ?? [], 2, [
      ["broker", "The host that the requests went to", (row) => row.broker],
      ["API", "The request type", (row) => row.api],
      ["requests", "Requests from all workloads and programs in the whole run, including retries", (row) => count(row.requests)],
      ["errors", "Responses with at least one error code", (row) => count(row.errors)],
      ["unanswered", "Requests that never got a response; they have no latency", (row) => count(row.unanswered)],
      ["p50", "Half of the responses came within this time after their request was sent", latency("latency", "p50_us")],
      ["p99", "99 % of the responses came within this time", latency("latency", "p99_us")],
      ["max", "The slowest response", latency("latency", "max_us")],
    ]),
    table("Throttled", result.responses?.throttled ?? [], 1, [
      ["client", "A workload or program whose responses had a throttle time", (row) => row.load],
      ["throttled", "The time in which at least one of its connections had to wait", (row) => duration(row.throttled_ns)],
      ["responses", "The number of responses with a throttle time", (row) => count(row.responses)],
      ["longest", "The longest throttle time", (row) => duration(row.longest_ns)],
    ]),
    table("Busy resources", Array.from(result.usage.resources).filter((row) => row.busy_bp >= 100), 3, [
      ["phase", "A measured part of the timeline", (row) => row.phase],
      ["machine", "A host, or a machine that hosts share", (row) => row.machine],
      ["resource", "All cores, the busiest task (it uses one core), the disk's transfers, its fsyncs, or the NIC", (row) => row.resource],
      ["busy", "The share of the time in which the resource was busy", (row) => toned(`${Math.floor(row.busy_bp / 100)} %`, row.busy_bp >= 7000 ? "bad" : "")],
      ["wait", "The mean time that a job waited for the resource", (row) => duration(row.wait_ns)],
      ["jobs", "The number of task executions, transfers or fsyncs", (row) => count(row.jobs)],
    ]),
    shortTable("Records by consumer", bounded(delivery.readers, data.bounds.readers), (row) => groups.includes(row.reader) && row.acked === row.read + row.lag, 2, [
      ["consumer", "A consumer group, or a consumer workload without a group", (row) => row.reader],
      ["topic", "The consumed topic", (row) => row.topic],
      ["acknowledged", "Records that were acknowledged before the workloads ended", (row) => count(row.acked)],
      ["read", "Records consumed before the workloads ended", (row) => count(row.read)],
      ["expired", "Records that retention or DeleteRecords removed before they were consumed", (row) => toned(count(row.expired), row.expired > 0 ? "bad" : "")],
      ["otherwise unread", "Records that were compacted, lost, deleted with their topic, or skipped by the consumer", (row) => count(row.compacted + row.lost + row.deleted + row.skipped)],
      ["lag", "Records not yet consumed when the workloads ended", (row) => count(row.lag)],
      ["e2e p99", "The consumer processed 99 % of the records within this time, in its worst measured phase", (row) => (row.e2e.samples > 0 ? marked(row.e2e.p99_us * 1e3, row.bound) : "-")],
    ]),
    shortTable("Consumer groups", bounded(data.timeline.groups, data.bounds.groups), (row) => groups.includes(row.group), 1, [
      ["group", "The group.id", (row) => row.group],
      ["lag max", "The highest number of acknowledged records that the group had not yet consumed", (row) => count(row.lag_max)],
      ["rebalances", "The number of rebalances, including the initial assignment", (row) => count(row.rebalances)],
      ["longest", "The longest rebalance", (row) => marked(row.longest_ns, row.bound?.rebalances)],
      ["no progress", "The longest time for which the group read nothing from a partition that had unread records", (row) => marked(row.no_progress_ns, row.bound?.no_progress)],
    ]),
  ];
}

/** @param {Row} result @returns {Child[]} */
function expectations(result) {
  return [
    table("", result.slo, 2, [
      ["SLO", "The SLO as written in the scenario", (row) => row.expr],
      ["verdict", "SLOs are not evaluated if an invariant was violated", (row) =>
        toned(row.verdict + (row.why ? `: ${row.why}` : ""), row.verdict === "met" ? "good" : row.verdict === "missed" ? "bad" : "dim")],
      ["value", "What was measured", (row) => toned(row.value, row.verdict === "missed" ? "bad" : "")],
      ["limit", "What was asked for", (row) => `${row.op} ${row.limit}`],
      ["margin", "The headroom as a percentage of the limit; negative if the SLO was missed", (row) => (row.margin === null ? "-" : `${Math.round(row.margin * 100)} %`)],
      ["samples", "The number of samples from which the value was computed", (row) => count(row.samples)],
    ]),
    table("Required events", result.reached, 1, [
      ["event", "What must happen, or the run is inconclusive", (row) => row.what],
      ["times", "How often it happened", (row) => row.times || toned("never", "bad")],
      ["first", "When it first happened", (row) => (row.first_ns === null ? "-" : instant(row.first_ns))],
    ]),
  ];
}

/** @param {Record<string, Row[]>} result @returns {Child[]} */
function checks(result) {
  const order = ["violated", "held", "nothing-to-judge", "not-judged"];
  /** @type {[string, number, string][]} */
  const excused = data.result.usage.excused ?? [];
  /** @type {[string, number, string][]} */
  const byDesign = data.result.usage.by_design ?? [];
  /** @type {Row[]} */
  const notJudged = data.result.usage.unjudged ?? [];
  // Results of earlier releases have the class `bug` without a broken check.
  const isBroken = result.checks.some((row) => row.outcome === "violated" && !row.allowed);
  /** @type {(row: Row) => boolean} */
  const isAllExempt = (row) => row.outcome === "nothing-to-judge" && [...excused, ...byDesign].some(([slug]) => slug === row.slug);
  /** @type {Column[]} */
  const columns = [
    ["check", "A Kafka invariant, with its id in the manual", (row) => html("span", {}, row.slug, toned(` ${row.id}`, "dim"))],
    ["verdict", "A check that had nothing to check, or exempted every item, does not count as passed", (row) => row.outcome === "held" ? toned("✓ held", "good")
      : row.claim ? toned(row.allowed ? "violated, allowed" : "✗ violated", "bad") : isAllExempt(row) ? toned("exempted every item", "warn")
      : toned(row.outcome === "not-judged" ? "not checked" : "nothing to check", "dim")],
    ["details", "What was checked, or the first violation", (row) =>
      row.claim ? folded(row.claim, facts(row.evidence)) : row.why ? toned(row.why, "dim") : `${row.unit}: ${count(row.judged)}`],
    ["exempt", "Items to which the guarantee does not apply because of an observed event, such as an unclean election. They do not count as checked", (row) =>
      excuses(excused.filter(([slug]) => slug === row.slug).map(([, items, why]) => ({ items, why })))],
    ["by design", "The items that Kafka removes or forgets on purpose, by reason", (row) =>
      excuses(byDesign.filter(([slug]) => slug === row.slug).map(([, items, why]) => ({ items, why })))],
  ];
  const sorted = order.flatMap((outcome) => result.checks.filter((row) => row.outcome === outcome));
  const held = sorted.filter((row) => row.outcome === "held");
  const idle = sorted.filter((row) => row.outcome === "nothing-to-judge" && !isAllExempt(row));
  const exempt = excused.filter(([slug]) => held.some((row) => row.slug === slug)).reduce((sum, [, items]) => sum + items, 0);
  return [
    table("", sorted.filter((row) => !held.includes(row) && !idle.includes(row)), 4, columns),
    held.length > 0 && folded(`✓ ${plural(held.length, "check")} held${exempt > 0 ? `, with ${plural(exempt, "exempt item")}` : ""}`, table("", held, 4, columns)),
    idle.length > 0 && folded(`${plural(idle.length, "check")} had nothing to check`, table("", idle, 4, columns)),
    table("Not checked", notJudged, 2, [
      ["check", "The check that skipped these items", (row) => row.slug],
      ["why", "The missing information or unmet precondition", (row) => row.why],
      ["items", "How many items", (row) => count(row.items)],
    ]),
    table("Processes that crashed or exited", [...result.crashes, ...result.stops], 3, [
      ["host", "Where the process ran", (row) => row.host],
      ["verdict", "A process may stop if its disk fails", (row) => (result.crashes.includes(row) ? toned("crash", "bad") : "allowed")],
      ["message", "The last message of the process", (row) => row.message],
      ["at", "When it ended", (row) => instant(row.at_ns)],
    ]),
    table("Not recovered", result.stuck, 2, [
      ["what", "The partition or cluster that did not become available again in time", (row) => row.partition ?? "the cluster"],
      ["why", "The category and details of the cause", (row) => `${row.class === "bug" && !isBroken ? "no cause was seen" : row.class}${row.allowed ? " (allowed)" : ""}: ${row.why}`],
    ]),
  ];
}

/** The capacity of each ramp, and what has limited it. @param {Row[]} ramps @returns {Child[]} */
function capacities(ramps) {
  return ramps.map((ramp, index) => facts([[ramp.phase, html("strong", {}, data.capacities[index])], ["limit", ramp.limit]]));
}

/** @param {Row} program @returns {Child[]} */
function program(program) {
  /** @type {(key: string) => string} */
  const numbered = (key) => Array.from(program[key], ([what, number]) => `${what} ${count(number)}`).join(" · ");
  /** @type {(key: string) => Child} */
  const lines = (key) => program[key].length > 0 && html("div", {}, Array.from(program[key], (text) => html("div", {}, text)));
  const { reads, groups, writes } = program.activity;
  return [
    facts([
      ["instances", program.hosts.join(", ")],
      ["violated", lines("broken")],
      ["held", numbered("held")],
      ["counted", numbered("counts")],
      ["not checked", lines("unjudged")],
    ]),
    ...Array.from(program.warnings, (text) => html("p", { class: "warning" }, text)),
    table("", reads, 2, [
      ["read", "A topic that the program consumed", (row) => row.topic],
      ["isolation", "The consumer's isolation.level", (row) => (row.is_read_committed ? "read_committed" : "read_uncommitted")],
      ["records", "Records fetched, including duplicates", (row) => count(row.records)],
    ]),
    table("", groups, 3, [
      ["group", "The group.id", (row) => row.name],
      ["protocol", "The rebalance protocol", (row) => row.protocol],
      ["commits", "How the program commits offsets", (row) => row.commits],
      ["session", "How long a silent member keeps its partitions", (row) => duration(row.session_ms * 1e6)],
    ]),
    table("", writes, 2, [
      ["written", "A topic that the program produced to", (row) => row.topic],
      ["how", "The settings of the producer", (row) =>
        row.is_transactional ? "in transactions" : row.is_idempotent ? "idempotent" : `acks=${row.acks < 0 ? "all" : row.acks}`],
      ["records", "Records sent, including retries", (row) => count(row.records)],
    ]),
  ];
}

/** @param {Row} ramp @param {number} index @returns {Child} */
function stepLoads(ramp, index) {
  /** @type {(key: string) => (row: Row) => string} */
  const worst = (key) => (row) => (row[key] ? marked(row[key].micros * 1e3, row[key].is_lower_bound) : "-");
  return table(`Workloads in the steps of ${ramp.phase}`, data.step_loads[index], 1, [
    ["workload", "The producer workload", (row) => row.load],
    ["step", "The step's number in the ramp", (row) => row.step],
    ["p99", "Produce latency in the worst 250 ms of the step", worst("p99")],
    ["e2e p99", "End-to-end latency in the worst 250 ms of the step", worst("e2e_p99")],
    ["lag", "The lag of the slowest consumer at the end of the step", (row) => (row.lag === null ? "-" : count(row.lag))],
  ]);
}

/** @param {Row} ramp @param {number} index @returns {Child} */
function steps(ramp, index) {
  return table(`Steps of ${ramp.phase}`, bounded(ramp.steps, data.bounds.steps[index]), 0, [
    ["offered", "The rate of the step", (row) => rate(row.offered_per_s)],
    ["throughput", "Records per second that were acknowledged within the step", (row) => rate(row.acked_per_s)],
    ["MB/s", "Megabytes of acknowledged record values per second, before compression", (row) => megabytes((row.acked_bytes * 1e9) / (row.end_ns - row.start_ns))],
    ["of offered", "Acknowledged records as a share of the records scheduled in the step", (row) => (row.due > 0 ? `${Math.floor((row.acked * 1e3) / row.due) / 10} %` : "-")],
    ["p50", "The median produce latency; records still unanswered at the end of the step count with the time they had waited", (row) => marked(row.latency.p50_us * 1e3, row.bound)],
    ["p99", "99 % of the step's records took at most this long", (row) => marked(row.latency.p99_us * 1e3, row.bound)],
    ["busiest", "The resource that worked for the largest share of the time", (row) => row.busiest],
    ["saturated", "Why the cluster could not sustain this rate; two saturated steps in a row mark the capacity limit", (row) => toned(row.saturated, "bad")],
  ]);
}

/** The figures of the first missed SLOs, as key figures. @param {Row[]} objectives @returns {Row[]} */
function missed(objectives) {
  return objectives.filter((row) => row.verdict === "missed").slice(0, MISSED).map((row) =>
    ({ name: row.expr.split(row.op)[0], value: row.value, note: `missed: it must be ${row.op} ${row.limit}`, is_bad: true }));
}

/** What broke, for the head of the page. @param {Row} result @returns {Child[]} */
function whatBroke(result) {
  const failure = data.failure?.failure;
  /** @type {Record<string, Row[]>} */
  const { checks, stuck } = result;
  const others = checks.filter((row) => row.outcome === "violated" && !row.allowed && row.slug !== data.failure?.check);
  const wrong = failure?.story.find((/** @type {Row} */ line) => line.first_wrong);
  /** @type {(texts: string[]) => Child} */
  const lines = (texts) => texts.length > 0 && html("div", {},
    texts.slice(0, MISSED).map((text) => html("div", {}, text)), texts.length > MISSED && toned(`and ${texts.length - MISSED} more, under Checks`, "dim"));
  return [
    failure && html("p", { class: "claim" }, `${data.failure.check} — ${failure.claim}`),
    failure ? !data.headline.reason.endsWith(failure.claim) && html("p", {}, data.headline.reason) : html("p", {}, html("strong", {}, data.headline.reason)),
    facts([
      ["client harm", failure?.evidence.find((/** @type {string[]} */ line) => line[0] === "harm")?.[1]],
      ["first violation", wrong && `at ${instant(wrong.at_ns)} ${wrong.host} ${wrong.text}`],
      failure ? ["also violated", others.map((row) => row.slug).join(", ")] : ["violated", lines(others.map((row) => `${row.slug} — ${row.claim}`))],
      ["not recovered", lines(stuck.filter((row) => !row.allowed).map((row) => `${row.partition ?? "the cluster"}: ${row.why}`))],
    ]),
    tiles(missed(result.slo)),
  ];
}

/** The key figures, their warnings, and what they depend on. @param {Row} result @param {Child} chart @returns {Child[]} */
function runFigures(result, chart = null) {
  const { build, conditions, usage } = result;
  const causes = Array.from(result.mechanisms ?? [], (row) => html("p", {}, html("strong", {}, "Why: "), row.text));
  const warnings = Array.from(data.headline.warnings, (text) => html("p", { class: "warning" }, text));
  return [
    tiles(data.headline.figures),
    ...causes.slice(0, 2), causes.length > 2 && folded(plural(causes.length - 2, "more cause"), ...causes.slice(2)),
    chart,
    ...warnings.slice(0, 4), warnings.length > 4 && folded(plural(warnings.length - 4, "more warning"), ...warnings.slice(4)),
    ...(usage.real ? [facts(usage.real.notes)] : [
      note([usage.themes && `themes ${usage.themes.join(", ")}`, conditions.timers && `timeouts ${conditions.timers}`,
        `hardware ${result.hardware}`, usage.machine && usage.trust, data.scale].filter(Boolean).join(" · ")),
      folded("What the metrics depend on", facts([
        ["hardware", `link ${duration(conditions.link_latency_ns)}, fsync ${duration(conditions.disk_fsync_ns)}, ${usage.machine ?? "no CPU costs"}`],
        ["compatibility mode", usage.whose?.sentence],
        ["run", `${duration(result.virtual_ns)} simulated, ${plural(result.events, "event")}`],
        ["build", `simctl ${build.version} (${build.commit})`],
      ])),
    ]),
  ];
}

function runPage() {
  const { result } = data;
  const { conditions, usage, windows } = result;
  const failure = data.failure?.failure;
  const overview = html("div");
  // The failure timeline comes before all metrics.
  verdict(`${result.scenario}, seed ${result.seed}`,
    whatBroke(result),
    note([result.about, result.plant && `Injected bug: ${result.plant}.`].filter(Boolean).join(" ")),
    !failure && runFigures(result, overview),
    command(data.command));
  const [parts, show] = timeline();
  if (failure) {
    /** @type {(ns: number) => Child} */
    const link = (ns) => Object.assign(html("a", { href: "#timeline" }, instant(ns)), { onclick: () => show(ns - 1e9, ns + 1e9) });
    section("Failure", account(failure, link).reverse());
    if (data.timeline.replica_logs) showReplicaLogs(data.timeline.replica_logs, failure.story);
    section("Key metrics", runFigures(result));
  } else {
    drawOverview(overview);
    addEventListener("resize", () => drawOverview(overview));
  }
  for (const row of usage.programs ?? []) section(`Program ${row.name}`, program(row));
  if (!failure) section("SLOs", expectations(result));
  section("Capacity", capacities(result.measured.ramps), plots(), result.measured.ramps.map(steps), result.measured.ramps.map(stepLoads));
  section("Timeline", parts);
  section("Cluster", plots(data.cluster_plots));
  if (failure?.at_ns) show(...aroundFailure(failure));
  else show(0, windows[windows.length - 1].end_ns);
  if (data.timeline.around) {
    const [rows, draw] = sequence(failure);
    section("Messages", rows);
    draw();
  }
  section("Errors", errorTables(result.responses?.errors ?? []));
  section("Latency", percentiles(result.measured.phases), histograms(result));
  section("Numbers", numbers(result));
  section("Checks", checks(result));
  if (failure) section("SLOs", expectations(result));
  section("Next steps",
    !usage.real && [
      ["safety", "slo"].includes(result.verdict) && command(`simctl shrink ${data.token}${data.command_places ?? ""}`),
      command(`simctl replay ${data.token}${data.failure?.replay ?? ""}`),
      conditions.timers && command(`simctl why ${data.token} --slowest produce`),
    ],
    folded("The scenario as it was run", html("pre", {}, data.resolved)),
    note("Every number on this page is also in the JSON and CSV files in the same folder. Use simctl plot to overlay several runs."));
}

runPage();
