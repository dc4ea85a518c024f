// Node.js decodes arguments as UTF-8, which loses invalid bytes. `recoverBytes` gets them back from the raw command
// line.
import { expect } from "chai";
import { bytesOf, recoverBytes, unescapeText } from "../../../dist/input/parsing/arguments.js";

describe("recoverBytes", () => {
  it("recovers every byte from 1 to 255", () => {
    const all = Buffer.from(Array.from({ length: 255 }, (_, index) => index + 1));
    const [recovered = ""] = recoverBytes([all.toString("utf8")], () => [all]);
    expect(bytesOf(recovered).equals(all)).to.equal(true);
  });

  const texts = ["", "a", "-", "--", "ä", "日本", "😀", "a\u{1f600}b", "\ufffd", "a\u0000b", "-5"];
  for (const text of texts) {
    it(`keeps ${JSON.stringify(text)} as its UTF-8`, () => {
      const [recovered = ""] = recoverBytes([text], () => [Buffer.from(text)]);
      expect(bytesOf(recovered).toString("hex")).to.equal(Buffer.from(text).toString("hex"));
      expect(unescapeText(recovered)).to.equal(text);
    });
  }

  it("recovers a truncated UTF-8 sequence and the whole characters around it", () => {
    const bytes = Buffer.concat([
      Buffer.from("ä"),
      Buffer.from([0xe2, 0x82]),
      Buffer.from("😀"),
      Buffer.from([0xff]),
    ]);
    const [recovered = ""] = recoverBytes([bytes.toString("utf8")], () => [bytes]);
    expect(bytesOf(recovered).equals(bytes)).to.equal(true);
  });

  it("leaves the arguments unchanged if the raw ones do not match them or are unavailable", () => {
    expect(recoverBytes(["a\ufffd"], () => [Buffer.from([0x62, 0xff])])).to.deep.equal(["a\ufffd"]);
    expect(recoverBytes(["a\ufffd"], () => null)).to.deep.equal(["a\ufffd"]);
  });
});
