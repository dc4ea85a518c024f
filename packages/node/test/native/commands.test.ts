import { expect } from "chai";
import { Op } from "@raftkv/protocol";
import { isWrite } from "../../dist/native/commands.js";
import { standIn } from "../support/stand-in.js";

describe("isWrite", () => {
  it("counts puts, appends and compactions as writes, but not gets and ranges", () => {
    for (const name of ["put", "append", "compact"] as const)
      expect(isWrite(standIn({ op: Op[name] })), name).to.equal(true);
    for (const name of ["get", "range"] as const)
      expect(isWrite(standIn({ op: Op[name] })), name).to.equal(false);
  });
});
