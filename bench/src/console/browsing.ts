import { log } from "@raftkv/kit";
import type { Page } from "@raftkv/kit/browser";
import { keyAt, openPage } from "./scene.js";
import type { Scene } from "./scene.js";

const STEP_MS_MAX = 200;
const ROUNDS = 3;
const TIMEOUT = { timeout: 120_000 };

/** Goes to an address and returns the time, measured in the page, until a frame shows the text. */
function timeTo(page: Page, hash: string, text: string): Promise<number> {
  return page.evaluate<number>(`new Promise((resolve) => {
    const beganMs = performance.now();
    location.hash = ${JSON.stringify(hash)};
    const look = () => document.querySelector("main").textContent.includes(${JSON.stringify(text)})
      ? resolve(performance.now() - beganMs) : requestAnimationFrame(look);
    requestAnimationFrame(look);
  })`);
}

/** Times each step from the click to the picture, and every call that the page makes meanwhile. */
export async function measureBrowsing(scene: Scene, keys: number): Promise<boolean> {
  const late = keys - (keys % 4) - 400;
  const [order, user] = [keyAt(late), keyAt(late + 3)];
  const steps = [
    ["the top level", "#/keys", "users/"],
    ["a folder with half of the keys", "#/keys?prefix=orders/", "00000058"],
    ["a page near its end", `#/keys?prefix=orders/&from=${order}`, keyAt(late + 58).slice(-8)],
    ["one key", `#/keys?prefix=orders/&from=${order}&key=${order}`, "Version 1"],
    ["a hundred large folders", "#/keys?prefix=shops/", "29/"],
    ["a folder of many small folders", `#/keys?prefix=users/&from=${user}`, keyAt(late + 119).slice(6, -4)],
    ["a search with many matches", "#/keys?find=00", "orders/00000058"],
  ] as const;
  const page = await openPage(scene, "n2", "members");
  const callsMs: number[] = [];
  page.on("requestfinished", (request) => callsMs.push(request.timing().responseEnd));
  await page.getByText("Users and roles").waitFor();
  const times = steps.map((): number[] => []);
  for (let round = 0; round < ROUNDS; round += 1)
    for (const [at, [, hash, text]] of steps.entries()) times[at]?.push(await timeTo(page, hash, text));
  for (const [at, [name]] of steps.entries()) log(`${name}: ${times[at]?.map(Math.round).join(", ")} ms`);
  await timeTo(page, "#/members", "Users and roles");
  const searchMs = await timeTo(page, "#/keys?find=absent", "Searched ").then(Math.round);
  log(`a search through all keys, in steps: ${searchMs} ms`);
  await page.goto(page.url().replace(/#.*/, "#/keys?prefix=orders/"));
  const beganMs = performance.now();
  await page.getByRole("button", { name: "Delete all" }).click();
  await page.getByRole("heading", { name: /^Delete [\d,]+ keys/ }).waitFor(TIMEOUT);
  log(`an exact count of half of the keys, in steps: ${Math.round(performance.now() - beganMs)} ms`);
  await page.close();
  const [stepMs, callMs] = [Math.max(...times.flat()), Math.max(...callsMs)];
  log(`slowest step: ${Math.round(stepMs)} ms; slowest of ${callsMs.length} calls: ${Math.round(callMs)} ms`);
  return Math.max(stepMs, callMs) <= STEP_MS_MAX;
}
