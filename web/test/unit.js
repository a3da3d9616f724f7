// Tests of the page's pure modules. tests/e2e/masters/test_dashboard.py runs them.
import assert from "node:assert/strict";
import process from "node:process";
import { test } from "node:test";

import { buildSync } from "esbuild";

const contents = ["exits", "format", "graph", "log_buffer", "samples", "silence", "versions"]
  .map((name) => `export * from "./src/lib/${name}";`).join("");
const bundle = buildSync({ stdin: { contents, resolveDir: "." }, bundle: true, format: "esm", write: false });
const lib = await import(`data:text/javascript,${encodeURIComponent(bundle.outputFiles[0].text)}`);

function logLine(second, text = `line ${second}`, instance = "web/0") {
  return { instance, time: new Date(second * 1000).toISOString(), stream: "stdout", text };
}

function textsAfterReconnect(before, after) {
  const buffer = new lib.LogBuffer();
  for (const line of before) buffer.addLine(line);
  buffer.expectReplay();
  for (const line of after) buffer.addLine(line);
  return buffer.snapshot().map(({ text }) => text);
}

function graphOf(dependencies) {
  return Object.entries(dependencies).map(([service, depends_on]) => ({
    service,
    depends_on,
    dependants: Object.keys(dependencies).filter((other) => dependencies[other].includes(service)),
  }));
}

test("the log buffer keeps only the newest lines", () => {
  const buffer = new lib.LogBuffer();
  for (let second = 1; second <= 10_000; ++second) buffer.addLine(logLine(second));
  const rows = buffer.snapshot();
  assert.deepEqual([rows.length, rows[0].text, rows.at(-1).text], [2000, "line 8001", "line 10000"]);
});

test("the log buffer shortens long lines and removes color codes", () => {
  const lines = [logLine(1, "x".repeat(100_000)), logLine(2, "\x1b[1;31mred\x1b[0m")];
  assert.deepEqual(textsAfterReconnect(lines, []), [`${"x".repeat(65_536)}…`, "red"]);
});

test("a reconnect repeats no line, and keeps new lines with equal times", () => {
  const after = [logLine(1), logLine(2), logLine(1, "other", "web/1"), logLine(3), logLine(3, "same time")];
  assert.deepEqual(
    textsAfterReconnect([logLine(1), logLine(2)], after), ["line 1", "line 2", "other", "line 3", "same time"]);
});

test("a reconnect without an overlap reports the gap", () => {
  assert.deepEqual(
    textsAfterReconnect([logLine(1)], [logLine(500)]),
    ["line 1", "Reconnected. Some lines of web/0 may be missing.", "line 500"]);
});

test("the relatives of a service exclude its siblings", () => {
  const nodes = graphOf({ front: ["api"], api: ["db"], mailer: ["db"], db: [], cron: [] });
  assert.deepEqual(lib.relatives(nodes, ["api"]).map(({ service }) => service), ["front", "api", "db"]);
});

test("a service is drawn left of its dependencies, and omitted services get no edges", () => {
  const { corners, edges } = lib.drawGraph(graphOf({ front: ["api", "db"], api: ["db", "omitted"], db: [] }));
  assert.equal(edges.length, 3);
  for (const { from, to, path } of edges) {
    assert.ok(corners.get(from).x + lib.NODE_SIZE.width < corners.get(to).x, `${from} and ${to}`);
    assert.doesNotMatch(path, /NaN/);
  }
});

test("a pause between samples becomes a gap", () => {
  assert.deepEqual(
    lib.withGaps({ time: [0, 15, 300], series: { cpu: [1, 2, 3] } }),
    { time: [0, 15, 16, 300], series: { cpu: [1, 2, null, 3] } });
});

test("stored samples are five minutes apart without a gap", () => {
  assert.deepEqual(lib.withGaps({ time: [300, 600, 1200, 1510], series: {} }).time, [300, 600, 601, 1200, 1510]);
});

test("sizes and durations have readable units", () => {
  assert.deepEqual([0, 1023, 1536, 5 * 2 ** 30].map(lib.bytes), ["0 B", "1023 B", "1.5 KiB", "5 GiB"]);
  assert.deepEqual([-5, 59_999, 3_660_000, 90_000_000].map(lib.duration), ["0s", "59s", "1h 1m", "1d 1h"]);
});

test("a chart names the day at midnight, and has no gap when the clocks change", () => {
  process.env.TZ = "Europe/Berlin";
  const hoursFrom = (time) => [0, 1, 2, 3, 4].map((hours) => Date.parse(time) / 1000 + hours * 3600);
  const ticksFrom = (time) => hoursFrom(time).map((tick) => lib.tickText(tick, 3600));
  assert.deepEqual(ticksFrom("2026-03-28T22:00:00Z"), ["23:00", "Mar 29", "01:00", "03:00", "04:00"]);
  assert.deepEqual(ticksFrom("2026-10-24T22:00:00Z"), ["Oct 25", "01:00", "02:00", "02:00", "03:00"]);
  const change = Date.parse("2026-03-29T01:00:00Z") / 1000;
  assert.equal(lib.withGaps({ time: [change - 15, change, change + 15], series: {} }).time.length, 3);
});

test("a setting reads as in a manifest", () => {
  assert.equal(lib.flowText({ hosts: ["a", "b"], count: 2, more: {} }), "{hosts: [a, b], count: 2, more: {}}");
});

test("the output of a failed change omits the processes that its rollback stopped", () => {
  const exitOf = (index, version, line, more) =>
    ({ kind: "exit", service: "web", index, host: "a", version, exit: { last_lines: [line] }, ...more });
  const linesOf = (events) => lib.failuresAmong(events, "2").map(({ exit }) => exit.last_lines[0]);
  const stopped = [exitOf(0, "1", "old"), exitOf(0, "2", "stopped"), { kind: "start", version: "2" }];
  const crashes = [exitOf(1, "2", "first", { alert: "crash" }), exitOf(1, "2", "second", { alert: "crash" })];
  assert.deepEqual(linesOf([...crashes, ...stopped]), ["second"]);
  assert.deepEqual(linesOf(stopped), ["stopped"]);
});

test("the silence of a problem covers it, and nothing of other hosts or services", () => {
  const problems = [
    { alert: "problem", host: "a", service: "web" },
    { alert: "problem", host: "a", service: "db" },
    { alert: "host-down", host: "a", service: "" },
    { alert: "host-down", host: "b", service: "" },
    { alert: "brake", host: "", service: "" },
  ];
  for (const problem of problems) {
    assert.deepEqual(problems.filter((other) => lib.covers(lib.matchersFor(problem), other)), [problem]);
  }
  assert.equal(lib.matchersText(lib.matchersFor(problems[0])), "all alerts of web on a");
});

test("a later crash of a loop is a failure, although it has no alert", () => {
  const exitOf = (index, more) => ({ kind: "exit", service: "web", index, host: "a", exit: {}, ...more });
  const failures = lib.failuresAmong([exitOf(0, { reason: "crash" }), exitOf(1)], "");
  assert.deepEqual(failures.map(({ instance }) => instance), ["web/0"]);
});

test("a sample without neighbors gets a dot", () => {
  assert.deepEqual(lib.lonelyIndexes([0]), [0]);
  assert.deepEqual(lib.lonelyIndexes([1, 2, null, 3, null, 4, 5]), [3]);
});

test("a search says whether it was cut", () => {
  const lines = [logLine(1), logLine(2, "other", "web/1"), logLine(3), logLine(4)];
  assert.deepEqual(lib.newestOfEach(lines, 2), { kept: lines.slice(1), isCut: true });
  assert.deepEqual(lib.newestOfEach(lines, 3), { kept: lines, isCut: false });
});

test("a version is marked until a later rollout of it succeeds", () => {
  const setbackAfter = (...changes) => lib.withSetbacks([{ version: "2" }], changes.map((change) => {
    const [action, from, to, outcome, service = "web"] = change.split(" ");
    return { action, from, to, outcome, service };
  }))[0].setback;
  assert.equal(setbackAfter(), undefined);
  assert.equal(setbackAfter("deploy 1 2 rolled-back", "restart 1 1 done"), "failed");
  assert.equal(setbackAfter("deploy 1 2 failed", "deploy 1 2 done"), undefined);
  assert.equal(setbackAfter("deploy 1 2 partial"), "partial");
  assert.equal(setbackAfter("deploy 1 2 done", "deploy 2 2 rolled-back", "deploy 2 3 done"), undefined);
  assert.equal(setbackAfter("deploy 1 2 done", "rollback 2 1 done"), "rolled-back");
  assert.equal(setbackAfter("deploy 1 2 failed worker", "deploy 1 2 done web"), "failed");
});

test("a log marks new and failed versions, but no restart after a crash", () => {
  const events = ["exit 1", "start 1", "start 2", "start 2", "failed 2", "start 2"].map((event, index) => {
    const [kind, version] = event.split(" ");
    return { at: logLine(index + 1).time, service: "web", index: 0, kind, version };
  });
  const rows = [logLine(2), { time: null, text: "notice" }, logLine(3)];
  assert.deepEqual(lib.withMarks(rows, lib.versionMarks(events)).map(({ text }) => text),
    ["line 2", "notice", "Version 2 starts", "line 3", "Version 2 failed", "Version 2 starts"]);
});

test("recent traffic ignores old samples", () => {
  const usage = { time: [0, 900, 915], series: { requests: [99, 6, 2], errors: [99, 2, null] } };
  assert.deepEqual(lib.recentTraffic(usage, 920), { rate: 4, errorShare: 0.25 });
  assert.equal(lib.recentTraffic(usage, 2000), null);
});

test("a note repeats neither the status text nor the last backup", () => {
  assert.equal(lib.ownNote({ note: "says: ready; idle" }), "");
  assert.equal(lib.ownNote({ note: "last backup at 2026-01-01T00:00:00Z; not limited; says: ready" }), "not limited");
});

test("the command for a core names the file only if a shell would take it as one word", () => {
  const commandOf = (exit) => lib.fetchCoreCommand("web/0", exit);
  assert.equal(commandOf({ signal: 11 }), "");
  assert.equal(commandOf({ core: true, core_file: "/c/core.1.2" }), "clusterctl cores web/0 --fetch . --core core.1.2");
  for (const path of [undefined, "/c/two words"]) {
    assert.equal(commandOf({ core: true, core_file: path }), "clusterctl cores web/0 --fetch .");
  }
});
