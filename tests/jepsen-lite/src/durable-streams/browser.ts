import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import { log, until } from "@raftkv/kit";
import { load } from "./libraries.js";
import { Server } from "./servers.js";

/** The parts of `playwright-core` that this check uses. */
interface Playwright {
  readonly chromium: {
    launch(options: object): Promise<{ newPage(): Promise<Page>; close(): Promise<void> }>;
  };
}

interface Page {
  goto(url: string): Promise<unknown>;
  reload(): Promise<unknown>;
  title(): Promise<string>;
  textContent(selector: string): Promise<string>;
  on(event: "request", listener: (request: { url(): string }) => void): void;
}

const EXAMPLE = fileURLToPath(new URL("../../../../examples/dist/resumable-answer.js", import.meta.url));
const ANSWER = Array.from({ length: 60 }, (_, at) => ` word${at + 1}`).join("");
/** These flags keep Chromium from contacting anything but the example. */
const OFFLINE = [
  "--disable-background-networking",
  "--disable-component-update",
  "--disable-sync",
  "--no-proxy-server",
  "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
];

export function findChromium(): string | null {
  const folders = (process.env["PATH"] ?? "").split(delimiter);
  const candidates = folders.flatMap((folder) =>
    ["chromium", "chromium-browser"].map((name) => join(folder, name)),
  );
  return candidates.find((path) => existsSync(path)) ?? null;
}

export async function reloadInBrowser(
  { endpoints }: { readonly endpoints: string[] },
  executablePath: string,
): Promise<boolean> {
  const browser = await (load("playwright-core") as Playwright).chromium.launch({
    executablePath,
    args: OFFLINE,
  });
  const example = new Server([EXAMPLE, endpoints.join(",")]);
  try {
    const page = await browser.newPage();
    const resumedAt: number[] = [];
    page.on("request", (request) => {
      const seq = /offset=[0-9a-f]+_(\d+)/.exec(request.url())?.[1];
      if (seq !== undefined) resumedAt.push(Number(seq) - 1);
    });
    await page.goto((await example.start()).url);
    for (const word of ["word5", "word25"]) {
      await until(`the page shows ${word}`, async () => (await page.textContent("#answer")).includes(word));
      await page.reload();
    }
    await until("the answer is complete", async () => (await page.title()) === "Done");
    const text = await page.textContent("#answer");
    log(
      `browser: reloaded after words ${resumedAt.join(" and ")} of 60; ${text === ANSWER ? "the page shows each word once" : `WRONG: ${text}`}`,
    );
    return text === ANSWER && resumedAt.some((words) => words < 60);
  } finally {
    await Promise.all([browser.close(), example.kill()]);
  }
}
