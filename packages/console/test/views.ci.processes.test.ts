import { spawnSync } from "node:child_process";
import { join } from "node:path";
import type { Client } from "@raftkv/client";
import { PATIENTLY, temporaryDirectory, until } from "@raftkv/kit";
import { RAFTKV, startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { describeInBrowser, expectAccessible, openPage, startConsole, urlOf } from "./support/browser.js";
import type { Page } from "./support/browser.js";
import { PASSWORD, addAnn } from "./support/visit.js";

const MARKUP = `<img src=x onerror="alert('1')"><b>&amp;`;
const HOSTILE = `${MARKUP} שלום\u202egpj\x1b`;
/** HOSTILE as the page must show it, with its invisible characters escaped. */
const SHOWN = `${MARKUP} שלום\\u{202e}gpj\\x1b`;

const press = (page: Page, name: string): Promise<void> =>
  page.getByRole("button", { name, exact: true }).click();
const see = (page: Page, text: string | RegExp): Promise<void> => page.getByText(text).first().waitFor();

/** Puts the text into a key with two versions and a lease, a stream, an election, a dead job, a user and a role. */
async function storeHostileTextEverywhere(client: Client): Promise<void> {
  const lease = await client.lease({ ttlSeconds: 600 });
  for (const value of [HOSTILE, `${HOSTILE}!`]) await client.put(`${HOSTILE}/${HOSTILE}`, value, { lease });
  await client.stream(HOSTILE).append([{ body: HOSTILE, headers: { [MARKUP]: HOSTILE } }]);
  await client.election(`e${HOSTILE}`).campaign(HOSTILE);
  const queue = client.queue(MARKUP);
  await queue.add(HOSTILE, { id: MARKUP, attempts: 1 });
  queue.work(() => Promise.reject(new Error(HOSTILE)), { onError: () => undefined });
  await until("the job is dead", async () => (await queue.counts()).dead === 1);
  await Promise.all([client.auth.addUser(HOSTILE, null), client.auth.addRole(HOSTILE)]);
  await client.auth.allow(HOSTILE, "read", { prefix: HOSTILE });
}

/** Expects the hostile text at least `times` times and only as text, and enough contrast in the color scheme. */
async function expectShownAsText(page: Page, times: number, colorScheme: "light" | "dark"): Promise<void> {
  const mainText = () => page.locator("main").innerText();
  await until(`the text is shown ${times} times`, async () => (await mainText()).split(SHOWN).length > times);
  expect(await page.locator("main :is(img, b)").count()).to.equal(0);
  expect(await mainText()).to.not.match(/\u202e/);
  await page.emulateMedia({ colorScheme });
  await expectAccessible(page);
}

async function logInAsAnn(page: Page, password: string): Promise<void> {
  await page.getByLabel("User").fill("ann");
  await page.getByLabel("Password").fill(password);
  await press(page, "Log in");
}

describeInBrowser("the console's views", () => {
  it("lets two people edit one key, and neither loses a change", async () => {
    const cluster = await startConsole();
    const client = await cluster.connect();
    const text = async () => (await client.get("config"))?.text();
    await client.put("config", "a=1\r\nb=1\r\n");
    const [ann, bob] = [
      await openPage(urlOf(cluster, "#/keys?key=config")),
      await openPage(urlOf(cluster, "#/keys?key=config")),
    ];
    for (const page of [ann, bob]) await press(page, "Edit");
    await ann.getByLabel("Value", { exact: true }).fill("a=2\nb=1\n");
    await bob.getByLabel("Value", { exact: true }).fill("a=1\nb=2\n");

    // Bob's page learns nothing until he has saved, so only the node's compare can protect Ann's change.
    await bob.route("**/api/get", (route) => route.abort());
    await press(ann, "Save");
    await until("Ann's change is stored", async () => (await text()) === "a=2\r\nb=1\r\n");
    await Promise.all([bob.waitForResponse("**/api/put"), press(bob, "Save")]);
    await bob.unrouteAll();
    await see(bob, "Somebody has changed this key");
    expect(await text()).to.equal("a=2\r\nb=1\r\n");
    expect(await bob.locator("ins").innerText()).to.contain("a=2");
    await expectAccessible(bob);

    // The draft also outlasts a look at another view.
    await bob.getByRole("link", { name: "Leases" }).click();
    await see(bob, "There are no leases");
    await bob.goBack();
    expect(await bob.getByRole("textbox", { name: "Value" }).inputValue()).to.equal("a=1\nb=2\n");
    await bob.getByRole("textbox", { name: "Value" }).fill("a=2\nb=2\n");
    await press(bob, "Continue with my text");
    await press(bob, "Save");
    await see(ann, "b=2");
    expect(await text()).to.equal("a=2\r\nb=2\r\n");

    await ann.getByRole("link", { name: "Version 1" }).click();
    await press(ann, "Restore…");
    await press(ann, "Restore");
    await until("the first version is back", async () => (await text()) === "a=1\r\nb=1\r\n");
  });

  it("shows markup, right-to-left text and control characters as text in every view, with enough contrast", async () => {
    const cluster = await startConsole();
    const client = await cluster.connect();
    await storeHostileTextEverywhere(client);
    const page = await openPage(urlOf(cluster, "#/keys"));
    const link = (name: string) => page.locator("main").getByRole("link", { name }).last().click();
    const tab = (name: string) => page.locator("header").getByRole("link", { name }).click();

    await page
      .getByRole("link", { name: `${SHOWN}/` })
      .first()
      .click();
    await page.locator("td").getByRole("link", { name: SHOWN, exact: true }).click();
    await link("Version 1");
    await press(page, "Restore…");
    await expectShownAsText(page, 12, "light");
    await page.keyboard.press("Escape");
    await tab("Streams");
    await link(SHOWN);
    await link("0");
    await expectShownAsText(page, 4, "dark");
    await tab("Queues");
    await link(MARKUP);
    await expectShownAsText(page, 1, "light");
    await tab("Leases");
    await expectShownAsText(page, 5, "dark");
    await tab("Members");
    await expectShownAsText(page, 3, "light");

    // The long text does not widen any view on a phone.
    await page.setViewportSize({ width: 360, height: 700 });
    for (const view of ["Keys", "Streams", "Queues", "Leases", "Members"]) {
      await tab(view);
      await page.locator("td").first().waitFor();
      expect(
        await page.evaluate("document.documentElement.scrollWidth"),
        `the width of ${view}`,
      ).to.be.at.most(360);
    }
  });

  it("shows a user only what the role allows", async () => {
    const cluster = await startConsole();
    const client = await cluster.connect();
    for (const key of ["motd", "public/a", "secret/a", "team/a"]) await client.put(key, `value of ${key}`);
    await client.put("secret/lock/1", "", { lease: await client.lease({ ttlSeconds: 600 }) });
    await addAnn(client);
    const page = await openPage(urlOf(cluster, "#/keys?key=motd"));
    await logInAsAnn(page, "wrong");
    await see(page, "LOGIN_FAILED");
    await expectAccessible(page);
    await page.getByLabel("Password").fill(PASSWORD);
    await press(page, "Log in");

    // Ann may read `motd` and `public/`, may also write `team/`, and may do nothing else.
    await see(page, "Version 1");
    await see(page, "team/");
    expect(await page.getByLabel("List of keys").locator("td a").allInnerTexts()).to.deep.equal([
      "motd",
      "public/",
      "team/",
    ]);
    expect(await page.getByRole("button", { name: "Edit" }).count()).to.equal(0);
    await page.goto(urlOf(cluster, "#/keys?prefix=public/"));
    await see(page, "value of public/a");
    expect(await page.getByText(/New key|Delete all/).count()).to.equal(0);
    await page.goto(urlOf(cluster, "#/keys?key=team/a"));
    await page.getByRole("button", { name: "Edit" }).waitFor();
    await page.goto(urlOf(cluster, "#/keys?key=secret/a"));
    await see(page, "PERMISSION_DENIED");
    await page.goto(urlOf(cluster, "#/leases"));
    await see(page, "There is no lock or election that you may read.");
    await see(page, "none that you may read");
    await page.goto(urlOf(cluster, "#/members"));
    await see(page, "read and write the prefix team/");
    expect(await page.locator("main").innerText()).to.not.contain("hidden-role");
    await press(page, "Log out");
    await page.getByLabel("Password").waitFor();
    expect(await page.content()).to.not.contain("team/");
  });

  it("asks for a login again when the password changes, and then reloads what was refused @long", async () => {
    const cluster = await startConsole();
    const client = await cluster.connect();
    await client.put("team/a", "first");
    await addAnn(client);
    const page = await openPage(urlOf(cluster, "#/keys?prefix=team/"));
    await logInAsAnn(page, PASSWORD);
    await see(page, "first");
    const root = await cluster.connect({ user: "root", password: PASSWORD });
    await root.auth.setPassword("ann", "another horse");
    await root.put("team/b", "second");
    await press(page, "Refresh");
    await see(page, "Your login has expired");
    await logInAsAnn(page, "another horse");
    await see(page, "second");
  });

  it("is used by keyboard, and shows a value in three forms @long", async () => {
    const cluster = await startConsole();
    const client = await cluster.connect();
    for (const key of ["a/Needle", "b/hay", "c/needles"]) await client.put(key, '{"n":1}');
    const page = await openPage(urlOf(cluster, "#/keys"));
    await see(page, "b/");
    await page.keyboard.press("/");
    await page.keyboard.type("needle\n");
    await see(page, "Searched 3 keys");
    await page.keyboard.press("/");
    for (const key of ["ArrowDown", "ArrowDown", "Enter"]) await page.keyboard.press(key);
    await page.getByRole("heading", { name: "c/needles" }).waitFor();
    const forms = { JSON: '{\n  "n": 1\n}', Text: '{"n":1}', Bytes: "7b 22 6e 22 3a 31 7d" };
    for (const [form, text] of Object.entries(forms)) {
      await press(page, form);
      await until(`the value is shown as ${form}`, async () =>
        (await page.locator("pre").innerText()).includes(text),
      );
    }
  });

  it("follows a stream", async () => {
    const cluster = await startConsole();
    const client = await cluster.connect();
    await client.stream("log").append([{ body: "early" }]);
    const page = await openPage(urlOf(cluster, "#/streams?name=log"));
    await see(page, "early");
    await client.stream("log").append([{ body: "late" }]);
    await see(page, /^late$/);
  });

  it("retries a dead job of a queue in a namespace", async () => {
    const cluster = await startConsole();
    const client = await cluster.connect();
    const queue = client.namespace("shop/").queue("mail");
    await queue.add(1, { attempts: 1 });
    let runs = 0;
    const failOnce = () => {
      runs += 1;
      return runs === 1 ? Promise.reject(new Error("no luck")) : null;
    };
    queue.work(failOnce, { onError() {} });
    await until("the job is dead", async () => (await queue.counts()).dead === 1);
    const page = await openPage(urlOf(cluster, "#/queues"));
    await page.getByRole("link", { name: "mail in shop/" }).click();
    await press(page, "Retry");
    await see(page, "No job has used up its attempts");
    await until("the job has run again", () => runs === 2);
  });

  it("pauses a queue, retries all its dead jobs, finds and removes one, and ends a schedule @long", async () => {
    const cluster = await startConsole();
    const queue = (await cluster.connect()).queue("mail");
    await Promise.all(Array.from({ length: 77 }, (_, at) => queue.add(at, { id: `job-${at}`, attempts: 1 })));
    await queue.schedule("digest", { cron: "@yearly" });
    queue.work(() => Promise.reject(new Error("no luck")), { concurrency: 16, onError() {} });
    await until("the jobs are dead", async () => (await queue.counts()).dead === 77);
    const page = await openPage(urlOf(cluster, "#/queues?name=mail"), {
      viewport: { width: 360, height: 700 },
    });
    await press(page, "Pause");
    await see(page, "The queue is paused");
    await expectAccessible(page);
    expect(await page.evaluate("document.documentElement.scrollWidth")).to.be.at.most(360);

    await press(page, "Retry all…");
    await press(page, "Retry all");
    await see(page, "No job has used up its attempts");

    await page.getByLabel("A job's id").fill("job-7");
    await page.keyboard.press("Enter");
    await press(page, "Edit as a new job…");
    await page.getByLabel("Data, as JSON").fill('{"to":"bö"}');
    await expectAccessible(page);
    await press(page, "Add");
    await see(page, '"to": "bö"');
    await press(page, "Remove…");
    await press(page, "Remove it");
    await see(page, "The queue has no such job");

    await press(page, "End…");
    await press(page, "End it");
    await page.getByRole("heading", { name: "Schedules" }).waitFor({ state: "detached" });
    expect(await queue.status()).to.include({ waiting: 77, dead: 0, paused: true });
  });

  it("keeps a confirmation dialog open until its request is answered @long", async () => {
    const cluster = await startConsole();
    const client = await cluster.connect();
    await client.put("a/1", "");
    const page = await openPage(urlOf(cluster, "#/keys?prefix=a/"));
    const heldRequests: { continue(): Promise<void> }[] = [];
    await page.route("**/api/removePrefix", (route) => void heldRequests.push(route));
    await press(page, "Delete all…");
    await press(page, "Delete 1 key");
    const held = await until("the request is held", () => heldRequests[0] ?? null);
    await page.getByRole("button", { name: "Cancel", disabled: true }).waitFor();
    await page.keyboard.press("Escape");
    await client.put("a/2", "");
    await held.continue();
    await see(page, "nothing was deleted");
    expect(await client.count({ prefix: "a/" })).to.equal(2);
  });

  it("creates a key, exports a prefix that `raftkv import` reads, and deletes it after naming the count @long", async () => {
    const [cluster, target] = [await startConsole(), await startCluster({ nodes: 1, processes: true })];
    const client = await cluster.connect();
    await client.put(Buffer.from("a/\xff", "latin1"), Uint8Array.of(0, 255));
    await client.put("b", "outside");
    const page = await openPage(urlOf(cluster, "#/keys?prefix=a/"));
    await page.getByRole("link", { name: "New key" }).click();
    await page.getByLabel("Key", { exact: true }).fill("a/größe");
    await page.getByLabel("Value", { exact: true }).fill("\ufeff€");
    await page.getByLabel("Time to live").fill("3600");
    await press(page, "Create");
    await see(page, "Version 1");

    await press(page, "Export…");
    const [file] = await Promise.all([
      page.waitForEvent("download"),
      page.locator("dialog").getByText("Download").click(),
    ]);
    const path = join(temporaryDirectory(), "export.jsonl");
    await file.saveAs(path);
    const args = [RAFTKV, "import", path, "--endpoints", target.endpoint("n1"), PATIENTLY];
    const { status, stderr } = spawnSync(process.execPath, args);
    expect(status, String(stderr)).to.equal(0);
    const copy = await target.connect();
    const { entries } = await copy.getRange({ prefix: Buffer.alloc(0) });
    expect(entries.map(({ value }) => Buffer.from(value).toString("hex"))).to.deep.equal([
      "efbbbfe282ac",
      "00ff",
    ]);
    expect(JSON.stringify(await copy.timeToLive("a/größe"))).to.match(/\d{4}/);

    // Going back changes the prefix, so the dialog must close, or it would delete another prefix.
    await page.goto(urlOf(cluster, "#/keys?prefix=a/g"));
    await press(page, "Delete all…");
    await see(page, "Delete 1 key?");
    await page.goBack();
    await page.locator("dialog").waitFor({ state: "detached" });
    await press(page, "Delete all…");
    await press(page, "Delete 2 keys");
    await see(page, "There are no keys under this prefix");
    expect(await client.count({ prefix: "" })).to.equal(1);
  });

  it("suggests a shell-safe `kv del --in-steps` command if a prefix has too many keys @long", async () => {
    const cluster = await startConsole();
    const client = await cluster.connect();
    const words = {
      "old/": "old/",
      "$(a b)/": "'$(a b)/'",
      "it's/": "697427732f --key-encoding hex",
      "-x/": "2d782f --key-encoding hex",
    };
    for (const [prefix, word] of Object.entries(words)) {
      await client.put(`${prefix}key`, "");
      const page = await openPage(urlOf(cluster, `#/keys?prefix=${encodeURIComponent(prefix)}`));
      const json = { code: "TOO_LARGE", error: "too many keys" };
      await page.route("**/removePrefix", (route) => route.fulfill({ status: 413, json }));
      await press(page, "Delete all…");
      await press(page, "Delete 1 key");
      const command = await page.locator("dialog .command").textContent();
      expect(command).to.equal(`raftkv kv del ${word} --prefix --in-steps`);
    }
  });

  it("parses a large value when the typing pauses, and not at each keystroke @long", async () => {
    const cluster = await startConsole();
    await (await cluster.connect()).put("large", JSON.stringify(Array(5_000).fill("text"), null, 1));
    const page = await openPage(urlOf(cluster, "#/keys?key=large"));
    await press(page, "Edit");
    await see(page, "The value is JSON.");
    // The keystrokes are separated only by microtasks, in which the page renders and no timer fires.
    const passes = await page.evaluate(`(async () => {
      let passes = 0;
      for (const [owner, name] of [[JSON, "parse"], [TextEncoder.prototype, "encode"]]) {
        const real = owner[name];
        owner[name] = function (text) { passes += text.length > 10000; return real.call(this, text); };
      }
      const field = document.querySelector("textarea");
      for (const key of "typo") {
        field.value += key;
        field.dispatchEvent(new Event("input"));
        for (let turn = 0; turn < 10; turn += 1) await null;
      }
      return passes;
    })()`);
    expect(passes).to.equal(0);
    await see(page, "The value is no longer valid JSON.");
  });

  it("moves the leadership, and links to the other nodes when its own node dies @long", async () => {
    const cluster = await startConsole({ nodes: 3 });
    const next = (await cluster.leader()).name === "n2" ? "n3" : "n2";
    const page = await openPage(urlOf(cluster, "#/members"));
    await page.getByRole("row", { name: next }).getByRole("button").click();
    await press(page, "Make leader");
    await page.getByRole("row", { name: `${next} leader` }).waitFor();
    expect((await cluster.leader()).name).to.equal(next);
    await cluster.kill("n1");
    await see(page, "The node that serves this page does not answer");
    await expectAccessible(page);
    const href = await page.getByRole("link", { name: next }).getAttribute("href");
    expect(href).to.equal(urlOf(cluster, "#/members", next));
    await (await openPage(href ?? "")).getByRole("row", { name: /n1.*down/ }).waitFor();
  });
});
