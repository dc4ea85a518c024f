import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";

const LEADS = /"msg":"leader in term (\d+),/g;
const STOPS = /"msg":"(?:this node has stopped serving|a snapshot was thrown away(?=.*expected)): (.*)"}$/m;

/** Searches the nodes' logs for two leaders in one term (R1), which clients might never notice. */
export function twoLeaders(dir: string): string[] {
  const leaders = new Map<string, string>();
  const findings = new Set<string>();
  for (const file of readdirSync(dir).filter((name) => name.endsWith(".log"))) {
    for (const [, term = ""] of readFileSync(join(dir, file), "utf8").matchAll(LEADS)) {
      const other = leaders.get(term) ?? file;
      leaders.set(term, other);
      if (other !== file) findings.add(`${other} and ${file} both led in term ${term}`);
    }
  }
  return [...findings];
}

/** Searches the nodes' logs for damaged stores and copies, whose replacement hides them from the clients (S12, S22). */
export function damagedStores(dir: string): string[] {
  return readdirSync(dir)
    .filter((name) => name.endsWith(".log"))
    .flatMap((file) => {
      const reason = STOPS.exec(readFileSync(join(dir, file), "utf8"))?.[1];
      return reason === undefined ? [] : `${file} reports a damaged store: ${reason}`;
    });
}
