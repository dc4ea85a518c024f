import { expect } from "chai";
import { VacatedNames } from "../../dist/stream/vacated-names.js";

// `VacatedNames` remembers deleted streams whose range has no ordinary keys, so that creating them again needs no scan.
// `add` takes the stream's name and its number of chunks.
describe("VacatedNames", () => {
  it("remembers a long stream until a key is written in its range", () => {
    const [names, name] = [new VacatedNames(), Buffer.from("s")];
    // A deleted stream counts as long from 1,000 chunks on. Its range is the keys that start with its name and \0.
    names.add(name, 999);
    expect(names.isEmpty).to.equal(true);
    names.add(name, 1_000);
    for (const key of ["s", "st", "st\0", "\0s"]) names.writing(Buffer.from(key));
    expect(names.has(name)).to.equal(true);
    names.writing(Buffer.from("s\0key"));
    expect(names.has(name)).to.equal(false);
  });

  it("keeps the latest 4,096 names", () => {
    const names = new VacatedNames();
    for (let at = 0; at <= 4_096; at += 1) names.add(Buffer.from(`${at}`), 1_000);
    expect(["0", "1"].map((name) => names.has(Buffer.from(name)))).to.deep.equal([false, true]);
  });
});
