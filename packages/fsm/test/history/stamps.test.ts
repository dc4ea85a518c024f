import { standIn } from "@raftkv/kit";
import { expect } from "chai";
import type { Author } from "@raftkv/protocol";
import { REVERT_FORMAT } from "../../dist/command/log-format.js";
import { EntryStamp, isBy, isOfExpiry, isOfUndo, meaningOf } from "../../dist/history/stamps.js";

const [ROOT, ANN, BOB] = [1, 2, 3];
const DELETED_USER = 9;
const APP_CLIENT = 4;
const AGREED_ORIGIN_MS = 1_000;
const VIEWER_ORIGIN_MS = 2_000;

// A stamp records the log time and the author of a change. Adding an origin to the log time gives the date. In this
// fake state, only revision 1 has an agreed origin.
const STATE = {
  logTimeMs: 50,
  origins: { of: (revision: number) => (revision === 1 ? AGREED_ORIGIN_MS : 0), isApproximate: () => false },
  authors: {
    numberOf: (client: number) => client,
    labelOf: (client: number) => (client === APP_CLIENT ? "host my app" : null),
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
    { client: 0, user: 0, kind: "put", stampMs: 40, ...entry },
    standIn({
      ...STATE,
      settings: { logFormat },
    }),
  );
/** Returns the date and the author that a viewer, by default root, sees for a log entry with these fields. */
const meaning = (entry: object, viewer = {}, { revision = 1 } = {}) =>
  meaningOf(revision, stampOf(entry), { user: ROOT, originMs: VIEWER_ORIGIN_MS, ...viewer }, standIn(STATE));

describe("the stamp of a change (F16)", () => {
  it("marks undos from the format of reverts on", () => {
    expect(isOfUndo(stampOf({ kind: "undo" }, REVERT_FORMAT))).to.equal(true);
    expect(isOfUndo(stampOf({ kind: "undo" }, REVERT_FORMAT - 1))).to.equal(false);
    expect(isOfUndo(stampOf({ kind: "put" }))).to.equal(false);
    expect(isOfUndo(null)).to.equal(false);
  });

  it("tells the cluster's own deletions apart", () => {
    for (const { kind, author, isExpiry } of [
      { kind: "expire", author: "expiry", isExpiry: true },
      { kind: "clock", author: "leaseExpiry", isExpiry: true },
      { kind: "streamUpkeep", author: "streamUpkeep", isExpiry: false },
      { kind: "put", author: "client", isExpiry: false },
    ]) {
      expect(meaning({ kind }).author?.kind).to.equal(author);
      expect(isOfExpiry(stampOf({ kind })), kind).to.equal(isExpiry);
    }
  });

  it("is dated by the agreed origin or else the viewer's, and never before the log's time", () => {
    expect(meaning({ stampMs: 40 }).timeMs).to.equal(AGREED_ORIGIN_MS + STATE.logTimeMs);
    expect(meaning({ stampMs: 60 }, {}, { revision: 2 }).timeMs).to.equal(VIEWER_ORIGIN_MS + 60);
  });

  it("names its author only to root, to the author and to the owner of the files", () => {
    const entry = { user: ANN, client: APP_CLIENT, kind: "undo" };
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
  });

  it("names no user for a change without a login, and the former name of a deleted user", () => {
    expect(meaning({ user: 0 }).author?.user).to.equal(null);
    expect(meaning({ user: DELETED_USER }).author?.user).to.equal("former");
  });

  it("matches a filter by any of its names, and by the person in the CLI's client name only without a login", () => {
    // The filter null stands for any client.
    const filters = [null, "root", "host", "ann", "ann@laptop", "bob"];
    const matching = (kind: Author["kind"], user: string | null) =>
      filters.filter((by) => isBy({ kind, user, address: "host", client: "raftkv-cli ann@laptop" }, by));
    expect(matching("client", null)).to.deep.equal([null, "host", "ann", "ann@laptop"]);
    expect(matching("client", "root")).to.deep.equal([null, "root", "host"]);
    expect(matching("hidden", null)).to.deep.equal([null]);
    expect(matching("expiry", null)).to.deep.equal([]);
    expect(filters.filter((by) => isBy(null, by))).to.deep.equal([null]);
  });
});
