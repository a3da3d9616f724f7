// An instance's past, and actions in clusters of other shapes. The page must agree with the command line.
// test_dashboard_past.py brings the cluster into a state, and names the steps on standard input.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import process from "node:process";
import { json } from "node:stream/consumers";
import { promisify } from "node:util";

import { logIn } from "./browser.js";
import { appears, button, card, confirm, dialog, page, runSteps } from "./steps.js";

const { url, token, cli, steps, ...given } = await json(process.stdin);
const DAY_S = 86_400;

const execute = ([program, ...words]) => promisify(execFile)(program, words, { env: cli.environment });
const clusterctl = async (...words) => (await execute([...cli.command, ...words])).stdout;
const ask = async (...words) => JSON.parse(await clusterctl("-o", "json", ...words));
const linesOf = async (...words) => (await clusterctl("-o", "json", ...words)).trim().split("\n").map(JSON.parse);

async function open(path) {
  await page.goto(`${url}/#/${path}`);
  await page.reload();
  await button("Log out").waitFor();
}

async function act(path, name, title) {
  await open(path);
  await button(name).first().click();
  await confirm(title);
}

/** Returns what the chart has drawn. */
async function chartOf(range) {
  const isOfInstance = ({ pathname, searchParams }) =>
    pathname.endsWith("/usage") && searchParams.has("index") && (searchParams.get("since") ?? "") === range;
  const answer = page.waitForResponse((response) => isOfInstance(new globalThis.URL(response.url())));
  await open(`services/web/0?charts=${range}`);
  await card("Resources").getByRole("img", { name: /^Memory in the last.*peak 1(\.0+)? GiB/ }).waitFor();
  return (await answer).json();
}

/** Confirms a restart while a colleague's rollout hangs, and closes the dialog. */
async function restartAfterRollout(version) {
  const rollout = clusterctl("deploy", "api", version);
  await open("services/api");
  await appears(`→ ${version}`, card("Rollout"));
  await button("Restart").click();
  await dialog.getByLabel("Wait up to 10 minutes").check();
  await button("Restart api", dialog).click();
  await appears("Running.", dialog);
  await button("Close").click();
  await appears(/Restart api.*is running/);
  return { rollout };
}

const STEPS = {
  async "log in"() {
    await page.goto(url);
    await logIn(page, token);
    await button("Log out").waitFor();
  },

  async "show the newest crash, and a command that fetches its core"() {
    const crashes = (await linesOf("events", "web/0")).filter(({ reason }) => reason === "crash");
    assert.ok(crashes.some(({ alert }) => !alert) || given.mayAllHaveAlerts);
    const { exit, host } = crashes.at(-1);
    await open("services/web/0");
    await appears(exit.last_lines.at(-1), card("Last crash"));
    if (given.hasMoved) await appears(host, card("Last crash"));
    if (given.keepsCores) {
      const command = await card("Last crash").getByText(/^clusterctl cores web\/0 --fetch/).innerText();
      const name = exit.core_file.split("/").at(-1);
      assert.ok(command.includes(`--core ${name}`), command);
      assert.ok((await clusterctl("cores", "web/0")).includes(name));
      assert.ok((await clusterctl("--dry-run", ...command.split(" ").slice(1))).includes(name));
    }
    await open("timeline?service=web&since=1h");
    await appears(`${crashes.length} times`, card("Events"));
  },

  async "show the crash although the present host does not answer"() {
    await page.route("**/api/v1/status?*", (route) => route.fulfill({ status: 503 }));
    await open("services/web/0");
    await appears("The last output is unavailable.");
    await appears("last words of", card("Last crash"));
    await page.unroute("**/api/v1/status?*");
  },

  async "have one row for the failover"() {
    await open("timeline?service=web&since=1h");
    await appears("failed over to", card("Events"));
    await appears("migrate web/0 --to", card("Events"));
    assert.equal(await card("Events").getByRole("listitem").filter({ hasText: "Failover" }).count(), 1);
  },

  async "find the lines of every host, without the secret"() {
    const lines = await linesOf("logs", "web/0", "--grep", "started on");
    assert.equal(new Set(lines.map(({ host }) => host)).size, given.hosts);
    await open("services/web/0?grep=started+on");
    for (const { text } of lines) await appears(text.replace(given.secret, "(secret)"), card("Logs"));
    assert.doesNotMatch(await card("Logs").innerText(), new RegExp(`${given.secret}|incomplete`));
  },

  async "repeat a search when a former host returns"() {
    await open("services/web/0?grep=started+on");
    await appears("The log is incomplete.", card("Logs"));
    await execute(given.boot);
    await appears(`started on ${given.former}`, card("Logs"));
    await appears("last words of", card("Last crash"));
  },

  async "chart the time on former hosts"() {
    const now = Date.now() / 1000;
    assert.ok((await chartOf("")).time[0] < now - 2700);
    const week = (await chartOf("7d")).time;
    assert.ok(week[0] < now - 6.9 * DAY_S && week.length > 2000);
  },

  async "offer only the hosts that `place` allows"() {
    await open("services/api/0");
    await button("Migrate").click();
    await dialog.getByRole("option", { name: "host2" }).waitFor({ state: "attached" });
    assert.deepEqual((await dialog.getByRole("option").allInnerTexts()).slice(1), ["host1", "host2"]);
    await open("hosts?q=pool+");
    await appears("host2", card("Matching hosts"));
    assert.doesNotMatch(await card("Matching hosts").innerText(), /host3/);
  },

  async "restart after a colleague's rollout"() {
    const { rollout } = await restartAfterRollout("2");
    await Promise.all(given.release.map(execute));
    await rollout;
    await page.getByText(/Restart api.*is running/).waitFor({ state: "detached" });
    const { entries } = await ask("history", "api");
    assert.deepEqual(entries.slice(-2).map(({ action, outcome }) => `${action} ${outcome}`),
      ["deploy done", "restart done"]);
    assert.equal(await button("Dismiss").count(), 0);
    await Promise.all(given.hold.map(execute));
  },

  async "say that a confirmed action has not happened"() {
    const { rollout } = await restartAfterRollout("3");
    await clusterctl("token", "revoke", "first");
    await logIn(page, given.secondToken);
    await Promise.all(given.release.map(execute));
    await rollout;
    await appears("Restart api: Refused.");
    await page.reload();
    await button("Show details").click();
    await appears("the token is revoked", dialog);
    await button("Close").click();
    assert.equal(await button("Dismiss").count(), 0);
  },

  async "plan again after an edit of the manifest"() {
    await open("services/api");
    await button("Deploy").click();
    await dialog.getByRole("combobox").selectOption("1");
    await appears("3 → 1", dialog);
    await execute(given.editManifest);
    const dryRun = { headers: { Authorization: `Bearer ${given.secondToken}` }, data: { version: "1", dry_run: true } };
    const plan = async () => (await page.request.post(`${url}/api/v1/services/api/deploy?wait=2m`, dryRun)).json();
    while (!(await plan()).result.changes.some((change) => change.includes("remove"))) await page.waitForTimeout(500);
    await button("Deploy api", dialog).click();
    await appears("Nothing was changed", dialog.getByRole("alert"));
    await appears(/remove/, dialog);
    assert.equal((await ask("status", "api")).instances.length, 2);
  },

  async "restart and roll back an application"() {
    await act("services/shop-front", "Restart", "Restart shop-front");
    await act("services/shop-front", "Roll back", "Roll back shop");
    assert.deepEqual((await ask("status", "shop")).instances.map(({ version }) => version), ["1", "1"]);
  },

  async "restart a replica set, with its primary last"() {
    await open("services/db/1");
    await appears("primary", page.locator(".facts"));
    await act("services/db", "Restart", "Restart db");
    const starts = (await linesOf("events", "db")).filter(({ kind }) => kind === "start");
    assert.deepEqual(starts.slice(-2).map(({ index }) => index), [0, 1]);
  },

  async "show the person on call only what they may do"() {
    await open("services/shop-front");
    await button("Restart").click();
    await dialog.getByLabel("Skip unreachable hosts").waitFor();
    assert.equal(await dialog.getByLabel("Accept that too few instances serve").count(), 0);
    await button("Cancel").click();
    for (const name of ["Deploy", "Stop", "Scale"]) assert.equal(await button(name).count(), 0, name);
  },

  async "say that a colleague has ended a silence"() {
    const { id } = await ask("alerts", "silence", "1h", "--service", "db");
    await open("");
    await card("Silences").getByRole("button").click();
    await appears("This ends the silence", dialog);
    await clusterctl("alerts", "unsilence", id);
    await button("Unsilence alerts", dialog).click();
    await appears("Already ended.", dialog);
  },

  async "open a shared link in a new tab, and outlast a 503"() {
    const tab = await page.context().newPage();
    await tab.goto(`${url}/#/hosts`);
    await button("Log out", tab).waitFor();
    await tab.route("**/api/v1/session", (route) => route.fulfill({ status: 503 }), { times: 1 });
    await tab.reload();
    await button("Log out", tab).waitFor();
    await tab.close();
  },

  async "show what the loss of a zone costs, and rebalance"() {
    await open("hosts");
    await appears("Not every zone can be lost.");
    await appears(/Without zone a: api\/0, api\/1, notes\/0 would be down/);

    await clusterctl("drain", "host3", "--yes");
    await button("Rebalance").click();
    await appears("No instance would change.", dialog);
    await clusterctl("undrain", "host3");
    await button("Rebalance the hosts", dialog).click();
    await appears("Nothing was changed", dialog.getByRole("alert"));

    const { moves } = await ask("rebalance", "--dry-run");
    assert.equal(moves.length, 1);
    await appears(`Move ${moves[0].instance} from ${moves[0].from} to host3`, dialog);
    await appears("Skipped notes/0: it is stateful.", dialog);
    await confirm("Rebalance the hosts");
    await appears(/Without zone a: notes\/0 would be down/);

    await button("Rebalance").click();
    await appears("No instance would change.", dialog);
  },

  async "drain a dead host, and keep its data"() {
    await open(`hosts/${given.dead}`);
    await button("Drain").click();
    await appears(/let it go ahead: .*Keep stateful instances/, dialog);
    await dialog.getByText("More options").click();
    await dialog.getByLabel("Go on without the data").check();
    const consent = await dialog.getByLabel("Accept this loss").boundingBox();
    const frame = await dialog.boundingBox();
    assert.ok(consent.y + consent.height <= frame.y + frame.height);
    await dialog.getByLabel("Go on without the data").uncheck();
    for (const label of ["Skip unreachable", "Keep running instances", "Keep stateful"]) {
      await dialog.getByLabel(label).check();
    }
    await button(`Drain ${given.dead}`, dialog).click();
    await appears(/^Done/, dialog.getByRole("status"));
  },
};

await runSteps(url, Object.fromEntries(["log in", ...steps].map((name) => [name, STEPS[name]])));
