import { until } from "@raftkv/kit";
import { expect } from "chai";
import { describeInBrowser, expectAccessible, openPage, startConsole, urlOf } from "./support/browser.js";
import { addAnn, codeOf, visit } from "./support/visit.js";

const HOSTILE = `<img src=x onerror="alert(1)">\u202e\x1b`;
const SHOWN = `<img src=x onerror="alert(1)">\\u{202e}\\x1b`;

describeInBrowser("the console's clients and sizes", () => {
  it("show the sizes of folders and the clients of another member, with their names as text", async () => {
    const cluster = await startConsole({ nodes: 3 });
    const client = await cluster.connect({ clientName: HOSTILE });
    for (const key of [`${HOSTILE}/1`, `${HOSTILE}/1`, "gone/1"]) await client.put(key, "v".repeat(2_010));
    await client.delete("gone/1");
    const follower = (await cluster.leader()).name === "n1" ? "n2" : "n1";
    const page = await openPage(urlOf(cluster, "#/keys", follower));
    const expectText = async (): Promise<void> => {
      expect(await page.locator("main img").count()).to.equal(0);
      await expectAccessible(page);
      await page.setViewportSize({ width: 360, height: 700 });
      expect(await page.evaluate("document.documentElement.scrollWidth")).to.be.at.most(360);
      await page.setViewportSize({ width: 1280, height: 700 });
    };
    await page.getByRole("button", { name: "Sizes" }).click();
    const rows = page.locator("table", { hasText: "History" }).locator("tbody tr");
    await rows.first().waitFor();
    expect((await rows.allInnerTexts()).map((row) => row.split(/\s*\t\s*/))).to.deep.equal([
      [`${SHOWN}/`, "1", "2.0 KiB", "2.0 KiB"],
      ["gone/", "0", "0 B", "2.0 KiB"],
      ["Total", "1", "2.0 KiB", "4.0 KiB"],
    ]);
    await expectText();
    await page.getByRole("link", { name: "Clients" }).click();
    await until("the client has a rate, a total and its holdings", async () => {
      await client.get("key");
      return (await page.getByRole("cell", { name: SHOWN }).count()) === 3;
    });
    await expectText();
  });

  it("are only for root (A10)", async () => {
    const cluster = await startConsole();
    await addAnn(await cluster.connect());
    for (const [user, code] of [
      ["ann", "PERMISSION_DENIED"],
      ["root", "no refusal"],
    ] as const) {
      const call = await visit(cluster, { user });
      const codes = [
        await codeOf(call("clients", {})),
        await codeOf(call("holders", {})),
        await codeOf(call("folderSizes", { prefix: "team/" })),
      ];
      expect(codes).to.deep.equal([code, code, code]);
    }
  });
});
