import { fork } from "node:child_process";
import { once } from "node:events";
import { get } from "node:http";
import type { IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { Random, closeWithTest, log, seed, until } from "@raftkv/kit";
import type { Client } from "@raftkv/client";
import type { Report } from "./copy.js";

const COPIES = 3;
const LIMIT = 100;
const CALLERS = 16;
const HOUR_MS = 3_600_000;

/** Three processes of `copy.ts`, whose clocks are `apartMs` apart. Each check returns what went wrong. */
export class Service {
  readonly #ports: number[] = [];
  /** Maps each scheduled time to the answers that the copies got for it. */
  readonly #times = new Map<number, Report["kind"][]>();

  static async start(endpoints: readonly string[], apartMs: number): Promise<Service> {
    const service = new Service();
    // The clocks start at a full hour, so that the rate limit's window does not end during the check.
    const offsetMs = -(Date.now() % HOUR_MS);
    for (let copy = 0; copy < COPIES; copy++) {
      const args = [endpoints.join(), String(offsetMs + copy * apartMs)];
      const child = fork(new URL("./copy.js", import.meta.url), args, { execArgv: [] });
      closeWithTest({ close: async () => void child.kill("SIGKILL") });
      child.on("message", (report: Report) => {
        if (report.kind === "listening") service.#ports.push(report.port);
        else service.#times.set(report.time, [...(service.#times.get(report.time) ?? []), report.kind]);
      });
    }
    await until("the copies listen", () => service.#ports.length === COPIES);
    return service;
  }

  /** Sends the requests of one caller to all copies in turn. `fault` starts when a third of the limit has passed. */
  async checkLimit(caller: string, requests: number, fault?: () => Promise<unknown>): Promise<string[]> {
    let [passed, refused, slowestMs] = [0, 0, 0];
    let faulted: Promise<void> | undefined;
    await inParallel(requests, async (n) => {
      const startMs = performance.now();
      const { status } = await this.#ask(n, `/limited/${caller}`);
      slowestMs = Math.max(slowestMs, performance.now() - startMs);
      if (status === 429) refused += 1;
      if (status === 200 && (passed += 1) === Math.floor(LIMIT / 3))
        faulted = fault?.().then(() => log(`the fault was complete when ${passed} requests had passed`));
    });
    await faulted;
    const outcome = `limit, ${caller}: ${passed} of ${requests} requests passed, ${refused} were refused`;
    log(`${outcome}; the slowest took ${Math.round(slowestMs)} ms`);
    return passed === LIMIT && refused === requests - LIMIT ? [] : [outcome];
  }

  /** Races a logout on one copy with a visit on another, which ends by touching or by saving its session. */
  async checkLogouts(client: Client, ending: "touch" | "save", races: number): Promise<string[]> {
    const random = new Random(seed());
    let [overlaps, revived, failed] = [0, 0, 0];
    await inParallel(races, async (n) => {
      const { cookie } = await this.#ask(n, "/login");
      let isLoggedOut = false;
      const visit = this.#ask(n + 1, `/visit/${ending}/${random.below(40)}`, cookie).then(
        ({ body, status }) => {
          if (body === "alice" && isLoggedOut) overlaps += 1;
          return status;
        },
      );
      await sleep(random.below(10));
      const logout = await this.#ask(n + 2, "/logout", cookie);
      isLoggedOut = true;
      if ((await visit) !== 200 || logout.status !== 200) failed += 1;
      if ((await this.#ask(n, "/visit/touch/0", cookie)).body !== "nobody") revived += 1;
    });
    const left = await client.count({ prefix: "sessions/" });
    const outcome = `logout and ${ending}: ${revived} of ${races} sessions revived, ${left} keys left, ${failed} failures`;
    log(`${outcome}; ${overlaps} visits read the session before the logout and ended after it`);
    return revived + left + failed === 0 && overlaps > 0 ? [] : [`${outcome}, ${overlaps} overlaps`];
  }

  /** Waits until the latest clock has reached `count` times that the other two had reached before. */
  async checkSchedule(count: number, apartMs: number): Promise<string[]> {
    const contested = () => [...this.#times.values()].filter((answers) => answers.length >= COPIES);
    const deadlineMs = performance.now() + 2 * apartMs + count * 1_000 + 60_000;
    while (contested().length < count && performance.now() < deadlineMs) await sleep(200);
    const runs = (answers: Report["kind"][]): number => answers.filter((kind) => kind === "ran").length;
    const twice = [...this.#times.values()].filter((answers) => runs(answers) > 1).length;
    const missed = contested().filter((answers) => runs(answers) === 0).length;
    const outcome = `schedule: ${twice} of ${this.#times.size} times ran twice; all copies asked for ${contested().length}, and ${missed} of those did not run`;
    log(outcome);
    return twice + missed === 0 && contested().length >= count ? [] : [outcome];
  }

  async #ask(copy: number, path: string, cookie = "") {
    const request = get({ host: "127.0.0.1", port: this.#ports[copy % COPIES], path, headers: { cookie } });
    const [response] = (await once(request, "response")) as [IncomingMessage];
    const body = await text(response);
    return { status: response.statusCode, body, cookie: response.headers["set-cookie"]?.[0]?.split(";")[0] };
  }
}

async function inParallel(count: number, work: (n: number) => Promise<void>): Promise<void> {
  let next = 0;
  const caller = async (): Promise<void> => {
    while (next < count) await work(next++);
  };
  await Promise.all(Array.from({ length: CALLERS }, caller));
}
