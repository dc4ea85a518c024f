import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { closeWithTest, temporaryDirectory } from "@raftkv/kit";
import { expect } from "chai";
import { describeInBrowser, expectAccessible, openPage, startConsole, urlOf } from "./support/browser.js";

describeInBrowser("the view of the cluster", () => {
  it("shows how far the backup reaches, its location as text, and why it fails", async () => {
    const folder = temporaryDirectory();
    closeWithTest({ close: () => rmSync(folder, { recursive: true, force: true }) });
    const [backupTo, backupKeyFile] = [join(folder, "<b>shop"), join(folder, "key")];
    mkdirSync(backupTo);
    writeFileSync(backupKeyFile, "ab".repeat(32));
    const cluster = await startConsole({ settings: { backupTo, backupKeyFile, backupEveryMs: 100 } });
    const client = await cluster.connect();
    const { revision } = await client.put("a", "1");
    const page = await openPage(urlOf(cluster));
    await page.locator(".facts > div", { hasText: `Restorable revision${revision}` }).waitFor();
    await page.getByText(backupTo, { exact: true }).waitFor();
    rmSync(backupTo, { recursive: true });
    await client.put("a", "2");
    await page.getByText("The cluster is serving, but n1 cannot use the backup.").waitFor();
    await page.getByText("(BACKUP_MISSING)").waitFor();
    await expectAccessible(page);
  });

  it("shows the next leader after a kill, with the reason and the election, and then the lost majority @long", async () => {
    const cluster = await startConsole({ nodes: 3 });
    const first = await cluster.leader();
    const peer = first.members.find(({ name }) => name === first.name)?.peer;
    const [own = "", other = ""] = cluster.names.filter((name) => name !== first.name);
    const page = await openPage(urlOf(cluster, "", own));
    const row = (name: string) =>
      page.getByRole("row").filter({ has: page.getByTitle(name, { exact: true }) });
    await page.getByText("The cluster is healthy.").waitFor();
    await row(first.name).getByText("leader").waitFor();
    const figures = {
      "Disk free": /^[\d.,]+\s[KMGT]iB$/,
      Memory: /^[\d.,]+\s[MG]iB$/,
      Version: /^\d+\.\d+\.\d+/,
    };
    for (const [label, hasText] of Object.entries(figures))
      await row(other).locator(`[data-label="${label}"]`, { hasText }).waitFor();

    await cluster.kill(first.name);
    const next = await cluster.leader();
    await row(next.name).getByText("leader").waitFor();
    await page.getByText(`The cluster is serving, but ${first.name} is down.`).waitFor();
    await row(first.name).getByText("down", { exact: true }).waitFor();
    await page.getByText(`Nothing listens at its peer address, ${peer}.`).waitFor();
    await page.getByText(`raftkv member replace ${first.name}`).waitFor();
    await page.getByText(`${next.name} was elected in term ${next.term}`).waitFor();
    expect(await page.locator("canvas").count()).to.equal(4);
    await expectAccessible(page);

    await cluster.kill(other);
    await page.getByText("The cluster has no majority.").waitFor();
    await page.getByText(`${own} reaches 1 of 3 voters`).waitFor();
    await page.emulateMedia({ colorScheme: "dark" });
    await page.setViewportSize({ width: 390, height: 844 });
    await expectAccessible(page);
    expect(await page.evaluate("document.documentElement.scrollWidth")).to.be.at.most(390);

    await cluster.kill(own);
    await page.getByText("The state of the cluster is unknown.").waitFor();
  });
});
