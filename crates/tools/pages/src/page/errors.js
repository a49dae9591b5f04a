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
  const kind = ["error", "The error code of a response, or a client-side error such as a timeout", (row) => row.error];
  /** @type {Column[]} */
  const numbers = [
    ["times", "Counted once per affected partition or group, even if the client retried", (row) => count(row.times)],
    ["first", "The first occurrence", (row) => instant(row.first_ns)],
    ["last", "The last occurrence", (row) => instant(row.last_ns)],
  ];
  return [
    note("Errors that clients received during the whole run. Clients retry most of them; the key metric “errors” counts only the records that finally failed."),
    table("", kinds, 3, [
      kind,
      ["clients", "The workloads and programs that received the error", (row) => row.loads.slice(0, 4).join(", ") + (row.loads.length > 4 ? ` and ${row.loads.length - 4} more` : "")],
      ["how often", "Relative to the most frequent error", (row) => html("div", { class: "bar", style: `width: ${(100 * row.times) / kinds[0].times}%`, "data-tone": "warn" })],
      ...numbers,
    ]),
    folded("By API and workload, including expected handshake errors", table("", errors, 3, [
      kind,
      ["API", "The request type", (row) => row.api ?? "-"],
      ["client", "The workload or program that received the error", (row) => row.load],
      ...numbers,
    ])),
  ];
}
