// What the fixture does when a test has ended.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import test from "node:test";
import { start } from "./wavetank.mjs";

/** Runs a test with this body in a process of its own, which must end and fail. Returns its output. */
function fails(body) {
  const script = `import test from "node:test"; import { start } from "./wavetank.mjs";
    test("inner", async (t) => { ${body} });`;
  const options = { encoding: "utf8", timeout: 60_000, env: { ...process.env, NODE_TEST_CONTEXT: undefined } };
  const result = spawnSync(process.execPath, ["--input-type=module", "--eval", script], options);
  assert.ifError(result.error);
  assert.notEqual(result.status, 0, result.stdout);
  return result.stdout + result.stderr;
}

test("a broken promise is reported unasked", () => {
  assert.match(fails(`await (await start(t, "broken.toml")).wait("phases_ended");`), /FAIL/);
});

test("without a context and without close it fails the process", () => {
  assert.match(fails(`await (await start("broken.toml")).wait("phases_ended");`), /FAIL/);
});

test("a test that fails before close ends", () => {
  assert.match(fails(`await start(); throw new Error("too early");`), /too early/);
});

test("a test that has asked is not failed again", async (t) => {
  const cluster = await start(t, "broken.toml");
  await cluster.wait("phases_ended");
  assert.match(await cluster.verdict(), /FAIL/);
});

test("an unused cluster fails its test", () => {
  assert.match(fails(`await start(t);`), /INCONCLUSIVE/);
});

test("a cluster has a scenario", async (t) => {
  const cluster = await start(t);
  assert.match(await cluster.request("GET", "scenario"), /\[cluster\]/);
  assert.match(await cluster.verdict(), /INCONCLUSIVE/);
});
