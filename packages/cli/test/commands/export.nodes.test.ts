import { expect } from "chai";
import { raftkv } from "../support/captured.js";
import type { World } from "../support/captured.js";
import { oneNode } from "../support/one-node.js";

/** Several pages, and many times what is printed at one time. */
const KEYS = 3_500;

describe("an export that takes long", () => {
  const node = oneNode();

  const run = async (args: readonly string[], world: World = {}): Promise<string> => {
    const { code, err, out } = await raftkv(args, { env: { RAFTKV_ENDPOINTS: node.endpoint }, ...world });
    expect(code, `${args.join(" ")}: ${err}`).to.equal(0);
    return out.toString();
  };

  async function putAll(value: string): Promise<void> {
    const lines = [
      { format: "raftkv-export", version: 1, revision: 1, keys: KEYS },
      ...Array.from({ length: KEYS }, (_, i) => ({ key: `k${10_000 + i}`, value })),
      { end: true, keys: KEYS },
    ];
    const text = lines.map((line) => `${JSON.stringify(line)}\n`).join("");
    await run(["import"], { input: Buffer.from(text) });
  }

  it("ends with everything that stood at its revision, though that is compacted meanwhile (S8)", async () => {
    const old = "old".padEnd(100, ".");
    await putAll(old);
    const atFirstOutput = async (): Promise<void> => {
      await putAll("new");
      const put = JSON.parse(await run(["kv", "put", "other", "1", "--json"])) as { revision: number };
      await run(["admin", "compact", String(put.revision)]);
      await run(["admin", "checkpoint"]);
    };
    const out = await run(["export", "k", "--prefix"], { atFirstOutput });
    const entries = out.trimEnd().split("\n").slice(1, -1);
    expect(entries).to.have.length(KEYS);
    const values = new Set(entries.map((line) => (JSON.parse(line) as { value: string }).value));
    expect([...values]).to.deep.equal([old]);
  });
});
