// The page's actions in a healthy cluster, with one host down, and with nothing serving. After each, the page must
// agree with `status`. test_dashboard.py brings the cluster into a state, and names the steps on standard input.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import process from "node:process";
import { json } from "node:stream/consumers";
import { promisify } from "node:util";

import { logIn } from "./browser.js";
import { appears, button, card, dialog, page, runSteps } from "./steps.js";

const { url, token, deployToken, cli, killLeader, nothingServes = false, steps } = await json(process.stdin);

async function clusterctl(...words) {
  const [program, ...options] = cli.command;
  const run = promisify(execFile)(program, [...options, ...words], { env: cli.environment });
  return (await run.catch((failure) => failure)).stdout; // it exits 4 while a host is down
}

const ask = async (...words) => JSON.parse(await clusterctl("-o", "json", ...words));

/** Waits until the page has the counts of `status`, and returns what that has. */
async function agreeWithStatus() {
  await page.goto(`${url}/#/services/api`);
  const { instances } = await ask("status", "api");
  const serving = instances.filter((one) => one.serving);
  const total = Number(/of (\d+) instances? ready.* reached/.exec(await clusterctl("status", "api"))[1]);
  await appears(`${serving.length} of ${total}`, page.locator(".facts"));
  return { instances, serving, total };
}

async function openDialog(path, name) {
  await page.goto(`${url}/#/${path}`);
  await page.getByRole("heading", { name: path.split("/").slice(1).join("/") || "Overview", exact: true }).waitFor();
  await button(name).first().click();
}

const refusal = dialog.locator(".plan .callout.bad");

/** Ticks what the master advises until the action can be confirmed, and returns its outcome or its refusal. */
async function followAdviceAndConfirm() {
  const confirmButton = dialog.locator(".dialog-footer button").last();
  for (;;) {
    await refusal.or(confirmButton.and(page.locator(":enabled"))).first().waitFor();
    if (await confirmButton.isEnabled()) break;
    const text = await refusal.innerText();
    const advised = /let it go ahead: ([^;\n]+)/.exec(text)?.[1];
    if (!advised) {
      await button("Cancel").click();
      return text;
    }
    await dialog.getByLabel(advised).check();
    await refusal.filter({ hasText: advised }).waitFor({ state: "detached" });
  }
  await confirmButton.click();
  const outcome = dialog.getByRole("status").filter({ hasText: /Done|exit \d/ });
  const text = await outcome.innerText();
  assert.doesNotMatch(await dialog.innerText(), /(host\d): skipped: \1/);
  await button("Close").click();
  return text;
}

/** The action must succeed, unless it needs an instance that becomes ready, and nothing serves. */
async function act(path, name, { prepare, needsReady = false } = {}) {
  await openDialog(path, name);
  await prepare?.();
  const outcome = await followAdviceAndConfirm();
  const mustFail = needsReady && nothingServes;
  assert.equal(outcome.startsWith("Done"), !mustFail, `${name}: ${outcome}`);
  const status = await agreeWithStatus();
  if (mustFail) assert.deepEqual(status.serving, []);
  return status;
}

const versionsOf = ({ serving }) => [...new Set(serving.map(({ version }) => version))];
const hostOf = ({ instances }, name) => instances.find(({ instance }) => instance === name).host;
const drainedOf = ({ instances }) => instances.filter(({ drained }) => drained).map(({ instance }) => instance);
const usesHost = ({ instances }, name) => instances.some(({ host }) => host === name);
const chooseVersion = (version) => () => dialog.getByRole("combobox").selectOption(version);
const chooseCount = (count) => () => dialog.getByLabel("Instances", { exact: true }).fill(String(count));
const isPaused = async () => (await ask("status")).problems.some(({ kind }) => kind === "failover-paused");
const isDrained = async (name) => (await ask("status")).hosts.find(({ host }) => host === name).drained;

async function drainHost(host) {
  const after = await act(`hosts/${host}`, "Drain", { needsReady: true });
  assert.deepEqual([usesHost(after, host), await isDrained(host)], [nothingServes, !nothingServes]);
}

async function undrainHost(host) {
  const prepare = async () => {
    await appears(/The host accepts new instances again|let it go ahead/, dialog);
    assert.doesNotMatch(await dialog.locator(".plan").innerText(), /Move api/);
  };
  const after = await act(`hosts/${host}`, "Undrain", { prepare });
  assert.deepEqual([usesHost(after, host), await isDrained(host)], [false, false]);
}

const STEPS = {
  async "log in"() {
    await page.goto(url);
    await logIn(page, deployToken);
    await appears("has the role deploy", page.getByRole("alert"));
    await logIn(page, token);
    await button("Log out").waitFor();
  },

  async deploy() {
    assert.deepEqual(versionsOf(await act("services/api", "Deploy", { prepare: chooseVersion("2") })), ["2"]);
  },

  async "roll back"() {
    assert.deepEqual(versionsOf(await act("services/api", "Roll back")), ["1"]);
  },

  async "refuse a second rollback"() {
    await openDialog("services/api", "Roll back");
    await appears(/^Refused\..*already rolled back to 1/, refusal);
    await button("Cancel").click();
  },

  // The first one has skipped a host, so a second one would finish it.
  "undo nothing with a second rollback": () => STEPS["roll back"](),

  async "interrupt and roll back"() {
    const before = versionsOf(await agreeWithStatus());
    const deploy = clusterctl("deploy", "api", "hangs", "--skip-unreachable");
    await appears("hangs", card("Instances"));
    assert.deepEqual(versionsOf(await act("services/api", "Interrupt and roll back", { needsReady: true })), before);
    await deploy;
  },

  async restart() {
    const before = (await agreeWithStatus()).serving.map(({ pid }) => pid);
    const { serving } = await act("services/api", "Restart", { needsReady: true });
    assert.equal(serving.filter(({ pid }) => !before.includes(pid)).length, before.length);
  },

  async "stop and start"() {
    const before = await agreeWithStatus();
    assert.deepEqual((await act("services/api", "Stop")).serving, []);
    await appears("stop api", card("History"));
    const prepare = () => appears(/, at version \d|let it go ahead/, dialog);
    const after = await act("services/api", "Start", { prepare, needsReady: true });
    assert.equal(after.serving.length, before.serving.length);
  },

  async "restart, stop and start an instance"() {
    const first = ({ instances }) => instances.find(({ instance }) => instance === "api/0");
    const before = first(await agreeWithStatus());
    const restarted = first(await act("services/api/0", "Restart", { needsReady: true }));
    assert.ok(nothingServes || restarted.pid !== before.pid);
    assert.equal(first(await act("services/api/0", "Stop")).state, "stopped");
    assert.equal(first(await act("services/api/0", "Start", { needsReady: true })).serving, !nothingServes);
  },

  async "scale and reset"() {
    const scaleUp = await act("services/api", "Scale", { prepare: chooseCount(4), needsReady: true });
    assert.equal(scaleUp.total, nothingServes ? 3 : 4);
    if (nothingServes) assert.equal((await act("services/api", "Scale", { prepare: chooseCount(2) })).total, 2);
    assert.equal((await act("services/api", "Reset", { needsReady: true })).total, nothingServes ? 2 : 3);
  },

  async "drain an instance"() {
    const before = (await agreeWithStatus()).serving.length;
    const after = await act("services/api/0", "Drain");
    assert.deepEqual([drainedOf(after), after.serving.length], [["api/0"], Math.max(before - 1, 0)]);
  },

  async "undrain the instance"() {
    const before = (await agreeWithStatus()).serving.length;
    const after = await act("services/api/0", "Undrain", { needsReady: true });
    assert.deepEqual([drainedOf(after), after.serving.length], nothingServes ? [["api/0"], 0] : [[], before + 1]);
  },

  async migrate() {
    const before = hostOf(await agreeWithStatus(), "api/0");
    const after = hostOf(await act("services/api/0", "Migrate", { needsReady: true }), "api/0");
    assert.equal(after === before, nothingServes);
  },

  "drain host2": () => drainHost("host2"),
  "drain host3": () => drainHost("host3"),
  "undrain host2": () => undrainHost("host2"),
  "undrain host3": () => undrainHost("host3"),

  async "move instances back to host2"() {
    const prepare = () => appears(/Move api\/\d from host\d to host2|let it go ahead/, dialog);
    const after = await act("hosts/host2", "Move back", { prepare, needsReady: true });
    assert.equal(usesHost(after, "host2"), !nothingServes);
  },

  async "pause failover, silence that, and undo both"() {
    await act("", "Pause failover", { prepare: () => dialog.getByLabel("Duration").selectOption("") });
    assert.ok(await isPaused());
    await act("", "Silence problem alerts");
    assert.equal((await ask("alerts")).silences.length, 1);
    await act("", "Unsilence problem alerts");
    assert.deepEqual((await ask("alerts")).silences, []);
    await act("", "Resume failover");
    assert.ok(!(await isPaused()));
  },

  async "advise the rollback before a restart"() {
    await page.goto(`${url}/#/services/api`);
    const outage = card("current problem").getByRole("listitem").filter({ hasText: /0 of 3 instances ready/ });
    await outage.filter({ hasText: /Roll back.*Restart/ }).waitFor();
  },

  async "find the outage in the timeline"() {
    await page.goto(`${url}/#/timeline?service=api&q=service`);
    for (const text of ["no instance serves", /^serves again after/]) await appears(text, card("Events"));
  },

  async "refuse a confirmation after a colleague's deploy"() {
    await openDialog("services/api", "Deploy");
    await chooseVersion("2")();
    await appears("1 → 2", dialog);
    await clusterctl("deploy", "api", "3");
    await button("Deploy api", dialog).click();
    await appears("Nothing was changed", dialog.getByRole("alert"));
    await appears("3 → 2", dialog);
    await page.goto(`${url}/#/hosts`);
    await dialog.waitFor({ state: "detached" });
    assert.deepEqual(versionsOf(await agreeWithStatus()), ["3"]);
  },

  async "stop at a canary, and finish"() {
    const prepare = async () => {
      await chooseVersion("2")();
      await dialog.getByText("More options").click();
      await dialog.getByLabel("Change only the canary").check();
    };
    const withCanary = await act("services/api", "Deploy", { prepare });
    assert.deepEqual(versionsOf(withCanary).sort(), ["1", "2"]);
    await appears("stopped after the canary", card("History"));
    assert.equal(await card("The last deploy").count(), 0);
    await button("Finish the deploy of api", card("current problem")).click();
    assert.match(await followAdviceAndConfirm(), /^Done/);
    assert.deepEqual(versionsOf(await agreeWithStatus()), ["2"]);
  },

  async "interrupt a deploy that hangs"() {
    await openDialog("services/api", "Deploy");
    await chooseVersion("hangs")();
    await button("Deploy api", dialog).click();
    await appears("api/", dialog.getByRole("log"));
    await button("Interrupt", dialog).click();
    await dialog.getByRole("button", { name: /^Interrupt the operation of/ }).click();
    await appears(/Interrupted \(exit 130\).*has interrupted it/, dialog.getByRole("status"));
    await button("Close").click();
  },

  async "lose the leader during a deploy that hangs"() {
    await openDialog("services/api", "Deploy");
    await chooseVersion("hangs")();
    await button("Deploy api", dialog).click();
    await appears("api/", dialog.getByRole("log"));
    await promisify(execFile)(killLeader[0], killLeader.slice(1));
    await appears("The operation was lost.", dialog);
    assert.equal(await button("Interrupt", dialog).count(), 0);
    await button("Close").click();
    await appears("3 of 3", page.locator(".facts")); // the new leader undoes the deploy
    assert.deepEqual(versionsOf(await agreeWithStatus()), ["2"]);
  },

  async "say that a log lacks a host"() {
    await page.goto(`${url}/#/services/api/logs`);
    await appears(/host3: .*trying again/, card("Logs"));
    await card("Logs").getByLabel("Search logs").fill("no such line ");
    await appears("The log is incomplete.", card("Logs"));
  },
};

await runSteps(url, Object.fromEntries(["log in", ...steps].map((name) => [name, STEPS[name]])));
