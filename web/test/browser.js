// Starts headless Chromium for the tests and the benchmarks.
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import process from "node:process";

import { chromium } from "playwright-core";

export const TIMEOUT_MS = 180_000;

function findChromium() {
  const candidates = process.env.PATH.split(delimiter)
    .flatMap((directory) => ["chromium", "chromium-browser", "google-chrome"].map((name) => join(directory, name)));
  const found = candidates.find(existsSync);
  if (!found) throw new Error("chromium is not on the PATH; ./dev test installs it");
  return found;
}

export function launchBrowser() {
  return chromium.launch({
    executablePath: findChromium(),
    timeout: TIMEOUT_MS,
    args: ["--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
      "--disable-component-update", "--disable-sync", "--no-proxy-server"],
  });
}

export async function newPage(browser, options = {}) {
  const context = await browser.newContext({ viewport: { width: 1280, height: 800 }, ...options });
  context.setDefaultTimeout(TIMEOUT_MS);
  return context.newPage();
}

export async function logIn(page, token) {
  await page.getByLabel("Token").fill(token);
  await page.keyboard.press("Enter");
}
