// Draws a run over time: charts and lanes on one axis, and the messages around a failure.

/** @typedef {[key: string, name: string, colour: string]} Curve */
/** @typedef {{ from: number, to: number, tone: string, text: string, hosts?: string[] }} Span */

/** @type {(text: string, pixels: number) => string} */
const fitted = (text, pixels) => {
  const [room, word] = [Math.floor(pixels / 6.7), text.split(/[ ,]/)[0]];
  return text.length <= room ? text : room < 5 ? (word.length <= room ? word : "") : `${text.slice(0, room - 1)}…`;
};

/** The colour of a tone; a host has one of its own. @type {(tone: string) => string} */
const colourOf = (tone) => (/\d/.test(tone) ? `c${(parseInt(tone.slice(1)) + 5) % 6}` : tone);

/** Charts and lanes of a window of time. Each part is drawn below the one before. */
class Drawing {
  /** The width of the names. */
  left = 210;
  y = 0;
  /** For each part its lower edge, and what it shows at a time. @type {[number, (ns: number) => string[]][]} */
  tips = [];
  names = svg("g");
  body = svg("g", { "clip-path": "url(#window)" });

  /** @param {number} width @param {number} from @param {number} to */
  constructor(width, from, to) {
    this.width = width;
    this.from = from;
    this.to = to;
    this.nsPerPixel = (to - from) / (width - this.left);
    const step = round(this.nsPerPixel * 70);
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
    this.names.append(label(0, this.y + 22, text, { "font-weight": 600, "font-size": 13 }));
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

  /**
   * `share` places a value between the bottom (0) and the top (1).
   * @param {string} title @param {Curve[]} curves @param {Span[]} shaded
   * @param {{ ticks: number[], share: (value: number) => number, show: (value: number) => string }} scale
   */
  chart(title, curves, shaded, { ticks, share, show }) {
    const { series } = data.timeline;
    const [top, height] = [this.y + 14, 120];
    /** @type {(value: number) => number} */
    const y = (value) => top + height * (1 - Math.min(Math.max(share(value), 0), 1.06));
    this.heading(title);
    this.body.append(svg("g", { opacity: 0.11 }, this.placed(shaded).map(([, x, width]) => box(x, top, width, height, "warn", 0.8))));
    for (const tick of ticks) {
      this.names.append(stroke(`M${this.left} ${y(tick)}H${this.width}`, "line"), label(this.left - 8, y(tick) + 4, show(tick), END));
    }
    curves.forEach(([key, name, colour], index) => {
      /** @type {(number | null)[]} */
      const values = series[key];
      const steps = values.map((value, at) => value === null ? ""
        : `${at > 0 && values[at - 1] !== null ? "L" : "M"}${this.x(at * series.step_ns)} ${y(value)}H${this.x((at + 1) * series.step_ns)}`);
      if (values.some(Boolean)) this.body.append(stroke(steps.join(""), colour, { "stroke-width": 1.4 }));
      this.names.append(box(0, top + 23 + 17 * index, 14, 3, colour, 1), label(20, top + 28 + 17 * index, name));
    });
    const peak = Math.max(...curves.flatMap(([key]) => series[key]));
    if (share(peak) > 1.06) this.names.append(label(0, top + 102, `peak ${show(peak)}, cut off`, { class: "dim" }));
    this.advance(height + 22, (ns) => curves.map(([key, name]) => {
      const value = series[key][Math.floor(ns / series.step_ns)] ?? null;
      return `${name}: ${value === null ? "-" : show(value)}`;
    }));
  }

  /** @param {Span[]} faults */
  charts(faults) {
    const { series } = data.timeline;
    /** @type {(...keys: string[]) => number[]} */
    const values = (...keys) => keys.flatMap((key) => series[key]).filter(Boolean);
    if (values("offered_per_s").length === 0) return;
    // The burst after an outage would flatten everything else, so it may leave the chart.
    const step = round(Math.max(...values("offered_per_s")) * 0.4);
    this.chart("Throughput",
      [["offered_per_s", "offered", "idle"], ["consumed_per_s", "consumed", "c2"], ["errors_per_s", "errors", "bad"], ["acked_per_s", "acknowledged", "c0"]],
      faults, { ticks: [0, step, 2 * step, 3 * step], share: (value) => value / step / 3, show: rate });
    const decades = values("p50_us", "max_us", "e2e_p99_us").map(Math.log10);
    if (decades.length === 0) return;
    const low = Math.floor(Math.min(...decades));
    const span = Math.max(Math.ceil(Math.max(...decades)) - low, 1);
    this.chart("Latency",
      [["e2e_p99_us", "end to end p99", "c2"], ["max_us", "max", "idle"], ["p99_us", "p99", "c3"], ["p50_us", "p50", "c0"]],
      faults, { ticks: Array.from({ length: span + 1 }, (_, index) => 10 ** (low + index)), share: (us) => (Math.log10(us) - low) / span, show: (us) => duration(us * 1e3) });
  }

  /** Offsets over time, scaled to those in the window. @param {[number, number][]} points */
  offsets(points) {
    const seen = points.filter(([ns], at) => ns <= this.to && (points[at + 1]?.[0] ?? Infinity) >= this.from);
    const [low, high] = [Math.min, Math.max].map((of) => of(...seen.map(([, offset]) => offset)));
    const steps = seen.map(([ns, offset], at) => `${at ? "H" : "M"}${this.x(ns)}${at ? "V" : " "}${this.y + 19 - (18 * (offset - low)) / (high - low || 1)}`);
    if (seen.length > 0) {
      this.body.append(stroke(`${steps.join("")}H${this.width}`, "c0"), label(this.width - 3, this.y + 17, count(high), END));
    }
    this.advance(21, (ns) => seen.filter(([at]) => at <= ns).slice(-1).map(([at, offset]) => `high watermark ${count(offset)} at ${instant(at)}`));
  }

  /** @param {Row[]} lanes @param {Span[]} faults */
  lanes(lanes, faults) {
    lanes.forEach((lane, index) => {
      const before = lanes[index - 1];
      if (lane.section !== before?.section) {
        this.heading(lane.section[0].toUpperCase() + lane.section.slice(1));
        this.advance(26);
      }
      if (lane.name !== before?.name) {
        this.advance(lane.section === "partitions" ? 5 : 1);
        this.names.append(label(0, this.y + 12, [fitted(lane.name, this.left - 16 - 6 * lane.aspect.length), svg("title", {}, lane.name)]));
      }
      this.names.append(label(this.left - 8, this.y + 12, lane.aspect, END));
      /** @type {Row[]} */
      const states = lane.states;
      const hit = lane.section === "hosts" ? faults.filter((span) => span.hosts?.includes(lane.name)) : [];
      this.body.append(...this.placed(hit).map(([, x, width]) => box(x, this.y + 14, width, 2, "warn", 1)));
      if (lane.curve.length > 0) this.offsets(lane.curve);
      else this.band(states.map(({ at_ns, tone, text }, at) => ({ from: at_ns, to: states[at + 1]?.at_ns ?? data.result.virtual_ns, tone, text })).filter((span) => span.tone), lane.marks);
    });
  }

  /** The lines of a story as numbers. Those of one instant stand side by side. @param {Row[]} lines */
  story(lines) {
    this.names.append(label(this.left - 8, this.y + 13, "story", END));
    const seen = lines.filter((line) => this.from <= line.at_ns && line.at_ns <= this.to);
    let x = this.left - 9;
    seen.forEach((line, index) => {
      x = Math.min(Math.max(this.x(line.at_ns), x + 18), this.width + 9 - 18 * (seen.length - index));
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

/** The timeline, and a function that shows a window of it. @returns {[Child[], (from: number, to: number) => void]} */
function timeline() {
  /** @type {Record<string, Row[]>} */
  const { windows, faults: faultRows, lanes } = { ...data.result, ...data.result.measured, ...data.timeline };
  const [end, failure] = [data.result.virtual_ns, data.failure?.failure];
  const phases = windows.map((it) => ({ from: it.start_ns, to: it.end_ns, tone: it.measured ? "b1" : "idle", text: it.name }));
  const loadsEnd = phases[phases.length - 1].to;
  phases.push({ from: loadsEnd, to: end, tone: "idle", text: "healing and final reading" });
  const faults = faultRows.map((it) => ({ from: it.start_ns, to: it.end_ns, tone: it.hits > 0 ? "warn" : "idle", text: it.what, hosts: it.hosts }));
  const effective = faults.filter((span) => span.tone === "warn");
  const partitions = [...new Set(lanes.filter((lane) => lane.section === "partitions").map((lane) => lane.name))];
  let hidden = partitions.slice(4).filter((name) => name !== failure?.partition);
  const [holder, tip] = [html("div"), html("div", { class: "tip", hidden: "" })];
  let [shownFrom, shownTo] = [0, end];

  /** @type {(from: number, to: number) => void} */
  const show = (from, to) => {
    [shownFrom, shownTo] = [Math.max(from, 0), Math.min(Math.max(to, from + 1e6), end)];
    const drawing = new Drawing(Math.max(holder.clientWidth, 640), shownFrom, shownTo);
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
  const more = button(`Show ${plural(hidden.length, "more partition")}`, () => {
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
    toned("Drag to zoom, point for values. ◆ truncation or disk error. Underlined: a fault of this host. Grey fault: no effect.", "dim"));
  const leftOut = data.timeline.lanes_left_out;
  return [[tools, holder, tip, leftOut > 0 && note(`${plural(leftOut, "lane")} had no room; simctl replay prints their events.`)], show];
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

/** A column for each host, a row for each message and event. @param {Row} failure @returns {[Child[], () => void]} */
function sequence(failure) {
  /** @type {Record<string, Row[]>} */
  const { events, messages } = data.timeline.around;
  const all = [...events, ...messages].sort((one, two) => one.at_ns - two.at_ns);
  const wrong = events.find((it) => it.id === failure.first_wrong) ?? events.find((it) => it.at_ns === failure.at_ns && /^(panics|gives up)/.test(it.text));
  const kinds = new Set(["events", ...messages.map((it) => it.api).sort()]);
  const holder = html("div", { class: "scroll tall", tabindex: 0 });
  const draw = () => {
    const rows = all.filter((row) => row === wrong || kinds.has(row.api ?? "events"));
    const hosts = [...new Set(rows.flatMap((row) => (row.api ? [row.from, row.to] : [row.host])))];
    hosts.sort((one, two) => Number(/^[bc]\d/.test(two)) - Number(/^[bc]\d/.test(one)) || one.localeCompare(two, "en", { numeric: true }));
    const width = Math.max(holder.clientWidth - 16, 100 + 72 * hosts.length, 900);
    /** @type {(host: string) => number} */
    const x = (host) => 90 + ((hosts.indexOf(host) + 0.5) * (width - 100)) / hosts.length;
    const height = 22 * rows.length + 10;
    const parts = rows.flatMap((row, index) => {
      const y = 22 * index + 16;
      const time = label(80, y + 4, instant(row.at_ns, 6), END);
      if (row.api) {
        const [from, to] = [x(row.from), x(row.to) + (row.from === row.to ? 24 : 0)];
        const back = from < to ? -6 : 6;
        const text = `${row.api}${row.is_answer ? " response" : ""}${row.text && `: ${row.text}`}`;
        return [time, stroke(`M${from} ${y + 4}H${to}`, "c0", { "stroke-dasharray": row.is_answer ? "4 3" : "none" }), stroke(`M${to + back} ${y + 1}l${-back} 3l${back} 3`, "c0"),
          label(Math.min(from, to) + 8, y, [fitted(text, width - Math.min(from, to) - 8), svg("title", {}, `${text} (${count(row.bytes)} B)`)], { class: "dim halo" })];
      }
      const [at, isRight] = [x(row.host), x(row.host) > width * 0.55];
      return [time, svg("circle", { cx: at, cy: y, r: 3.5, fill: "var(--text)" }),
        label(at + (isRight ? -9 : 9), y + 4, row === wrong ? `first wrong step: ${row.text}` : row.text, { class: "halo", "text-anchor": isRight ? "end" : "start" }),
        row === wrong && box(0, y - 10, width, 20, "bad", 0.2)];
    });
    holder.replaceChildren(
      svg("svg", { class: "sticky", width, height: 24 }, hosts.map((host) => label(x(host), 16, host, { "text-anchor": "middle", "font-weight": 600 }))),
      svg("svg", { width, height }, stroke(hosts.map((host) => `M${x(host)} 0V${height}`).join(""), "line"), parts));
    holder.scrollTop = 22 * (wrong ? rows.indexOf(wrong) : rows.filter((row) => row.at_ns < failure.at_ns).length) - 360;
  };
  const choices = [...kinds].map((kind) => {
    const onchange = () => {
      if (!kinds.delete(kind)) kinds.add(kind);
      draw();
    };
    return html("label", {}, Object.assign(html("input", { type: "checkbox", checked: "" }), { onchange }), kind);
  });
  const about = note("Up to 250 ms before and after the failure. A message stands at the time at which it left; it need not have arrived.");
  return [[about, html("div", { class: "tools" }, choices), holder], draw];
}
