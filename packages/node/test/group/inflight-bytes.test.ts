// A node raises `--append-inflight-bytes` if the largest possible write would not fit, and warns that it did (C2).
import { expect } from "chai";
import { parseNodeOptions } from "@raftkv/node";
import { largestWriteBytes, warnOfRaisedLimit } from "../../dist/group/inflight-bytes.js";
import { standIn } from "../support/stand-in.js";

describe("warnOfRaisedLimit (C2)", () => {
  it("warns only if the limit is below the largest write", () => {
    const addresses = { listenClient: "127.0.0.1:7401", listenPeer: "127.0.0.1:7501" };
    const options = parseNodeOptions({ name: "n1", dataDir: "unused", ...addresses }, {});
    const limitBytes = largestWriteBytes(options);
    const warnings: object[] = [];
    const logger = { warn: (facts: object) => warnings.push(facts) };
    for (const appendInflightBytes of [limitBytes - 1, limitBytes])
      warnOfRaisedLimit({ ...options, appendInflightBytes }, standIn(logger));
    expect(warnings).to.deep.equal([{ appendInflightBytes: limitBytes - 1, limitBytes }]);
  });
});
