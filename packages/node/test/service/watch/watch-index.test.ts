import { expect } from "chai";
import type { Change } from "@raftkv/store";
import { WatchIndex } from "../../../dist/service/watch/watch-index.js";
import type { WatchedKeys } from "../../../dist/service/watch/watch-index.js";
import { seededRandom } from "../../support/random.js";

interface Watch {
  readonly keys: WatchedKeys;
}

const changeOf = (name: string): Change => ({
  revision: 1,
  sub: 0,
  kind: "put",
  key: Buffer.from(name, "latin1"),
  value: Buffer.alloc(0),
  createRevision: 1,
  version: 1,
  lease: 0,
  previousRevision: 0,
});

function covers({ keys }: Watch, name: string): boolean {
  if (keys.kind === "key") return keys.name === name;
  return keys.start <= name && (keys.end === null || name < keys.end);
}

type Below = (limit: number) => number;

/** Draws a key of one or two bytes. */
function drawName(below: Below): string {
  return String.fromCharCode(...Array.from({ length: 1 + below(2) }, () => below(256)));
}

/** Draws a single key or a range. A range may be open-ended, or empty because it ends before its start. */
function drawKeys(below: Below): WatchedKeys {
  const start = drawName(below);
  const end = below(8) === 0 ? null : drawName(below);
  return below(4) === 0 ? { kind: "key", name: start } : { kind: "range", start, end };
}

describe("WatchIndex (F6)", () => {
  it("finds exactly the watches that cover a changed key, after random additions and removals", () => {
    const { below, replay } = seededRandom();
    const index = new WatchIndex<Watch>();
    const watches: Watch[] = [];

    function addOne(): void {
      const watch = { keys: drawKeys(below) };
      watches.push(watch);
      index.add(watch);
    }
    function removeOne(): void {
      for (const watch of watches.splice(below(watches.length), 1)) index.remove(watch);
    }
    function compareWithFullScan(name: string, what: string): void {
      const found = [...index.matching([changeOf(name)], () => true).keys()];
      const expected = watches.filter((watch) => covers(watch, name));
      const missing = expected.filter((watch) => !found.includes(watch));
      expect(missing, what).to.deep.equal([]);
      expect(found, what).to.have.length(expected.length);
    }

    for (let step = 0; step < 3_000; step += 1) {
      if (below(3) === 0 && watches.length > 0) removeOne();
      else addOne();
      if (step % 10 === 0) compareWithFullScan(drawName(below), `${replay} step ${step}`);
    }
  });
});
