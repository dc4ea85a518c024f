import { createHash } from "node:crypto";
import { TTL_MS_MAX } from "@raftkv/protocol";
import { invalid } from "../base/invalid.js";
import type { Client } from "../client.js";
import { OptionNames } from "../options/option-names.js";

/** The options that every adapter takes. With users, the client needs `readwrite` on the prefix. */
export interface AdapterOptions {
  /** The start of every key that the adapter writes, such as "sessions/". */
  readonly prefix: string;
}

const ADAPTER_OPTIONS = new OptionNames<AdapterOptions>({ prefix: true });

/** Checks the arguments of the function named `call`, and returns the prefix. @throws {RaftKvError} INVALID_ARGUMENT. */
export function checkArguments(
  call: string,
  client: Client,
  options: AdapterOptions,
  names: Pick<typeof ADAPTER_OPTIONS, "check"> = ADAPTER_OPTIONS,
): string {
  if (typeof (client as Partial<Client> | undefined)?.txn !== "function")
    throw invalid(`the first argument of ${call}() must be a connected client`);
  names.check(call, options);
  const prefix = (options as Partial<AdapterOptions> | undefined)?.prefix;
  if (typeof prefix === "string") return prefix;
  throw invalid(`${call}() needs a prefix, as in { prefix: "my-app/" }`);
}

/** Converts a library's lifetime to the nearest TTL that the cluster accepts. */
export function toTtlSeconds(lifetimeMs: number): number {
  return Math.min(Math.max(lifetimeMs, 1), TTL_MS_MAX) / 1000;
}

/** Turns text of any length and content into a part of a key, from which a secret cannot be recovered. */
export function digest(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}
