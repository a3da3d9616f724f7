// Saves the overview of the fleet guide's cluster, for the README. test_fleet.py passes the settings
// as JSON on standard input.
import process from "node:process";
import { json } from "node:stream/consumers";

import { launchBrowser, logIn, newPage } from "./browser.js";

const { url, token, path } = await json(process.stdin);
const browser = await launchBrowser();
try {
  // The guide's masters have a self-signed certificate.
  const page = await newPage(browser, { ignoreHTTPSErrors: true });
  await page.goto(url);
  await logIn(page, token);
  await page.getByRole("region", { name: "Past problems" }).waitFor();
  await page.waitForFunction(() => !/(^|\s|Loading)…/.test(globalThis.document.body.innerText));
  const height = await page.evaluate(() => globalThis.document.documentElement.scrollHeight);
  await page.setViewportSize({ ...page.viewportSize(), height });
  await page.screenshot({ path });
} finally {
  await browser.close();
}
