// One page in headless Chromium, and the checks that the browser tests share.
import assert from "node:assert/strict";
import console from "node:console";
import { join } from "node:path";
import process from "node:process";

import { launchBrowser, newPage } from "./browser.js";

const browser = await launchBrowser();
export const page = await newPage(browser);

export const card = (name) => page.getByRole("region", { name });
export const button = (name, within = page) => within.getByRole("button", { name, exact: true });
export const link = (name, within = page) => within.getByRole("link", { name, exact: true });
export const dialog = page.getByRole("dialog");
export const appears = (text, within = page) => within.getByText(text).first().waitFor();

export async function confirm(name) {
  await button(name, dialog).click();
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
export async function checkAccessibility() {
  const rules = { dark: { runOnly: ["color-contrast", "link-in-text-block"] }, light: {} };
  for (const [colorScheme, options] of Object.entries(rules)) {
    await page.emulateMedia({ colorScheme });
    await page.locator(`html[data-theme=${colorScheme}]`).waitFor();
    assert.deepEqual(await axeViolations(options), []);
  }
}

export async function checkFitsPhone() {
  const desktop = page.viewportSize();
  await page.setViewportSize({ width: 360, height: 740 });
  await page.waitForFunction(() => globalThis.document.documentElement.scrollWidth <= 360);
  await page.setViewportSize(desktop);
}

/** Saves the page, also at phone width, if the variable SCREENSHOTS names a directory. */
export async function screenshot(name, colorScheme = "light") {
  const screenshots = process.env.SCREENSHOTS;
  if (!screenshots) return;
  await page.emulateMedia({ colorScheme });
  await page.locator(`html[data-theme=${colorScheme}]`).waitFor();
  const desktop = page.viewportSize();
  for (const [suffix, size] of [["", desktop], ["-phone", { width: 360, height: 740 }]]) {
    await page.setViewportSize(size);
    await page.evaluate(() => new Promise(globalThis.requestAnimationFrame));
    await page.waitForFunction(() => !/(^|\s|Loading)…/.test(globalThis.document.body.innerText));
    // With the option fullPage, the picture can show cells that are loading again.
    const height = await page.evaluate(() => globalThis.document.documentElement.scrollHeight);
    if (!(await dialog.count())) await page.setViewportSize({ ...size, height });
    await page.screenshot({ path: join(screenshots, `${name}${suffix}.png`) });
  }
  await page.setViewportSize(desktop);
}

/** Runs the steps in order, and closes the browser. The page may request nothing outside `url`. */
export async function runSteps(url, steps) {
  const faults = [];
  page.on("pageerror", (error) => faults.push(error.stack));
  page.on("console", (message) => message.text().includes("Content Security Policy") && faults.push(message.text()));
  page.on("request", (request) => request.url().startsWith(url) || faults.push(`outside request: ${request.url()}`));
  page.on("requestfailed", (request) => {
    const reason = request.failure().errorText;
    if (reason !== "net::ERR_ABORTED") console.log(`  ${reason}: ${request.url()}`); // the page cancels some itself
  });
  try {
    for (const [name, step] of Object.entries(steps)) {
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
}
