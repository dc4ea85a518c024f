import { expect } from "chai";
import { Target, percentEncoded } from "../../../dist/http/kv/target.js";

// `Target` parses the URL of a request to /kv/KEY into the key and its parameters. `allow` names the valid parameters.
describe("Target", () => {
  it("preserves every byte of a key, and reads a plus as a space only in the query", () => {
    const key = Buffer.from(Array.from({ length: 256 }, (_, byte) => byte));
    expect(new Target(`/kv/${percentEncoded(key)}`).key).to.deep.equal(key);
    const target = new Target("/kv/../a+b?x=a+b");
    expect([target.key.toString(), target.text("x")]).to.deep.equal(["../a+b", "a b"]);
  });

  it("refuses a lone percent sign, and repeated or unknown parameters", () => {
    expect(() => new Target("/kv/%a")).to.throw("lone %");
    expect(() => new Target("/kv?a&a")).to.throw("given twice");
    expect(() => new Target("/kv?a").allow("b")).to.throw("no parameter");
    expect(() => new Target("/kv?a").allow("a")).not.to.throw();
  });

  it("takes only a safe whole number above 0 as a count", () => {
    expect(["n", "absent"].map((name) => new Target("/kv?n=1").count(name))).to.deep.equal([1, undefined]);
    for (const text of ["0", "1e3", 2 ** 53])
      expect(() => new Target(`/kv?n=${text}`).count("n")).to.throw("whole number");
  });
});
