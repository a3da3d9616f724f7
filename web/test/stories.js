// What the person on call does. test_dashboard.py causes the faults, and passes the names of the stories
// as JSON on standard input. Each story starts at the overview.
import assert from "node:assert/strict";
import process from "node:process";
import { json } from "node:stream/consumers";

import axe from "axe-core";

import { logIn } from "./browser.js";
import {
  appears, button, card, checkAccessibility, checkFitsPhone, confirm, dialog, link, page, runSteps, screenshot,
} from "./steps.js";

const MOST_CLICKS = 3;
const { url, token, stories } = await json(process.stdin);
const problemOf = (subject) => card("current problem").getByRole("listitem").filter({ has: link(subject) });

async function openOverview() {
  await page.getByRole("link", { name: /^Overview/ }).click();
  await card("Past problems").waitFor();
}

/** `story` must start the fix. The browser counts its clicks. */
async function inThreeClicks(story) {
  await page.evaluate(() => {
    globalThis.clicks = 0;
    globalThis.onpointerdown = () => ++globalThis.clicks;
  });
  await story();
  await appears("Done.", dialog);
  const clicks = await page.evaluate(() => globalThis.clicks);
  assert.ok(clicks > 0 && clicks <= MOST_CLICKS, `${clicks} clicks`);
  await button("Close").click();
}

const STORIES = {
  async "the daily questions"() {
    const rowOf = (service) => card("Services").getByRole("row").filter({ has: link(service) });
    await link("https://shop.example.com", rowOf("web")).waitFor();
    await appears(/[1-9]0*\/s/, rowOf("web"));
    await appears(/ago Rolled back/, rowOf("api"));
    await rowOf("uploads").filter({ hasText: /ago.*ago/ }).waitFor(); // its deploy and its backup
    assert.equal(await card("Services").locator("a.name").last().innerText(), "clusterctl-ingress");
    await card("Teams").getByRole("row", { name: /search 0 B of 4(\.0)? GiB/ }).waitFor();
    await checkAccessibility();
    await screenshot("daily");
    await link("Logs of api").click();
    await card("Logs").filter({ hasText: /Version 4.2.0 starts.*KeyError/ }).waitFor();
    await appears("Version 4.2.0 failed", card("Logs"));
    await checkAccessibility();
    await screenshot("logs");
    await link("api").click();
    await button("Deploy").click();
    await appears("4.1.0 → 4.2.1", dialog);
    await dialog.getByRole("option", { name: "4.2.0 (failed)" }).waitFor({ state: "attached" });
    await button("Cancel").click();
  },

  "a failed deploy": () => inThreeClicks(async () => {
    await appears("4.1.0 → 4.2.0", card("Past problems"));
    await link("api", card("Past problems")).click();
    await appears("KeyError: 'DATABASE_URL'", card("The last deploy failed"));
    await appears("Failed", card("Versions").getByRole("listitem").filter({ hasText: "4.2.0" }));
    assert.deepEqual(await card("Versions").locator(".name").allInnerTexts(), ["4.2.1", "4.2.0", "4.1.0"]);
    await checkAccessibility();
    await checkFitsPhone();
    await screenshot("service");
    await button("Deploy 4.2.1").click();
    await button("Deploy api", dialog).click();
  }),

  async "the output of a failed deploy"() {
    await link("api", card("Services")).click();
    await button("Output of change 2").click();
    await appears("KeyError: 'DATABASE_URL'", dialog);
    assert.equal(await card("The last deploy failed").count(), 0);
    await screenshot("history-output");
    await link("Show the logs of that time", dialog).click();
    await card("Logs").getByLabel("From").waitFor();
    await appears("KeyError: 'DATABASE_URL'", card("Logs"));
    await checkFitsPhone();
    await screenshot("log-range");
    await link("api").click();
    await button("Deploy 4.2.0").click();
    await button("Deploy api", dialog).click();
    await appears("(exit 3)", dialog);
    await appears("KeyError: 'DATABASE_URL'", dialog.getByRole("group", { name: "Last output of api/0" }));
    await screenshot("failed-deploy");
    await button("Close").click();
  },

  "an abandoned rollout": () => inThreeClicks(async () => {
    await button("Finish the deploy of api").press("Enter");
    await appears("4.2.1 → 4.3.0", dialog);
    await page.keyboard.press("Escape");
    await screenshot("abandoned");
    await button("Roll back api").first().click();
    await button("Roll back api", dialog).click();
  }),

  async "a silence"() {
    await appears(/has crashed \d+ times/, problemOf("billing/0"));
    await screenshot("overview");
    await button("Silence host-down alerts on host3").click();
    await dialog.getByLabel("Duration").selectOption("4 hours");
    await dialog.getByLabel("Reason").fill("new power supply");
    await screenshot("silence");
    await confirm("Silence alerts");
    await appears(/Silenced, (3h 59m|4h 0m) left/, problemOf("host3"));
    await appears("new power supply", card("Silences"));
    await checkAccessibility();
    await checkFitsPhone();
    await screenshot("silenced");
    await button("Unsilence host-down alerts on host3", card("Silences")).click();
    await confirm("Unsilence alerts");
    await card("Silences").waitFor({ state: "detached" });
  },

  "a crash loop": () => inThreeClicks(async () => {
    await link("Last output of billing/0").click();
    await appears("cannot open the invoice journal", card("Last output"));
    await appears("cannot open the invoice journal", card("Logs"));
    await screenshot("instance", "dark");
    const remedies = card("current problem").locator(".next > :not(a)");
    assert.match(await remedies.first().innerText(), /clusterctl logs billing/, "the first remedy of `status`");
    await button("Roll back billing", card("current problem")).click();
    await appears("2.8.0 → 2.7.0", dialog);
    await button("Roll back billing", dialog).click();
  }),

  async "a dead host with a stateful service"() {
    await link("database", card("Services")).click();
    await appears("is down", problemOf("host3"));
    await openOverview();
    await inThreeClicks(async () => {
      const move = "Move database off host3 without its data";
      await button(move, problemOf("host3")).click();
      await appears("Move database/0 from host3", dialog);
      await appears("This loses data.", dialog);
      assert.ok(await button(move, dialog).isDisabled());
      await dialog.getByRole("checkbox", { name: "Start database without the data on host3" }).check();
      await checkAccessibility();
      await screenshot("move");
      await button(move, dialog).click();
    });
  },

  async "a restart with downtime"() {
    await link("database", card("Services")).click();
    await button("Restart").click();
    await appears(/Downtime.*needed by api/, dialog);
    await screenshot("downtime");
    await button("Cancel").click();
  },

  "an application": () => inThreeClicks(async () => {
    await link("mail-inbox", card("Services")).waitFor();
    await checkAccessibility();
    await checkFitsPhone();
    await screenshot("application");
    await button("Deploy mail").press("Enter");
    await dialog.getByRole("option", { name: "1.2.0 (failed)" }).waitFor({ state: "attached" });
    await page.keyboard.press("Escape");
    await button("Roll back mail", card("Services")).click();
    await button("Roll back mail", dialog).click();
  }),

  async "a pause"() {
    await button("Pause failover").click();
    await dialog.getByLabel("Duration").selectOption("30 minutes");
    await confirm("Pause failover");
    await appears(/paused by .* until/, card("current problem"));
    await button("Resume failover", card("current problem")).click();
    await confirm("Resume failover");
    await button("Pause failover").waitFor();
  },

  async "last night"() {
    await link("Timeline", page.getByRole("navigation", { name: "Sections" })).click();
    await Promise.all([
      page.waitForResponse(/timeline\?.*since=12h/),
      page.getByLabel("Time range").selectOption("Last 12 hours"),
    ]);
    await appears("the journal of host3 cannot be read", card("Events"));
    await appears(/Crash \d+ times/, card("Events").getByRole("listitem").filter({ has: link("billing/0") }));
    await appears("Host down", card("Events"));
    await checkAccessibility();
    await screenshot("timeline");
    await page.getByLabel("Time range").selectOption("Custom");
    await page.getByLabel("From", { exact: true }).fill("2020-01-01T00:00");
    await page.getByLabel("To", { exact: true }).fill("2020-01-02T00:00");
    await appears("No events.");
    await checkFitsPhone();
  },
};

await runSteps(url, {
  async "log in"() {
    await page.goto(url);
    await page.evaluate(axe.source);
    await logIn(page, token);
  },
  ...Object.fromEntries(stories.map((name) => [name, () => openOverview().then(STORIES[name])])),
});
