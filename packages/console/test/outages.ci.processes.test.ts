import { until } from "@raftkv/kit";
import type { Client } from "@raftkv/client";
import { expect } from "chai";
import { describeInBrowser, expectAccessible, openPage, startConsole, urlOf } from "./support/browser.js";
import type { Page } from "./support/browser.js";
import { visit } from "./support/visit.js";

const SINCE = /Out of date since \d\d:\d\d:\d\d/;
/** Each view's address, and a text that it shows once `fill` has run for that round. */
const VIEWS = {
  "#/cluster": () => "The cluster is healthy.",
  "#/keys?key=motd": (round: number) => `motd-${round}`,
  "#/keys": () => "motd",
  "#/queues": () => "mail",
  "#/streams": (round: number) => `stream-${round}`,
  "#/streams?name=log": (round: number) => `record-${round}`,
  "#/queues?name=mail&state=waiting": (round: number) => `job-${round}`,
  "#/leases": (round: number) => `candidate-${round}`,
  "#/clients": (round: number) => `program-${round}`,
  "#/members": () => "follower",
};

/** Moves the cursor over the whole first chart. It goes left, as the curve does, and so skips no second. */
const READ_CURVE = `(async () => {
  const [head, area] = [".chart-head", ".u-over"].map((part) => document.querySelector(part));
  const { left, right, top } = area.getBoundingClientRect();
  const readings = new Set();
  area.dispatchEvent(new MouseEvent("mouseenter"));
  for (let clientX = right - 1; clientX > left; clientX -= 1) {
    area.dispatchEvent(new MouseEvent("mousemove", { clientX, clientY: top + 20, movementX: -1 }));
    await new Promise((resolve) => setTimeout(resolve));
    readings.add(head.innerText.replace(/\\s+/g, " "));
  }
  return [...readings];
})()`;

const see = (page: Page, text: string | RegExp): Promise<void> => page.getByText(text).first().waitFor();
const bar = (page: Page) => page.getByLabel("Outage");

async function fill(client: Client, round: number): Promise<void> {
  await client.put("motd", `motd-${round}`);
  for (const name of ["log", `stream-${round}`])
    await client.stream(name).append([{ body: `record-${round}` }]);
  await client.queue("mail").add(`job-${round}`);
  const lease = await client.lease({ ttlSeconds: 600 });
  await client.put(`vote/${lease.id.toString(16)}`, `candidate-${round}`, { lease });
}

describeInBrowser("the console in an outage", () => {
  it("says so at the top of every view, and recovers without a reload", async () => {
    const cluster = await startConsole({ nodes: 3 });
    const first = (await cluster.settled()).name;
    const own = first === "n1" ? "n2" : "n1";
    const others = cluster.names.filter((name) => name !== own);
    const fillFor = async (round: number) =>
      fill(await cluster.connect({ clientName: `program-${round}` }), round);
    await fillFor(1);
    const views = await Promise.all(
      Object.entries(VIEWS).map(async ([view, textOf]) => {
        const page = await openPage(urlOf(cluster, view, own));
        await page.evaluate("window.isFirstLoad = true");
        return { page, textOf, view };
      }),
    );
    const pageOf = (view: keyof typeof VIEWS): Page => views.find((each) => each.view === view)?.page as Page;
    const inEachView = (check: (view: (typeof views)[number]) => Promise<void>) =>
      Promise.all(views.map(check));
    const expectFresh = async (round: number): Promise<void> => {
      await inEachView(async ({ page, textOf }) => {
        await see(page, textOf(round));
        await page.locator(".outage, .stale, [role=alert]").first().waitFor({ state: "detached" });
      });
      await see(pageOf("#/streams?name=log"), /^live$/);
    };
    const expectOutage = (reason: string, stillServed: string[]) =>
      inEachView(async ({ page, view }) => {
        await bar(page).getByText(reason).waitFor();
        if (!stillServed.includes(view)) await bar(page).getByText(SINCE).waitFor();
        const [above, below] = [await bar(page).boundingBox(), await page.locator("main").boundingBox()];
        expect(above?.y, `the bar of ${view}`).to.be.below(below?.y ?? 0);
        await page.getByText(/^live$|is healthy/).waitFor({ state: "hidden" });
        if (view === "#/members")
          await page
            .getByText(/^(follower|leader)$/)
            .first()
            .waitFor({ state: "hidden" });
      });
    await expectFresh(1);

    await cluster.kill(own);
    await expectOutage("The node that serves this page does not answer.", []);
    await cluster.start(own);
    await fillFor(2);
    await expectFresh(2);

    // The others elect a new leader, so the views of the data are rightly fresh again.
    await cluster.kill(first);
    await see(pageOf("#/cluster"), `The cluster is serving, but ${first} is down.`);
    await pageOf("#/members")
      .getByRole("row", { name: `${first} voter down` })
      .waitFor();

    for (const name of others) if (name !== first) await cluster.kill(name);
    await expectOutage(`${own} knows no leader.`, ["#/cluster", "#/clients"]);
    await see(pageOf("#/cluster"), "The cluster has no majority.");
    await pageOf("#/cluster").locator(".chart strong").first().getByText("–").waitFor();
    await see(pageOf("#/clients"), `The clients of ${others.join(", ")} are missing`);
    await see(pageOf("#/clients"), "Refused and repeated attempts count too");
    await expectAccessible(pageOf("#/members"));
    await cluster.start(...others);
    await fillFor(3);
    await expectFresh(3);
    await inEachView(
      async ({ page }) => void expect(await page.evaluate("window.isFirstLoad")).to.equal(true),
    );
  });

  it("renews a view that polls rarely as soon as its node is back @long", async () => {
    const cluster = await startConsole();
    const page = await openPage(urlOf(cluster, "#/leases"));
    // On this clock every call is slow, and the long pause that follows two slow calls never ends.
    await page.evaluate(`{
      const [now, wait] = [performance.now.bind(performance), setTimeout];
      let readings = 0;
      performance.now = () => now() + 1000 * (readings += 1);
      window.pauses = 0;
      window.setTimeout = (then, ms) => (ms > 10000 ? void (pauses += 1) : wait(then, ms));
    }`);
    await until("both lists rest", () => page.evaluate<boolean>("pauses >= 2"));
    await cluster.kill("n1");
    await bar(page).waitFor();
    await page.route("**/api/session", (route) => route.abort());
    await cluster.start("n1");
    await fill(await cluster.connect(), 1);
    await page.unrouteAll();
    await see(page, "candidate-1");
  });

  it("drops the error of a refused change once the majority is back @long", async () => {
    const cluster = await startConsole({ nodes: 3 });
    const page = await openPage(urlOf(cluster, "#/queues?name=mail"));
    await see(page, "Pause");
    for (const name of ["n2", "n3"]) await cluster.kill(name);
    await bar(page).waitFor();
    await page.getByRole("button", { name: "Pause" }).click();
    await see(page, "UNAVAILABLE");
    await cluster.start("n2", "n3");
    await page.getByText("UNAVAILABLE").first().waitFor({ state: "detached" });
  });

  it("draws no load for the seconds of a leader that has died with its figures @long", async () => {
    const cluster = await startConsole({ nodes: 3 });
    const { name } = await cluster.settled();
    const own = name === "n1" ? "n2" : "n1";
    const [client, call] = [await cluster.connect(), await visit(cluster, { node: name })];
    await until("the leader has served writes, and the follower reads, for some seconds", async () => {
      await client.put("key", "");
      await (await fetch(`http://${cluster.endpoint(own)}/kv/key`)).text();
      return (await call("cluster", { since: 0 })).points.filter(([, writes]) => writes > 0).length >= 2;
    });
    const { points } = await call("cluster", { since: 0 });
    await client.close();
    await cluster.kill(name);
    const page = await openPage(urlOf(cluster, "", own), { timezoneId: "UTC" });
    await see(page, `The cluster is serving, but ${name} is down.`);
    const readings = (await page.evaluate<string[]>(READ_CURVE)).join("\n");
    for (const [second] of points.filter(([, writes]) => writes > 0))
      expect(readings).to.not.contain(new Date(second * 1000).toISOString().slice(11, 19));
  });

  it("loads a folder that was opened while the node was down @long", async () => {
    const cluster = await startConsole();
    await (await cluster.connect()).put("folder/key", "stored text");
    const page = await openPage(urlOf(cluster, "#/keys"));
    await see(page, "folder/");
    await cluster.kill("n1");
    await page.getByRole("link", { name: "folder/" }).first().click();
    await see(page, "NO_ANSWER");
    await cluster.start("n1");
    await see(page, "stored text");
    await cluster.kill("n1");
    await page.getByRole("button", { name: "Refresh" }).click();
    await page.waitForEvent("requestfailed", (request) => request.url().endsWith("/browse"));
    expect(await page.getByText("stored text").count(), "the rows that were loaded").to.equal(1);
  });

  it("takes no click on a job for one that was aimed before the bar has moved the list @long", async () => {
    const cluster = await startConsole();
    await (await cluster.connect()).queue("mail").add(1);
    const page = await openPage(urlOf(cluster, "#/queues?name=mail"));
    await see(page, "Remove…");
    const setClock = (ms: number) => page.evaluate(`performance.now = () => ${ms}; null`);
    await setClock(1e6);
    await cluster.kill("n1");
    await bar(page).waitFor();
    await page.waitForEvent("requestfailed");
    await page.getByText("Remove…").click();
    expect(await page.locator("dialog").count()).to.equal(0);
    await setClock(2e6);
    await page.getByText("Remove…").click();
    await page.locator("dialog").waitFor();
  });

  it("names the lost majority although many reads wait for a leader @long", async () => {
    const cluster = await startConsole({ nodes: 3 });
    const client = (await cluster.connect()).namespace("team/");
    for (let at = 0; at < 20; at += 1) await client.queue(`queue-${at}`).add(at, { delayMs: 3_600_000 });
    const page = await openPage(urlOf(cluster, "#/queues"));
    await see(page, "queue-9");
    for (const name of ["n2", "n3"]) await cluster.kill(name);
    await page.waitForResponse((response) => response.url().endsWith("queueStatus") && !response.ok());
    for (let checks = 0; checks < 2; checks += 1) await page.waitForResponse("**/api/session");
    expect(await bar(page).innerText())
      .to.contain("n1 knows no leader.")
      .and.to.match(SINCE);
  });

  it("keeps the load and events of its restarted node, whose load a new page shows as unknown @long", async () => {
    const cluster = await startConsole({ nodes: 3 });
    const { name } = await cluster.settled();
    const client = await cluster.connect({ endpoints: [cluster.endpoint(name)] });
    const page = await openPage(urlOf(cluster, "", name));
    const curveOf = (each: Page): Promise<string[]> => each.evaluate(READ_CURVE);
    await until("a write is drawn", async () => {
      await client.put("key", "");
      return /^[1-9]/.test(await page.locator(".chart strong").first().innerText());
    });
    await client.close();
    const loaded = (await curveOf(page)).findLast((reading) => /:\d\d [1-9]\d*$/.test(reading)) ?? "";
    expect(loaded).to.not.equal("");
    await cluster.kill(name);
    await see(page, "The state of the cluster is unknown.");
    await cluster.start(name);
    await see(page, "The cluster is healthy.");
    expect(await curveOf(page)).to.include(loaded);
    expect(await page.getByText(`${name} started`).count(), "both starts").to.equal(2);
    const later = await openPage(urlOf(cluster, "", name));
    await see(later, "The cluster is healthy.");
    expect(await curveOf(later)).to.not.include(loaded.replace(/\d+$/, "0"));
  });
});
