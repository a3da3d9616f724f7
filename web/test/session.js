// An operator's session against a real master. tests/e2e/masters/test_dashboard.py sets up the cluster, and passes its
// details as JSON on standard input. Each step continues where the previous one ended.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import process from "node:process";
import { json } from "node:stream/consumers";
import { promisify } from "node:util";

import axe from "axe-core";

import { logIn } from "./browser.js";
import {
  appears, button, card, checkAccessibility, checkFitsPhone, confirm, dialog, link, page, runSteps,
} from "./steps.js";

const { url, loginLink, readToken, masterPid, markup, crash } = await json(process.stdin);

const hasFocus = (locator) => locator.evaluate((element) => element.matches(":focus"));

async function tabTo(locator) {
  await locator.and(page.locator(":not(:disabled)")).waitFor();
  for (let presses = 0; !(await hasFocus(locator)); ++presses) {
    assert.ok(presses < 50, `the Tab key does not reach ${locator}`);
    await page.keyboard.press("Tab");
  }
}

async function pressByKeyboard(locator) {
  await tabTo(locator);
  await page.keyboard.press("Enter");
}

async function checkMarkupIsText(within) {
  await appears(markup, within);
  assert.equal(await page.locator("#injected").count(), 0);
}

const STEPS = {
  async "log in with the link"() {
    await page.goto(loginLink);
    await page.evaluate(axe.source);
    await appears("No current problems");
    await appears("2/2", card("Services").getByRole("row").filter({ hasText: "shop" }));
    assert.doesNotMatch(page.url(), /login/);
  },

  async "see a crash without reloading"() {
    await promisify(execFile)(crash.command[0], crash.command.slice(1), { env: crash.environment });
    await link("shop/0", card("current problem")).waitFor();
    await appears("Degraded", card("Services"));
    await checkAccessibility();
    await checkFitsPhone();
  },

  async "open the last output with one click"() {
    await link("Last output of shop/0").click();
    await appears("Exited with status 1", card("Last output"));
    await appears("fatal: out of stock", card("Last output"));
    await appears("fatal: out of stock", card("Logs"));
    await checkMarkupIsText(card("Last output"));
    await checkMarkupIsText(card("Logs"));
    await checkAccessibility();
    await checkFitsPhone();
  },

  async "find and restart the service by keyboard"() {
    await pressByKeyboard(link("Services"));
    await link("stock", card("Services")).waitFor();
    await page.keyboard.press("/");
    await page.keyboard.type("shop");
    await link("stock", card("Services")).waitFor({ state: "detached" });
    await pressByKeyboard(link("shop", card("Services")));
    await pressByKeyboard(button("Restart"));
    await appears(/Restart shop\/1 on host\d/, dialog);
    await checkAccessibility();
    await pressByKeyboard(button("Restart shop", dialog));
    await appears("Done.", dialog);
    await page.keyboard.press("Escape");
    await dialog.waitFor({ state: "detached" });
    assert.ok(await hasFocus(button("Restart")), "the focus returns to the button");
    await card("current problem").waitFor({ state: "detached" });
    await checkMarkupIsText(card("Instances")); // the status text
    assert.doesNotMatch(await card("Instances").innerText(), /bold.*bold/);
  },

  async "roll the service back"() {
    await button("Roll back").click();
    await appears("1.1.0 → 1.0.0", dialog);
    await button("Roll back shop").click();
    await appears("Done.", dialog);
    await appears("shop/0", dialog.getByRole("log"));
    await button("Close").click();
    await card("Instances").getByRole("cell", { name: "1.1.0" }).first().waitFor({ state: "detached" });
    await appears("1.1.0 → 1.0.0", card("History"));
    await checkAccessibility();
    await checkFitsPhone();
  },

  async "mark the version that was rolled back, and do not preselect it"() {
    await appears("Rolled back", card("Versions").getByRole("listitem").filter({ hasText: "1.1.0" }));
    await button("Deploy").click();
    await dialog.getByRole("option", { name: "1.1.0 (rolled back)" }).waitFor({ state: "attached" });
    assert.equal(await dialog.getByRole("combobox").inputValue(), "");
    await button("Cancel").click();
  },

  async "search the logs of all instances, and read the settings"() {
    await link("Logs").click();
    const lines = card("Logs").getByRole("log");
    await appears("shop/1", lines);
    await lines.filter({ hasText: /Version 1.1.0 starts.*version 1.1.0.*Version 1.0.0 starts/ }).waitFor();
    await card("Logs").getByLabel("Search logs").fill("out of stock");
    await lines.filter({ hasText: "fatal: out of stock", hasNotText: /version/ }).waitFor();
    await card("Logs").getByLabel("Time range").selectOption("Last hour");
    await card("Logs").getByLabel("Search logs").fill("version 1.1.0");
    await lines.filter({ hasText: /version 1.1.0/, hasNotText: "fatal" }).waitFor();
    await link("shop").click();
    await appears("DATABASE_URL", card("Settings"));
    await appears("{policy: never}", card("Settings"));
    assert.doesNotMatch(await page.locator("body").innerText(), /hunter2/);
  },

  async "refuse to confirm after a failed dry run"() {
    await link("stock").click();
    await page.getByRole("heading", { name: "stock" }).waitFor();
    await button("Roll back").click();
    await dialog.locator(".plan .callout.bad").waitFor();
    assert.ok(await button("Roll back stock").isDisabled());
    await button("Cancel").click();
  },

  async "stop and start a service"() {
    await button("Stop").click();
    await confirm("Stop stock");
    await appears("Stopped", card("Instances"));
    await button("Start").click();
    await confirm("Start stock");
    await appears("Ready", card("Instances"));
  },

  async "show a host with its labels, charts and logs"() {
    await link("Hosts").click();
    await checkMarkupIsText(card("All hosts"));
    await appears("Memory reserved", card("All hosts"));
    await appears(/room to lose any one host|Not every host can be lost/);
    await link("host1", card("All hosts")).click();
    await page.getByRole("img", { name: "Memory in the last hour" }).waitFor();
    await appears(/version 1.0.0/, card("Logs"));
    await checkAccessibility();
  },

  async "drain and undrain the host"() {
    await button("Drain").click();
    await appears("These options let it go ahead:", dialog); // its instances are pinned
    await dialog.getByLabel("Keep running instances that cannot move").check();
    await confirm("Drain host1");
    await button("Undrain").click();
    await confirm("Undrain host1");
    await button("Drain").waitFor();
  },

  async "show the graph, the timeline and the past crash"() {
    await link("Dependencies").click();
    const shop = await card("Graph").getByRole("link", { name: /^shop .*depends on stock/ }).boundingBox();
    const stock = await card("Graph").getByRole("link", { name: /^stock / }).boundingBox();
    assert.ok(shop.x + shop.width < stock.x, "a service is drawn left of its dependency");
    assert.equal(shop.width, stock.width);
    await card("Links").getByRole("row", { name: "shop.store stock 2 0 0 0" }).waitFor();
    await checkAccessibility();
    await link("Timeline").click();
    for (const kind of ["Deploy", "Crash", "Rollback"]) await appears(kind, card("Events").getByRole("list"));
    await checkAccessibility();
    await link("Overview").click();
    await link("shop/0", card("Past problems")).first().waitFor();
  },

  async "report a silent master, and recover"() {
    process.kill(masterPid, "SIGSTOP");
    try {
      await appears("The connection to the master is lost.");
      assert.ok(await button("Pause failover").isDisabled());
    } finally {
      process.kill(masterPid, "SIGCONT");
    }
    await page.getByText("Live", { exact: true }).waitFor();
  },

  async "log out, reject a wrong token, and offer a reader no actions"() {
    await button("Log out").click();
    await logIn(page, "wrong");
    await appears("token", page.getByRole("alert"));
    await checkAccessibility();
    await logIn(page, readToken);
    await link("shop", card("Services")).click();
    await card("Instances").waitFor();
    assert.equal(await button("Restart").count(), 0);
  },
};

await runSteps(url, STEPS);
