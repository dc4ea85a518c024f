import { Op } from "@raftkv/protocol";
import { expect } from "chai";
import { NO_LOGIN } from "../../../dist/auth/refusals.js";
import { listingReply } from "../../../dist/native/reads/listings.js";
import { TOO_LATE } from "../../../dist/service/reads/read-path.js";

// `listingReply` returns a page of the keys that have a TTL, and a cursor to pass as `after` for the next page. The
// user may read every key but `HIDDEN`. The current time is 30: the log time of 20 plus 10 skipped.

const [SHOWN, HIDDEN] = [Buffer.from("shown"), Buffer.from("hidden")];
const RIGHTS = { readable: { has: (key: Buffer) => key !== HIDDEN } };

/** Lists keys of which the one at position N has N milliseconds to live. */
function list(
  keys: Buffer[],
  after: Buffer | null,
  rightsOf = (): object | null => RIGHTS,
  isWanted = true,
): Promise<unknown> {
  const all = keys.map((key, at) => ({ key, dueMs: 30 + at }));
  const between = async (from: { dueMs: number }, _: number, limit: number) => ({
    keys: all.filter(({ dueMs }) => dueMs >= from.dueMs).slice(0, limit),
  });
  const data = {
    group: { logTimeMs: 20 },
    machine: { users: { rightsOf }, calendar: { skippedMs: 10 }, expiring: { between } },
  };
  return listingReply({ op: Op.expiryList, requestId: 1, after } as never, data as never, undefined, {
    isWanted: () => isWanted,
  } as never);
}

/** Pages through the keys, checks that each readable one comes once, and returns the lengths of the pages. */
async function pageLengths(keys: Buffer[]): Promise<number[]> {
  const pages: number[][] = [];
  let after: Buffer | null = null;
  do {
    const [, , page, next] = (await list(keys, after)) as [number, number, [Buffer, number][], Buffer | null];
    expect(next?.includes(HIDDEN)).not.to.equal(true);
    pages.push(page.map(([, remainingMs]) => remainingMs));
    after = next;
  } while (after !== null && pages.length < 5);
  expect(pages.flat()).to.deep.equal(keys.flatMap((key, at) => (key === HIDDEN ? [] : [at])));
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

  it("stops when the login ends or the answer is no longer wanted (A2)", async () => {
    const rights = [RIGHTS, RIGHTS];
    expect(await list(times(1_500, HIDDEN), null, () => rights.pop() ?? null)).to.equal(NO_LOGIN);
    expect(await list([SHOWN], null, () => RIGHTS, false)).to.equal(TOO_LATE);
  });
});
