import { readFileSync } from "node:fs";
import { join } from "node:path";
import { checkedJson, parseCheckedJson } from "./checked-json.js";
import { replaceFileDurably } from "./durable-file.js";

export const ADDRESSES_FILE = "addresses.json";

/** Reads the IP address at which each member's host name last worked (C25). A missing or damaged file yields none. */
export function readAddresses(dataDir: string): Map<string, string> {
  try {
    const { fields, isChecked } = parseCheckedJson(readFileSync(join(dataDir, ADDRESSES_FILE), "utf8"));
    return new Map(
      isChecked ? Object.entries((fields as { readonly hosts: Record<string, string> }).hosts) : [],
    );
  } catch {
    return new Map();
  }
}

/** The file is synced, because a site that has lost its power may come back before its name servers do. */
export function saveAddresses(dataDir: string, hosts: ReadonlyMap<string, string>): void {
  replaceFileDurably(join(dataDir, ADDRESSES_FILE), checkedJson({ hosts: Object.fromEntries(hosts) }));
}
