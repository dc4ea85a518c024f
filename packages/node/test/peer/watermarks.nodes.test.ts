// A watermark is a term and index that a member is known to have synced. Members exchange them in the handshake's
// `floors`. A member that returns below its watermark has lost data, as with an older copy of its directory (R27).
import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { temporaryDirectory, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { exitCodeOf } from "../../dist/base/errors.js";
import { Watermarks } from "../../dist/peer/watermarks.js";
import type { CoreStatus } from "../../dist/peer/watermarks.js";
import { readWatermarks } from "../../dist/data-dir/records/watermarks-file.js";

interface Facts {
  readonly term: number;
  readonly last: number;
  readonly durable?: number;
  readonly durableTerm?: number;
  readonly commit?: number;
  readonly base?: number;
  readonly progress?: CoreStatus["progress"];
}

function statusOf({
  term,
  last,
  durable = last,
  durableTerm = term,
  commit = last,
  base = 0,
  progress = [],
}: Facts) {
  const indexes = { lastIndex: last, durableIndex: durable, commitIndex: commit, base: { index: base } };
  return { currentTerm: term, durableTerm, progress, ...indexes } as CoreStatus;
}

describe("Watermarks (R27)", () => {
  let directory: string;

  beforeEach(() => {
    directory = temporaryDirectory();
  });
  afterEach(() => rmSync(directory, { recursive: true }));

  function server(serverId: string, facts: Facts, isOpen = true): Watermarks {
    return new Watermarks({
      dataDir: directory,
      serverId,
      isMember: () => true,
      status: () => (isOpen ? statusOf(facts) : null),
      recovered: { currentTerm: facts.term, lastIndex: facts.last },
      onNotSaved: (error) => expect.fail(error.message),
    });
  }

  /** Returns the problem that `a` detects when it returns with this log and meets `b`, or null. */
  function verdict(b: Watermarks, facts: Facts): string | null {
    return server("a", facts, false).meet({ name: "nb", serverId: "b", floors: b.all() });
  }

  /** Returns server b after it has met server a in this state. */
  function remembering(facts: Facts): Watermarks {
    const b = server("b", { term: 1, last: 1 });
    b.meet({ name: "na", serverId: "a", floors: server("a", facts).all() });
    return b;
  }

  it("reports lost data if a server lacks a committed entry or a term that it had synced", () => {
    const b = remembering({ term: 3, last: 10 });
    expect(verdict(b, { term: 3, last: 10 })).to.equal(null);
    expect(verdict(b, { term: 4, last: 9 })).to.equal(
      "its log ends at index 9, and nb remembers it at index 10",
    );
    expect(verdict(b, { term: 2, last: 12 })).to.equal("it is in term 2, and nb remembers it in term 3");
  });

  const HONEST: Readonly<Record<string, readonly [before: Facts, after: Facts]>> = {
    "lost what it had not synced": [
      { term: 4, durableTerm: 3, last: 10, durable: 7 },
      { term: 3, last: 7 },
    ],
    "had an uncommitted suffix cut off by a later leader": [
      { term: 3, last: 10, commit: 6 },
      { term: 4, last: 6 },
    ],
    "crashed while a snapshot replaced a stale suffix, which was cut off later": [
      { term: 4, last: 20, base: 20, durable: 10 },
      { term: 5, last: 7 },
    ],
  };
  for (const [what, [before, after]] of Object.entries(HONEST))
    it(`accepts a server that ${what}`, () => expect(verdict(remembering(before), after)).to.equal(null));

  it("compares with a running server's current state, so that a late hello raises no false alarm", () => {
    const b = remembering({ term: 3, last: 10 });
    b.meet({ name: "na", serverId: "a", floors: [{ serverId: "a", term: 1, index: 2 }] });
    expect(b.all()).to.deep.include({ serverId: "a", term: 3, index: 10 });
    const a = new Watermarks({
      dataDir: directory,
      serverId: "a",
      isMember: () => true,
      status: () => statusOf({ term: 3, last: 10 }),
      recovered: { currentTerm: 1, lastIndex: 2 },
      onNotSaved: (error) => expect.fail(error.message),
    });
    expect(a.meet({ name: "nb", serverId: "b", floors: b.all() })).to.equal(null);
    expect(a.meet({ name: "of an older version", serverId: "c" })).to.equal(null);
  });

  it("saves only committed indexes across a restart, and ignores a damaged file", async () => {
    await server("b", { term: 3, last: 10, commit: 8, progress: [{ id: "a", matchIndex: 10 }] }).save();
    const restarted = (): Watermarks => server("b", { term: 3, last: 10 });
    expect(verdict(restarted(), { term: 4, last: 8 })).to.equal(null);
    expect(verdict(restarted(), { term: 4, last: 7 })).to.contain("at index 8");
    const path = join(directory, "floors.json");
    writeFileSync(path, readFileSync(path, "utf8").replace('"index": 8', '"index": 9'));
    expect(verdict(restarted(), { term: 4, last: 7 })).to.equal(null);
  });
});

describe("an older copy of a data directory (R27)", () => {
  let nodes: LocalNodes;

  after(() => nodes.close());

  it("is noticed after all members were stopped, does not start again, and can begin a new cluster @ci", async () => {
    nodes = await startCluster();
    const { dataDir } = nodes.option("n1");
    const older = join(nodes.dir, "older");
    const floor = await nodes.status("n1");
    await Promise.all(nodes.names.map((name) => nodes.kill(name)));
    cpSync(dataDir, older, { recursive: true });
    // The restart begins a new term, which the copy lacks. Members that return with their own data are accepted.
    await nodes.start();
    const { term } = await nodes.leader();
    await nodes.stop("n1");
    await until("n2 remembers n1 in that term", async () => {
      const floors = readWatermarks(nodes.option("n2").dataDir);
      if (floors.some((one) => one.serverId === floor.serverId && one.term >= term)) return true;
      await nodes.start();
      await nodes.stop("n1");
      return null;
    });
    await Promise.all(nodes.names.map((name) => nodes.stop(name)));
    rmSync(dataDir, { recursive: true });
    cpSync(older, dataDir, { recursive: true });

    await nodes.launch("n2");
    const error = await (await nodes.launch("n1")).ended.catch((failure: unknown) => failure);
    expect(error).to.have.property("code", "OLDER_COPY");
    expect(exitCodeOf(error)).to.equal(76);
    expect(String(error)).to.contain("n2 remembers").and.to.contain("`raftkv member remove n1`");
    await Promise.all(nodes.names.map((name) => nodes.stop(name)));
    expect(await nodes.launch("n1").catch((failure: unknown) => failure)).to.have.property(
      "code",
      "OLDER_COPY",
    );
  });
});
