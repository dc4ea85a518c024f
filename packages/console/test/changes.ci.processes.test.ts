import type { Client } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { expect } from "chai";
import { describeInBrowser, expectAccessible, openPage, startConsole, urlOf } from "./support/browser.js";
import type { Page } from "./support/browser.js";

const press = (page: Page, name: string): Promise<void> =>
  page.getByRole("button", { name, exact: true }).first().click();
const see = (page: Page, text: string | RegExp): Promise<void> => page.getByText(text).first().waitFor();
const valueField = (page: Page) => page.locator("textarea");
const dialogCloses = (page: Page): Promise<void> => page.locator("dialog").waitFor({ state: "detached" });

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

/** Lets `act` make a change whose reply is lost, after which the node answers nothing until the page has said so. */
async function loseReply(page: Page, name: string, act: () => Promise<void>): Promise<void> {
  let isDown = false;
  await page.route("**/api/*", async (route) => {
    if (!isDown && !route.request().url().endsWith(`/${name}`)) return route.continue();
    if (!isDown) {
      isDown = true;
      await route.fetch();
    }
    return route.abort();
  });
  await act();
  await see(page, "may have been made");
  await page.unrouteAll({ behavior: "wait" });
}

/** Loses the reply to the next call of this name, and nothing else. */
function loseOneReply(page: Page, name: string): Promise<unknown> {
  return page.route(`**/api/${name}`, (route) => route.fetch().then(() => route.abort()), { times: 1 });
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
    it("knows its own save, once the node answers again", async () => {
      const { page } = await open("#/keys?key=k", (client) => client.put("k", "old"));
      await press(page, "Edit");
      await valueField(page).fill("new");
      await loseReply(page, "put", () => press(page, "Save"));
      await valueField(page).waitFor({ state: "detached" });
      expect(await page.locator("pre").innerText()).to.equal("new");
    });

    it("knows its own save, although the text was changed and sent again meanwhile @long", async () => {
      const { page, stored } = await open("#/keys?key=k", (client) => client.put("k", "old"));
      await press(page, "Edit");
      await valueField(page).fill("frist");
      await loseReply(page, "put", async () => {
        await press(page, "Save");
        await see(page, "may have been made");
        await valueField(page).fill("first");
        await press(page, "Save");
      });
      await see(page, "Version 2");
      await press(page, "Save");
      await stored("k", "first");
    });

    it("does not take a permanent key for the expiring one that it was to create @long", async () => {
      const { page } = await open("#/keys?prefix=k&new=1", (client) => client.put("k", ""));
      await page.getByLabel("Time to live").fill("60");
      await loseReply(page, "put", () => press(page, "Create"));
      await press(page, "Create");
      await see(page, "Look at it again");
    });

    it("takes a repeated Create or Delete as done @long", async () => {
      const { client, page } = await open("#/keys?new=1");
      await page.getByLabel("Key", { exact: true }).fill("k");
      await loseReply(page, "put", () => press(page, "Create"));
      await press(page, "Create");
      await press(page, "Delete…");
      await loseReply(page, "remove", () => press(page, "Delete"));
      await press(page, "Delete");
      await dialogCloses(page);
      expect(await client.get("k")).to.equal(null);
    });

    it("does not say that nothing was done, if the key has changed again @long", async () => {
      const { client, page } = await open("#/keys?key=k", (client) => client.put("k", "old"));
      await press(page, "Delete…");
      await loseReply(page, "remove", () => press(page, "Delete"));
      await client.put("k", "again");
      await press(page, "Delete");
      await see(page, "The attempt that got no answer may have been made");
      expect((await client.get("k"))?.text()).to.equal("again");
    });

    it("reads back a restore, an undo, a revert, and the deletion of a prefix @long", async () => {
      const { client, page, stored } = await open("#/keys?prefix=a/&key=a/k", async (client) => {
        for (const value of ["first", "second"]) await client.put("a/k", value);
      });
      const confirm = async (name: string, verb: string): Promise<void> => {
        await page.getByRole("button", { name: verb, exact: true }).waitFor();
        await loseOneReply(page, name);
        await press(page, verb);
        await dialogCloses(page);
      };
      await page.getByRole("link", { name: "Version 1" }).click();
      await press(page, "Restore…");
      await confirm("put", "Restore");
      await see(page, "Version 3");
      await press(page, "Undo the last change…");
      await confirm("undoKey", "Revert 1 key");
      await stored("a/k", "second");
      await press(page, "Delete all…");
      await confirm("removePrefix", "Delete 1 key");
      await client.put("a/other", "");
      await page.getByRole("link", { name: "Revert changes" }).click();
      await page.getByLabel("Since").fill("10m");
      await press(page, "Check…");
      await page.getByRole("button", { name: /^Revert \d/ }).waitFor();
      await confirm("revert", await page.getByRole("button", { name: /^Revert \d/ }).innerText());
      expect(await client.get("a/other")).to.equal(null);
    });

    it("reads back the removal of a job @long", async () => {
      const { client, page } = await open("#/queues?name=mail", addDeadJobs);
      await press(page, "Remove…");
      // The list is held still, so that the dialog does not merely leave with its row.
      await page.route("**/api/jobs", () => {});
      await loseOneReply(page, "changeJob");
      await press(page, "Remove it");
      await dialogCloses(page);
      expect((await client.queue("mail").counts()).dead).to.equal(2);
    });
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

  it("stores pasted line ends as they are, shows them, and lets the user choose others", async () => {
    const { page, stored } = await open("#/keys?new=1");
    await page.getByLabel("Key", { exact: true }).fill("k");
    await paste(page, "a\r\nb");
    await page.keyboard.type("\nc");
    await press(page, "Create");
    await stored("k", "a\r\nb\r\nc");

    await press(page, "Edit");
    expect(await page.getByLabel("Line ends").inputValue()).to.equal("\r\n");
    await valueField(page).press("Control+Home");
    await paste(page, "x\ny\r");
    await valueField(page).press("Control+End");
    await page.keyboard.press("Backspace");
    await page.keyboard.press("Backspace");
    expect(await page.locator("option:checked").innerText()).to.equal("Mixed or CR");
    await expectAccessible(page);
    await press(page, "Save");
    await stored("k", "x\ny\ra\r\nb");

    await see(page, "Version 2");
    await press(page, "Edit");
    await page.getByLabel("Line ends").selectOption("LF");
    await press(page, "Save");
    await stored("k", "x\ny\na\nb");
  });

  it("keeps the line ends of lines that are moved within a value @long", async () => {
    const { page, stored } = await open("#/keys?key=k", (client) => client.put("k", "a\r\nb\r\n"));
    await press(page, "Edit");
    for (const keys of ["Control+Home", "Shift+ArrowDown", "Control+X", "Control+End", "Control+V"])
      await valueField(page).press(keys);
    await press(page, "Save");
    await stored("k", "b\r\na\r\n");
  });

  it("has the earlier line ends again after an undo @long", async () => {
    const { page, stored } = await open("#/keys?key=k", (client) => client.put("k", "a\nb\r\nc\n"));
    await press(page, "Edit");
    await valueField(page).press("Control+A");
    await paste(page, "x\r\ny\r\n");
    for (const keys of [
      "Control+Z",
      "Control+A",
      "Control+X",
      "Control+V",
      "Backspace",
      "Control+Z",
      "Control+End",
      "z",
    ])
      await valueField(page).press(keys);
    await press(page, "Save");
    await stored("k", "a\nb\r\nc\nz");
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

  it("keeps a draft when the user follows the link to another member @long", async () => {
    const cluster = await startConsole({ nodes: 3 });
    await (await cluster.connect()).put("k", "old");
    const page = await openPage(urlOf(cluster, "#/keys?key=k"));
    await press(page, "Edit");
    await valueField(page).fill("secret");
    await cluster.kill("n1");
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

  it("shows a change far along a line, in a conflict and between versions", async () => {
    const line = (word: string): string => `${"x".repeat(5_000)}${word}${"y".repeat(5_000)}`;
    const { client, page } = await open("#/keys?key=k", (client) => client.put("k", line("before")));
    const expectChange = async (): Promise<void> => {
      expect(await page.locator("del").innerText()).to.match(/from column 4,961: x{40}beforey{40}…/);
      expect(await page.locator("ins").innerText()).to.match(/from column 4,961: x{40}aftery{40}…/);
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
    await press(page, "Older");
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
