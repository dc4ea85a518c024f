// Asks the system's resolver, so that /etc/hosts, search domains and the order of IPv4 and IPv6 apply as usual (C25).
//
// `dns.lookup` blocks a thread of the pool that also serves the disk. It cannot be cancelled, only half of the pool
// may run lookups, and even `process.exit` waits for it. So one lookup at a time runs there. If that one is stuck, the
// others run in `getent`, which calls the same function of the C library in a process of its own.
import { spawn } from "node:child_process";
import { createSocket } from "node:dgram";
import dns from "node:dns";
import type { LookupAddress } from "node:dns";
import { setMaxListeners } from "node:events";
import { isIP } from "node:net";
import type { Socket } from "node:net";
import { clearTimeout, performance, setTimeout } from "@raftkv/base/timers";

/** A lookup that takes longer than this has probably met a name server that does not answer. */
const STUCK_MS = 200;
/** With its default timeouts, the C library has given up on three name servers long before this. */
const GIVE_UP_MS = 60_000;
const GETENT_NOT_FOUND = 2;
const NO_ROUTE = new Set(["ENETUNREACH", "EHOSTUNREACH", "EADDRNOTAVAIL", "EAFNOSUPPORT"]);

const inFlight = new Map<string, Promise<LookupAddress[]>>();
/** The lookup that has the thread. `over` resolves when that lookup ends or is found stuck. */
let inPool: { readonly over: Promise<unknown>; isStuck: boolean } | null = null;
/** Is set in a process that must be able to exit at any time. */
let exiting: AbortSignal | null = null;

/** Keeps this process's lookups out of the thread pool from now on, and ends them when `signal` is aborted. */
export function endLookupsWith(signal: AbortSignal): void {
  setMaxListeners(Infinity, signal);
  exiting = signal;
}

/** Looks a name up, or joins the lookup that is in flight for it. `wasSlow` keeps it out of the thread pool. */
export function systemLookup(host: string, wasSlow: boolean): Promise<LookupAddress[]> {
  let lookup = inFlight.get(host);
  if (lookup === undefined) {
    lookup = new Promise<LookupAddress[]>((resolve, reject) => {
      const timer = setTimeout(() => reject(lookupError(host)), GIVE_UP_MS).unref();
      void lookUp(host, wasSlow)
        .then(withRoutes)
        .then(resolve, reject)
        .finally(() => clearTimeout(timer));
    }).finally(() => inFlight.delete(host));
    inFlight.set(host, lookup);
  }
  return lookup;
}

async function lookUp(host: string, wasSlow: boolean): Promise<LookupAddress[]> {
  const avoidsPool = wasSlow || (exiting !== null && host !== "localhost");
  if (!avoidsPool) for (let ahead = inPool; ahead?.isStuck === false; ahead = inPool) await ahead.over;
  if (!avoidsPool && inPool === null) return inThread(host);
  const beganMs = performance.now();
  const { addresses, end } = await inChild(host);
  if (addresses.length > 0) return addresses;
  if (end === "killed" || performance.now() - beganMs > 5 * STUCK_MS) throw lookupError(host);
  // A second attempt in the thread could hang, so it is made only where `getent` is missing.
  if (end === "notFound") throw lookupError(host, "ENOTFOUND");
  return inThread(host);
}

/**
 * Drops the addresses to which this machine has no route, unless none would remain. `net.connect` gives up on each
 * address but the last after 250 ms, so a far host would never be reached if the last one were useless.
 */
async function withRoutes(addresses: LookupAddress[]): Promise<LookupAddress[]> {
  if (addresses.length < 2) return addresses;
  const routed = await Promise.all(addresses.map((address) => hasRoute(address).catch(() => true)));
  return routed.includes(true) ? addresses.filter((_, at) => routed[at]) : addresses;
}

/** Connecting a UDP socket only asks the kernel for a route, and sends nothing. Any port will do. */
async function hasRoute({ address, family }: LookupAddress): Promise<boolean> {
  const socket = createSocket(family === 6 ? "udp6" : "udp4");
  const error = await new Promise<NodeJS.ErrnoException | void>((resolve) => {
    socket.on("error", resolve).connect(9, address, resolve);
  }).finally(() => socket.close());
  return !NO_ROUTE.has(error?.code ?? "");
}

function inThread(host: string): Promise<LookupAddress[]> {
  // These are the hints of `net.connect`.
  const options = { all: true, hints: process.platform === "win32" ? 0 : dns.ADDRCONFIG } as const;
  const lookup = new Promise<LookupAddress[]>((resolve, reject) => {
    dns.lookup(host, options, (error, addresses) => (error ? reject(error) : resolve(addresses)));
  });
  inPool ??= {
    isStuck: false,
    over: new Promise<void>((resolve) => {
      const timer = setTimeout(() => {
        if (inPool !== null) inPool.isStuck = true;
        resolve();
      }, STUCK_MS);
      const free = (): void => {
        clearTimeout(timer);
        inPool = null;
        resolve();
      };
      lookup.then(free, free);
    }),
  };
  return lookup;
}

type End = "killed" | "notFound" | "other";

async function inChild(host: string): Promise<{ addresses: LookupAddress[]; end: End }> {
  let text = "";
  const end = await new Promise<End>((resolve) => {
    // Such a name would be read as an option.
    if (host.startsWith("-")) return resolve("notFound");
    const child = spawn("getent", ["ahosts", host], {
      stdio: ["ignore", "pipe", "ignore"],
      signal: exiting ?? undefined,
    });
    const timer = setTimeout(() => child.kill(), GIVE_UP_MS).unref();
    child.on("error", () => resolve(exiting?.aborted === true ? "killed" : "other"));
    child.on("close", (code, signal) => {
      clearTimeout(timer);
      if (signal !== null) resolve("killed");
      else resolve(code === GETENT_NOT_FOUND ? "notFound" : "other");
    });
    child.stdout.on("data", (piece: Buffer) => (text += piece.toString()));
    // A program that has closed its client must not wait for the child.
    if (exiting === null) for (const handle of [child, child.stdout as Socket]) handle.unref();
    // `spawn` throws if the process may not have children.
  }).catch((): End => "other");
  // Each line begins with an address, which is repeated for each type of socket.
  const found = [...new Set(text.match(/^\S+/gm))].map((address) => ({ address, family: isIP(address) }));
  return { addresses: found.filter(({ family }) => family !== 0), end };
}

function lookupError(hostname: string, code = "EAI_AGAIN"): Error {
  const error = new Error(`no name server gave an address for ${hostname}`);
  return Object.assign(error, { code, syscall: "getaddrinfo", hostname });
}
