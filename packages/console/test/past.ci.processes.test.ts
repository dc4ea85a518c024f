import { until } from "@raftkv/kit";
import { expect } from "chai";
import { describeInBrowser, expectAccessible, openPage, startConsole, urlOf } from "./support/browser.js";
import { PASSWORD, addAnn, codeOf, visit } from "./support/visit.js";
import type { Client } from "@raftkv/client";

const MARKUP = `<img src=x onerror="alert('1')">`;

function untilStamped(client: Client): Promise<unknown> {
  return until("changes have authors", async () => {
    await client.put("probe", "");
    return typeof (await client.history("probe")).entries[0]?.author?.client === "string";
  });
}

describeInBrowser("history, undo and revert in the console", () => {
  it("names who deleted keys, as text, and brings back those that have not changed since", async () => {
    const cluster = await startConsole();
    const shop = await cluster.connect({ clientName: `${MARKUP}\u001b` });
    await untilStamped(shop);
    for (const key of ["a", "b", "c", "d"]) await shop.put(`orders/${key}`, "old");
    await shop.delete({ prefix: "orders/" });
    await shop.put("orders/b", "new");
    const page = await openPage(urlOf(cluster, "#/keys?prefix=orders/"));
    await page.getByRole("link", { name: "Recently deleted" }).click();
    await page.getByText(`by ${MARKUP}\\x1b, 127.0.0.1`).waitFor();
    await expectAccessible(page);
    await page.getByRole("button", { name: "Undo…" }).click();
    await page.getByText("orders/b has changed since").waitFor();
    await page.getByRole("button", { name: "Revert 3 keys" }).click();
    await page.getByText("The history has no deletion").waitFor();
    const { entries } = await shop.getRange({ prefix: "orders/" });
    expect(entries.map((kv) => kv.text())).to.deep.equal(["old", "new", "old", "old"]);
    await page.getByRole("link", { name: "a", exact: true }).click();
    await page.getByText("by console, 127.0.0.1").waitFor();
    await page.getByText("Deleted", { exact: true }).waitFor();
    await expectAccessible(page);
    expect(await page.locator("main img").count()).to.equal(0);
  });

  it("shows what a revert would write, reverts one author's changes, and undoes one key of that (F17)", async () => {
    const cluster = await startConsole();
    const [bad, good] = [await cluster.connect({ clientName: "bad" }), await cluster.connect()];
    await untilStamped(good);
    for (const key of ["prices/a", "prices/b", "prices/c"]) {
      await good.put(key, "10");
      for (const value of ["0", MARKUP]) await bad.put(key, value);
    }
    await good.put("prices/c", "12");
    for (let job = 0; job < 10; job++) await bad.namespace("prices/0/").queue("q").add(job);
    const prices = async () =>
      (await good.getRange({ start: "prices/a", end: "prices/d" })).entries.map((kv) => kv.text());
    const page = await openPage(urlOf(cluster, "#/keys?prefix=prices/"));
    await page.getByRole("link", { name: "Revert changes" }).click();
    await page.getByLabel("Since").fill(new Date(Date.now() - 600_000).toUTCString());
    await page.getByLabel("By user").fill("bad");
    await page.getByRole("button", { name: "Check…" }).click();
    await page.getByRole("row", { name: `prices/a ${MARKUP} 10` }).waitFor();
    await page.getByText("prices/c has changed since").waitFor();
    await expectAccessible(page);
    await page.getByRole("button", { name: "Revert 2 keys" }).click();
    await page.getByRole("link", { name: "a", exact: true }).click();
    await page.getByText(/:\d\d [+-]\d\d:\d\d by console/).waitFor();
    expect(await prices()).to.deep.equal(["10", "10", "12"]);
    await page.getByRole("button", { name: "Undo the last change…" }).click();
    await page.getByRole("button", { name: "Revert 1 key" }).click();
    await page.getByRole("dialog").waitFor({ state: "detached" });
    expect(await prices()).to.deep.equal([MARKUP, "10", "12"]);
  });
});

describe("the console's calls about the past (A10)", () => {
  it("show a user neither other users' names nor keys that it may not read", async () => {
    const cluster = await startConsole();
    const client = await cluster.connect();
    await untilStamped(client);
    for (const key of ["public/a", "secret/a", "team/a"]) await client.put(key, "old");
    await addAnn(client);
    const root = await cluster.connect({ user: "root", password: PASSWORD, clientName: "roots-own" });
    const { revision } = await root.delete({ prefix: "" });
    const call = await visit(cluster, { user: "ann" });
    const answers = [
      await call("deletions", { prefix: "", revision: 0 }),
      await call("versions", { key: "team/a", revision: 0 }),
      await call("undelete", { prefix: "", revision, from: "", writes: 1 }),
    ];
    expect(JSON.stringify(answers))
      .to.contain('"hidden"')
      .and.not.match(/root|secret|probe|127\./);
    expect(answers[2]).to.deep.include({
      restored: 1,
      skipped: [{ key: "public/a", reason: "denied" }],
    });
    const all = { by: "", fromRevision: 2, toRevision: 0, keepsUndos: 0, from: "", writes: 0 };
    expect(await codeOf(call("revert", { prefix: "", ...all }))).to.equal("PERMISSION_DENIED");
    const [own] = (await call("versions", { key: "team/a", revision: 0 })).rows;
    expect(own?.author).to.include({ user: "ann", client: "console" });
    expect(await root.count({ prefix: "" })).to.equal(1);
  });
});
