// The traffic charts of a service. tests/e2e/ingress/test_ingress_sites.py sets up the cluster and sends the requests.
import process from "node:process";
import { json } from "node:stream/consumers";

import { logIn } from "./browser.js";
import { card, checkFitsPhone, link, page, runSteps } from "./steps.js";

const { url, token } = await json(process.stdin);
const chart = (name) => card("Traffic").getByRole("img", { name }).waitFor();

await runSteps(url, {
  async "see all routes"() {
    await page.goto(url);
    await logIn(page, token);
    await link("web").first().click();
    await chart(/^Requests .* peak (?!0\/s)/);
    await chart(/^Mean response time .* peak (?!0 ms)/);
    await checkFitsPhone();
  },
  async "see a week"() {
    await card("Traffic").getByLabel("Range of the charts").selectOption("7d");
    await chart(/^Requests in the last 7 days; peak (?!0\/s)/);
  },
  async "choose a route that no instance has answered"() {
    await card("Traffic").getByLabel("Route").selectOption("brief.test/");
    await chart(/^Mean response time .* peak 0 ms/);
  },
});
