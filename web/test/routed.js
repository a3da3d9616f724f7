// Logs in and rolls back through the ingress. test_repository.py passes the details on standard input.
import process from "node:process";
import { json } from "node:stream/consumers";

import { launchBrowser, logIn, newPage } from "./browser.js";

const { url, token, service } = await json(process.stdin);
const browser = await launchBrowser();
try {
  const page = await newPage(browser, { ignoreHTTPSErrors: true }); // the test's authority is unknown to Chromium
  await page.goto(url);
  await logIn(page, token);
  await page.getByRole("region", { name: "Services" }).getByRole("link", { name: service, exact: true }).click();
  await page.getByRole("button", { name: "Roll back", exact: true }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByRole("button", { name: `Roll back ${service}`, exact: true }).click();
  await dialog.getByText("Done.").waitFor();
} finally {
  await browser.close();
}
