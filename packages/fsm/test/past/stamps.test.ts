import { expect } from "chai";
import { REVERT_FORMAT } from "../../dist/command/log-format.js";
import { EntryStamp, isBy, isOfExpiry, isOfUndo, meaningOf } from "../../dist/past/stamps.js";

const [ROOT, ANN, BOB] = [1, 2, 3];
// A stamp records the log time and the author of a change. Adding an origin to the log time gives the date. Here only
// revision 1 has an agreed origin.
const STATE = {
  logTimeMs: 50,
  origins: { of: (revision: number) => (revision === 1 ? 1_000 : 0), isApproximate: () => false },
  authors: {
    numberOf: (client: number) => client,
    labelOf: (client: number) => (client === 4 ? "host my app" : null),
    formerUser: () => "former",
  },
  users: {
    numbered: (id: number) => ({ id }),
    rightsOf: (id: number) => ({ isRoot: id === ROOT }),
    withId: (id: number) => (id === ANN ? { name: "ann" } : undefined),
  },
};
const stampOf = (entry: object, logFormat = REVERT_FORMAT) =>
  new EntryStamp().of(
    { client: 0, user: 0, kind: "put", stampMs: 40, ...entry } as never,
    { ...STATE, settings: { logFormat } } as never,
  );
const meaning = (entry: object, viewer = {}, revision = 1) =>
  meaningOf(revision, stampOf(entry), { user: ROOT, originMs: 2_000, ...viewer }, STATE as never);

describe("the stamp of a change (F16)", () => {
  it("marks undos from the format of reverts on", () => {
    expect(
      [stampOf({ kind: "undo" }), stampOf({ kind: "undo" }, REVERT_FORMAT - 1), stampOf({}), null].map(
        isOfUndo,
      ),
    ).to.deep.equal([true, false, false, false]);
  });

  it("tells the cluster's own deletions apart", () => {
    const entries = ["expire", "clock", "streamUpkeep", "put"].map((kind) => ({ kind }));
    expect(entries.map((entry) => meaning(entry).author?.kind)).to.deep.equal([
      "expiry",
      "leaseExpiry",
      "streamUpkeep",
      "client",
    ]);
    expect(entries.map((entry) => isOfExpiry(stampOf(entry)))).to.deep.equal([true, true, false, false]);
  });

  it("is dated by the agreed origin or else the viewer's, and never before the log's time", () => {
    expect([meaning({}).timeMs, meaning({ stampMs: 60 }, {}, 2).timeMs]).to.deep.equal([1_050, 2_060]);
  });

  it("names its author only to root, to the author and to the owner of the files", () => {
    const entry = { user: ANN, client: 4, kind: "undo" };
    for (const viewer of [{ user: ROOT }, { user: ANN }, { user: BOB, isOwner: true }])
      expect(meaning(entry, viewer).author).to.deep.equal({
        kind: "client",
        user: "ann",
        client: "my app",
        address: "host",
      });
    expect(meaning(entry, { user: BOB }).author).to.deep.equal({
      kind: "hidden",
      user: null,
      client: null,
      address: null,
    });
    expect([0, 9].map((user) => meaning({ user }).author?.user)).to.deep.equal([null, "former"]);
  });

  it("matches a filter by any of its names, and by the person in the CLI's client name only without a login", () => {
    const filters = [null, "root", "host", "ann", "ann@laptop", "bob"];
    const matching = (kind: string, user: string | null) =>
      filters.filter((by) =>
        isBy({ kind, user, address: "host", client: "raftkv-cli ann@laptop" } as never, by),
      );
    expect(matching("client", null)).to.deep.equal([null, "host", "ann", "ann@laptop"]);
    expect(matching("client", "root")).to.deep.equal([null, "root", "host"]);
    expect(matching("hidden", null)).to.deep.equal([null]);
    expect(matching("expiry", null)).to.deep.equal([]);
    expect(filters.filter((by) => isBy(null, by))).to.deep.equal([null]);
  });
});
