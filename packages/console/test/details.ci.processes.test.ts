import type { Client } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { expect } from "chai";
import { describeInBrowser, expectAccessible, openPage, startConsole, urlOf } from "./support/browser.js";
import type { Page } from "./support/browser.js";

const see = (page: Page, text: string | RegExp): Promise<void> => page.getByText(text).first().waitFor();
const records = (count: number) => Array.from({ length: count }, () => ({ body: "record" }));

/** Enters a lock's or an election's line as the client does, with a lease of its own. */
async function enter(client: Client, name: string, value = "") {
  const lease = await client.lease({ ttlSeconds: 600 });
  await client.put(`${name}/${lease.id.toString(16)}`, value, { lease });
  return lease;
}

/** Runs a consumer until its position is at the stream's end. */
async function consumeAll(client: Client, name: string, position: string): Promise<void> {
  const stop = new AbortController();
  const consuming = client
    .stream(name)
    .consume(position, () => undefined, { signal: stop.signal })
    .catch(() => undefined);
  await until("all is consumed", async () => (await client.stream(name).lag(position))?.records === 0);
  stop.abort();
  await consuming;
}

describeInBrowser("the console's details", () => {
  it("name a lock's holders and waiters, count them, and show an election's whole value", async () => {
    const cluster = await startConsole();
    const [reader, writer] = [
      await cluster.connect({ clientName: "report" }),
      await cluster.connect({ clientName: "import" }),
    ];
    for (let at = 0; at < 23; at += 1) await enter(reader, "table", "raftkv-holders=Infinity");
    await enter(writer, "table");
    const value = `https://${"long.".repeat(40)}example.org/end`;
    await enter(writer, "vote", value);
    const page = await openPage(urlOf(cluster, "#/leases"));
    await see(page, "23 holders, 1 waiter");
    await page
      .getByRole("row", { name: /holds as a reader.* by report, 127/ })
      .first()
      .waitFor();
    await page.getByRole("row", { name: /waits.* by import, 127/ }).waitFor();
    const cell = page.getByRole("cell", { name: value });
    expect(
      await cell.evaluate(
        (element: { scrollWidth: number; clientWidth: number }) => element.scrollWidth - element.clientWidth,
      ),
    ).to.equal(0);
    await expectAccessible(page);
  });

  it("put each lock on one page, and do not take an empty second page for all @long", async () => {
    const cluster = await startConsole();
    const client = await cluster.connect();
    const leases = [];
    for (let at = 10; at < 37; at += 1) leases.push(await enter(client, `lock-${at}`));
    await enter(client, "lock-10");
    const page = await openPage(urlOf(cluster, "#/leases"));
    const panel = page.locator(".panel", { hasText: "Locks and elections" });
    await panel.getByRole("link", { name: "Next page" }).click();
    await panel.getByText("lock-36").waitFor();
    expect(await panel.locator("a.clamped").allInnerTexts()).to.deep.equal(["lock-35", "lock-36"]);
    for (const lease of leases.slice(25)) await lease.revoke();
    await see(page, "There are no further locks or elections.");
  });

  it("tell processes with the default name apart @long", async () => {
    const cluster = await startConsole();
    await (await cluster.connect()).put("key", "");
    await (await cluster.connect({ clientName: `raftkv-client-${process.pid + 1}` })).put("key", "");
    const page = await openPage(urlOf(cluster, "#/clients"));
    for (const pid of [process.pid, process.pid + 1]) await see(page, `raftkv-client-${pid}`);
  });

  it("find a consumer that starts later @long", async () => {
    const cluster = await startConsole();
    const client = await cluster.connect();
    await client.stream("log").append(records(2));
    const page = await openPage(urlOf(cluster, "#/streams?name=log"));
    await see(page, "No consumer's position was found");
    await consumeAll(client, "log", "mailer");
    await see(page, "mailer");
  });

  it("find the consumers of a stream that was made anew, and no others @long", async () => {
    const cluster = await startConsole();
    const client = await cluster.connect();
    for (const name of ["other", "log", "gone"]) {
      await client.stream(name).append(records(2));
      await consumeAll(client, name, `reader-of-${name}`);
    }
    for (const name of ["gone", "log"]) await client.stream(name).delete();
    await until("the name is free again", () => client.stream("log").append(records(7)));
    const page = await openPage(urlOf(cluster, "#/streams?name=log"));
    await page.getByRole("row", { name: "reader-of-log 0 7" }).waitFor();
    expect(await page.getByText("reader-of-").count()).to.equal(1);
  });

  it("count trimmed records apart from those that a consumer can still read @long", async () => {
    const cluster = await startConsole();
    const client = await cluster.connect();
    await client.stream("log").append(records(2));
    await consumeAll(client, "log", "mailer");
    await client.stream("log").append(records(38));
    await client.stream("log").trim(30);
    const page = await openPage(urlOf(cluster, "#/streams?name=log"));
    await page.getByRole("row", { name: "mailer 2 10 28 more were trimmed unread" }).waitFor();
  });

  it("keep a member's name as it is, and show how to add a learner @long", async () => {
    const cluster = await startConsole({ nodes: 3 });
    await cluster.settled();
    const page = await openPage(urlOf(cluster, "#/members"));
    const json = { code: "UNAVAILABLE", error: "n4 does not answer" };
    await page.route("**/transferLeadership", (route) => route.fulfill({ status: 503, json }));
    await page.getByRole("button", { name: "Make leader…" }).first().click();
    await page.getByRole("button", { name: "Make leader", exact: true }).click();
    expect(await page.locator("dialog [role=alert]").innerText()).to.match(/^n4 does not answer/);
    await see(page, "raftkv member add NAME --peer HOST:PORT --learner");
  });

  it("fit the search field and the headings on a phone @long", async () => {
    const cluster = await startConsole();
    await (await cluster.connect()).put("key", "");
    const page = await openPage(urlOf(cluster, "#/keys"), { viewport: { width: 360, height: 700 } });
    await page.getByRole("link", { name: "Recently deleted" }).waitFor();
    expect((await page.getByRole("searchbox").boundingBox())?.width, "the search field").to.be.above(180);
    await page.getByRole("link", { name: "Clients" }).click();
    await page.getByRole("columnheader", { name: "Connections" }).waitFor();
    const lineCounts = await page.evaluate<number[]>(`[...document.querySelectorAll("th")].map((heading) => {
      const range = document.createRange();
      range.selectNodeContents(heading);
      return range.getClientRects().length;
    })`);
    expect(Math.max(...lineCounts), "the lines of a heading").to.equal(1);
  });
});
