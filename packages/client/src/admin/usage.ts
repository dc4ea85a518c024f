import type { UsageFigures, WireUsage } from "@raftkv/protocol";
import { toBytes } from "../base/bytes.js";
import type { Bytes } from "../base/bytes.js";
import { invalid } from "../base/invalid.js";
import type { Call } from "../calls/call.js";
import { usageCall } from "../calls/rare-calls.js";
import { keyFromReply } from "../model/key-value.js";
import { OptionNames } from "../options/option-names.js";
import { REQUEST_NAMES } from "../options/options.js";
import type { RequestOptions } from "../options/options.js";

/** The options of `client.usage`. */
export interface UsageOptions extends RequestOptions {
  /** Reads the whole history, and not a sample of 64 MiB. A large store then needs a long `timeoutMs`. */
  readonly exact?: boolean | undefined;
}

/** The space that the folders under a prefix take. */
export interface Usage<Key extends Bytes = string> {
  /** The revision that was measured. */
  readonly revision: number;
  /** True if the store was sampled, or if there were too many folders to count each in full. */
  readonly isEstimate: boolean;
  /** The figures of all keys under the prefix, including those of the folders that are not listed. */
  readonly total: UsageFigures;
  /** The 1,000 largest folders, largest first. The keys in no folder are listed under the prefix that was asked for. */
  readonly folders: readonly (UsageFigures & { readonly prefix: Key })[];
}

const USAGE_OPTIONS = new OptionNames<UsageOptions>({ ...REQUEST_NAMES, exact: true });

export async function readUsage(
  submit: (call: Call, options: RequestOptions) => Promise<unknown>,
  given: Bytes,
  options: UsageOptions,
): Promise<Usage<Bytes>> {
  USAGE_OPTIONS.check("usage", options);
  const { exact = false } = options;
  if (typeof exact !== "boolean") throw invalid("exact must be true or false");
  const prefix = Buffer.from(toBytes("key", given));
  const { folders, isEstimate, revision, total } = (await submit(
    usageCall(prefix, exact),
    options,
  )) as WireUsage;
  const prefixOf = (name: string): Bytes =>
    keyFromReply(Buffer.concat([prefix, Buffer.from(name, "latin1")]), typeof given === "string");
  return {
    revision,
    isEstimate,
    total,
    folders: folders.map(({ name, ...figures }) => ({ prefix: prefixOf(name), ...figures })),
  };
}
