import type { Client } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { expect } from "chai";
import { describeInBrowser, expectAccessible, openPage, startConsole, urlOf } from "./support/browser.js";
import type { Page } from "./support/browser.js";
import { findingOf, press, see } from "./support/page.js";

type Request = Awaited<ReturnType<Page["waitForRequest"]>>;

const valueField = (page: Page) => page.locator("textarea");

/** Starts a node, lets `prepare` fill it, and opens a view. */
async function open(view: string, prepare: (client: Client) => Promise<unknown> = async () => {}) {
  const cluster = await startConsole();
  const client = await cluster.connect();
  await prepare(client);
  const page = await openPage(urlOf(cluster, view), { permissions: ["clipboard-read", "clipboard-write"] });
  const stored = (key: string, text: string) =>
    until(`${key} is ${JSON.stringify(text)}`, async () => (await client.get(key))?.text() === text);
  return { client, cluster, page, stored };
}

/** Presses a button whose call gets no reply, and lets `meanwhile` run before the node answers again. */
async function loseReply(
  page: Page,
  verb: string,
  meanwhile: (deliver: () => Promise<unknown>) => Promise<unknown>,
): Promise<string> {
  let isDown = true;
  await page.route("**/api/settle", (route) => (isDown ? route.abort() : route.continue()));
  await page.route("**/api/{put,remove,addJob}", (route) => route.abort(), { times: 1 });
  const [request] = await Promise.all([page.waitForRequest("**/api/{put,remove,addJob}"), press(page, verb)]);
  await meanwhile(() => deliver(request));
  isDown = false;
  return findingOf(page);
}

/** Sends a request of the page as a slow proxy would, after the page has given up on it. */
async function deliver(request: Request): Promise<void> {
  const init = { method: "POST", headers: request.headers(), body: request.postData() };
  await (await fetch(request.url(), init)).text();
}

async function paste(page: Page, text: string): Promise<void> {
  await valueField(page).focus();
  await page.evaluate(`navigator.clipboard.writeText(${JSON.stringify(text)})`);
  await page.keyboard.press("Control+V");
}

async function addDeadJobs(client: Client): Promise<void> {
  const queue = client.queue("mail");
  for (const id of ["a", "b", "c"]) await queue.add(id, { id, attempts: 1 });
  const worker = queue.work(() => Promise.reject(new Error("no luck")), { onError() {} });
  await until("the jobs are dead", async () => (await queue.counts()).dead === 3);
  await worker.close();
}

describeInBrowser("the console's changes", () => {
  describe("after a lost reply", () => {
    it("says that a save was not made only once it cannot arrive any more, and keeps the text", async () => {
      const { client, page, stored } = await open("#/keys?key=k", (client) => client.put("k", "old"));
      await press(page, "Edit");
      await valueField(page).fill("new");
      let deliverLate = async (): Promise<unknown> => null;
      expect(await loseReply(page, "Save", async (deliver) => (deliverLate = deliver))).to.match(
        /^Not saved/,
      );
      await deliverLate();
      expect((await client.get("k"))?.text()).to.equal("old");
      await expectAccessible(page);
      await press(page, "Save");
      await stored("k", "new");
      await page.getByText("Not saved").waitFor({ state: "detached" });
    });

    it("claims nothing if somebody else has written the key meanwhile @long", async () => {
      const { client, page } = await open("#/keys?key=k", (client) => client.put("k", "old"));
      const overwrite = (deliver: () => Promise<unknown>) => deliver().then(() => client.put("k", "theirs"));
      await press(page, "Delete…");
      expect(await loseReply(page, "Delete", overwrite)).to.match(/^Not known/);
      await press(page, "Cancel");
      await see(page, "theirs");
      await press(page, "Edit");
      await valueField(page).fill("mine");
      expect(await loseReply(page, "Save", () => client.put("k", "again"))).to.match(/^Not known/);
      await see(page, "Somebody has changed this key");
      expect(await valueField(page).inputValue()).to.equal("mine");
      await press(page, "Continue with my text");
      expect(await loseReply(page, "Save", overwrite), "as the history shows").to.match(/^Saved/);
    });

    it("finds a new key that has gone again, and takes nobody else's for it @long", async () => {
      const { client, page } = await open("#/keys?prefix=k&new=1");
      await page.getByLabel("Time to live").fill("60");
      const comeAndGo = (deliver: () => Promise<unknown>) => deliver().then(() => client.delete("k2"));
      expect(await loseReply(page, "Create", () => client.put("k", ""))).to.match(/^Not known/);
      await page.getByLabel("Key", { exact: true }).fill("k2");
      expect(await loseReply(page, "Create", comeAndGo)).to.match(/^Saved/);
    });

    it("finds a job that was added once, although it has run since @long", async () => {
      const { client, page } = await open("#/queues?name=mail");
      await press(page, "Add a job…");
      await valueField(page).fill("1");
      let runs = 0;
      const finding = await loseReply(page, "Add", async (deliver) => {
        client.queue("mail").work(() => (runs += 1));
        await deliver();
        await until(
          "the job is done",
          async () => runs > 0 && (await client.count({ prefix: "queues/mail/v1/job/" })) === 0,
        );
        await deliver();
      });
      expect(finding).to.match(/^Saved/);
      expect(await client.queue("mail").counts()).to.include({ waiting: 0, active: 0 });
      expect(runs).to.equal(1);
    });

    it("keeps a job's text, and adds the job no second time after an edit that changes nothing @long", async () => {
      const { client, page } = await open("#/queues?name=mail");
      await press(page, "Add a job…");
      await valueField(page).fill("1");
      await loseReply(page, "Add", async (deliver) => {
        await deliver();
        await press(page, "Close");
        await press(page, "Add a job…");
        expect(await valueField(page).inputValue()).to.equal("1");
        await valueField(page).fill("12");
        await valueField(page).fill("1 ");
      });
      await Promise.all([page.waitForResponse("**/api/addJob"), press(page, "Add")]);
      expect(await client.queue("mail").counts()).to.include({ waiting: 1 });
    });

    it("lets the user leave the dialog and the view, and still tells the outcome @long", async () => {
      const { page } = await open("#/keys?key=k", (client) => client.put("k", "old"));
      await press(page, "Delete…");
      const finding = await loseReply(page, "Delete", async (deliver) => {
        await deliver();
        await press(page, "Close");
        await page.getByRole("link", { name: "Leases" }).click();
      });
      expect(finding).to.match(/^Saved/);
    });

    it("does not rule a save out if several nodes answer at its address @long", async () => {
      const { page } = await open("#/keys?prefix=k&new=1");
      const elsewhere = () => page.route("**/api/settle", (route) => route.fulfill({ json: { node: "n2" } }));
      expect(await loseReply(page, "Create", elsewhere)).to.match(/^Not known/);
    });
  });

  it("says that a save is under way, and lets nobody discard it, also after a look at another view", async () => {
    const { page, stored } = await open("#/keys?key=k", (client) => client.put("k", "old"));
    const held: { continue(): Promise<void> }[] = [];
    await page.route("**/api/put", (route) => void held.push(route));
    await press(page, "Edit");
    await valueField(page).fill("new");
    await press(page, "Save");
    await page.getByRole("link", { name: "Leases" }).click();
    await see(page, "There are no leases");
    await page.goBack();
    expect(await page.getByRole("button", { name: "Discard" }).isDisabled()).to.equal(true);
    await see(page, "Saving…");
    await held[0]?.continue();
    await stored("k", "new");
    await valueField(page).waitFor({ state: "detached" });
  });

  it("says that a job was not retried, also after its row has left @long", async () => {
    const { client, page } = await open("#/queues?name=mail", addDeadJobs);
    await page.route("**/api/changeJob", (route) =>
      client
        .queue("mail")
        .remove("a")
        .then(() => route.continue()),
    );
    await press(page, "Retry");
    await until("the row has left", async () => (await page.locator(".job").count()) === 2);
    expect(await page.getByRole("alert").allInnerTexts()).to.match(/nothing was done/);
  });

  it("blames nobody for a key that expires during its edit @long", async () => {
    const { client, page } = await open("#/keys?key=k", (client) => client.put("k", "old"));
    await press(page, "Edit");
    await page.route("**/api/get", (route) => route.abort());
    await client.put("k", "old", { ttlSeconds: 1 });
    await until("the key has expired", async () => (await client.get("k")) === null);
    await page.unrouteAll();
    await see(page, "This key has expired or been deleted");
  });

  it("takes a value's line ends from the first paste into it, and keeps them through any other", async () => {
    const { page, stored } = await open("#/keys?prefix=k&new=1");
    await paste(page, "a\r\nb");
    await page.keyboard.type("\nc");
    await press(page, "Create");
    await stored("k", "a\r\nb\r\nc");

    await press(page, "Edit");
    await valueField(page).press("Control+A");
    await paste(page, "x\ny\n");
    expect(await page.getByLabel("Line ends").inputValue()).to.equal("\r\n");
    await page.keyboard.press("Control+A");
    await page.keyboard.press("Control+C");
    expect(await page.evaluate("navigator.clipboard.readText()"), "a copy").to.equal("x\r\ny\r\n");
    await press(page, "Save");
    await stored("k", "x\r\ny\r\n");
  });

  it("keeps the line ends of a paste over a single line, also mixed ones @long", async () => {
    const { page, stored } = await open("#/keys?key=k", (client) => client.put("k", "one line"));
    for (const pasted of ["one\rmore", "p\r\nq"]) {
      await press(page, "Edit");
      await valueField(page).press("Control+A");
      await paste(page, pasted);
      if (pasted.includes("\n")) await press(page, "Save");
      else {
        expect(await valueField(page).inputValue()).to.contain("0d");
        await press(page, "Discard");
      }
    }
    await stored("k", "p\r\nq");
  });

  it("edits a value with mixed line ends as bytes, until the user chooses one kind @long", async () => {
    const { page, stored } = await open("#/keys?key=k", (client) => client.put("k", "a\nb\r\nc\r"));
    await press(page, "Edit");
    expect(await valueField(page).inputValue()).to.equal("61 0a 62 0d 0a 63 0d");
    await expectAccessible(page);
    await page.getByLabel("Line ends").selectOption("CRLF");
    expect(await valueField(page).inputValue()).to.equal("a\nb\nc\n");
    await press(page, "Save");
    await stored("k", "a\r\nb\r\nc\r\n");
  });

  it("keeps the line ends of lines that are moved within a value @long", async () => {
    const { page, stored } = await open("#/keys?key=k", (client) => client.put("k", "a\r\nb\r\n"));
    await press(page, "Edit");
    for (const keys of ["Control+Home", "Shift+ArrowDown", "Control+X", "Control+End", "Control+V"])
      await valueField(page).press(keys);
    await press(page, "Save");
    await stored("k", "b\r\na\r\n");
  });

  it("keeps the user's line ends through a conflict @long", async () => {
    for (const [mine, theirs] of [
      ["\r\n", "\n"],
      ["\n", "\r\n"],
    ]) {
      const { client, page, stored } = await open("#/keys?key=k", (client) => client.put("k", `a${mine}b`));
      await press(page, "Edit");
      await valueField(page).fill("a\nb\nc");
      await client.put("k", `x${theirs}y`);
      await press(page, "Continue with my text");
      await press(page, "Save");
      await stored("k", `a${mine}b${mine}c`);
    }
  });

  it("keeps a new key's name and time to live during a look at another key @long", async () => {
    const { client, page, stored } = await open("#/keys?prefix=a/&new=1", (client) =>
      client.put("a/other", ""),
    );
    await page.getByLabel("Key", { exact: true }).fill("a/mine");
    await page.getByLabel("Time to live").fill("3600");
    await valueField(page).fill("text");
    await page.getByRole("link", { name: "other" }).click();
    await see(page, "Version 1");
    await page.getByRole("link", { name: "New key" }).click();
    await press(page, "Create");
    await stored("a/mine", "text");
    expect(JSON.stringify(await client.timeToLive("a/mine"))).to.match(/\d{4}/);
  });

  it("shows a draft while its node is dead, and keeps it when the user follows the link to another @long", async () => {
    const cluster = await startConsole({ nodes: 3 });
    await (await cluster.connect()).put("k", "old");
    const page = await openPage(urlOf(cluster, "#/keys?key=k"));
    await press(page, "Edit");
    await valueField(page).fill("secret");
    await cluster.kill("n1");
    await page.getByRole("link", { name: "Cluster" }).click();
    await valueField(page).waitFor({ state: "detached" });
    await page.goBack();
    expect(await valueField(page).inputValue()).to.equal("secret");
    const [other] = await Promise.all([
      page.context().waitForEvent("page"),
      page.getByRole("link", { name: "n2" }).click(),
    ]);
    await other.waitForURL(urlOf(cluster, "#/keys?key=k", "n2"));
    expect(await valueField(page).inputValue()).to.equal("secret");
  });

  it("acts once on a double click, although another job or verb has come under the pointer @long", async () => {
    const { client, page } = await open("#/queues?name=mail&state=dead", addDeadJobs);
    const queue = client.queue("mail");
    for (const id of ["x", "y", "z"]) await queue.add(id, { id, delayMs: 3_600_000 });
    // The notice about waiting jobs is there from the start, so that it does not move the rows.
    await queue.add("waiting");
    await see(page, "no worker is running");
    let changes = 0;
    page.on("request", (request) => (changes += Number(/changeJob|setPause/.test(request.url()))));
    const doubleClick = async (name: string, hasMoved: () => Promise<boolean>): Promise<void> => {
      await press(page, name);
      await until("the first click has acted", hasMoved);
      await page.locator("main button:disabled").first().waitFor({ state: "detached" });
      await page.mouse.down({ clickCount: 2 });
      await page.mouse.up({ clickCount: 2 });
    };
    const hasTwoRows = async () => (await page.locator(".job").count()) === 2;
    await doubleClick("Retry", hasTwoRows);
    await page.getByRole("link", { name: "Delayed" }).click();
    await doubleClick("Run now", hasTwoRows);
    await doubleClick("Pause", () => page.getByRole("button", { name: "Resume" }).isVisible());
    await page.waitForResponse("**/api/queueStatus");
    expect(changes).to.equal(3);
    expect(await queue.status()).to.include({ dead: 2, delayed: 2, paused: true });
  });

  it("shows each change far along a line, in a conflict and between versions", async () => {
    const line = (word: string): string => ["x", "y", "z"].map((one) => one.repeat(5_000)).join(word);
    const { client, page } = await open("#/keys?key=k", (client) => client.put("k", line("before")));
    const expectChange = async (): Promise<void> => {
      for (const [line, word] of Object.entries({ del: "before", ins: "after" }))
        expect(await page.locator(line).innerText()).to.match(
          new RegExp(`from column 4,961: x{40}${word}y{40}… from column [\\d,]+: y{40}${word}z{40}…`),
        );
    };
    await press(page, "Edit");
    await client.put("k", line("after"));
    await expectChange();
    await press(page, "Discard");
    await page.getByRole("link", { name: "Version 1" }).click();
    await expectChange();
  });

  it("shows the newest versions after a restore from an older page @long", async () => {
    const { page } = await open("#/keys?key=k", async (client) => {
      for (let version = 1; version <= 22; version += 1) await client.put("k", String(version));
    });
    await page.getByRole("link", { name: "Older" }).click();
    await page.getByRole("link", { name: "Version 1", exact: true }).click();
    await press(page, "Restore…");
    await press(page, "Restore");
    await see(page, "Version 23");
  });

  it("keeps the keyboard's focus after a search, and moves it into an edit and back @long", async () => {
    const { page } = await open("#/keys", (client) => client.put("needle", ""));
    await page.getByLabel("Part of a key").fill("need");
    await page.keyboard.press("Enter");
    await see(page, "Searched 1 key");
    await page.locator("input:focus").waitFor();
    await page.getByRole("link", { name: "needle" }).click();
    await press(page, "Edit");
    await page.locator("textarea:focus").waitFor();
    await press(page, "Discard");
    await page.locator("button:focus", { hasText: "Edit" }).waitFor();
    await page.getByRole("link", { name: "All keys" }).click();
    await until(
      "the search is empty",
      async () => (await page.getByLabel("Part of a key").inputValue()) === "",
    );
  });

  it("refuses a time to live in the form's own words @long", async () => {
    const { page } = await open("#/keys?prefix=k&new=1");
    for (const [typed, words] of Object.entries({ "1e30": "at most ten years", "0.0": "seconds above 0" })) {
      await page.getByLabel("Time to live").fill(typed);
      await press(page, "Create");
      await see(page, words);
    }
  });
});
