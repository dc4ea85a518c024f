import { readFileSync } from "node:fs";
import { rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { LogFloor } from "@raftkv/protocol/peer";
import { checkedJson, parseCheckedJson } from "./checked-json.js";

function pathIn(dataDir: string): string {
  return join(dataDir, "floors.json");
}

/** Reads how far the other members' logs are known to have reached (R27). A missing or damaged file yields []. */
export function readWatermarks(dataDir: string): readonly LogFloor[] {
  try {
    const { fields, isChecked } = parseCheckedJson(readFileSync(pathIn(dataDir), "utf8"));
    return isChecked ? ((fields as { readonly floors?: readonly LogFloor[] }).floors ?? []) : [];
  } catch {
    return [];
  }
}

/** Saves without syncing. If a power loss takes or damages the file, only fewer old copies are detected (R27). */
export async function saveWatermarks(dataDir: string, floors: readonly LogFloor[]): Promise<void> {
  const path = pathIn(dataDir);
  await writeFile(`${path}.tmp`, checkedJson({ floors }), { mode: 0o600 });
  await rename(`${path}.tmp`, path);
}
