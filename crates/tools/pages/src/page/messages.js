// Draws the message diagram of a failure.

/** The filter for traffic that does not concern the failure's partition, group or transactional id. */
const UNRELATED = "other traffic";

/** A column for each host, a row for each message and event. @param {Row} failure @returns {[Child[], () => void]} */
function sequence(failure) {
  /** @type {Record<string, Row[]>} */
  const { events, messages } = data.timeline.around;
  /** @type {Row[]} */
  const steps = Array.from(failure.story, (step, index) => ({ ...step, number: index + 1 }));
  const others = events.filter((event) => !steps.some((step) => step.id === event.id && step.text.startsWith(event.text)));
  const all = [...others, ...steps, ...messages].sort((one, two) => one.at_ns - two.at_ns || (one.id || 2 ** 53) - (two.id || 2 ** 53));
  const wrong = steps.find((step) => step.first_wrong);
  const hasRelated = all.some((row) => row.is_related);
  const kinds = new Set(["events", ...messages.map((it) => it.api).sort()]);
  /** @type {(row: Row) => boolean} */
  const isShown = (row) => kinds.has(row.api ?? "events") && (row.is_related || !hasRelated || kinds.has(UNRELATED));
  const holder = html("div", { class: "scroll tall", tabindex: 0 });
  const draw = () => {
    const rows = all.filter((row) => row.number || isShown(row));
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
      const text = row.number ? `step ${row.number}${row === wrong ? ", first violation" : ""}: ${row.text}` : row.text;
      return [row.number && box(0, y - 10, width, 20, row === wrong ? "bad" : "warn", 0.2),
        time, svg("circle", { cx: at, cy: y, r: 3.5, fill: "var(--text)" }),
        label(at + (isRight ? -9 : 9), y + 4, [fitted(text, isRight ? at - 90 : width - at), svg("title", {}, text)],
          { class: row.number ? "" : "halo", "text-anchor": isRight ? "end" : "start" })];
    });
    holder.replaceChildren(
      svg("svg", { class: "sticky", width, height: 24 }, hosts.map((host) => label(x(host), 16, host === "world" ? "faults" : host, { "text-anchor": "middle", "font-weight": 600 }))),
      svg("svg", { width, height }, stroke(hosts.map((host) => `M${x(host)} 0V${height}`).join(""), "line"), parts));
    holder.scrollTop = 22 * (wrong ? rows.indexOf(wrong) : rows.filter((row) => row.at_ns < failure.at_ns).length) - 360;
  };
  const choices = [...(hasRelated ? [UNRELATED] : []), ...kinds].map((kind) => {
    const onchange = () => {
      if (!kinds.delete(kind)) kinds.add(kind);
      draw();
    };
    return html("label", {}, Object.assign(html("input", { type: "checkbox" }), { onchange, checked: kinds.has(kind) }), kind);
  });
  const about = note("The messages closest to each step of the failure timeline; traffic between the steps is omitted. " +
    "A message is drawn at the time it was sent, and may not have arrived.");
  return [[about, html("div", { class: "tools" }, choices), holder], draw];
}
