import { until } from "@raftkv/kit";
import { expect } from "chai";
import {
  describeInBrowser,
  expectAccessible,
  openPage,
  startConsole,
  takeFaults,
  urlOf,
} from "./support/browser.js";

describeInBrowser("the harness for browser tests", () => {
  it("notices a violated policy, an uncaught error, and text of low contrast", async () => {
    const page = await openPage(urlOf(await startConsole()));
    await page.getByRole("navigation").first().waitFor();
    await expectAccessible(page);
    expect(takeFaults()).to.deep.equal([]);

    await page.evaluate(`
      new Image().src = "http://other.test:1/";
      setTimeout(() => { throw new Error("planted"); });
      const pale = Object.assign(document.createElement("p"), { textContent: "pale" });
      Object.assign(pale.style, { color: "#ccc", background: "#fff" });
      document.body.prepend(pale);
    `);
    let seen = "";
    await until("both faults are reported", () => {
      seen += takeFaults().join("\n");
      return seen.includes("policy violated: img-src") && seen.includes("uncaught: Error: planted");
    });
    const failure = await expectAccessible(page).catch((error: { actual: string }) => error.actual);
    expect(failure).to.contain("color-contrast");
    takeFaults();
  });
});
