import { randomBytes } from "node:crypto";
import { expect } from "chai";
import { namesIn } from "../../../dist/backup/location/location.js";
import type { Location } from "../../../dist/backup/location/location.js";

/** Declares the tests that every kind of location must pass. `open` returns an empty location. */
export function itIsALocation(open: () => Location | Promise<Location>): void {
  const BYTES = Buffer.from("x");

  it("returns what was put, and null for anything else", async () => {
    const location = await open();
    const objects = { top: BYTES, "c/log/empty": Buffer.alloc(0), "c/parts/1": randomBytes(5 * 2 ** 20 + 1) };
    for (const [name, bytes] of Object.entries(objects)) {
      await location.put(name, bytes);
      expect((await location.get(name))?.equals(bytes), name).to.equal(true);
    }
    expect([await location.get("c/log/other"), await location.get("d/log/1")]).to.deep.equal([null, null]);
  });

  it("lists objects and folders in byte order, after a name that need not exist", async () => {
    const location = await open();
    expect(await namesIn(location, "")).to.deep.equal([]);
    for (const name of ["a/log/0010-b", "a/log/0002-a", "a/log/0010-a", "a/logs/1", "a-b/log/1", "check"])
      await location.put(name, BYTES);
    expect(await namesIn(location, "")).to.deep.equal(["a", "a-b", "check"]);
    expect(await namesIn(location, "a")).to.deep.equal(["log", "logs"]);
    expect(await namesIn(location, "a", "log")).to.deep.equal(["logs"]);
    expect(await namesIn(location, "a/log")).to.deep.equal(["0002-a", "0010-a", "0010-b"]);
    expect(await namesIn(location, "a/log", "0010")).to.deep.equal(["0010-a", "0010-b"]);
    expect(await namesIn(location, "a/log", "0010-a")).to.deep.equal(["0010-b"]);
    expect(await namesIn(location, "a/log", "1")).to.deep.equal([]);
    expect(await namesIn(location, "b/log")).to.deep.equal([]);
  });

  it("lists the sizes of the objects between two names", async () => {
    const location = await open();
    for (const size of [1, 2, 3]) await location.put(`a/log/${size}-x`, Buffer.alloc(size));
    const listed = [];
    for await (const page of location.pages("a/log", { after: "2", before: "3", withSizes: true }))
      listed.push(...page);
    expect(listed).to.deep.equal([{ name: "2-x", bytes: 2 }]);
  });

  it("removes the objects that exist", async () => {
    const location = await open();
    for (const name of ["a/log/1", "a/log/2"]) await location.put(name, BYTES);
    await location.remove([]);
    await location.remove(["a/log/1", "a/log/3", "b/log/1"]);
    expect([await namesIn(location, "a/log"), await location.get("a/log/1")]).to.deep.equal([["2"], null]);
  });

  it("lists and removes more objects than fit in one request", async () => {
    const location = await open();
    const names = Array.from({ length: 1010 }, (_, at) => `${String(at).padStart(16, "0")}-x`);
    for (let at = 0; at < names.length; at += 10)
      await Promise.all(names.slice(at, at + 10).map((name) => location.put(`a/log/${name}`, BYTES)));
    expect(await namesIn(location, "a/log")).to.deep.equal(names);
    expect(await namesIn(location, "a/log", names[2])).to.deep.equal(names.slice(3));
    await location.remove(names.slice(1).map((name) => `a/log/${name}`));
    expect(await namesIn(location, "a/log")).to.deep.equal(names.slice(0, 1));
  });
}

/** Makes one call of each kind, one after the other, and returns their errors' codes. */
export async function codesOfEveryCall(location: Location): Promise<unknown[]> {
  const codes: unknown[] = [];
  const note = (call: Promise<unknown>): Promise<number> =>
    call.then(
      () => codes.push("no error"),
      (error: { code?: string }) => codes.push(error.code),
    );
  await note(namesIn(location, "a/log"));
  await note(location.get("a/log/1"));
  await note(location.remove(["a/log/1"]));
  await note(location.put("a/log/1", Buffer.from("x")));
  return codes;
}

export const everyCall = (code: string): string[] => [code, code, code, code];
