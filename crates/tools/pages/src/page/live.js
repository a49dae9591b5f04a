// The page of a control port: the cluster as it is now, with buttons for faults.
"use strict";
{
  const API = `${location.pathname.replace(/\/$/, "")}/v1/`;
  const ASK_EVERY_MS = 100;
  /** A chart has a point for each second, and shows at least this time. */
  const PLOT_LEAST_S = 10;
  const PARTITIONS_MAX = 200;
  const EVENTS_MAX = 20;
  /** The page begins so many events back. It leaves out those of internal topics, and of single replicas. */
  const EVENTS_BACK = 200;
  const MINOR = /__consumer_offsets|__transaction_state|^(isr|leads|follows|opens|is offline) /;
  const INTERNAL = ["__consumer_offsets", "__transaction_state"];

  /** The buttons of a host: their texts, the keys of their faults, and whether clients have them too.
   * @type {[string, (host: string) => Row, boolean][]} */
  const FAULTS = [
    ["Kill", (host) => ({ kill: host }), false],
    ["Stop", (host) => ({ stop: host }), false],
    ["Power off", (host) => ({ power_off: host }), false],
    ["Pause", (host) => ({ pause: host }), true],
    ["Isolate", (host) => ({ isolate: host }), true],
    ["Reset connections", (host) => ({ reset_connections: host }), true],
    ["Slow disk", (host) => ({ slow_disk: host, write: "50ms", fsync: "200ms" }), false],
  ];

  /** @type {Row | null} */
  let status = null;
  let hasEnded = false;
  let error = "";
  /** @type {Row[]} */
  let events = [];

  /** @type {(method: string, path: string, body?: string) => Promise<Row>} */
  const call = async (method, path, body) => {
    const response = await fetch(API + path, { method, body });
    const answer = await response.json();
    if (!response.ok) throw new Error(answer.error);
    return answer;
  };

  /** @type {(method: string, path: string, body?: string) => void} */
  const order = (method, path, body) => void call(method, path, body)
    .then(() => (error = ""), (/** @type {Error} */ why) => (error = why.message)).then(draw);

  /** @type {(text: string, fault: Row) => HTMLElement} */
  const begin = (text, fault) => button(text, () => order("POST", "faults", JSON.stringify(fault)));

  /** @type {(text: string, name: string) => HTMLElement} */
  const heal = (text, name) => button(text, () => order("DELETE", `faults/${encodeURIComponent(name)}`));

  /** @type {(all: Child[]) => HTMLElement} */
  const buttons = (all) => html("span", { class: "buttons" }, all);

  /** @type {(partition: Row) => string} */
  const nameOf = (partition) => `${partition.topic}/${partition.partition}`;

  /** @type {(now: Row) => Row[]} */
  const partitionsOf = (now) => now.partitions.filter((/** @type {Row} */ it) => !INTERNAL.includes(it.topic));

  /** A chart of the last minute, which the cluster remembers. `keys` name its curves.
   * @type {(now: Row, title: string, keys: string[]) => Child[]} */
  const chart = (now, title, keys) => {
    /** @type {Row[]} */
    const seconds = now.recent;
    const [width, height, left, top] = [Math.max(280, root.clientWidth - 44), 110, 52, 8];
    const end = seconds.at(-1)?.at_ns ?? now.at_ns;
    const shown = Math.max(seconds.length - 1, PLOT_LEAST_S);
    const most = round(Math.max(10, ...seconds.flatMap((it) => keys.map((key) => it[key]))));
    /** @type {(ns: number) => number} */
    const x = (ns) => width - Math.min(1, Math.max(0, (end - ns) / (shown * 1e9))) * (width - left);
    /** @type {(value: number) => number} */
    const y = (value) => top + height * (1 - value / most);
    const curves = keys.map((key, number) => stroke(seconds.map((it, index) => `${index ? "L" : "M"}${x(it.at_ns)} ${y(it[key])}`).join(""),
      `c${number}`, { "stroke-width": 2, "stroke-dasharray": number > 0 ? "5 4" : "none" }));
    const bands = now.faults.filter((/** @type {Row} */ it) => x(it.ended_ns ?? end) > left).map((/** @type {Row} */ it) =>
      box(x(it.began_ns), top, Math.max(1, x(it.ended_ns ?? end) - x(it.began_ns)), height, "warn", 0.15));
    const grid = [0, most / 2, most].flatMap((value) =>
      [stroke(`M${left} ${y(value)}H${width}`, "line"), label(left - 6, y(value) + 4, count(value), END)]);
    const legend = [...keys.map((key, number) => [`c${number}`, key]), ["warn", "fault"]];
    return [
      html("div", { class: "legend" }, legend.map(([colour, text]) => html("span", { style: `--tone: var(--${colour})` }, text))),
      svg("svg", { width, height: height + 28, role: "img", "aria-label": title }, bands, grid,
        label(left, height + 24, `${shown}s ago`, { class: "dim" }), label(width, height + 24, "now", END), curves),
    ];
  };

  /** @type {(now: Row) => Child} */
  const hosts = (now) => html("div", { class: "columns" }, now.hosts.map((/** @type {Row} */ host) => {
    const faults = now.faults.filter((/** @type {Row} */ it) => it.state === "active" && it.hosts.includes(host.name));
    const tone = host.state === "down" ? "bad" : host.state === "up" && faults.length === 0 ? "good" : "warn";
    const led = partitionsOf(now).filter((it) => it.leader === host.name).length;
    const roles = [host.role, now.controller === host.name && "active controller", host.role === "broker" && `leads ${led}`];
    const offered = host.state === "down" ? [] : FAULTS.filter(([, , ofClients]) => ofClients || host.role !== "client");
    return html("section", { "data-tone": tone, "data-host": host.name },
      html("h2", {}, `${host.name} `, toned(host.state, tone)),
      note(roles.filter(Boolean).join(", ")),
      buttons([...offered.map(([text, keys]) => begin(text, keys(host.name))),
        ...faults.map((/** @type {Row} */ it) => heal(`Heal ${it.label}`, it.label))]),
      host.bootstrap && command(host.bootstrap));
  }));

  /** @type {(now: Row) => Child[]} */
  const partitions = (now) => {
    const all = partitionsOf(now);
    return [table("", all.slice(0, PARTITIONS_MAX), 1, [
      ["partition", "The topic and the number of the partition.", nameOf],
      ["leader", "The leader according to the controller.", (it) => it.leader ?? toned("none", "bad")],
      ["in sync", "The ISR.", (it) => toned(it.isr.join(" "), it.isr.length < it.replicas.length ? "warn" : "")],
      ["replicas", "The preferred leader comes first.", (it) => it.replicas.join(" ")],
      ["high watermark", "Consumers can read up to this offset.", (it) => count(it.high_watermark)],
      ["fault", "The broker stays down until you heal the fault.", (it) => it.leader && begin("Kill leader", { kill: `leader(${nameOf(it)})` })],
    ]) || note("There is no topic yet. Create one with a client or with the create_topic fault."),
    all.length > PARTITIONS_MAX && note(`These are the first ${PARTITIONS_MAX} of ${count(all.length)}.`)];
  };

  /** @type {(now: Row) => Child} */
  const groups = (now) => table("", now.groups, 1, [
    ["group", "The group.id.", (it) => it.name],
    ["state", "The group's state according to its coordinator.", (it) => toned(it.state, ["Stable", "Empty"].includes(it.state) ? "" : "warn")],
    ["members", "The number of members.", (it) => it.members],
    ["coordinator", "The broker that coordinates the group.", (it) => it.coordinator ?? "-"],
    ["lag", "The high watermark minus the committed offset, summed over all partitions.", (it) => count(it.lag)],
  ]) || note("There is no consumer group yet.");

  /** @type {(now: Row) => Child[]} */
  const faults = (now) => [
    Object.assign(html("form", { class: "tools" },
      html("input", { "aria-label": "A fault as JSON", placeholder: '{"cut": "b1 | b2", "for": "10s"}', required: "" }),
      html("button", {}, "Inject"), heal("Heal all", "all")),
    { onsubmit: (/** @type {Event} */ event) => (event.preventDefault(), order("POST", "faults", root.querySelector("input")?.value)) }),
    table("", [...now.faults].reverse(), 2, [
      ["label", "The fault's name in the control API.", (it) => it.label],
      ["what", "What was done to which hosts.", (it) => it.what],
      ["began", "The time since the cluster started.", (it) => instant(it.began_ns, 1)],
      ["hits", "How many times the fault took effect.", (it) => count(it.hits)],
      ["state", "An active fault can be healed.", (it) => (it.state === "active" ? heal("Heal", it.label) : it.state)],
    ]) || note("No fault has been injected yet."),
  ];

  /** @type {(now: Row) => Child[]} */
  const head = (now) => {
    const brokers = now.hosts.filter((/** @type {Row} */ it) => it.role === "broker");
    const up = brokers.filter((/** @type {Row} */ it) => it.state === "up").length;
    const short = partitionsOf(now).filter((it) => !it.leader || it.isr.length < it.replicas.length).length;
    const lag = now.groups.reduce((/** @type {number} */ sum, /** @type {Row} */ it) => sum + (it.lag ?? 0), 0);
    return [html("h1", {}, toned(hasEnded ? "ENDED" : now.whole ? "HEALTHY" : "DEGRADED", "badge"), now.scenario), tiles([
      { name: "brokers up", value: `${up} of ${brokers.length}`, note: `controller ${now.controller ?? "none"}`, is_bad: up < brokers.length },
      { name: "partitions in sync", value: `${partitionsOf(now).length - short} of ${partitionsOf(now).length}`, note: "with a leader and a full ISR", is_bad: short > 0 },
      { name: "written", value: rate(now.recent.at(-1)?.written ?? 0), note: `${rate(now.recent.at(-1)?.fetched ?? 0)} fetched` },
      { name: "consumer lag", value: count(lag), note: plural(now.groups.length, "group") },
    ]), hasEnded && note("The cluster no longer answers. This is its last state.")];
  };

  /** Makes a node like another one. What stays is kept, with its focus, its selection and a click that has begun.
   * @type {(old: ChildNode, fresh: ChildNode) => void} */
  const update = (old, fresh) => {
    if (old.nodeName !== fresh.nodeName) return old.replaceWith(fresh);
    if (!(old instanceof Element && fresh instanceof Element)) {
      if (old.nodeValue !== fresh.nodeValue) old.nodeValue = fresh.nodeValue;
      return;
    }
    // A button that copies knows the element beside it.
    if (old.matches(".command")) return void (old.firstChild?.textContent === fresh.firstChild?.textContent || old.replaceWith(fresh));
    for (const name of old.getAttributeNames()) if (name !== "open" && !fresh.hasAttribute(name)) old.removeAttribute(name);
    for (const { name, value } of fresh.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value);
    if (old instanceof HTMLElement && fresh instanceof HTMLElement) old.onclick = fresh.onclick;
    const [before, after] = [[...old.childNodes], [...fresh.childNodes]];
    after.forEach((child, index) => (before[index] ? update(before[index], child) : old.append(child)));
    before.slice(after.length).forEach((child) => child.remove());
  };

  /** @type {(title: string, content: Child | Child[]) => HTMLElement} */
  const part = (title, content) => html("section", { id: title.toLowerCase() }, html("h2", {}, title), content);

  const root = document.body.appendChild(html("main"));

  const draw = () => {
    if (!status) return update(root, html("main", {}, note(hasEnded ? "The cluster does not answer." : "The cluster is starting.")));
    const story = [...events].reverse().map((it) => html("tr", {},
      html("td", { class: "number dim" }, instant(it.at_ns)), html("td", {}, it.host), html("td", {}, it.text)));
    update(root, html("main", {},
      html("div", { class: "error", role: "alert" }, error && html("section", { "data-tone": "bad" },
        html("pre", {}, error), button("Close", () => ((error = ""), draw())))),
      html("section", { "data-tone": hasEnded ? "bad" : status.whole ? "good" : "warn" }, head(status)),
      hosts(status),
      part("Throughput", chart(status, "Records per second", ["written", "fetched"])),
      part("Lag", status.groups.length > 0 ? chart(status, "Consumer lag", ["lag"]) : note("There is no consumer group yet.")),
      part("Faults", faults(status)),
      part("Partitions", partitions(status)),
      part("Groups", groups(status)),
      part("Events", html("table", { class: "story" }, story))));
  };

  /** @type {(after: number) => Promise<void>} */
  const follow = async (after) => {
    const reader = (await fetch(`${API}events?since=${after}`)).body?.pipeThrough(new TextDecoderStream()).getReader();
    let rest = "";
    for (let piece = await reader?.read(); piece && !piece.done; piece = await reader?.read()) {
      const lines = (rest + piece.value).split("\n");
      rest = lines.pop() ?? "";
      events = [...events, ...lines.map((line) => JSON.parse(line)).filter((it) => !MINOR.test(it.text))].slice(-EVENTS_MAX);
    }
  };

  const ask = async () => {
    try {
      const now = await call("GET", "cluster");
      // The end of the stream is noticed by the next request for the state.
      if (!status) follow(Math.max(0, now.last_event - EVENTS_BACK)).catch(() => {});
      status = now;
      setTimeout(ask, ASK_EVERY_MS);
    } catch {
      hasEnded = true;
    }
    draw();
  };

  draw();
  ask();
}
