// A host's charts across midnight and both changes of daylight saving time. test_dashboard.py stores a day of points
// on the host. No clock can be set there, so this moves the times in the master's answer to the night in question.
import assert from "node:assert/strict";
import process from "node:process";
import { json } from "node:stream/consumers";

import { logIn } from "./browser.js";
import { appears, button, page, runSteps } from "./steps.js";

const { url, token, newest } = await json(process.stdin);
const HOUR_S = 3600;
const chart = page.getByRole("figure").filter({ has: page.getByRole("img", { name: /^Memory in the last/ }) });

let end;

async function moveTimes(route) {
  const usage = await (await route.fetch()).json();
  const isKept = (_, index) => usage.time[index] > newest - 12 * HOUR_S && usage.time[index] <= newest;
  const series = Object.entries(usage.series).map(([name, values]) => [name, values.filter(isKept)]);
  const time = usage.time.filter(isKept).map((at) => at - newest + end);
  await route.fulfill({ json: { ...usage, time, series: Object.fromEntries(series) } });
}

/** Runs in the page. Each canvas keeps the texts that it shows. */
function recordTexts() {
  const { prototype } = globalThis.CanvasRenderingContext2D;
  const { clearRect, fillText } = prototype;
  prototype.clearRect = function (...area) {
    this.canvas.texts = [];
    clearRect.apply(this, area);
  };
  prototype.fillText = function (text, ...place) {
    this.canvas.texts.push(text);
    fillText.call(this, text, ...place);
  };
}

/** Shows the twelve hours before this time, and returns the labels of the time axis. */
async function showUntil(time) {
  end = Date.parse(time) / 1000;
  await page.goto(`${url}/#/hosts/host1?charts=24h`);
  await page.reload();
  const canvas = await chart.locator("canvas").elementHandle();
  await page.waitForFunction((one) => one.texts?.length, canvas);
  return (await canvas.evaluate((one) => one.texts)).filter((text) => !text.endsWith("B"));
}

/** Points at the sample so many hours before the end. It must have this time, and a value. */
async function checkSample(hours, caption) {
  const area = chart.locator(".u-over");
  const { width } = await area.boundingBox();
  await area.hover({ position: { x: width * (1 - (hours * HOUR_S) / (12 * HOUR_S - 300)), y: 20 } });
  await appears(caption, chart);
  await appears("1 GiB", chart.locator(".readings"));
}

await runSteps(url, {
  async "log in, in Berlin"() {
    const session = await page.context().newCDPSession(page);
    await session.send("Emulation.setTimezoneOverride", { timezoneId: "Europe/Berlin" });
    await page.addInitScript(recordTexts);
    await page.route("**/api/v1/usage?*", moveTimes);
    await page.goto(url);
    await logIn(page, token);
    await button("Log out").waitFor();
  },

  async "skip an hour in spring"() {
    assert.deepEqual(await showUntil("2026-03-29T06:00:00Z"), ["21:00", "Mar 29", "03:00", "06:00"]);
    await checkSample(8, "Saturday, March 28, 2026, 23:00:00");
    await checkSample(6, "Sunday, March 29, 2026, 01:00:00");
    await checkSample(5, "Sunday, March 29, 2026, 03:00:00");
  },

  async "repeat an hour in autumn"() {
    assert.deepEqual(await showUntil("2026-10-25T06:00:00Z"), ["21:00", "Oct 25", "03:00", "06:00"]);
    await checkSample(6, "Sunday, October 25, 2026, 02:00:00");
    await checkSample(4, "Sunday, October 25, 2026, 03:00:00");
    await checkSample(5, "Sunday, October 25, 2026, 02:00:00");
  },
});
