import { expect } from "chai";
import { directoryForEachTest } from "@raftkv/kit";
import { patient, raftkv } from "./captured.js";
import type { Captured, World } from "./captured.js";
import { oneNode } from "./one-node.js";

/**
 * Sets up one node for the surrounding suite and a folder for each test. `run` runs a command in this process, `must`
 * also expects exit code 0 and returns stdout, and `json` adds --json and parses the output.
 */
export function commandsOnOneNode() {
  const node = oneNode();
  const cwd = directoryForEachTest();
  const env = (): Record<string, string> => ({ RAFTKV_ENDPOINTS: node.endpoint });
  const run = (args: readonly string[], world: World = {}): Promise<Captured> =>
    raftkv(patient(args), { env: env(), cwd: cwd(), ...world });
  const must = async (line: string, world: World = {}): Promise<string> => {
    const { code, err, out } = await run(line.split(" "), world);
    expect(code, `${line}: ${err}`).to.equal(0);
    return out.toString();
  };
  const json = async (line: string, world: World = {}): Promise<Record<string, unknown>> =>
    JSON.parse(await must(`${line} --json`, world)) as Record<string, unknown>;
  return { node, cwd, env, run, must, json };
}
