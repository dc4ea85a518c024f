import { randomBytes } from "node:crypto";
import { expect } from "chai";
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
    expect(await location.list("")).to.deep.equal([]);
    for (const name of ["a/log/0010-b", "a/log/0002-a", "a/log/0010-a", "a/logs/1", "a-b/log/1", "check"])
      await location.put(name, BYTES);
    expect(await location.list("")).to.deep.equal(["a", "a-b", "check"]);
    expect(await location.list("a")).to.deep.equal(["log", "logs"]);
    expect(await location.list("a", "log")).to.deep.equal(["logs"]);
    expect(await location.list("a/log")).to.deep.equal(["0002-a", "0010-a", "0010-b"]);
    expect(await location.list("a/log", "0010")).to.deep.equal(["0010-a", "0010-b"]);
    expect(await location.list("a/log", "0010-a")).to.deep.equal(["0010-b"]);
    expect(await location.list("a/log", "1")).to.deep.equal([]);
    expect(await location.list("b/log")).to.deep.equal([]);
  });

  it("removes the objects that exist", async () => {
    const location = await open();
    for (const name of ["a/log/1", "a/log/2"]) await location.put(name, BYTES);
    await location.remove([]);
    await location.remove(["a/log/1", "a/log/3", "b/log/1"]);
    expect([await location.list("a/log"), await location.get("a/log/1")]).to.deep.equal([["2"], null]);
  });

  it("lists and removes more objects than fit in one request", async () => {
    const location = await open();
    const names = Array.from({ length: 1010 }, (_, at) => `${String(at).padStart(16, "0")}-x`);
    for (let at = 0; at < names.length; at += 10)
      await Promise.all(names.slice(at, at + 10).map((name) => location.put(`a/log/${name}`, BYTES)));
    expect(await location.list("a/log")).to.deep.equal(names);
    expect(await location.list("a/log", names[2])).to.deep.equal(names.slice(3));
    await location.remove(names.slice(1).map((name) => `a/log/${name}`));
    expect(await location.list("a/log")).to.deep.equal(names.slice(0, 1));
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
  await note(location.list("a/log"));
  await note(location.get("a/log/1"));
  await note(location.remove(["a/log/1"]));
  await note(location.put("a/log/1", Buffer.from("x")));
  return codes;
}

export const everyCall = (code: string): string[] => [code, code, code, code];
