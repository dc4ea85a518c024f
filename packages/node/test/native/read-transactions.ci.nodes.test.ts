import { expect } from "chai";
import { startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { EVERYTHING, Op, putRequest, sessionOpenRequest, txnRequest } from "@raftkv/protocol";
import { prefixRange, singleKey } from "@raftkv/base";
import type { Compare, Txn, TxnGet } from "@raftkv/protocol";
import { RawClient } from "../support/raw-client.js";

const bytes = (text: string): Buffer => Buffer.from(text);
const key = (name: string): TxnGet => ({ kind: "get", ...EVERYTHING, range: singleKey(bytes(name)) });
const getPrefix: TxnGet = { kind: "get", ...EVERYTHING, range: prefixRange(bytes("k/")) };
const versionIs = (operand: number): Compare => {
  return { range: singleKey(bytes("k/1")), target: "version", relation: "=", operand };
};
const valuesAre = (operand: string): Compare => {
  return { range: prefixRange(bytes("k/")), target: "value", relation: "=", operand: bytes(operand) };
};

const READS: Readonly<Record<string, Txn>> = {
  "single keys": { compares: [], then: [key("k/1"), key("k/2"), key("none")], else: [] },
  "a range and a key": { compares: [], then: [getPrefix, key("k/1")], else: [] },
  "a part of a range": { compares: [], then: [{ ...getPrefix, limit: 1, order: "descending" }], else: [] },
  "the number of keys": { compares: [], then: [{ ...getPrefix, countOnly: true }], else: [] },
  "the then branch": { compares: [versionIs(1), valuesAre("v")], then: [key("k/1")], else: [] },
  "the else branch": { compares: [valuesAre("w")], then: [], else: [getPrefix] },
  "compares alone": { compares: [versionIs(2)], then: [], else: [] },
  "a nested transaction": {
    compares: [],
    then: [{ kind: "txn", compares: [versionIs(1)], then: [key("k/2")], else: [] }],
    else: [],
  },
};

describe("read-only transactions", () => {
  let nodes: LocalNodes;
  let leader: RawClient;
  const clients = new Map<string, RawClient>();
  let lastId = 0;
  const id = (): number => (lastId += 1);

  before(async () => {
    nodes = await startCluster();
    const { name: leading } = await nodes.leader();
    for (const { name } of nodes.options) clients.set(name, await RawClient.greeted(nodes.endpoint(name)));
    leader = clients.get(leading) as RawClient;
    for (const name of ["k/1", "k/2"])
      expect(await leader.one(putRequest(id(), 0, bytes(name), bytes("v")))).to.include({ op: Op.put });
    await nodes.settled();
  });
  after(async () => {
    for (const client of clients.values()) client.close();
    await nodes.close();
  });

  for (const [what, txn] of Object.entries(READS)) {
    it(`get the same reply from every node as through the log, for ${what} (R18)`, async () => {
      const opened = await leader.one(sessionOpenRequest(id(), 0, 60_000));
      const session = opened.op === Op.sessionOpen ? opened.session : 0;
      const number = id();
      // Within a session, even a read-only transaction goes through the log. That gives the expected reply.
      const entry = await leader.one(txnRequest(number, 0, txn), { session, answeredBelow: number });
      expect(entry).to.include({ op: Op.txn, revision: 3 });
      for (const [name, client] of clients) {
        const requestId = id();
        const read = await client.one(txnRequest(requestId, 0, txn));
        expect(read, name).to.deep.equal({ ...entry, requestId });
      }
    });
  }

  it("let client.stm read all keys at one revision, whatever is written meanwhile", async () => {
    const client = await nodes.connect();
    try {
      await client.put("seen/1", "old");
      await client.put("seen/2", "old");
      const seen = await client.stm(async (tx) => {
        const first = await tx.get("seen/1");
        for (const name of ["seen/1", "seen/2"]) await client.put(name, "new");
        return [first?.text(), (await tx.get("seen/2"))?.text()];
      });
      expect(seen).to.deep.equal(["old", "old"]);
    } finally {
      await client.close();
    }
  });
});
