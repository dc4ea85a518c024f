// The checks reach the protocol's client only through the guide's samples, so they cannot be kinder to it than a user is.
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { FOLDER } from "./libraries.js";

const GUIDE = new URL("../../../../docs/http-streams.md", import.meta.url);

export interface Producer {
  readonly epoch: number;
  readonly inFlightCount: number;
  append(message: string): void;
  flush(): Promise<void>;
  restart(): Promise<void>;
  close(): Promise<unknown>;
}

export interface Guide {
  openProducer(url: string, epoch: number, onError: (error: Error) => void): Promise<Producer>;
  follow(url: string, live: "sse" | "long-poll", onMessage: (message: number) => void): Promise<void>;
}

/** Imports the samples that use the protocol's client, exactly as they are printed. */
export async function loadGuide(): Promise<Guide> {
  const samples = [...readFileSync(GUIDE, "utf8").matchAll(/^```js\n(.*?)^```/gms)]
    .map(([, code = ""]) => code)
    .filter((code) => code.includes("@durable-streams/client"));
  const file = join(FOLDER, `${process.pid}.guide.mjs`);
  writeFileSync(file, samples.join("\n"));
  try {
    return (await import(pathToFileURL(file).href)) as Guide;
  } finally {
    rmSync(file);
  }
}

/** Follows a stream whose messages should be the numbers from 0. */
export class Reader {
  isDone = false;
  #next = 0;
  #wrong: string | null = null;

  constructor(guide: Guide, url: string, live: "sse" | "long-poll") {
    void guide
      .follow(url, live, (message) => {
        if (message !== this.#next) this.#wrong ??= `expected message ${this.#next}, got ${message}`;
        this.#next = message + 1;
      })
      .catch((error: unknown) => (this.#wrong ??= String(error)))
      .finally(() => (this.isDone = true));
  }

  /** Returns nothing if the reader has had each of the messages once and in order. */
  complaints(messages: number): string[] {
    if (this.#wrong !== null) return [this.#wrong];
    return this.#next === messages ? [] : [`a reader ended after ${this.#next} messages`];
  }
}
