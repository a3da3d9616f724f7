// The page's actions in a healthy cluster, with one host down, and with nothing serving. After each, the page must
// agree with `status`. test_dashboard.py brings the cluster into a state, and names the steps on standard input.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import process from "node:process";
import { json } from "node:stream/consumers";
import { promisify } from "node:util";

import { logIn } from "./browser.js";
import { appears, button, card, dialog, page, runSteps } from "./steps.js";

const { url, token, deployToken, cli, killLeader, steps } = await json(process.stdin);

async function clusterctl(...words) {
  const [program, ...options] = cli.command;
  const run = promisify(execFile)(program, [...options, ...words], { env: cli.environment });
  return (await run.catch((failure) => failure)).stdout; // it exits 4 while a host is down
}

/** Waits until the page has the counts of `status`, and returns the instances that serve. */
async function agreeWithStatus() {
  await page.goto(`${url}/#/services/api`);
  const { instances } = JSON.parse(await clusterctl("-o", "json", "status", "api"));
  const serving = instances.filter((one) => one.serving);
  const [, total] = /of (\d+) instances? ready/.exec(await clusterctl("status", "api"));
  await appears(`${serving.length} of ${total}`, page.locator(".facts"));
  return serving;
}

async function openDialog(path, name) {
  await page.goto(`${url}/#/${path}`);
  await page.getByRole("heading", { name: path.split("/").slice(1).join("/"), exact: true }).waitFor();
  await button(name, page.locator(".page-header")).click();
}

/** Ticks what the master advises until the action can be confirmed, and returns the text of its outcome. */
async function followAdviceAndConfirm() {
  const confirmButton = dialog.locator(".dialog-footer button").last();
  const refusal = dialog.locator(".callout", { hasText: "The dry run failed." });
  for (;;) {
    await refusal.or(confirmButton.and(page.locator(":enabled"))).first().waitFor();
    if (await confirmButton.isEnabled()) break;
    const text = await refusal.innerText();
    const advised = /let it go ahead: ([^;\n]+)/.exec(text)?.[1];
    assert.ok(advised, text);
    await dialog.getByLabel(advised).check();
    await refusal.filter({ hasText: advised }).waitFor({ state: "detached" });
  }
  await confirmButton.click();
  const outcome = dialog.getByRole("status").filter({ hasText: /Done|exit \d/ });
  const text = await outcome.innerText();
  await button("Close").click();
  return text;
}

async function act(path, name, prepare) {
  await openDialog(path, name);
  await prepare?.();
  assert.match(await followAdviceAndConfirm(), /^Done/);
  return agreeWithStatus();
}

const versionsOf = (serving) => [...new Set(serving.map(({ version }) => version))];
const chooseVersion = (version) => () => dialog.getByRole("combobox").selectOption(version);
const chooseCount = (count) => () => dialog.getByLabel("Instances", { exact: true }).fill(String(count));

const STEPS = {
  async "log in"() {
    await page.goto(url);
    await logIn(page, deployToken);
    await appears("has the role deploy", page.getByRole("alert"));
    await logIn(page, token);
    await button("Log out").waitFor();
  },

  async deploy() {
    assert.deepEqual(versionsOf(await act("services/api", "Deploy", chooseVersion("2"))), ["2"]);
  },

  async "roll back"() {
    assert.deepEqual(versionsOf(await act("services/api", "Roll back")), ["1"]);
  },

  async restart() {
    const before = (await agreeWithStatus()).map(({ pid }) => pid);
    const after = await act("services/api", "Restart");
    assert.equal(after.filter(({ pid }) => !before.includes(pid)).length, before.length);
  },

  async stop() {
    assert.deepEqual(await act("services/api", "Stop"), []);
    await appears("stop api", card("History"));
  },

  async start() {
    const namesVersion = () => appears(/, at version \d|let it go ahead/, dialog);
    assert.notDeepEqual(await act("services/api", "Start", namesVersion), []);
  },

  async scale() {
    const before = (await agreeWithStatus()).length;
    assert.equal((await act("services/api", "Scale", chooseCount(4))).length, before + 1);
  },

  async "drain an instance"() {
    const before = await agreeWithStatus();
    const path = `services/${before[0].instance}`;
    assert.equal((await act(path, "Drain")).length, before.length - 1);
    assert.equal((await act(path, "Undrain")).length, before.length);
  },

  async migrate() {
    const [{ instance, host }] = await agreeWithStatus();
    const after = await act(`services/${instance}`, "Migrate");
    assert.notEqual(after.find((one) => one.instance === instance).host, host);
  },

  async "drain host3"() {
    assert.ok((await act("hosts/host3", "Drain")).every(({ host }) => host !== "host3"));
  },

  async "undrain host3, and move instances back"() {
    const stayed = await act("hosts/host3", "Undrain", async () => {
      await appears("Moved instances stay where they are.", dialog);
      assert.doesNotMatch(await dialog.locator(".plan").innerText(), /Move api/);
    });
    assert.ok(stayed.every(({ host }) => host !== "host3"));
    const returned = await act("hosts/host3", "Move back", () => appears(/Move api\/\d from host\d to host3/, dialog));
    assert.ok(returned.some(({ host }) => host === "host3"));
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
    const withCanary = await act("services/api", "Deploy", async () => {
      await chooseVersion("2")();
      await dialog.getByText("More options").click();
      await dialog.getByLabel("Change only the canary").check();
    });
    assert.deepEqual(versionsOf(withCanary).sort(), ["1", "2"]);
    await button("Finish the deploy of api", card("current problem")).click();
    assert.match(await followAdviceAndConfirm(), /^Done/);
    assert.deepEqual(versionsOf(await agreeWithStatus()), ["2"]);
  },

  async "interrupt a deploy that hangs"() {
    await openDialog("services/api", "Deploy");
    await chooseVersion("3")();
    await button("Deploy api", dialog).click();
    await appears("api/", dialog.getByRole("log"));
    await button("Interrupt", dialog).click();
    await dialog.getByRole("button", { name: /^Interrupt the operation of/ }).click();
    await appears(/Interrupted \(exit 130\).*has interrupted it/, dialog.getByRole("status"));
    await button("Close").click();
  },

  async "lose the leader during a deploy that hangs"() {
    await openDialog("services/api", "Deploy");
    await chooseVersion("3")();
    await button("Deploy api", dialog).click();
    await appears("api/", dialog.getByRole("log"));
    await promisify(execFile)(killLeader[0], killLeader.slice(1));
    await appears("The operation was lost.", dialog);
    assert.equal(await button("Interrupt", dialog).count(), 0);
    await button("Close").click();
    await appears("3 of 3", page.locator(".facts")); // the new leader undoes the deploy
    assert.deepEqual(versionsOf(await agreeWithStatus()), ["2"]);
  },

  async "try the actions that cannot end an outage"() {
    const actions = [
      ["services/api", "Restart"], ["services/api", "Scale", chooseCount(4)], ["services/api/0", "Migrate"],
      ["hosts/host3", "Drain"], ["services/api", "Stop"], ["services/api", "Start"],
    ];
    for (const [path, name, prepare] of actions) {
      await openDialog(path, name);
      await prepare?.();
      const outcome = await followAdviceAndConfirm();
      assert.equal(outcome.startsWith("Done"), name === "Stop", `${name}: ${outcome}`);
      assert.deepEqual(await agreeWithStatus(), []);
    }
  },

  async "say that a log lacks a host"() {
    await page.goto(`${url}/#/services/api/logs`);
    await appears(/host3: .*trying again/, card("Logs"));
    await card("Logs").getByLabel("Search logs").fill("no such line ");
    await appears("The log is incomplete.", card("Logs"));
  },
};

await runSteps(url, Object.fromEntries(["log in", ...steps].map((name) => [name, STEPS[name]])));
