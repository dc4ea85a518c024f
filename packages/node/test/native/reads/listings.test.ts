// `listingReply` returns pages of the streams, and of the keys that have a TTL. Ann may read what begins with "a".
import { mock } from "node:test";
import { Op } from "@raftkv/protocol";
import { prefixRange } from "@raftkv/base";
import { expect } from "chai";
import type { Login } from "../../../dist/auth/login.js";
import { NO_LOGIN } from "../../../dist/auth/refusals.js";
import { TIMELESS_PERMIT } from "../../../dist/group/reads/pending-reads.js";
import { listingReply } from "../../../dist/native/reads/listings.js";
import { decodedReply } from "../../../dist/service/forward/call.js";
import { TOO_LATE } from "../../../dist/service/reads/read-path.js";
import { HEAD, putOf, streamChangeOf } from "../../support/request-values.js";
import { addUsers, soleLeader } from "../../support/sole-leader.js";

type Page = [requestId: number, op: number, keys: [key: Buffer, ttlMs: number][], cursor: Buffer | null];

const named = (prefix: string, count: number) =>
  Array.from({ length: count }, (_, at) => `${prefix}${1_000 + at}`);
/** The keys, in the order in which they expire. */
const KEYS = [...named("a/", 1_000), ...named("hidden/", 1_100), "a/last", ...named("a".repeat(60_000), 20)];
const WANTED = { permit: TIMELESS_PERMIT, countScanStep() {}, isWanted: () => true };

describe("listingReply", () => {
  let logins: { root: Login; ann: Login };
  const leader = soleLeader(async (opened) => {
    await opened.write(
      ...KEYS.map((key, at) => putOf(key, { ttlMs: 3_600_000 + at })),
      ...["a1", "a2", "hidden"].map((name) => streamChangeOf(name)),
    );
    logins = await addUsers(opened, { access: "read", range: prefixRange(Buffer.from("a")) });
  });
  const expiring = (after: Buffer | null, login: Login, context = WANTED) =>
    listingReply({ ...HEAD, op: Op.expiryList, after }, leader(), login, context);

  it("pages through the readable keys that expire, and reveals no other key, not even in a cursor (A3)", async () => {
    const pages: string[][] = [];
    let after: Buffer | null = null;
    do {
      const [, , keys, cursor] = (await expiring(after, logins.ann)) as Page;
      expect(cursor?.includes("hidden")).not.to.equal(true);
      pages.push(keys.map(([key]) => Buffer.from(key).toString()));
      expect(keys[0]?.[1]).to.be.within(3_000_000, 3_700_000);
      after = cursor;
    } while (after !== null && pages.length < 5);
    expect(pages.flat()).to.deep.equal(KEYS.filter((key) => key.startsWith("a")));
    // A page ends after 1,000 keys or a MiB.
    expect(pages.map((page) => page.length)).to.deep.equal([1_000, 18, 3]);
  });

  it("stops when the answer is no longer wanted, or the login ends during the scan (A2)", async () => {
    expect(await expiring(null, logins.ann, { ...WANTED, isWanted: () => false })).to.equal(TOO_LATE);
    const listing = expiring(null, logins.ann);
    mock.method(leader().machine.users, "rightsOf", () => null);
    expect(await listing).to.equal(NO_LOGIN);
  });

  it("shows root every stream, a user the readable ones, and nothing without a login (A3)", async () => {
    async function streams(login: Login | undefined, limit = 0) {
      const request = {
        ...HEAD,
        op: Op.streamList,
        prefix: Buffer.alloc(0),
        after: null,
        limit,
        linearizable: true,
      };
      const answer = await listingReply(request, leader(), login, WANTED);
      if ("code" in answer) return answer;
      const reply = decodedReply(answer);
      return (
        reply.op === Op.streamList && reply.streams.map(({ name }) => Buffer.from(name).toString()).join()
      );
    }
    expect(await streams(logins.root)).to.equal("a1,a2,hidden");
    expect(await streams(logins.root, 1)).to.equal("a1");
    expect(await streams(logins.ann)).to.equal("a1,a2");
    expect(await streams(undefined)).to.equal(NO_LOGIN);
  });
});
