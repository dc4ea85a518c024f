// Runs every command and every button that reads or changes keys over a namespace with a plain and an ordered queue.
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { PermanentError } from "@raftkv/client";
import type { Client, Job, Stm } from "@raftkv/client";
import { PATIENTLY, temporaryDirectory, until } from "@raftkv/kit";
import { RAFTKV } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { describeInBrowser, expectAccessible, openPage, startConsole, urlOf } from "./support/browser.js";
import type { Page } from "./support/browser.js";
import { codeOf, visit } from "./support/visit.js";
import type { Caller } from "./support/visit.js";

const [MAIL, LEDGER] = [
  { namespace: "shop/", name: "mail" },
  { namespace: "shop/", name: "ledger" },
];
const SETTINGS = ["shop/price"];

/** The data of a job or item is its name. One that begins with "bad" dies until the scene is mended. */
class Shop {
  isMended = false;
  readonly client: Client;
  readonly mail;
  readonly ledger;

  constructor(client: Client) {
    this.client = client;
    this.mail = client.namespace("shop/").queue<string>("mail");
    this.ledger = client.namespace("shop/").orderedQueue<string>("ledger");
  }

  /** Adds to the key that each name ends with, or as a job. Every second item has an id. */
  async add(...names: string[]): Promise<void> {
    for (const [at, name] of names.entries()) {
      const key = name.split("@")[1];
      if (key === undefined) await this.mail.add(name, { id: name, keepMs: 3_600_000 });
      else await this.ledger.add(key, name, at % 2 === 0 ? {} : { id: name, keepMs: 3_600_000 });
    }
  }

  /** Runs all that can run, and returns all that has ever taken effect, in order. */
  async work(): Promise<string[]> {
    const handler = ({ data }: Job<string>, tx: Stm): void => {
      if (data.startsWith("bad") && !this.isMended) throw new PermanentError("status 500");
      tx.append("effects", [{ body: data }]);
    };
    const workers = [this.mail, this.ledger].map((queue) => queue.work(handler, { onError() {} }));
    await until(
      "nothing can run",
      async () =>
        (await this.client.count({ prefix: "shop/queues/mail/v1/due/" })) +
          (await this.client.count({ prefix: "shop/queues/ledger/v1/due/" })) ===
        0,
    );
    await Promise.all(workers.map((worker) => worker.close()));
    const effects = [];
    for await (const record of this.client.stream("shop/effects").read()) effects.push(record.text());
    return effects;
  }
}

/** The commands that go over all keys of the namespace, and must leave the queues as they are. */
function keyCommands(from: number, revisions: number[], folder: string): string[] {
  const file = join(folder, "settings.json");
  writeFileSync(file, '{"price":"3"}');
  return [
    "kv ls shop/queues/ledger/ordered/",
    "kv range shop/ --prefix",
    "kv history shop/ --prefix",
    "kv usage shop/",
    ...revisions.map((revision) => `kv undo ${revision} --partial`),
    "kv undelete shop/ --prefix --since 1h --partial",
    `config apply ${file} --into shop/ --prune --yes`,
    `kv revert shop/ --prefix --from-revision ${from} --partial`,
  ];
}

async function pressKeyButtons(call: Caller, from: number, revisions: number[]): Promise<void> {
  const place = { prefix: "shop/", from: "" };
  const { revision } = await call("count", { ...place, revision: 0 });
  await call("browse", { ...place, limit: 100 });
  await call("search", { ...place, limit: 100, text: "ann" });
  await call("exportPage", { ...place, revision });
  await call("folderSizes", { prefix: "shop/" });
  const deleted = (await call("deletions", { prefix: "shop/", revision: 0 })).rows.flatMap(
    ({ keys }) => keys,
  );
  expect(
    deleted.filter((key) => key.includes("queues/")),
    "recently deleted",
  ).to.deep.equal([]);
  for (const one of revisions) {
    await call("undelete", { ...place, revision: one, writes: 1 });
    await call("undoKey", { revision: one, key: "shop/queues/ledger/ordered/ann/1", writes: 1 });
  }
  await call("revert", {
    ...place,
    by: "",
    fromRevision: from,
    toRevision: revision,
    keepsUndos: 0,
    writes: 1,
  });
}

async function pressInRow(page: Page, row: string, button: string, confirmation?: string): Promise<void> {
  await page.locator(".job", { hasText: row }).getByRole("button", { name: button, exact: true }).click();
  if (confirmation === undefined) return;
  await page.locator("dialog").getByRole("button", { name: confirmation }).click();
  await page.locator("dialog").waitFor({ state: "detached" });
}

describeInBrowser("every tool, over a plain and an ordered queue (C35, F15)", () => {
  it("lets each job and item take effect once and in order, unless it is meant to remove it", async () => {
    const cluster = await startConsole();
    const [shop, call, folder] = [
      new Shop(await cluster.connect()),
      await visit(cluster),
      temporaryDirectory(),
    ];
    const run = (line: string, input = "") =>
      new Promise<{ code: unknown; out: string; err: string }>((resolve) => {
        const args = [RAFTKV, ...line.split(" "), "--endpoints", cluster.endpoint("n1"), PATIENTLY];
        execFile(process.execPath, args, (error, out, err) =>
          resolve({ code: error?.code ?? 0, out, err }),
        ).stdin?.end(input);
      });
    const must = async (line: string): Promise<string> => {
      const { code, err, out } = await run(line);
      expect(code, `${line}: ${err}`).to.equal(0);
      return out;
    };
    const ofQueue = (line: string): string => `queue ${line} --namespace shop/`;

    // The period has jobs and items that have ended, that are dead, and that wait.
    const { revision: from } = await shop.client.put("shop/price", "1");
    const stuck = [
      "cli-retry",
      "cli-skip",
      "cli-remove",
      "page-retry",
      "page-skip",
      "page-remove",
      "page-all",
    ];
    await shop.add(
      "mail-1",
      "bad-mail-1",
      "bad-mail-2",
      "1@ann",
      "2@ann",
      ...stuck.flatMap((key) => [`bad@${key}`, `next@${key}`]),
    );
    await shop.work();
    await shop.add("mail-2", "3@ann", "4@ann", "1@bob");
    await shop.client.put("shop/price", "2");
    const { entries } = await shop.client.history("shop/queues/ledger/ordered/ann/1");
    const revisions = entries.map(({ revision }) => revision);
    expect(revisions, "an item's add, its end, and the next add").to.have.length(3);

    expect(await must("config show shop/ --format json")).to.not.contain("queues");
    // An undo that has only a queue's keys to take back may fail, but not for its usage.
    for (const line of keyCommands(from, revisions, folder))
      expect((await run(line)).code, line).to.not.equal(2);
    await pressKeyButtons(call, from, revisions);
    expect(
      (await shop.client.list("shop/")).entries.filter(({ key }) => SETTINGS.includes(key)),
      "the revert has acted",
    ).to.deep.equal([]);
    await run("import", await must("export shop/queues/ --prefix"));

    expect(await must(ofQueue("list"))).to.match(/\nledger +10 +0 +0 +7\nmail +1 +0 +0 +2\n$/);
    for (const line of [
      "status ledger",
      "jobs ledger",
      "keys ledger",
      "get ledger bad@cli-skip",
      "pause ledger",
      "resume ledger",
    ])
      await must(ofQueue(line));
    for (const line of ["add ledger 1", "purge ledger --yes", "purge ledger --all", "promote ledger ann"])
      expect((await run(ofQueue(line))).code, line).to.not.equal(0);
    expect((await run(ofQueue("retry ledger bad@cli-retry"))).err).to.contain('of the key "cli-retry"');
    await must(ofQueue("retry ledger cli-retry"));
    await must(ofQueue("skip ledger cli-skip"));
    const before = (await shop.client.put("mark", "")).revision;
    expect(await must(ofQueue("remove ledger cli-remove"))).to.equal("2 items removed\n");
    expect((await run(ofQueue(`unpurge ledger ${before}`))).err).to.contain("cannot be brought back");
    await must(ofQueue("purge mail --yes"));
    await must(ofQueue(`unpurge mail ${before}`));
    await must(ofQueue("retry mail bad-mail-1"));

    const seen = { ...LEDGER, ...(await call("queueStatus", LEDGER)), state: "dead", action: "remove" };
    expect(seen)
      .to.include({ waiting: 10, dead: 4, ordered: true })
      .and.have.property("oldestWaitingMs")
      .above(0);
    for (const refused of [
      call("addJob", { ...LEDGER, id: "new", data: "1", priority: "normal", delayMs: 0 }),
      call("changeJob", { ...seen, id: "page-all" }),
      call("changeJobs", { ...seen, after: "" }),
    ].map(codeOf))
      expect(await refused).to.equal("INVALID_ARGUMENT");
    const page = await openPage(urlOf(cluster, "#/queues?namespace=shop/&name=ledger"));
    const row = await page.locator(".job", { hasText: "page-skip" }).innerText();
    for (const text of ["2 items", "status 500", '"bad@page-skip"']) expect(row).to.contain(text);
    expect(await page.getByRole("button", { name: /Add a job|Remove all/ }).count()).to.equal(0);
    await expectAccessible(page);
    await pressInRow(page, "page-skip", "Skip…", "Skip it");
    await pressInRow(page, "page-remove", "Remove…", "Remove them");
    await pressInRow(page, "page-retry", "Retry");
    await until("one key is dead", async () => (await shop.ledger.jobs.counts()).dead === 1);
    await page.getByRole("button", { name: "Retry all…" }).click();
    await page.locator("dialog").getByRole("button", { name: "Retry all" }).click();
    await page.locator("dialog").waitFor({ state: "detached" });
    await page.goto(urlOf(cluster, `#/queues?namespace=${MAIL.namespace}&name=${MAIL.name}&state=dead`));
    await pressInRow(page, "bad-mail-2", "Remove…", "Remove it");

    shop.isMended = true;
    const effects = await shop.work();
    const of = (suffix: string): string => effects.filter((name) => name.endsWith(suffix)).join(" ");
    expect(effects.filter((name) => !name.includes("@")).sort()).to.deep.equal([
      "bad-mail-1",
      "mail-1",
      "mail-2",
    ]);
    expect([of("@ann"), of("@bob")]).to.deep.equal(["1@ann 2@ann 3@ann 4@ann", "1@bob"]);
    for (const key of stuck) {
      const whole = key.endsWith("skip") ? `next@${key}` : `bad@${key} next@${key}`;
      expect(of(`@${key}`), key).to.equal(key.endsWith("remove") ? "" : whole);
    }
    expect(await shop.client.count({ prefix: "shop/queues/ledger/ordered/" })).to.equal(0);
  });
});
