import { Op } from "@raftkv/protocol";
import { expect } from "chai";
import { NO_LOGIN } from "../../../dist/auth/refusals.js";
import { listingReply } from "../../../dist/native/reads/listings.js";
import { TOO_LATE } from "../../../dist/service/reads/read-path.js";

// `listingReply` returns a page of the keys that have a TTL, and a cursor to pass as `after` for the next page. The
// user may read every key but `HIDDEN`.

const [SHOWN, HIDDEN] = [Buffer.from("shown"), Buffer.from("hidden")];
const RIGHTS = { readable: { has: (key: Buffer) => key !== HIDDEN } };
const [LOG_TIME_MS, SKIPPED_MS] = [20, 10];
const NOW_MS = LOG_TIME_MS + SKIPPED_MS;

interface ListOptions {
  readonly after?: Buffer | null;
  /** Returns the user's rights, or null once the login has ended. */
  readonly rightsOf?: () => object | null;
  readonly isWanted?: boolean;
  readonly onScan?: () => void;
}

/** Lists keys of which the one at position N has N milliseconds to live. */
function list(
  keys: Buffer[],
  { after = null, rightsOf = () => RIGHTS, isWanted = true, onScan }: ListOptions,
): Promise<unknown> {
  const all = keys.map((key, at) => ({ key, dueMs: NOW_MS + at }));
  const between = async (from: { dueMs: number }, _: number, limit: number) => {
    onScan?.();
    return { keys: all.filter(({ dueMs }) => dueMs >= from.dueMs).slice(0, limit) };
  };
  const data = {
    group: { logTimeMs: LOG_TIME_MS },
    machine: { users: { rightsOf }, calendar: { skippedMs: SKIPPED_MS }, expiring: { between } },
  };
  const request = { op: Op.expiryList, requestId: 1, after };
  return listingReply(request as never, data as never, undefined, { isWanted: () => isWanted } as never);
}

type PageReply = [requestId: number, op: number, page: [key: Buffer, ttlMs: number][], cursor: Buffer | null];

/** Pages through the keys, checks that each readable one comes once, and returns the lengths of the pages. */
async function pageLengths(keys: Buffer[]): Promise<number[]> {
  // A key's TTL is its position in `keys`.
  const pages: number[][] = [];
  let after: Buffer | null = null;
  do {
    const [, , page, cursor] = (await list(keys, { after })) as PageReply;
    expect(cursor?.includes(HIDDEN)).not.to.equal(true);
    pages.push(page.map(([, ttlMs]) => ttlMs));
    after = cursor;
  } while (after !== null && pages.length < 5);
  const readablePositions = [...keys.keys()].filter((at) => keys[at] !== HIDDEN);
  expect(pages.flat()).to.deep.equal(readablePositions);
  return pages.map((page) => page.length);
}

describe("listingReply, for the keys that expire", () => {
  const times = (count: number, key: Buffer) => Array<Buffer>(count).fill(key);

  it("puts 1,000 keys on a page", async () => {
    expect(await pageLengths(times(1_000, SHOWN))).to.deep.equal([1_000]);
    expect(await pageLengths(times(2_001, SHOWN))).to.deep.equal([1_000, 1_000, 1]);
  });

  it("reveals no unreadable key, not even in a cursor (A3)", async () => {
    expect(await pageLengths([...times(1_000, SHOWN), ...times(1_500, HIDDEN), SHOWN])).to.deep.equal([
      1_000, 1,
    ]);
    expect(await pageLengths([HIDDEN, HIDDEN, ...times(1_002, SHOWN)])).to.deep.equal([1_000, 2]);
  });

  it("puts a MiB on a page, but at least one key", async () => {
    expect(await pageLengths(times(3, Buffer.alloc(2 ** 19)))).to.deep.equal([2, 1]);
    expect(await pageLengths([Buffer.alloc(2 ** 20 + 1), SHOWN])).to.deep.equal([1, 1]);
  });

  it("stops when the login ends during the scan (A2)", async () => {
    // The login lasts for two checks of the rights.
    const rights = [RIGHTS, RIGHTS];
    expect(await list(times(1_500, HIDDEN), { rightsOf: () => rights.pop() ?? null })).to.equal(NO_LOGIN);
  });

  it("stops when the answer is no longer wanted", async () => {
    expect(await list([SHOWN], { isWanted: false })).to.equal(TOO_LATE);
  });

  it("scans no further once the page is full", async () => {
    let scans = 0;
    await list(times(3_000, SHOWN), { onScan: () => void (scans += 1) });
    expect(scans).to.equal(1);
  });
});

describe("listingReply, for the streams", () => {
  /** Returns the answer, and the limit and the names with which the state machine made the page. */
  async function listStreams(rights: object | null, requestedLimit = 0) {
    const page = { limit: 0, names: [] as Buffer[] };
    const streams = {
      list({ isShown, limit }: { isShown: (name: Buffer) => boolean; limit: number }) {
        Object.assign(page, { limit, names: [SHOWN, HIDDEN].filter(isShown) });
        return { more: false, streams: [] };
      },
    };
    const data = { store: {}, machine: { users: { rightsOf: () => rights }, streams } };
    const request = { op: Op.streamList, limit: requestedLimit };
    const answer = await listingReply(request as never, data as never, undefined, {} as never);
    return { answer, ...page };
  }
  const USER = { isRoot: false, toReadStream: (name: Buffer) => (name === HIDDEN ? "denied" : null) };

  it("shows root every stream, a user the readable ones, and nothing without a login (A3)", async () => {
    expect((await listStreams({ ...USER, isRoot: true })).names).to.deep.equal([SHOWN, HIDDEN]);
    expect((await listStreams(USER)).names).to.deep.equal([SHOWN]);
    expect((await listStreams(null)).answer).to.equal(NO_LOGIN);
  });

  it("puts 1,000 streams on a page, unless the client asks for fewer", async () => {
    const pages = await Promise.all([0, 5, 1_001].map((limit) => listStreams(USER, limit)));
    expect(pages.map(({ limit }) => limit)).to.deep.equal([1_000, 5, 1_000]);
  });
});
