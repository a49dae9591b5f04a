// Draws the histograms of latencies, of all measured phases or of one load in one phase.

/** The buckets of several rows, added up. @param {Row[]} rows @param {string} key @returns {Row[]} */
function summed(rows, key) {
  /** @type {Map<number, Row>} */
  const buckets = new Map();
  for (const bucket of rows.flatMap((row) => row[key] ?? [])) {
    buckets.set(bucket.up_to_us, { ...bucket, records: bucket.records + (buckets.get(bucket.up_to_us)?.records ?? 0) });
  }
  return [...buckets.values()];
}

/** @param {string} title @param {Row[]} buckets @returns {Child} */
function histogramChart(title, buckets) {
  if (buckets.length === 0) return null;
  const [width, left, right, top, height] = [370, 44, 346, 10, 130];
  const all = buckets.reduce((sum, bucket) => sum + bucket.records, 0);
  /** The first bucket begins at 0, which a logarithmic axis lacks. @type {(bucket: Row) => number} */
  const start = (bucket) => bucket.above_us || 0.8 * bucket.up_to_us;
  const times = logScale(buckets.flatMap((bucket) => [start(bucket), bucket.up_to_us]));
  const shares = linearScale((100 * Math.max(...buckets.map((bucket) => bucket.records))) / all, (share) => `${share} %`);
  /** @type {(us: number) => number} */
  const x = (us) => left + (right - left) * times.share(us);
  /** @type {(share: number) => number} */
  const y = (share) => top + height * (1 - shares.share(share));
  const grid = shares.ticks.flatMap((share) => [stroke(`M${left} ${y(share)}H${right}`, "line"), label(left - 6, y(share) + 4, shares.show(share), END)]);
  const axis = times.ticks.flatMap((us, index) => [stroke(`M${x(us)} ${top + height}v4`, "idle"),
    (times.ticks.length <= 6 || index % 2 === 0) && label(x(us), top + height + 18, times.show(us), MIDDLE)]);
  const bars = buckets.map((bucket) => {
    const share = (100 * bucket.records) / all;
    // A few slow records are what one looks for, so each bucket stays visible.
    const upper = Math.min(y(share), top + height - 2);
    const bar = box(x(start(bucket)), upper, Math.max(x(bucket.up_to_us) - x(start(bucket)) - 0.6, 1), top + height - upper, "c0", 0.85);
    return fill(bar, {}, [svg("title", {}, `${times.show(bucket.above_us)} to ${times.show(bucket.up_to_us)}: ${plural(bucket.records, "record")}, ${Number(share.toPrecision(3))} %`)]);
  });
  return html("div", {}, html("h3", {}, `${title}, ${plural(all, "record")}`),
    svg("svg", { viewBox: `0 0 ${width} ${top + height + 24}`, role: "img", "aria-label": title }, grid, axis, bars));
}

/** @param {Row} result @returns {Child[]} */
function histograms(result) {
  /** @type {Row[]} */
  const all = Array.from(result.measured.phases, (row, index) => ({ ...row, ...result.usage.delivery.phases[index] }));
  const rows = all.filter((row) => row.measured && row.latency_buckets);
  if (rows.length === 0) return [];
  const loads = [...new Set(rows.map((row) => row.load))];
  const choices = [
    { name: "all measured phases", rows },
    ...(loads.length > 1 ? loads.map((load) => ({ name: `workload ${load}`, rows: rows.filter((row) => row.load === load) })) : []),
    ...rows.map((row) => ({ name: loads.length > 1 ? `${row.phase}, ${row.load}` : row.phase, rows: [row] })),
  ];
  const holder = html("div", { class: "plots" });
  const select = /** @type {HTMLSelectElement} */ (html("select", {}, choices.map((choice) => html("option", {}, choice.name))));
  const draw = () => {
    const chosen = choices[select.selectedIndex].rows;
    holder.replaceChildren();
    fill(holder, {}, [histogramChart("Produce latency", summed(chosen, "latency_buckets")), histogramChart("End-to-end latency", summed(chosen, "e2e_buckets"))]);
  };
  select.onchange = draw;
  draw();
  return [rows.length > 1 && html("label", { class: "tools" }, "Histograms of", select), holder];
}
