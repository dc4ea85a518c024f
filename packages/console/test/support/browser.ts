// Tests of the page in a real browser. The browser is a process, so their files are named `*.processes.test.ts`.
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { consoleProtocol } from "@raftkv/console";
import { etcdApi } from "@raftkv/etcd";
import { PATIENCE_MS, closeWithTest } from "@raftkv/kit";
import { findChromium, launchChromium } from "@raftkv/kit/browser";
import type { Browser, BrowserContextOptions, Page } from "@raftkv/kit/browser";
import { startCluster } from "@raftkv/kit/cluster";
import type { Cluster, LocalNodes, LocalNodesOptions } from "@raftkv/kit/cluster";
import type * as Axe from "axe-core";
import { expect } from "chai";

export type { Locator, Page } from "@raftkv/kit/browser";

const WCAG_AA = ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa"];

let browser: Browser | null = null;
/** The faults of all console pages since the last test ended. */
const faults: string[] = [];

/**
 * Declares a suite with one browser. A test fails if a page from `openPage` violates its content security policy,
 * throws an uncaught error, or sends a request to another origin.
 */
export function describeInBrowser(title: string, declare: () => void): void {
  describe(title, () => {
    before(async function () {
      if (findChromium() === null && process.env["RAFTKV_TEST_NEEDS_BROWSER"] !== "1") {
        console.log("      skipped: chromium is not installed (Debian: apt-get install chromium)");
        this.skip();
      }
      browser = await launchChromium();
    });
    // The check runs inside the test, because a failing `afterEach` hook would skip the remaining tests.
    beforeEach(function () {
      const test = this.currentTest as Mocha.Test;
      const body = test.fn as Mocha.AsyncFunc;
      test.fn = async function (this: Mocha.Context) {
        try {
          await body.call(this);
        } finally {
          // A fault of the page usually explains a failed assertion, so it replaces that error.
          expect(takeFaults().join("\n"), "the page's faults").to.equal("");
        }
      };
    });
    after(() => browser?.close());
    declare();
  });
}

/** Returns the faults so far, which then do not fail the test. */
export function takeFaults(): string[] {
  return faults.splice(0);
}

/** Starts a cluster in this process that serves the console and etcd's API. It has one node by default. */
export function startConsole(options: LocalNodesOptions = {}): Promise<LocalNodes> {
  return startCluster({ nodes: 1, parts: { protocols: [etcdApi, consoleProtocol] }, ...options });
}

/** Returns the address of a view, such as `#/keys`, on one node. */
export function urlOf(cluster: Cluster, view = "", name = "n1"): string {
  return `http://${cluster.endpoint(name)}/${view}`;
}

/** Opens a blank page in a fresh context, which is closed with the test. Nothing checks what the page does. */
export async function newPage(options: BrowserContextOptions = {}): Promise<Page> {
  if (browser === null) throw new Error("a test that opens a page must be inside describeInBrowser");
  const context = closeWithTest(await browser.newContext(options));
  context.setDefaultTimeout(PATIENCE_MS);
  return context.newPage();
}

/** Opens the console as a new visitor. `options` takes, for example, `viewport` and `colorScheme`. */
export async function openPage(url: string, options: BrowserContextOptions = {}): Promise<Page> {
  const page = await newPage(options);
  page.on("pageerror", (error) => faults.push(`uncaught: ${error.stack ?? error.message}`));
  page.on("request", (request) => {
    const isForeign = new URL(request.url()).origin !== new URL(url).origin;
    // A person may follow a link to another member's console.
    if (isForeign && !request.isNavigationRequest()) faults.push(`another origin: ${request.url()}`);
  });
  await page.exposeFunction("reportViolation", (what: string) => faults.push(`policy violated: ${what}`));
  await page.addInitScript(
    `addEventListener("securitypolicyviolation", (event) =>
      reportViolation([event.effectiveDirective, event.blockedURI, event.sample].join(" ")))`,
  );
  await page.goto(url);
  return page;
}

/** Asserts that axe-core finds no violation of WCAG AA in the page as it is now. */
export async function expectAccessible(page: Page): Promise<void> {
  // The debugging protocol evaluates the library, so the page's own policy stays in force.
  if (!(await page.evaluate("'axe' in window")))
    await page.evaluate(readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8"));
  const options: Axe.RunOptions = { runOnly: WCAG_AA, resultTypes: ["violations"], preload: false };
  const violations = await page.evaluate<Axe.Result[]>(
    `axe.run(${JSON.stringify(options)}).then(({ violations }) => violations)`,
  );
  const lines = violations.flatMap(({ id, nodes }) =>
    nodes.map(({ failureSummary, html }) => `${id}: ${html}\n${failureSummary}`),
  );
  expect(lines.join("\n\n"), "violations of WCAG AA").to.equal("");
}
