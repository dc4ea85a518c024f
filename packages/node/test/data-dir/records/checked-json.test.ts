import { expect } from "chai";
import { checkedJson, parseCheckedJson } from "../../../dist/data-dir/records/checked-json.js";

describe("parseCheckedJson", () => {
  const text = checkedJson({ name: "one" });

  it("reads what checkedJson wrote", () => {
    expect(parseCheckedJson(text)).to.deep.equal({ fields: { name: "one" }, isChecked: true });
  });

  it("notices damage to a field, to the checksum, or to the checksum's name", () => {
    for (const part of ["one", "sha256", "checksum"])
      expect(() => parseCheckedJson(text.replace(part, "x"))).to.throw("does not match");
  });

  it("accepts a file that an older version wrote or rewrote", () => {
    for (const older of [
      '{"name":"two"}',
      `${JSON.stringify({ ...JSON.parse(text), name: "two" }, null, 2)}\n`,
    ])
      expect(parseCheckedJson(older)).to.deep.equal({ fields: { name: "two" }, isChecked: false });
  });

  it("refuses JSON that is no object", () => {
    for (const other of ["1", "null"]) expect(() => parseCheckedJson(other)).to.throw("not a JSON object");
  });
});
