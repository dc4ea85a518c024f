import { readFileSync } from "node:fs";
import { rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { LogFloor } from "@raftkv/protocol";
import { checkedJson, parseCheckedJson } from "./checked-json.js";

function pathIn(dataDir: string): string {
  return join(dataDir, "floors.json");
}

/** What this node remembered of the others (R27). To forget it does no harm, so a file that is missing or damaged gives none. */
export function readWatermarks(dataDir: string): readonly LogFloor[] {
  try {
    const { fields, isChecked } = parseCheckedJson(readFileSync(pathIn(dataDir), "utf8"));
    return isChecked ? ((fields as { readonly floors?: readonly LogFloor[] }).floors ?? []) : [];
  } catch {
    return [];
  }
}

/** Nothing is promised on it, so it is not synced: after a power loss the old file is there, or one that is not read. */
export async function saveWatermarks(dataDir: string, floors: readonly LogFloor[]): Promise<void> {
  const path = pathIn(dataDir);
  await writeFile(`${path}.tmp`, checkedJson({ floors }), { mode: 0o600 });
  await rename(`${path}.tmp`, path);
}
