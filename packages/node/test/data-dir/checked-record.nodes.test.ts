import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { parseCheckedJson } from "../../dist/data-dir/records/checked-json.js";
import { exitCodeOf } from "../../dist/base/errors.js";

function withBitFlipped(text: string, bit: number): string {
  const bytes = Buffer.from(text);
  const at = Math.floor(bit / 8);
  bytes.writeUInt8(bytes.readUInt8(at) ^ (1 << (bit % 8)), at);
  return bytes.toString();
}

function parsedOrNull(text: string): ReturnType<typeof parseCheckedJson> | null {
  try {
    return parseCheckedJson(text);
  } catch {
    return null;
  }
}

describe("the checksum of node.json (R25)", () => {
  let nodes: LocalNodes;
  let path: string;
  let text: string;

  before(async () => {
    nodes = await startCluster({ nodes: 1 });
    await nodes.stop("n1");
    path = join(nodes.option("n1").dataDir, "node.json");
    text = readFileSync(path, "utf8");
  });
  after(() => nodes.close());

  it("detects every flipped bit that would change the parsed result", () => {
    const sound = parseCheckedJson(text);
    const bits = Buffer.byteLength(text) * 8;
    let refused = 0;
    for (let bit = 0; bit < bits; bit += 1) {
      const parsed = parsedOrNull(withBitFlipped(text, bit));
      if (parsed === null) refused += 1;
      else expect(parsed, `bit ${bit}`).to.deep.equal(sound);
    }
    expect(refused).to.be.above((bits * 7) / 8);
  });

  it("still matches with CRLF line endings", () => {
    expect(parseCheckedJson(text.replaceAll("\n", "\r\n")).isChecked).to.equal(true);
  });

  it("keeps a node from starting when it does not match", async () => {
    writeFileSync(path, text.replace('"membersIndex": 0', '"membersIndex": 4'));
    const error = await nodes.launch("n1").catch((failure: unknown) => failure);
    expect(exitCodeOf(error)).to.equal(76);
    expect(String(error)).to.contain(path).and.to.contain("checksum");
  });

  for (const [what, checksum] of [
    ["that an older version made", undefined],
    ["that an older version rewrote, keeping the stale checksum", "sha256:0123456789abcdef"],
  ]) {
    it(`is added to a file ${what}`, async () => {
      writeFileSync(path, `${JSON.stringify({ ...(JSON.parse(text) as object), checksum }, null, 2)}\n`);
      await nodes.launch("n1");
      await nodes.stop("n1");
      expect(readFileSync(path, "utf8")).to.equal(text);
    });
  }
});
