// Draws the replicas' logs of a failure's partition, and steps through the failure timeline.

/** How long "Play" shows each step. */
const STEP_MS = 1200;
/** The colours of successive leader epochs. The reddish one is not used, because red marks lost records. */
const EPOCH_COLOURS = ["c0", "c3", "c4", "c2", "c5"];
const CENTRED = { "text-anchor": "middle" };

/** The logs at one step: a row of acknowledged records, and a row for each replica. */
class LogPicture {
  root = svg("svg", { role: "img", "aria-label": "The replicas' logs" });
  /** The top of the current row. */
  y = 22;

  /** @param {Row} logs @param {Row} frame @param {number} width @param {(epoch: number) => string} colour */
  constructor(logs, frame, width, colour) {
    this.logs = logs;
    this.frame = frame;
    this.width = width;
    this.colour = colour;
    /** On a narrow screen the labels of a row stand above its cells. */
    this.isNarrow = width < 760;
    this.left = this.isNarrow ? 6 : 250;
    const room = width - this.left - (this.isNarrow ? 6 : 130);
    const cells = Math.min(frame.acknowledged.length, Math.floor(room / 30));
    this.pitch = room / cells;
    this.first = Math.max(logs.first_offset, logs.offset - Math.floor(cells / 2));
    this.offsets = Array.from({ length: cells }, (_, index) => this.first + index);
  }

  /** @type {(offset: number) => number} */
  x = (offset) => this.left + (offset - this.first) * this.pitch;

  /** @type {(...parts: Child[]) => void} */
  add = (...parts) => void fill(this.root, {}, parts);

  /** @param {number} offset @param {Attributes} look @param {Child} text @param {string} ink @param {string} meaning */
  cell(offset, look, text, ink, meaning) {
    return svg("g", {}, svg("title", {}, `offset ${offset}: ${meaning}`),
      svg("rect", { x: this.x(offset) + 2, y: this.y, width: this.pitch - 4, height: 26, rx: 4, ...look }),
      label(this.x(offset + 0.5), this.y + 18, text, { ...CENTRED, fill: `var(--${ink})`, "font-weight": 600 }));
  }

  /** Starts a row. @param {string} name @param {string[][]} badges Texts and colours. @param {string} numbers */
  labels(name, badges, numbers) {
    const y = this.y + (this.isNarrow ? 12 : 18);
    this.add(label(4, y, name, { "font-weight": 600, "font-size": 13 }), label(this.width, y, numbers, END));
    let x = 8 * name.length + 14;
    for (const [text, colour] of badges) {
      const width = 6.4 * text.length + 12;
      this.add(fill(box(x, y - 13, width, 18, colour, 0.16), { rx: 9 }, []),
        label(x + width / 2, y, text, { ...CENTRED, fill: `var(--${colour})` }));
      x += width + 4;
    }
    if (this.isNarrow) this.y += 26;
  }

  acknowledgements() {
    this.labels("acked (acks=all)", this.frame.lost.length > 0 ? [["lost", "bad"]] : [], "");
    for (const offset of this.offsets) {
      const epoch = this.frame.acknowledged[offset - this.logs.first_offset];
      if (this.frame.lost.includes(offset)) {
        this.add(this.cell(offset, { fill: "var(--bad)" }, "✕", "card", "acknowledged, but missing from the leader"));
      } else if (epoch !== null) {
        const look = { fill: `var(--${this.colour(epoch)})`, opacity: 0.16 };
        this.add(this.cell(offset, look, "✓", this.colour(epoch), `acknowledged record of leader epoch ${epoch}`));
      }
    }
    this.y += this.isNarrow ? 36 : 44;
  }

  /** @param {Row} replica @param {number} offset @returns {Child} */
  record(replica, offset) {
    const index = offset - this.logs.first_offset;
    const epoch = replica.epochs[index];
    const conflicts = replica.conflicts.includes(offset);
    const empty = { fill: "transparent", stroke: "var(--line)" };
    if (offset < replica.start) return this.cell(offset, empty, "–", "dim", "below the log start offset");
    if (offset >= replica.end) {
      if (epoch === null) return this.cell(offset, empty, "", "dim", "beyond the log end offset");
      const ink = this.frame.acknowledged[index] !== null && !conflicts ? "bad" : "dim";
      const look = { ...empty, stroke: `var(--${ink})`, "stroke-width": 1.5, "stroke-dasharray": "4 2" };
      return this.cell(offset, look, "✕", ink, `the record of leader epoch ${epoch} was removed`);
    }
    if (epoch === null) return this.cell(offset, { fill: "var(--line)" }, "?", "dim", "no append was recorded");
    const look = { fill: `var(--${this.colour(epoch)})`, stroke: conflicts ? "var(--bad)" : "none", "stroke-width": 3 };
    const meaning = `leader epoch ${epoch}${conflicts ? "; differs from the acknowledged record" : ""}`;
    return this.cell(offset, look, `e${epoch}`, "card", meaning);
  }

  /** A line at the high watermark, or an arrow if it is outside the window. @param {number} offset */
  highWatermark(offset) {
    const shown = Math.min(Math.max(offset, this.first), this.first + this.offsets.length);
    const x = this.x(shown);
    const path = shown === offset ? `M${x} ${this.y + 29}v-31l-4-5h8l-4 5`
      : `M${x} ${this.y + 9}l${offset < shown ? -4 : 4} 4L${x} ${this.y + 17}z`;
    return stroke(path, "text", { fill: "var(--text)", "stroke-width": 2 });
  }

  /** @param {Row} replica */
  replica(replica) {
    const badges = [];
    if (replica.is_down) badges.push(["down", "bad"]);
    if (replica.leads_in !== null) badges.push([`★ leader e${replica.leads_in}`, this.colour(replica.leads_in)]);
    if (replica.is_in_isr !== null) badges.push(replica.is_in_isr ? ["ISR", "good"] : ["not in ISR", "dim"]);
    const numbers = replica.has_log ? `HW ${replica.high_watermark ?? "?"} LEO ${replica.end}` : "no log";
    this.labels(replica.host, badges, numbers);

    this.add(svg("g", { opacity: replica.is_down ? 0.35 : 1 },
      this.offsets.map((offset) => this.record(replica, offset)),
      replica.high_watermark !== null && this.highWatermark(replica.high_watermark)));
    this.y += 38;
  }

  /** @param {boolean} hasAcknowledgements @param {string[]} hosts */
  draw(hasAcknowledgements, hosts) {
    const every = Math.ceil((LETTER * String(this.offsets.at(-1)).length + 8) / this.pitch);
    for (const offset of this.offsets.filter((it) => (it - this.logs.offset) % every === 0)) {
      const look = offset === this.logs.offset ? { ...CENTRED, "font-weight": 700 } : MIDDLE;
      this.add(label(this.x(offset + 0.5), 13, offset, look));
    }
    if (!this.isNarrow) this.add(label(4, 13, "offset", { class: "dim" }));

    if (hasAcknowledgements) this.acknowledgements();
    for (const replica of this.frame.replicas) if (hosts.includes(replica.host)) this.replica(replica);
    for (const offset of this.offsets.filter((it) => this.frame.lost.includes(it))) {
      this.root.prepend(box(this.x(offset), 18, this.pitch, this.y - 24, "bad", 0.12));
    }
    return fill(this.root, { viewBox: `0 0 ${this.width} ${this.y}` }, []);
  }
}

/** Returns a function that draws a frame, with the same rows and colours in all frames. @param {Row} logs */
function logPainter(logs) {
  /** @type {Row[]} */
  const frames = logs.frames;
  const replicas = frames.flatMap((frame) => frame.replicas);
  const hosts = replicas.filter((it) => it.has_log || it.is_in_isr || it.epochs.some(Number.isInteger)).map((it) => it.host);
  const hasAcknowledgements = frames.some((frame) => frame.acknowledged.some(Number.isInteger));
  /** @type {(epochs: number[]) => number[]} */
  const sorted = (epochs) => epochs.filter(Number.isInteger).sort((one, two) => one - two);
  // Epochs that have records get their colours first.
  const written = sorted([...replicas.flatMap((it) => it.epochs), ...frames.flatMap((it) => it.acknowledged)]);
  const epochs = [...new Set([...written, ...sorted(replicas.map((it) => it.leads_in))])];
  /** @type {(epoch: number) => string} */
  const colour = (epoch) => EPOCH_COLOURS[epochs.indexOf(epoch) % EPOCH_COLOURS.length];
  return (/** @type {Row} */ frame, /** @type {number} */ width) =>
    new LogPicture(logs, frame, width, colour).draw(hasAcknowledgements, hosts);
}

/** Inserts the picture and its controls above the timeline's table. @param {Row} logs @param {Row[]} story */
function showReplicaLogs(logs, story) {
  /** @type {Row[]} */
  const frames = logs.frames;
  const paint = logPainter(logs);
  const rows = [...document.querySelectorAll("#failure .story tr")];
  const picture = html("div");
  const caption = html("p", { class: "caption", "aria-live": "polite" });
  const firstLoss = frames.findIndex((frame) => frame.lost.length > 0);
  const violation = story.findIndex((step) => step.first_wrong);
  let current = 0;
  let timer = 0;

  /** @type {(index: number) => void} */
  const show = (index) => {
    current = Math.min(Math.max(index, 0), frames.length - 1);
    const frame = frames[current];
    const step = story[current];
    picture.replaceChildren(paint(frame, Math.max(picture.clientWidth, 280)));
    caption.replaceChildren();
    fill(caption, {}, [html("strong", {}, instant(frame.at_ns)), " ",
      step ? `${step.host === "world" ? "fault" : step.host}: ${step.text}` : "The logs shortly after the last step.",
      step?.first_wrong && toned(" ← first violation", "bad"),
      !frame.is_complete && toned(" Appends at this time were not recorded, so the offsets may be out of date.", "warn")]);
    for (const list of [rows, numbers]) list.forEach((it, at) => it.setAttribute("aria-current", String(at === current)));
  };
  const pause = () => {
    clearInterval(timer);
    timer = 0;
    play.textContent = "Play";
  };
  /** @type {(index: number) => void} */
  const go = (index) => {
    pause();
    show(index);
  };
  const play = button("Play", () => {
    if (timer) return pause();
    show(0);
    play.textContent = "Stop";
    timer = setInterval(() => (current + 1 < frames.length ? show(current + 1) : pause()), STEP_MS);
  });
  const numbers = frames.map((_, index) =>
    fill(button(story[index] ? String(index + 1) : "after", () => go(index)), { class: index === violation ? "bad wrong" : "" }, []));

  const panel = html("div", { class: "logs" },
    html("div", { class: "tools" }, html("strong", {}, `Replicas of ${logs.partition}`),
      html("span", { class: "buttons" }, button("← Previous", () => go(current - 1)), button("Next →", () => go(current + 1)), play),
      html("span", { class: "buttons" }, numbers)),
    picture, caption,
    html("small", { class: "dim" }, "e0, e1: leader epoch of the record · ▼ high watermark (HW) · LEO: log end offset · dashed ✕: removed · " +
      "red outline: differs from the acked record · compaction is not shown. Use ← → or click a step.",
    logs.replicas_left_out > 0 && ` Not shown: ${plural(logs.replicas_left_out, "more replica")}.`));
  document.querySelector("#failure h2")?.after(panel);

  rows.forEach((row, index) => row.addEventListener("click", (event) => {
    go(index);
    if (!(event.target instanceof HTMLAnchorElement)) panel.scrollIntoView({ block: "nearest" });
  }));
  addEventListener("keydown", (event) => {
    const move = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    const isForControl = event.target instanceof Element && event.target.matches("select, .scroll");
    if (move && !isForControl && !event.altKey && !event.ctrlKey && !event.metaKey) go(current + move);
  });
  addEventListener("resize", () => show(current));
  show(Math.max(firstLoss, violation < 0 ? story.length - 1 : violation));
}
