// The errors that the clients of a run got, by kind.

/** The API and the error of steps that the protocol prescribes for a client that begins. */
const HANDSHAKES = ["JoinGroup MEMBER_ID_REQUIRED", "ApiVersions UNSUPPORTED_VERSION"];

/** One row for each error, the most frequent first. @param {Row[]} errors @returns {Row[]} */
function errorKinds(errors) {
  /** @type {Map<string, Row[]>} */
  const kinds = new Map();
  for (const row of errors.filter((row) => !HANDSHAKES.includes(`${row.api} ${row.error}`))) {
    kinds.set(row.error, [...(kinds.get(row.error) ?? []), row]);
  }
  const rows = Array.from(kinds, ([error, rows]) => ({
    error,
    loads: [...new Set(rows.map((row) => row.load))],
    times: rows.reduce((sum, row) => sum + row.times, 0),
    first_ns: Math.min(...rows.map((row) => row.first_ns)),
    last_ns: Math.max(...rows.map((row) => row.last_ns)),
  }));
  return rows.sort((one, two) => two.times - one.times);
}

/** Nothing if there were no errors but those of handshakes. @param {Row[]} errors @returns {Child[]} */
function errorTables(errors) {
  const kinds = errorKinds(errors);
  if (kinds.length === 0) return [];
  /** @type {Column} */
  const kind = ["error", "A code in a response, or what happened instead of a response", (row) => row.error];
  /** @type {Column[]} */
  const numbers = [
    ["times", "Once for each partition or group that had it, whether or not the client tried again", (row) => count(row.times)],
    ["first", "When it first came", (row) => instant(row.first_ns)],
    ["last", "When it last came", (row) => instant(row.last_ns)],
  ];
  return [
    note("What the clients got in the whole run. They retry most of these; the key figure “errors” counts the records that failed in the end."),
    table("", kinds, 3, [
      kind,
      ["of", "The loads and programs that got it", (row) => row.loads.slice(0, 4).join(", ") + (row.loads.length > 4 ? ` and ${row.loads.length - 4} more` : "")],
      ["how often", "On one scale", (row) => html("div", { class: "bar", style: `width: ${(100 * row.times) / kinds[0].times}%`, "data-tone": "warn" })],
      ...numbers,
    ]),
    folded("By API and load, with the steps of handshakes", table("", errors, 3, [
      kind,
      ["API", "The kind of the request", (row) => row.api ?? "-"],
      ["of", "The load or program that got it", (row) => row.load],
      ...numbers,
    ])),
  ];
}
