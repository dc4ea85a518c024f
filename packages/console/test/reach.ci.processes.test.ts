// A button acts on what the page shows, and what a click has asked for can be seen. The tests share one node, on which
// each has a folder of its own.
import type { Client } from "@raftkv/client";
import { until } from "@raftkv/kit";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { describeInBrowser, openPage, startConsole, urlOf } from "./support/browser.js";
import type { Locator } from "./support/browser.js";
import { press, see } from "./support/page.js";

const WINDOW = { width: 1280, height: 800 };

async function expectInView(locator: Locator): Promise<void> {
  await until("it is in the window", async () => {
    const top = (await locator.boundingBox())?.y ?? -1;
    return top >= 0 && top < WINDOW.height;
  });
}

describeInBrowser("the reach of the console's buttons", () => {
  let cluster: LocalNodes;
  let client: Client;
  before(async () => {
    cluster = await startConsole();
    client = await cluster.connect();
  });
  const open = (view: string) => openPage(urlOf(cluster, view), { viewport: WINDOW });
  const keysUnder = async (prefix: string) =>
    (await client.getRange({ prefix })).entries.map(({ key }) => key);

  it("brings back only the deleted keys of the row, and leaves the revision's other changes", async () => {
    for (const key of ["z/old", "prod/old"]) await client.put(key, "old");
    await client.stm(async (tx) => {
      for (const key of ["z/old", "prod/old"]) tx.delete(key);
      for (const key of ["z/new", "prod/new"]) tx.put(key, "new");
    });
    const page = await open("#/keys?prefix=z/&deleted=1");
    await press(page, "Undo…");
    await page.getByRole("button", { name: /^Revert \d/ }).click();
    await see(page, "The history has no deletion");
    expect([await keysUnder("z/"), await keysUnder("prod/")]).to.deep.equal([
      ["z/new", "z/old"],
      ["prod/new"],
    ]);
  });

  it("lists a deletion as soon as the page has made it, and another's after Refresh", async () => {
    await client.put("gone/mine", "");
    const page = await open("#/keys?prefix=gone/&deleted=1");
    await see(page, "The history has no deletion");
    await press(page, "Delete all…");
    await press(page, "Delete 1 key");
    await see(page, "gone/mine");
    await client.put("gone/theirs", "");
    await client.delete("gone/theirs");
    await press(page, "Refresh");
    await see(page, "gone/theirs");
  });

  it("deletes the keys of a folder around its streams", async () => {
    for (const key of ["mixed/a", "mixed/m", "mixed/z"]) await client.put(key, "");
    const streams = ["mixed/log", "mixed/log2"].map((name) => client.stream(name));
    for (const stream of streams) await stream.append([{ body: "record" }]);
    const page = await open("#/keys?prefix=mixed/");
    await press(page, "Delete all…");
    await press(page, "Delete 3 keys");
    await see(page, "There are no keys under this prefix");
    expect(await keysUnder("mixed/"), "the streams' records").to.have.length(2);
  });

  it("F15: deletes nothing in a folder that has a queue", async () => {
    await client.put("shop/setting", "");
    const queue = client.namespace("shop/").queue("mail");
    await queue.add(1);
    await client.namespace("shop/").orderedQueue("subqueues").add("ann", 1);
    // A queue whose time was reset has no stream.
    await client.put("shop/queues/reset/v1/due/1", "");
    for (const prefix of [
      "shop/",
      "shop/queues/mail/v1/d",
      "shop/queues/subqueues/ordered/",
      "shop/queues/reset/",
    ]) {
      const page = await open(`#/keys?prefix=${prefix}`);
      await press(page, "Delete all…");
      await page.getByRole("button", { name: /^Delete \d+ keys?$/ }).click();
      await see(page, "queue has keys here");
    }
    await client.put("shop/queues/mail/v1/settings/a", "");
    const page = await open("#/keys?prefix=shop/queues/mail/v1/settings/");
    await press(page, "Delete all…");
    await press(page, "Delete 1 key");
    await see(page, "There are no keys under this prefix");
    expect([(await queue.counts()).waiting, (await client.get("shop/setting"))?.text()]).to.deep.equal([
      1,
      "",
    ]);
  });

  it("names the folder that it exports, and neither exports nor deletes it during a search @long", async () => {
    for (const key of ["found/needle", "found/hay"]) await client.put(key, "");
    const page = await open("#/keys?prefix=found/&find=needle");
    await see(page, "Searched 2 keys");
    expect(await page.getByRole("button", { name: /Export|Delete all/ }).count()).to.equal(0);
    await page.getByRole("link", { name: "found/" }).click();
    await press(page, "Export…");
    expect(await page.locator("dialog").innerText()).to.contain("found/");
  });

  it("lists all queues, although a busy node ends each step after one", async () => {
    const names = ["a", "b", "c"];
    for (const name of names) await client.namespace("busy/").queue(name).add(1);
    const page = await open("#/members");
    await page.route("**/api/queues", async (route) => {
      const step = (await (await route.fetch()).json()) as { rows: string[] };
      const [first, second] = step.rows;
      const json = second === undefined ? step : { rows: [first], next: `busy/queues/${second}/` };
      await route.fulfill({ json });
    });
    await page.goto(urlOf(cluster, "#/queues?namespace=busy/"));
    await see(page, "a in busy/");
    expect(await page.locator("td a").allInnerTexts()).to.deep.equal(names.map((name) => `${name} in busy/`));
    expect(await page.getByText("Next page").count()).to.equal(0);
  });

  it("gives a line of a difference to the clipboard without its sign or its CR @long", async () => {
    await client.put("copied", "a=1\r\nb=1\r\n");
    const page = await open("#/keys?key=copied");
    await press(page, "Edit");
    await client.put("copied", "a=2\r\nb=1\r\n");
    await page.locator("ins").click({ clickCount: 3 });
    expect((await page.evaluate<string>("String(getSelection())")).trimEnd()).to.equal("a=2");
  });

  it("proposes the open folder for a new key, until a name is typed @long", async () => {
    const page = await open("#/keys?prefix=first/&new=1");
    await page.locator("textarea").fill("text");
    await page.goto(urlOf(cluster, "#/keys?prefix=second/&new=1"));
    await page.getByRole("link", { name: "second/" }).waitFor();
    expect(await page.getByLabel("Key", { exact: true }).inputValue()).to.equal("second/");
    expect(await page.locator("textarea").inputValue()).to.equal("text");
  });

  it("brings the last key of a page, an old version and a stream's record into view", async () => {
    await Promise.all(Array.from({ length: 29 }, (_, at) => client.put(`long/${at}`, "")));
    for (let version = 1; version <= 20; version += 1) await client.put("long/last", String(version));
    await client.stream("long").append(Array.from({ length: 50 }, () => ({ body: "record" })));
    const page = await open("#/keys?prefix=long/");
    const opens = async (link: string, heading: string): Promise<void> => {
      await page.getByRole("link", { name: link, exact: true }).click();
      await expectInView(page.getByRole("heading", { name: heading }));
    };
    await opens("9", "long/9");
    await expectInView(page.getByRole("link", { name: "8", exact: true }));
    await opens("last", "long/last");
    await opens("Version 1", "At revision");
    await page.goto(urlOf(cluster, "#/streams?name=long"));
    await opens("0", "Record 0");
    await opens("1", "Record 1");
  });

  it("keeps a revision of 14 digits on one line @long", async () => {
    const long = "32345678901234";
    const { revision } = await client.put("restored", "");
    const page = await open("#/members");
    await page.route("**/api/versions", async (route) => {
      const body = (await (await route.fetch()).text()).replace(
        `"modRevision":${revision}`,
        `"modRevision":${long}`,
      );
      await route.fulfill({ body });
    });
    await page.goto(urlOf(cluster, "#/keys?key=restored"));
    await see(page, long);
    const lines = await page.evaluate(`{
      const range = document.createRange();
      range.selectNodeContents([...document.querySelectorAll("td")].find((cell) => cell.innerText === "${long}"));
      range.getClientRects().length;
    }`);
    expect(lines).to.equal(1);
  });
});
