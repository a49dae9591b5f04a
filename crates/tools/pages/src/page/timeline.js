// Draws a run over time: charts and lanes on one axis.

/** @typedef {[values: (number | null)[], name: string, colour: string, lowerBounds?: number[]]} Curve */
/** @typedef {{ ticks: number[], share: (value: number) => number, show: (value: number) => string }} Scale `share` places a value between the bottom (0) and the top (1). */
/** @typedef {{ from: number, to: number, tone: string, text: string, hosts?: string[] }} Span */

/** The width of a letter in a wide font, in pixels. */
const LETTER = 7.2;
/** The width of the stripes in which equal curves take turns, in pixels. */
const STRIPE = 10;

/** @type {(text: string, pixels: number) => string} */
const fitted = (text, pixels) => {
  const [room, word] = [Math.floor(pixels / LETTER), text.split(/[ ,]/)[0]];
  return text.length <= room ? text : room < 5 ? (word.length <= room ? word : "") : `${text.slice(0, room - 1)}…`;
};

/** The colour of a tone; a host has one of its own, and the reddish one comes last. @type {(tone: string) => string} */
const colourOf = (tone) => (/\d/.test(tone) ? `c${[1, 0, 4, 2, 3, 5][parseInt(tone.slice(1)) % COLOURS]}` : tone);

/** From 0 to a round number. @type {(most: number, show: Scale["show"]) => Scale} */
const linearScale = (most, show) => {
  const step = round(Math.max(most, 4) / 4);
  const steps = Math.max(Math.ceil(most / step), 1);
  return { ticks: Array.from({ length: steps + 1 }, (_, index) => index * step), share: (value) => value / step / steps, show };
};

/** Whole decades around these latencies in µs. @type {(latencies: number[]) => Scale} */
const logScale = (latencies) => {
  const decades = latencies.map((us) => Math.log10(Math.max(us, 1)));
  const low = Math.floor(Math.min(...decades));
  const span = Math.max(Math.ceil(Math.max(...decades)) - low, 1);
  return { ticks: Array.from({ length: span + 1 }, (_, index) => 10 ** (low + index)), share: (us) => (Math.log10(us) - low) / span, show: (us) => duration(us * 1e3) };
};

/** A little above all rates but the highest twentieth: a burst would make an outage too small to see. @type {(rates: number[]) => number} */
const usualTop = (rates) => 1.2 * ([...rates].sort((one, two) => one - two)[Math.floor(rates.length * 0.95)] ?? 0);

/** A count that fits beside an axis. @type {(number: number) => string} */
const brief = (number) => (number < 1e4 ? count(number) : number < 1e6 ? `${Number((number / 1e3).toPrecision(3))}k` : `${Number((number / 1e6).toPrecision(3))}M`);

/** Charts and lanes of a window of time. Each part is drawn below the one before. */
class Drawing {
  y = 0;
  /** For each part its lower edge, and what it shows at a time. @type {[number, (ns: number) => string[]][]} */
  tips = [];
  names = svg("g");
  body = svg("g", { "clip-path": "url(#window)" });

  /** @param {number} width @param {number} from @param {number} to */
  constructor(width, from, to, left = 190) {
    this.width = width;
    /** Whether the name of a lane needs a row of its own. */
    this.isNarrow = width < 640;
    /** The width of the names. */
    this.left = this.isNarrow ? 76 : left;
    this.from = from;
    this.to = to;
    this.nsPerPixel = (to - from) / (width - this.left);
    const step = round(this.nsPerPixel * (this.isNarrow ? 44 : 70));
    this.ticks = Array.from({ length: 30 }, (_, index) => (Math.ceil(from / step) + index) * step).filter((ns) => ns < to);
  }

  /** @type {(ns: number) => number} */
  x = (ns) => this.left + (ns - this.from) / this.nsPerPixel;

  /** @type {(x: number) => number} */
  time = (x) => this.from + (Math.min(Math.max(x, this.left), this.width) - this.left) * this.nsPerPixel;

  /** Ends a part. @param {number} height @param {(ns: number) => string[]} tip */
  advance(height, tip = () => []) {
    this.y += height;
    this.tips.push([this.y, tip]);
  }

  /** @param {string} text */
  heading(text) {
    this.names.append(label(0, this.y + 22, text, { "font-weight": 600, "font-size": 13, class: "halo" }));
  }

  /** The visible spans, each with its left edge and its width. @param {Span[]} spans @returns {[Span, number, number][]} */
  placed(spans) {
    return spans.filter((span) => span.to >= this.from && span.from <= this.to).map((span) => {
      const x = this.x(Math.max(span.from, this.from));
      return [span, x, Math.max(this.x(Math.min(span.to, this.to)) - x - 1, 1.5)];
    });
  }

  /** A row of spans, and of marks for instants. @param {Span[]} spans @param {Row[]} marks */
  band(spans, marks = []) {
    for (const [span, x, width] of this.placed(spans)) {
      this.body.append(box(x, this.y, width, 16, colourOf(span.tone), width < 4 ? 0.8 : 0.28));
      if (width > 16) this.body.append(label(x + 3, this.y + 12, fitted(span.text, width - 4)));
    }
    this.body.append(stroke(marks.map((mark) => `M${this.x(mark.at_ns)} ${this.y + 3}l4 5-4 5-4-5z`).join(""), "card", { fill: "var(--bad)" }));
    const near = 4 * this.nsPerPixel;
    this.advance(18, (ns) => [
      ...marks.filter((mark) => Math.abs(mark.at_ns - ns) < near).map((mark) => `◆ ${instant(mark.at_ns)} ${mark.text}`),
      ...spans.filter((span) => span.from - near < ns && ns < span.to + near).map((it) => `${it.text}: ${instant(it.from)} to ${instant(it.to)}`),
    ]);
  }

  /** Spans in as many rows as their overlaps need. @param {Span[]} spans */
  stacked(spans) {
    /** @type {Span[][]} */
    const rows = [];
    for (const [span] of this.placed(spans)) {
      const free = rows.find((row) => row[row.length - 1].to <= span.from) ?? rows[11];
      if (free) free.push(span);
      else rows.push([span]);
    }
    if (rows.length > 0) this.names.append(label(this.left - 8, this.y + 12, "faults", END));
    rows.forEach((row) => this.band(row));
  }

  /** The values of curves within the window, without gaps and zeros. @type {(...curves: (number | null)[][]) => number[]} */
  visible = (...curves) => {
    const step = data.timeline.series.step_ns;
    return curves.flatMap((values) => values.slice(Math.floor(this.from / step), Math.ceil(this.to / step))).flatMap((value) => value || []);
  };

  /** A heading, and behind it names with their colours, in as many rows as they need. @param {string} title @param {string[][]} entries */
  legend(title, entries) {
    this.heading(title);
    let x = Math.max(this.left, 8.4 * title.length + 14);
    for (const [name, colour] of entries) {
      const width = LETTER * name.length + 28;
      if (x + width > this.width) [x, this.y] = [0, this.y + 17];
      if (colour) this.names.append(svg("circle", { cx: x + 5, cy: this.y + 18, r: 4.5, fill: `var(--${colour})` }));
      this.names.append(label(x + (colour ? 14 : 0), this.y + 22, fitted(name, this.width - 14), { class: colour ? "halo" : "dim halo" }));
      x += width;
    }
    this.advance(28);
  }

  /** @param {string} title @param {Curve[]} all @param {Span[]} shaded @param {Scale} scale */
  chart(title, all, shaded, { ticks, share, show }, remark = "") {
    const curves = all.filter(([values]) => values.some((value) => value !== null));
    const step = data.timeline.series.step_ns;
    const peak = Math.max(0, ...curves.map(([values]) => Math.max(...this.visible(values))));
    this.legend(title, [...curves.map(([, name, colour]) => [name, colour]), ...(share(peak) > 1.06 ? [[`peak ${show(peak)}, cut off`]] : []), ...(remark ? [[remark]] : [])]);
    const [top, height] = [this.y + 10, 100];
    /** @type {(value: number) => number} */
    const y = (value) => top + height * (1 - Math.min(Math.max(share(value), 0), 1.06));
    this.body.append(svg("g", { opacity: 0.11 }, this.placed(shaded).map(([, x, width]) => box(x, top, width, height, "warn", 0.8))));
    for (const tick of ticks) {
      this.names.append(stroke(`M${this.left} ${y(tick)}H${this.width}`, "line"), label(this.left - 8, y(tick) + 4, show(tick), END));
    }
    /** @type {(values: (number | null)[]) => string} */
    const path = (values) => values.map((value, at) => value === null ? ""
      : `${at > 0 && values[at - 1] !== null ? "L" : "M"}${this.x(at * step)} ${y(value)}H${this.x((at + 1) * step)}`).join("");
    /** @type {SVGElement[]} */
    const stripes = [];
    for (const [index, [values, , colour, lowerBounds = []]] of curves.entries()) {
      const bounds = new Set(lowerBounds);
      const exact = values.map((value, at) => (bounds.has(at) ? null : value));
      this.body.append(stroke(path(exact), colour, { "stroke-width": 1.4 }));

      // Each curve is on top in its own stripes, so that equal curves do not hide each other.
      const own = exact.map((value, at) => (Math.floor(this.x(at * step) / STRIPE) % curves.length === index ? value : null));
      if (index < curves.length - 1) stripes.push(stroke(path(own), colour, { "stroke-width": 1.4 }));
      if (bounds.size === 0) continue;

      // The true value lies somewhere in the shaded area above a lower bound.
      const areas = lowerBounds.map((at) => `M${this.x(at * step)} ${top - 6}V${y(values[at] ?? 0)}H${this.x((at + 1) * step)}V${top - 6}Z`);
      this.body.append(svg("path", { d: areas.join(""), fill: `var(--${colour})`, "fill-opacity": 0.15 }),
        stroke(path(values.map((value, at) => (bounds.has(at) ? value : null))), colour, { "stroke-dasharray": "4 4" }));
    }
    this.body.append(...stripes);
    for (const { name, value, periods } of data.limits[title] ?? []) {
      if (share(value) >= 0 && share(value) <= 1) this.limit(name, periods, y(value), title === "Throughput");
    }
    this.advance(height + 18, (ns) => curves.map(([values, name, , lowerBounds]) => {
      const value = values[Math.floor(ns / step)] ?? null;
      const mark = lowerBounds?.includes(Math.floor(ns / step)) ? "> " : "";
      return `${name}: ${value === null ? "-" : mark + show(value)}`;
    }));
  }

  /**
   * The line of an SLO in the periods to which it applies, which are in seconds. A minimum has its name below the line, away from the curve.
   * @param {string} name @param {Row[]} periods @param {number} y @param {boolean} isMinimum
   */
  limit(name, periods, y, isMinimum) {
    const placed = this.placed(periods.map(({ start, end }) => ({ from: start * 1e9, to: end * 1e9, tone: "bad", text: name })));
    if (placed.length === 0) return;

    const text = `SLO ${name}`;
    this.body.append(stroke(placed.map(([, x, width]) => `M${x} ${y}h${width}`).join(""), "bad", { "stroke-dasharray": "6 4" }),
      label(Math.min(placed[0][1] + 3, this.width - LETTER * text.length), isMinimum ? y + 13 : y - 4, text, { class: "halo", color: "var(--bad)" }));
  }

  /** The scales fit the window. An overview has only the throughput. @param {Span[]} faults */
  charts(faults, isOverview = false) {
    const measured = data.timeline.series;
    const points = (this.to - this.from) / measured.step_ns;
    // A steady rate would be a thick band. Who zooms in sees each point as it was measured.
    const isSmoothed = points > Math.max(64, measured.offered_per_s.length / 2);
    const series = isSmoothed ? { ...measured, ...data.smoothed } : measured;
    /** @type {Record<string, Row[]>} */
    const { readers, groups } = measured;
    /** @type {Row[]} */
    const loads = Array.from(measured.loads, (load, index) => ({ ...load, ...series.loads[index] }));
    if (!series.offered_per_s.some(Boolean)) return;
    /** @type {(rows: Row[], key: string) => Curve[]} */
    const each = (rows, key) => rows.map((row, index) => [row[key], row.name, `c${index}`]);
    /** @type {(...offered: number[][]) => Scale} */
    const rates = (...offered) => linearScale(Math.max(...offered.map((values) => usualTop(this.visible(values)))), (value) => `${brief(value)}/s`);
    /** @type {(title: string, curves: Curve[]) => void} */
    const latencies = (title, curves) => {
      const values = this.visible(...curves.map(([values]) => values));
      const remark = curves.some(([, , , lowerBounds]) => lowerBounds?.length) ? "dashed: lower bound" : "";
      if (values.length > 0) this.chart(title, curves, faults, logScale(values), remark);
    };
    /** @type {Curve[]} */
    const counts = [[series.offered_per_s, "offered", "idle"], [series.consumed_per_s, "consumed", "c2"], [series.errors_per_s, "errors", "bad"], [series.acked_per_s, "acknowledged", "c0"]];
    this.chart("Throughput", counts.filter(([values]) => values.some(Boolean)), faults, rates(series.offered_per_s), isSmoothed ? `smoothed${isOverview ? "" : "; zoom in for raw values"}` : "");
    if (isOverview) return;
    const [bytes, records] = [series.bytes_per_s, series.acked_per_s].map((values) => this.visible(values).reduce((sum, value) => sum + value, 0));
    const offeredBytes = (usualTop(this.visible(series.offered_per_s)) * bytes) / (records || 1);
    this.chart("MB/s", [[series.bytes_per_s, "acknowledged", "c0"]], faults, linearScale(offeredBytes, megabytes));
    latencies("Latency", [[series.e2e_p99_us, "e2e p99", "c2", series.e2e_bounds], [series.max_us, "max", "idle", series.latency_bounds],
      [series.p99_us, "p99", "c1", series.latency_bounds], [series.p50_us, "p50", "c0", series.latency_bounds]]);
    if (readers.length > 0) {
      this.chart("Consumer lag", each(readers, "lag"), faults, linearScale(Math.max(0, ...this.visible(...readers.map((row) => row.lag))), brief));
    }
    const members = this.visible(...groups.map((row) => row.members));
    if (members.length > 0) {
      // A group has the colour of its lag.
      const places = groups.map((row) => readers.findIndex((it) => it.name.startsWith(`${row.name} (`)));
      /** @type {Curve[]} */
      const curves = groups.map((row, index) => [row.members, row.name, `c${places.includes(-1) ? index : places[index]}`]);
      this.chart("Consumers", curves, faults, linearScale(Math.max(...members), count));
    }
    if (loads.length < 2) return;
    for (const load of loads) {
      this.chart(fitted(`Workload ${load.name}`, 260), [[load.offered_per_s, "offered", "idle"], [load.acked_per_s, "acknowledged", "c0"]], faults, rates(load.offered_per_s));
    }
    latencies("p99 by workload", loads.map((row, index) => [row.p99_us, row.name, `c${index}`, row.latency_bounds]));
  }

  /** The points of a lane's curve that the window shows. @type {(lane: Row) => [number, number][]} */
  seen = ({ curve }) => Array.from(curve).filter(([ns], at) => ns <= this.to && (curve[at + 1]?.[0] ?? Infinity) >= this.from);

  /** The lowest and the highest offset of a lane within the window. @type {(lane: Row) => number[]} */
  extent = (lane) => [Math.min, Math.max].map((of) => of(...this.seen(lane).map(([, offset]) => offset)));

  /** How a high watermark grows. @param {Row} lane @param {number} growth That which fills the lane's height. */
  offsets(lane, growth) {
    const [seen, [low, high], bottom] = [this.seen(lane), this.extent(lane), this.y + 26];
    if (seen.length > 0) {
      const steps = seen.map(([ns, offset]) => `H${this.x(ns)}V${bottom - (24 * (offset - low)) / growth}`);
      this.body.append(stroke(`M${this.x(seen[0][0])} ${bottom}${steps.join("")}H${this.width}V${bottom}`, "c0", { fill: "var(--c0)", "fill-opacity": 0.2 }),
        label(this.left + 3, this.y + 12, `${low} to ${high}`, { class: "dim halo" }));
    }
    this.advance(28, (ns) => seen.filter(([at]) => at <= ns).slice(-1).map(([at, offset]) => `high watermark ${offset} at ${instant(at)}`));
  }

  /** @param {Row[]} lanes @param {Span[]} faults */
  lanes(lanes, faults) {
    const growth = Math.max(1, ...lanes.map(this.extent).map(([low, high]) => high - low));
    lanes.forEach((lane, index) => {
      const before = lanes[index - 1];
      if (lane.section !== before?.section) {
        this.heading(lane.section[0].toUpperCase() + lane.section.slice(1));
        this.advance(26);
      }
      if (lane.name !== before?.name) {
        this.advance(lane.section === "partitions" ? 5 : 1);
        const hasRow = this.isNarrow && (lane.aspect !== "" || LETTER * lane.name.length > this.left - 4);
        const room = hasRow ? this.width : this.left - 4 - LETTER * lane.aspect.length;
        this.names.append(label(0, this.y + 12, [fitted(lane.name, room), svg("title", {}, lane.name)], { class: "halo" }));
        if (hasRow) this.advance(17);
      }
      this.names.append(label(this.left - 8, this.y + 12, this.isNarrow && lane.curve.length > 0 ? "offsets" : lane.aspect, END));
      /** @type {Row[]} */
      const states = lane.states;
      const hit = lane.section === "hosts" ? faults.filter((span) => span.hosts?.includes(lane.name)) : [];
      this.body.append(...this.placed(hit).map(([, x, width]) => box(x, this.y + 14, width, 2, "warn", 1)));
      if (lane.curve.length > 0) this.offsets(lane, growth);
      else this.band(states.map(({ at_ns, tone, text }, at) => ({ from: at_ns, to: states[at + 1]?.at_ns ?? data.result.virtual_ns, tone, text })).filter((span) => span.tone), lane.marks);
    });
  }

  /** The lines of a story as numbers. Those of one instant stand side by side. @param {Row[]} lines */
  story(lines) {
    this.names.append(label(this.left - 8, this.y + 13, "steps", END));
    const seen = lines.filter((line) => this.from <= line.at_ns && line.at_ns <= this.to);
    const pitch = Math.min(18, (this.width - this.left) / seen.length);
    let x = this.left + 9 - pitch;
    seen.forEach((line, index) => {
      x = Math.min(Math.max(this.x(line.at_ns), x + pitch), this.width - 9 - pitch * (seen.length - index - 1));
      const colour = line.first_wrong ? "bad" : "dim";
      this.body.append(stroke(`M${x} ${this.y + 16}L${this.x(line.at_ns)} ${this.y + 27}`, colour), svg("g", {},
        svg("title", {}, `${line.host} ${line.text}`),
        svg("circle", { cx: x, cy: this.y + 9, r: 8, fill: `var(--${colour})` }),
        label(x, this.y + 13, lines.indexOf(line) + 1, { "text-anchor": "middle", color: "var(--card)" })));
    });
    this.advance(28);
  }
}

/** The ten seconds before a failure, and the rest of its story. @type {(failure: Row) => [number, number]} */
const aroundFailure = (failure) => [failure.at_ns - 1e10, Math.max(failure.at_ns, failure.story.at(-1)?.at_ns ?? 0) + 1e9];

/** @type {() => Span[]} */
const phaseSpans = () => Array.from(data.result.windows, (it) =>
  ({ from: it.start_ns, to: it.end_ns, tone: it.measured ? "b1" : "idle", text: it.name }));

/** @type {() => Span[]} */
const faultSpans = () => Array.from(data.result.measured.faults, (it) =>
  ({ from: it.start_ns, to: it.end_ns, tone: it.hits > 0 ? "warn" : "idle", text: it.what, hosts: it.hosts }));

/** Draws the throughput of all phases, for the head of the page. @param {HTMLElement} holder */
function drawOverview(holder) {
  const phases = phaseSpans();
  const drawing = new Drawing(Math.max(holder.clientWidth, 280), 0, phases[phases.length - 1].to, 76);
  drawing.charts(faultSpans().filter((span) => span.tone === "warn"), true);
  if (drawing.y === 0) return;

  drawing.band(phases);
  const { width, x, y, ticks, names, body } = drawing;
  body.removeAttribute("clip-path");
  const axis = ticks.filter((ns) => x(ns) < width - 20).map((ns) => label(x(ns), y + 13, `${ns / 1e9}s`, MIDDLE));
  holder.replaceChildren(svg("svg", { viewBox: `0 0 ${width} ${y + 20}`, role: "img", "aria-label": "Throughput over time" }, names, body, axis));
}

/** The timeline, and a function that shows a window of it. @returns {[Child[], (from: number, to: number) => void]} */
function timeline() {
  /** @type {Record<string, Row[]>} */
  const { lanes } = data.timeline;
  const [end, failure] = [data.result.virtual_ns, data.failure?.failure];
  const phases = phaseSpans();
  const loadsEnd = phases[phases.length - 1].to;
  phases.push({ from: loadsEnd, to: end, tone: "idle", text: "recovery and final checks" });
  const faults = faultSpans();
  const effective = faults.filter((span) => span.tone === "warn");
  const partitions = [...new Set(lanes.filter((lane) => lane.section === "partitions").map((lane) => lane.name))];
  // Any group may have a part in a failure.
  const groups = lanes.filter((lane) => !failure && lane.section === "groups" && data.left_out.groups.includes(lane.name)).map((lane) => lane.name);
  let hidden = [...partitions.slice(4).filter((name) => name !== failure?.partition), ...new Set(groups)];
  const [holder, tip] = [html("div"), html("div", { class: "tip", hidden: "" })];
  let [shownFrom, shownTo] = [0, end];

  /** @type {(from: number, to: number) => void} */
  const show = (from, to) => {
    [shownFrom, shownTo] = [Math.max(from, 0), Math.min(Math.max(to, from + 1e6), end)];
    const drawing = new Drawing(Math.max(holder.clientWidth, 280), shownFrom, shownTo);
    if (failure) drawing.story(failure.story);
    drawing.names.append(label(drawing.left - 8, drawing.y + 12, "phases", END));
    drawing.band(phases);
    drawing.stacked(faults);
    drawing.charts(effective);
    drawing.lanes(lanes.filter((lane) => !hidden.includes(lane.name)), effective);
    const { width, left, x, y, ticks } = drawing;
    if (failure?.at_ns) drawing.body.append(stroke(`M${x(failure.at_ns)} 27V${y}`, "bad", { "stroke-width": 1.5, "stroke-dasharray": "5 3" }));
    const cursor = box(0, 0, 0, y, "text", 0.3);
    const plot = svg("svg", { class: "plot", viewBox: `0 0 ${width} ${y}`, role: "img", "aria-label": "The run over time" },
      svg("clipPath", { id: "window" }, box(left, 0, width - left, y, "card", 1)),
      stroke(ticks.map((ns) => `M${x(ns)} 0V${y}`).join(""), "line", { opacity: 0.5 }),
      stroke(phases.filter((it) => it.from > shownFrom).map((it) => `M${x(it.from)} 0V${y}`).join(""), "idle", { "stroke-dasharray": "2 3" }),
      drawing.names, drawing.body, fill(cursor, { "pointer-events": "none" }, []));
    const axis = ticks.filter((ns) => x(ns) < width - 20).map((ns) => label(x(ns), 14, `${ns / 1e9}s`, MIDDLE));
    holder.replaceChildren(svg("svg", { class: "sticky", viewBox: `0 0 ${width} 20` }, axis), plot);
    follow(plot, drawing, cursor, tip, show);
  };
  addEventListener("resize", () => show(shownFrom, shownTo));
  const more = button(groups.length > 0 ? "Show more partitions and groups" : `Show ${plural(hidden.length, "more partition")}`, () => {
    hidden = [];
    more.remove();
    show(shownFrom, shownTo);
  });
  const tools = html("div", { class: "tools" },
    button("Whole run", () => show(0, end)),
    button("Phases", () => show(0, loadsEnd)),
    failure?.at_ns && button("Failure", () => show(...aroundFailure(failure))),
    button("Zoom out", () => show(2 * shownFrom - shownTo, 2 * shownTo - shownFrom)),
    hidden.length > 0 && more,
    toned("Drag to zoom, hover for values. ◆ truncation or disk error. Underlined: a fault on this host. Grey fault: no effect. All high watermarks use the same scale.", "dim"));
  const leftOut = data.timeline.lanes_left_out;
  const curves = data.timeline.series.curves_left_out;
  return [[tools, holder, tip,
    leftOut > 0 && note(`${plural(leftOut, "lane")} did not fit on this page; simctl replay prints their events.`),
    curves > 0 && note(`The curves of ${count(curves)} workloads and consumers are not shown; see timeseries.csv and lag.csv.`)], show];
}

/**
 * Lets the pointer read values and choose a window.
 * @param {SVGElement} plot @param {Drawing} drawing @param {SVGElement} cursor @param {HTMLElement} tip
 * @param {(from: number, to: number) => void} show
 */
function follow(plot, drawing, cursor, tip, show) {
  /** Where a drag began. @type {number | null} */
  let start = null;
  /** @type {(event: PointerEvent) => number[]} */
  const place = (event) => {
    const { left, top, width } = plot.getBoundingClientRect();
    const scale = drawing.width / width;
    return [drawing.time((event.clientX - left) * scale), (event.clientY - top) * scale];
  };
  plot.onpointerdown = (event) => {
    [start] = place(event);
    plot.setPointerCapture(event.pointerId);
  };
  plot.onpointermove = (event) => {
    const [ns, y] = place(event);
    fill(cursor, { x: drawing.x(Math.min(ns, start ?? ns)), width: 1 + Math.abs(ns - (start ?? ns)) / drawing.nsPerPixel }, []);
    tip.textContent = [instant(ns), ...(drawing.tips.find(([edge]) => y < edge)?.[1](ns) ?? [])].slice(0, 10).join("\n");
    tip.hidden = false;
    tip.style.left = `${Math.max(Math.min(event.clientX + 14, innerWidth - tip.offsetWidth - 20), 0)}px`;
    tip.style.top = `${Math.min(event.clientY + 14, innerHeight - tip.offsetHeight)}px`;
  };
  plot.onpointerup = (event) => {
    const [ns] = place(event);
    if (start !== null && Math.abs(ns - start) > 5 * drawing.nsPerPixel) show(Math.min(ns, start), Math.max(ns, start));
    [start, tip.hidden] = [null, true];
  };
  plot.onpointerleave = () => {
    [start, tip.hidden] = [null, true];
    cursor.setAttribute("width", "0");
  };
}
