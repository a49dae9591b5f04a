// Draws latency by percentile: a curve for each load in each measured phase.

/** Each percentile with the number of records that it takes to tell it from the maximum. @type {[string, string, number][]} */
const PERCENTILES = [["p50", "p50_us", 1], ["p90", "p90_us", 10], ["p99", "p99_us", 100], ["p99.9", "p999_us", 1e3], ["p99.99", "p9999_us", 1e4], ["max", "max_us", 1]];

/** @param {string} title @param {[name: string, latency: Row, boundsFromUs: number][]} curves @returns {Child} */
function percentileChart(title, curves) {
  if (curves.length === 0) return null;
  const [width, left, top, height] = [370, 56, 10, 160];
  const scale = logScale(curves.flatMap(([, latency]) => [latency.p50_us, latency.max_us]));
  /** @type {(index: number) => number} */
  const x = (index) => left + 14 + index * 56;
  /** @type {(us: number) => number} */
  const y = (us) => top + height * (1 - Math.max(scale.share(us), 0));
  const grid = scale.ticks.flatMap((us) => [stroke(`M${left} ${y(us)}H${width}`, "line"), label(left - 6, y(us) + 4, scale.show(us), END)]);
  const lines = curves.flatMap(([name, latency, boundsFromUs], number) => {
    const points = PERCENTILES.map(([percentile, key, least], index) => ({ percentile, least, us: latency[key], x: x(index) })).filter((it) => latency.samples >= it.least);
    return [
      stroke(`M${points.map((it) => `${it.x} ${y(it.us)}`).join("L")}`, `c${number}`, { "stroke-width": 1.6 }),
      ...points.map((it) => it.us >= boundsFromUs
        ? svg("path", { d: `M${it.x - 5} ${y(it.us)}h10l-5 -10z`, fill: `var(--c${number})` }, svg("title", {}, `${name}: ${it.percentile} > ${scale.show(it.us)}`))
        : svg("circle", { cx: it.x, cy: y(it.us), r: 3, fill: `var(--c${number})` }, svg("title", {}, `${name}: ${it.percentile} ${scale.show(it.us)}`))),
    ];
  });
  return html("div", {}, html("h3", {}, title),
    html("div", { class: "legend" }, curves.map(([name], number) => html("span", { style: `--tone: var(--c${number})` }, name))),
    svg("svg", { viewBox: `0 0 ${width} ${top + height + 24}`, role: "img", "aria-label": title },
      grid, PERCENTILES.map(([name], index) => label(x(index), top + height + 18, name, MIDDLE)), lines),
    curves.some(([, latency, boundsFromUs]) => latency.max_us >= boundsFromUs) && note("▲ marks a lower bound: some records had not finished."));
}

/** @param {Row[]} phases @returns {Child[]} */
function percentiles(phases) {
  const several = new Set(phases.map((row) => row.load)).size > 1;
  /** @type {(key: string) => Row[]} */
  const sampled = (key) => bounded(phases, data.bounds.phases).filter((row) => row.measured && row[key].samples > 0);
  const charts = [["Produce latency percentiles", "latency"], ["End-to-end latency percentiles", "e2e"]].map(([title, key]) => {
    const slowest = sampled(key).sort((one, two) => two[key].p99_us - one[key].p99_us).slice(0, COLOURS);
    return percentileChart(title, sampled(key).filter((row) => slowest.includes(row)).map((row) => [several ? `${row.phase}, ${row.load}` : row.phase, row[key], row.bound?.[`${key}_from_us`] ?? Infinity]));
  });
  return charts.some(Boolean) ? [html("div", { class: "plots" }, charts),
    sampled("latency").length > COLOURS && note(`Only the ${COLOURS} curves with the highest p99 are drawn; phases.csv has all.`)] : [];
}
