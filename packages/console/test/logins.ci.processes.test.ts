import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect } from "chai";
import { describeInBrowser, openPage, startConsole, urlOf } from "./support/browser.js";
import type { Page } from "./support/browser.js";
import { startProxy } from "./support/proxy.js";
import { PASSWORD, addAnn } from "./support/visit.js";

const pem = (name: string): string =>
  fileURLToPath(new URL(`../../../tests/certificates/${name}.pem`, import.meta.url));
const press = (page: Page, name: string): Promise<void> =>
  page.getByRole("button", { name, exact: true }).click();
const see = (page: Page, text: string): Promise<void> => page.getByText(text).first().waitFor();

async function logIn(page: Page, user: string): Promise<void> {
  await page.getByLabel("User", { exact: true }).fill(user);
  await page.getByLabel("Password").fill(PASSWORD);
  await press(page, "Log in");
  await see(page, `${user} on n1`);
}

/** Starts a node with the users root and ann, in which root has deleted one key of each folder. */
async function openAs(user: string, view: string, settings = {}) {
  const cluster = await startConsole({ settings });
  const client = await cluster.connect();
  for (const key of ["public/gone", "secret/gone", "team/gone"]) {
    await client.put(key, "");
    await client.delete(key);
  }
  await client.put("team/kept", "value");
  await addAnn(client);
  const page = await openPage(urlOf(cluster, view));
  await logIn(page, user);
  return { cluster, page };
}

async function createKey(page: Page, key: string): Promise<void> {
  await page.getByRole("link", { name: "New key" }).click();
  await page.getByLabel("Key", { exact: true }).fill(key);
  await page.locator("textarea").fill("typed");
  await press(page, "Create");
  await see(page, "Version 1");
}

describeInBrowser("the console's logins", () => {
  it("keep a draft for its user's next login, and show it to no other user", async () => {
    const { cluster, page } = await openAs("root", "#/keys?new=1");
    await page.locator("textarea").fill("root's secret");
    const logInAgain = async (user: string): Promise<string> => {
      await page.evaluate("sessionStorage.setItem('raftkv-ticket', 'expired')");
      // The page polls its node, so it soon asks for a login by itself.
      await logIn(page, user);
      await page.goto(urlOf(cluster, "#/keys?new=1"));
      return page.locator("textarea").inputValue();
    };
    expect(await logInAgain("root")).to.equal("root's secret");
    expect(await logInAgain("ann")).to.equal("");
  });

  it("end in every tab with a log-out, also in one that is on another page meanwhile @long", async () => {
    const { cluster, page } = await openAs("root", "#/keys?new=1");
    const duplicate = async (): Promise<Page> => {
      const [copy] = await Promise.all([
        page.waitForEvent("popup"),
        page.evaluate("void open(location.href)"),
      ]);
      await see(copy, "root on n1");
      return copy;
    };
    const [second, away] = [await duplicate(), await duplicate()];
    await second.locator("textarea").fill("a draft");
    await away.goto(urlOf(cluster, "health"));
    await press(page, "Log out");
    await away.goBack();
    for (const tab of [page, second, away]) {
      await tab.getByLabel("Password").waitFor();
      expect(await tab.evaluate("sessionStorage.getItem('raftkv-ticket')")).to.equal(null);
    }
    await logIn(second, "root");
    expect(await second.locator("textarea").inputValue()).to.equal("");
  });

  it("go on if the user keeps a draft instead of logging out @long", async () => {
    const { page } = await openAs("root", "#/keys?new=1");
    page.on("dialog", (dialog) => void dialog.dismiss());
    await page.getByLabel("Key", { exact: true }).fill("k");
    await page.locator("textarea").fill("a draft");
    await press(page, "Log out");
    expect(await page.evaluate("sessionStorage.getItem('raftkv-ticket')")).to.not.equal(null);
    await press(page, "Cancel");
    expect(await page.locator("textarea").inputValue()).to.equal("a draft");
    await press(page, "Log out");
    await press(page, "Discard and log out");
    await logIn(page, "root");
    expect(await page.locator("textarea").inputValue()).to.equal("");
  });

  it("show at the top the deleted keys that the user may read @long", async () => {
    const { page } = await openAs("ann", "#/keys?deleted=1");
    await see(page, "team/gone");
    expect(await page.locator("td a", { hasText: "gone" }).allInnerTexts()).to.deep.equal([
      "team/gone",
      "public/gone",
    ]);
  });

  it("offer no Undo or Revert where the user may only read @long", async () => {
    const { cluster, page } = await openAs("ann", "#/keys?prefix=public/&deleted=1");
    await see(page, "public/gone");
    await see(page, "There are no keys that you may read");
    expect(await page.getByText(/Undo…|Revert changes/).count()).to.equal(0);
    await page.goto(urlOf(cluster, "#/keys?prefix=team/&deleted=1"));
    for (const offer of ["Undo…", "Revert changes"]) await see(page, offer);
  });

  it("offer root no change with --console read-only", async () => {
    const cluster = await startConsole({ settings: { console: "read-only" } });
    const client = await cluster.connect();
    for (const key of ["a/k", "a/k", "a/gone"]) await client.put(key, "value");
    await client.delete("a/gone");
    await client.queue("mail").add(1, { id: "later", delayMs: 3_600_000 });
    await addAnn(client);
    const page = await openPage(urlOf(cluster));
    await logIn(page, "root");
    await see(page, "read-only");
    const views = {
      "keys?prefix=a/&key=a/k": "Version 2",
      "keys?deleted=1": "a/gone",
      "queues?name=mail": "Due at",
    };
    for (const [view, text] of Object.entries(views)) {
      await page.goto(urlOf(cluster, `#/${view}`));
      await see(page, text);
      expect((await page.locator("main :is(button, .button)").allInnerTexts()).join(), view).to.not.match(
        /Edit|Delete|New key|Undo|Revert|Add|Pause|Run|Remove/,
      );
    }
  });

  it("work below a proxy's path, from the login to the log-out", async () => {
    const cluster = await startConsole({ settings: { consoleHosts: "proxy.test" } });
    await addAnn(await cluster.connect());
    const base = `http://proxy.test:${await startProxy(cluster.endpoint("n1"), false)}/tools/kv/`;
    const page = await openPage(`${base}#/keys`);
    await logIn(page, "ann");
    await createKey(page, "team/k");
    await press(page, "Log out");
    await page.getByLabel("Password").waitFor();
    expect(page.url()).to.equal(`${base}#/keys?key=team/k`);
  });

  it("take a client certificate over TLS, and offer no log-out that could not end it", async () => {
    const tls = { certFile: pem("server"), keyFile: pem("server-key"), trustedCaFile: pem("ca") };
    const cluster = await startConsole({ settings: { ...tls, clientCertAuth: true } });
    const [ca, cert, key] = [
      readFileSync(pem("ca")),
      readFileSync(pem("client")),
      readFileSync(pem("client-key")),
    ];
    const client = await cluster.connect({ tls: { ca, cert, key } });
    await client.auth.addUser("raftkv test client", null);
    await client.auth.grant("raftkv test client", "root");
    await addAnn(client);
    const origin = `https://${cluster.endpoint("n1")}`;
    const clientCertificates = [{ origin, cert, key }];
    const page = await openPage(`${origin}/#/keys`, { ignoreHTTPSErrors: true, clientCertificates });
    await see(page, "raftkv test client on n1");
    await createKey(page, "k");
    expect((await client.get("k"))?.text()).to.equal("typed");
    expect(await page.getByRole("button", { name: "Log out" }).count()).to.equal(0);
  });
});
