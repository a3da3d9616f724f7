// An operator's session against a real master. tests/e2e/test_dashboard.py sets up the cluster, and passes its
// details as JSON on standard input. Each step continues where the previous one ended.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import console from "node:console";
import process from "node:process";
import { json } from "node:stream/consumers";
import { promisify } from "node:util";

import axe from "axe-core";

import { launchBrowser, logIn, newPage } from "./browser.js";

const { url, loginLink, readToken, masterPid, markup, crash } = await json(process.stdin);
const browser = await launchBrowser();
const page = await newPage(browser);
const faults = [];

const card = (name) => page.getByRole("region", { name });
const button = (name) => page.getByRole("button", { name, exact: true });
const link = (name, within = page) => within.getByRole("link", { name, exact: true });
const dialog = page.getByRole("dialog");
const hasFocus = (locator) => locator.evaluate((element) => element.matches(":focus"));
const appears = (text, within = page) => within.getByText(text).first().waitFor();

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

async function confirm(name) {
  await button(name).click();
  await appears("Done.", dialog);
  await button("Close").click();
}

async function axeViolations(options) {
  let found;
  // A live update during a run can cause a false finding. A real one stays.
  for (let attempt = 0; attempt < 3 && found?.length !== 0; ++attempt) {
    found = await page.evaluate(async (settings) => {
      const { violations } = await globalThis.axe.run({ ...settings, resultTypes: ["violations"] });
      return violations.map(({ id, nodes }) => `${id}: ${nodes[0].html} ${nodes[0].failureSummary}`);
    }, options);
  }
  return found;
}

/** Runs every rule in the light theme. The dark theme differs only in its colors. */
async function checkAccessibility() {
  const rules = { dark: { runOnly: ["color-contrast", "link-in-text-block"] }, light: {} };
  for (const [colorScheme, options] of Object.entries(rules)) {
    await page.emulateMedia({ colorScheme });
    await page.locator(`html[data-theme=${colorScheme}]`).waitFor();
    assert.deepEqual(await axeViolations(options), []);
  }
}

async function checkMarkupIsText(within) {
  await appears(markup, within);
  assert.equal(await page.locator("#injected").count(), 0);
}

async function checkFitsPhone() {
  const desktop = page.viewportSize();
  await page.setViewportSize({ width: 360, height: 740 });
  await page.waitForFunction(() => globalThis.document.documentElement.scrollWidth <= 360);
  await page.setViewportSize(desktop);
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
    await pressByKeyboard(button("Restart shop"));
    await appears("Done.", dialog);
    await page.keyboard.press("Escape");
    await dialog.waitFor({ state: "detached" });
    assert.ok(await hasFocus(button("Restart")), "the focus returns to the button");
    await card("current problem").waitFor({ state: "detached" });
    await checkMarkupIsText(card("Instances")); // the status text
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

  async "refuse to confirm after a failed dry run"() {
    await link("stock").click();
    await page.getByRole("heading", { name: "stock" }).waitFor();
    await button("Roll back").click();
    await appears("The dry run failed.", dialog);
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
    await link("host1").click();
    await page.getByRole("img", { name: "Memory in the last hour" }).waitFor();
    await appears("version 1.0.0", card("Logs"));
    await checkAccessibility();
  },

  async "drain and undrain the host"() {
    await button("Drain").click();
    await appears("The dry run failed.", dialog); // its instances are pinned
    await dialog.getByLabel("Keep running instances that cannot move").check();
    await confirm("Drain host1");
    await button("Undrain").click();
    await confirm("Undrain host1");
    await button("Drain").waitFor();
  },

  async "show the graph, the timeline and the past crash"() {
    await link("Dependencies").click();
    await card("Graph").getByRole("link", { name: /^shop .*depends on stock/ }).waitFor();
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

page.on("pageerror", (error) => faults.push(error.stack));
page.on("console", (message) => message.text().includes("Content Security Policy") && faults.push(message.text()));
page.on("request", (request) => request.url().startsWith(url) || faults.push(`outside request: ${request.url()}`));
page.on("requestfailed", (request) => {
  const reason = request.failure().errorText;
  if (reason !== "net::ERR_ABORTED") console.log(`  ${reason}: ${request.url()}`); // the page cancels requests itself
});
try {
  for (const [name, step] of Object.entries(STEPS)) {
    console.log(name);
    await step();
    assert.deepEqual(faults, []);
  }
} catch (error) {
  console.error(error, faults, await page.locator("body").ariaSnapshot());
  process.exitCode = 1;
} finally {
  await browser.close();
}
