// An incident, handled on the page: more instances, one out of traffic, and the end of a bad rollout.
// test_dashboard.py sets up the cluster, and passes its details as JSON on standard input.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import process from "node:process";
import { json } from "node:stream/consumers";
import { promisify } from "node:util";

import axe from "axe-core";

import { logIn } from "./browser.js";
import {
  appears, button, card, checkAccessibility, checkFitsPhone, confirm, dialog, link, page, runSteps, screenshot,
} from "./steps.js";

const { url, token, readToken, cli, keepsCores } = await json(process.stdin);
const INTERRUPT = "Interrupt and roll back";

const rowOf = (name, title) => card(title).getByRole("row").filter({ has: link(name) });
const isGone = (locator) => locator.waitFor({ state: "detached" });

async function clusterctl(...words) {
  const [program, ...options] = cli.command;
  return (await promisify(execFile)(program, [...options, ...words], { env: cli.environment })).stdout;
}

async function open(path) {
  await page.goto(`${url}/#/services/${path}`);
  await page.getByRole("heading", { name: path, exact: true }).waitFor();
  await appears("Version", page.locator(".facts"));
}

async function switchTo(other) {
  await button("Log out").click();
  await logIn(page, other);
  await button("Log out").waitFor();
}

async function checkAbsent(...names) {
  for (const name of names) assert.equal(await button(name).count(), 0, name);
}

await runSteps(url, {
  async "offer no scaling of a service without a count"() {
    await page.goto(url);
    await page.evaluate(axe.source);
    await logIn(page, token);
    await link("pinned", card("Services")).click();
    await button("Roll back").waitFor();
    await checkAbsent("Scale", "Reset", INTERRUPT);
  },

  async "refuse a count of zero, and scale up"() {
    await open("api");
    await button("Scale").click();
    assert.equal(await dialog.getByLabel("Instances", { exact: true }).inputValue(), "2");
    await dialog.getByLabel("Instances", { exact: true }).fill("0");
    await appears("clusterctl stop api", dialog);
    assert.ok(await button("Scale api", dialog).isDisabled());
    await dialog.getByLabel("Instances", { exact: true }).fill("3");
    await appears(/Add api\/2 on host\d/, dialog);
    await checkAccessibility();
    await screenshot("scale");
    await confirm("Scale api");
    await appears(/Scaled to 3 instances by token:on-call.*The manifest has 2/);
    await appears("Ready", rowOf("api/2", "Instances"));
  },

  async "drain an instance"() {
    await link("api/1", card("Instances")).click();
    await button("Drain").click();
    await appears(/Drain api\/1 on host\d/, dialog);
    await confirm("Drain api/1");
    await button("Undrain").waitFor();
    await screenshot("drained");
    await link("Services").click();
    await page.getByLabel(/^api\/1 on host\d: Drained$/).waitFor();
    await open("api");
    await appears("Drained", rowOf("api/1", "Instances").locator(".status"));
  },

  async "show CPU and memory, and what each action did"() {
    await rowOf("api/0", "Instances").filter({ hasText: /\d%[\d.]+ MiB/ }).waitFor();
    await appears("scale api 3", card("History"));
    await appears("drain api/1", card("History"));
    await appears("drain api/1 by token:on-call", card("Recent events"));
    await checkAccessibility();
    await checkFitsPhone();
    await screenshot("scaled");
  },

  async "show a reader the same state without actions"() {
    await switchTo(readToken);
    await open("api");
    await appears("Scaled to 3 instances");
    await checkAbsent("Scale", "Reset");
    await open("api/1");
    await appears("Drained", page.locator(".page-title"));
    await checkAbsent("Drain", "Undrain");
    await switchTo(token);
  },

  async "return the instance, and reset the count"() {
    await open("api/1");
    await button("Undrain").click();
    await confirm("Undrain api/1");
    await button("Drain").waitFor();
    await open("api");
    await button("Reset").click();
    await appears(/Remove api\/2 on host\d/, dialog);
    await confirm("Reset the count of api");
    await isGone(page.getByText("Scaled to"));
    await isGone(rowOf("api/2", "Instances"));
  },

  async "interrupt a rollout"() {
    const deploy = clusterctl("deploy", "api", "2").then(() => "succeeded", () => "failed");
    await appears("1 of 2 instances", card("Rollout"));
    await checkAbsent("Scale", "Roll back");
    await checkFitsPhone();
    await screenshot("rollout");
    await button(INTERRUPT).click();
    await appears("Back to 1", dialog);
    await screenshot("interrupt");
    await confirm(`${INTERRUPT} api`);
    assert.equal(await deploy, "failed");
    await button("Roll back").waitFor();
  },

  async "name a signal, and the command that fetches its core"() {
    await clusterctl("signal", "ABRT", "pinned/0");
    await open("pinned");
    await card("History").getByRole("cell", { name: "SIGABRT to pinned/0", exact: true }).waitFor();
    await open("pinned/0");
    await appears("Killed by SIGABRT", card("Last output"));
    if (!keepsCores) return;
    const command = await card("Last output").getByText(/^clusterctl cores pinned\/0 --fetch \. --core /).innerText();
    assert.match(await clusterctl("--dry-run", ...command.split(" ").slice(1)), /fetch core\S* of pinned\/0/);
    await checkAccessibility();
    await checkFitsPhone();
    await screenshot("core");
  },

  async "mark the masters"() {
    await link("Hosts").click();
    await appears("Registry member", rowOf("host1", "All hosts"));
    assert.doesNotMatch(await card("All hosts").innerText(), /master/i);
    await clusterctl("serve", "--install");
    await appears(/^(Master|Leading master)$/, rowOf("host1", "All hosts"));
    assert.doesNotMatch(await rowOf("host2", "All hosts").innerText(), /master/i);
    await screenshot("masters");
  },
});
