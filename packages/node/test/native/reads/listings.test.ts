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
}

/** Lists keys of which the one at position N has N milliseconds to live. */
function list(
  keys: Buffer[],
  { after = null, rightsOf = () => RIGHTS, isWanted = true }: ListOptions,
): Promise<unknown> {
  const all = keys.map((key, at) => ({ key, dueMs: NOW_MS + at }));
  const between = async (from: { dueMs: number }, _: number, limit: number) => ({
    keys: all.filter(({ dueMs }) => dueMs >= from.dueMs).slice(0, limit),
  });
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
});
