// The small stand-ins: randomness, the process, the wall clock, worker threads and the logger.
import * as realCrypto from "node:crypto";
import { EventEmitter } from "node:events";
import { endianness } from "node:os";
import { currentProcess, runningWorld } from "../system/world.js";
import { setTimeout } from "./timers.js";

const HASHING_MS_MAX = 300;
const LEVELS = { trace: 10, debug: 20, info: 30, warn: 40, error: 50, fatal: 60 };

/** Stands in for `Math.random`. */
export const random = (): number => currentProcess().random.fraction();

export const crypto = {
  createCipheriv: realCrypto.createCipheriv,
  createDecipheriv: realCrypto.createDecipheriv,
  hkdfSync: realCrypto.hkdfSync,
  createHash: realCrypto.createHash,
  createHmac: realCrypto.createHmac,
  // A node calls this only if its worker cannot start, which a simulated one always can.
  scrypt: undefined,
  scryptSync: realCrypto.scryptSync,
  timingSafeEqual: realCrypto.timingSafeEqual,
  randomBytes: (count: number): Buffer => Buffer.from(Array.from({ length: count }, () => random() * 256)),
  randomInt: (from: number, to: number): number => from + Math.floor(random() * (to - from)),
};

export const os = {
  endianness,
  hostname: (): string => currentProcess().machine.name,
  tmpdir: (): string => "/tmp",
  uptime: (): number => (currentProcess().nowMs - currentProcess().machine.bootedAtMs) / 1000,
};

export const simulatedProcess = {
  pid: 1,
  platform: "linux",
  env: {},
  versions: { node: "24.0.0" },
  stdout: { isTTY: false },
  nextTick: process.nextTick.bind(process),
  once: (): void => undefined,
  memoryUsage: { rss: (): number => 0 },
  constrainedMemory: (): number => 0,
  uptime: (): number => currentProcess().readClock() / 1000,
  cpuUsage: (): object => ({ user: Math.floor(currentProcess().ranMs * 1000), system: 0 }),
  emitWarning: (warning: string): void =>
    runningWorld()?.tell(currentProcess().machine.name, `warning: ${warning}`),
};

export class SimulatedDate extends Date {
  static override now(): number {
    return currentProcess().machine.wallMs(currentProcess().nowMs);
  }

  constructor(value: number | string = SimulatedDate.now()) {
    super(value);
  }
}

/**
 * The context ends with the synchronous part of the callback. The real class would turn on promise hooks, which slow
 * down every simulated process.
 */
export class AsyncLocalStorage<T> {
  #store: T | undefined;

  run<R>(store: T, callback: (...values: unknown[]) => R, ...values: unknown[]): R {
    const outer = this.#store;
    this.#store = store;
    try {
      return callback(...values);
    } finally {
      this.#store = outer;
    }
  }

  getStore(): T | undefined {
    return this.#store;
  }
}

/** No context outlasts a synchronous call here, so there is none to restore. */
export class AsyncResource {
  runInAsyncScope<R>(callback: (...values: unknown[]) => R, self: unknown, ...values: unknown[]): R {
    return callback.apply(self, values);
  }
}

/** Returns a stand-in for the one worker thread that a node starts, which hashes passwords. */
export function workerThreads(): object {
  class Worker extends EventEmitter {
    postMessage(args: Parameters<typeof realCrypto.scryptSync>): void {
      setTimeout(
        () => this.emit("message", realCrypto.scryptSync(...args)),
        currentProcess().random.magnitude(1, HASHING_MS_MAX),
      );
    }

    unref(): void {}

    terminate(): void {
      this.removeAllListeners("message");
      currentProcess().post(() => this.emit("exit"));
    }
  }
  return { Worker };
}

/** Sends the log lines of every level to the world. */
export const pino = {
  levels: { values: LEVELS, labels: {} },
  pino(): object {
    const { machine, world } = currentProcess();
    const logger =
      (level: string) =>
      (fields: unknown, text?: string): void => {
        const error = (fields as { readonly error?: unknown }).error;
        world.tell(
          machine.name,
          `${level}: ${text ?? String(fields)}${level === "fatal" ? `\n${String(error)}` : ""}`,
        );
      };
    return Object.fromEntries(Object.keys(LEVELS).map((level) => [level, logger(level)]));
  },
};

/** Stands in for prom-client's function of this name, which would measure the real process with real timers. */
export function collectDefaultMetrics({ register }: { readonly register: object }): void {
  const getSingleMetric = (name: string) =>
    name.startsWith("process_cpu") ? { inc: () => undefined } : undefined;
  Object.assign(register, { getSingleMetric });
}
