import { fileURLToPath } from "node:url";
import { log, until } from "@raftkv/kit";
import { launchChromium } from "@raftkv/kit/browser";
import { Server } from "./servers.js";

const EXAMPLE = fileURLToPath(new URL("../../../../examples/dist/resumable-answer.js", import.meta.url));
const ANSWER = Array.from({ length: 60 }, (_, at) => ` word${at + 1}`).join("");

export async function reloadInBrowser({ endpoints }: { readonly endpoints: string[] }): Promise<boolean> {
  const browser = await launchChromium();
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
      await until(
        `the page shows ${word}`,
        async () => (await page.textContent("#answer"))?.includes(word) === true,
      );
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
