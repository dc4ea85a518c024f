// A consumer stores its position in a key. The position must stay valid when the stream is exported and imported, but
// must not be applied to a different stream of the same name.
//
// `fill(stream, from, to, 1, mark)` appends the records [from, to). Record N has the body `mark` + N and the timestamp
// 1000 + N, so filling a recreated stream without a mark imitates an import.
import { RaftKvError } from "@raftkv/client";
import type { Client, RecordHandler, Stream, StreamConsumeOptions } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { expect } from "chai";
import { failure } from "../support/help.js";
import { all, fill, numbered, numbers, realCluster, recreate } from "../support/real-cluster.js";
import { warningsOf } from "../support/warnings.js";

type Named = Stream<string>;

const positionKeyOf = ({ name }: Named): string => `${name}/position`;
const thrownBy = (running: Promise<unknown>): Promise<unknown> => running.catch((error: unknown) => error);

function consume(stream: Named, handler: RecordHandler, options: StreamConsumeOptions = {}): Promise<void> {
  return stream.consume(positionKeyOf(stream), handler, { follow: false, ...options });
}

/** Consumes up to the tail, and returns the bodies, joined by commas. */
async function drain(stream: Named, options: StreamConsumeOptions = {}): Promise<string> {
  const got: string[] = [];
  await consume(stream, (record) => got.push(record.text()), options);
  return got.join();
}

/** Returns a promise, and the function that resolves it. */
function gate(): { readonly opened: Promise<void>; readonly open: () => void } {
  let open = (): void => {};
  const opened = new Promise<void>((resolve) => (open = resolve));
  return { opened, open };
}

describe("Stream.consume (C12)", () => {
  const real = realCluster({ nodes: 1, settings: { maxTxnOperations: 32 } });

  /** Returns a new stream of `count` records. Record N has the body "N" and the timestamp 1000 + N. */
  const filled = async (count: number): Promise<Named> => {
    const stream = real.fresh();
    await fill(stream, 0, count, 1);
    return stream;
  };
  const textAt = async (key: string): Promise<string> => (await real.client.get(key))?.text() ?? "";
  const positionOf = (stream: Named): Promise<string> => textAt(positionKeyOf(stream));

  async function copyPosition({ from, to }: { from: Named; to: Named }): Promise<void> {
    await real.client.put(positionKeyOf(to), await positionOf(from));
  }

  /** Copies a position, with the stream id in it replaced by that of `to`. Returns what it has stored. */
  async function copyPositionWithOwnId({ from, to }: { from: Named; to: Named }): Promise<string> {
    const id = (await to.info())?.id;
    const position = (await positionOf(from)).replace(/"stream":\d+/, `"stream":${id}`);
    await real.client.put(positionKeyOf(to), position);
    return position;
  }

  /**
   * Copies a stream and its position as an export and an import do, into a cluster whose clock is `earlierMs` behind.
   * The copy has other ids and versions.
   */
  async function imported(stream: Named, { earlierMs = 0 } = {}): Promise<Named> {
    const copy = real.fresh();
    await copy.create({ startSeq: (await stream.info())?.first ?? 0 });
    for (const record of await all(stream.read()))
      await copy.append([{ body: record.body, timestampMs: record.timestampMs - earlierMs }]);
    await copyPosition({ from: stream, to: copy });
    return copy;
  }

  describe("matching a stored position to a stream", () => {
    it("resumes if the stream is deleted and imported again", async () => {
      const stream = await filled(2);
      await drain(stream);
      await recreate(stream);
      await fill(stream, 0, 3, 1);
      expect(await drain(stream)).to.equal("2");
    });

    // The last consumed record has the body "1" and the timestamp 1001.
    for (const { what, body, timestampMs, warningCount } of [
      { what: "the same times", body: "other", timestampMs: 1001, warningCount: 1 },
      { what: "the same records at earlier times", body: "1", timestampMs: 900, warningCount: 1 },
      { what: "the same records at later times", body: "1", timestampMs: 1002, warningCount: 0 },
    ]) {
      it(`restarts in a new stream with ${what}`, async () => {
        const stream = await filled(2);
        await drain(stream);
        await recreate(stream);
        await stream.append(["0", body, "2"].map((text) => ({ body: text, timestampMs })));
        const warnings = await warningsOf(async () => expect(await drain(stream)).to.equal(`0,${body},2`));
        expect(warnings).to.have.length(warningCount);
      });
    }

    it("waits during an unfinished import, whether the position was kept or imported too", async () => {
      const [stream, copy] = [await filled(3), real.fresh()];
      await drain(stream);
      await copyPosition({ from: stream, to: copy });
      await Promise.all([recreate(stream), copy.create()]);
      for (const importing of [stream, copy]) {
        expect(await drain(importing)).to.equal("");
        await fill(importing, 0, 1, 1);
        await warningsOf(async (soFar) => {
          const drained = drain(importing);
          await until("it waits", () => soFar.join().includes("may be an unfinished import"));
          await fill(importing, 1, 4, 1);
          expect(await drained).to.equal("3");
        });
      }
    });

    it("keeps its position during an import whose stream happens to get the id in the position", async () => {
      const [stream, copy] = [await filled(3), real.fresh()];
      await drain(stream);
      await copy.create();
      const position = await copyPositionWithOwnId({ from: stream, to: copy });
      expect(await drain(copy)).to.equal("");
      expect(await positionOf(copy)).to.equal(position);
      await fill(copy, 0, 4, 1);
      expect(await drain(copy)).to.equal("3");
    });

    it("restarts in a shorter stream with old timestamps, once that has stopped growing", async () => {
      const stream = await filled(3);
      await drain(stream);
      await recreate(stream);
      await fill(stream, 0, 2, 1, "n");
      const warnings = await warningsOf(async () => expect(await drain(stream)).to.equal("n0,n1"));
      expect(warnings.join()).to.match(/restarts at the first record .* position 3/);
    });

    for (const trimmed of [0, 2, 3]) {
      it(`resumes after an import that lowers the times, with ${trimmed} of 3 consumed records trimmed`, async () => {
        const stream = await filled(5);
        await drain(stream, { end: { seq: 3 } });
        await stream.trim(trimmed);
        const firstCopy = await imported(stream, { earlierMs: 100 });
        const copy = await imported(firstCopy, { earlierMs: 100 });
        expect(await drain(copy, { end: { seq: 3 } })).to.equal("");
        expect(await drain(await imported(copy))).to.equal("3,4");
        // A different stream of that name is still recognized as different.
        await recreate(copy);
        await fill(copy, 0, 4, 1, "n");
        await warningsOf(async () => expect(await drain(copy)).to.equal("n0,n1,n2,n3"));
      });
    }

    it("restarts if an imported position belongs to a different stream", async () => {
      const [stream, other] = [await filled(2), real.fresh()];
      await drain(stream);
      await fill(other, 0, 3, 1, "new");
      await copyPosition({ from: stream, to: other });
      await warningsOf(async () => expect(await drain(other)).to.equal("new0,new1,new2"));
    });

    it("restarts in a different stream that happens to have the id in an imported position", async () => {
      const [stream, other] = [await filled(2), real.fresh()];
      await drain(stream);
      await fill(other, 0, 3, 1, "new");
      await copyPositionWithOwnId({ from: stream, to: other });
      await warningsOf(async () => expect(await drain(other)).to.equal("new0,new1,new2"));
    });

    it("accepts a position of 0.2.0, also after an import, and writes one that 0.2.0 reads", async () => {
      const stream = await filled(4);
      const putOldPosition = (next: number, timestampMs: number): Promise<unknown> =>
        real.client.put(positionKeyOf(stream), JSON.stringify({ next, timestampMs }));
      await putOldPosition(1, 1000);
      await putOldPosition(2, 1001);
      expect(await drain(await imported(stream, { earlierMs: 500 }))).to.equal("2,3");
      const twice = await imported(stream, { earlierMs: 500 });
      await copyPosition({ from: stream, to: twice });
      expect(await drain(twice)).to.equal("2,3");
      expect(await drain(stream)).to.equal("2,3");
      expect(JSON.parse(await positionOf(stream))).to.include({ next: 4, timestampMs: 1003 });
      for (const ofEarlierStream of [900, 2000]) {
        await putOldPosition(2, ofEarlierStream);
        await warningsOf(async () => expect(await drain(stream)).to.equal("0,1,2,3"));
      }
    });
  });

  describe("the initial position", () => {
    const starts = [{ last: 0 }, { timestampMs: 1003 }, { seq: 3 }] as const;
    for (const from of starts) {
      it(`is stored for ${JSON.stringify(from)} before any record arrives`, async () => {
        const stream = await filled(3);
        expect(await drain(stream, { from })).to.equal("");
        await fill(stream, 3, 5, 1);
        expect(await drain(await imported(stream), { from: "first" })).to.equal("3,4");
        expect(await drain(stream, { from: { last: 0 } })).to.equal("3,4");
      });
    }

    it("is stored for a stream that does not exist yet", async () => {
      const stream = real.fresh();
      await failure(drain(stream, { from: { last: 0 } }), "STREAM_NOT_FOUND");
      await stream.create({ startSeq: 7 });
      await fill(stream, 7, 9, 1);
      expect(await drain(stream, { from: { last: 0 } })).to.equal("7,8");
    });

    it("is not stored if its record has been trimmed", async () => {
      const stream = await filled(3);
      await stream.trim(2);
      await failure(drain(stream, { from: { seq: 1 } }), "STREAM_TRIMMED");
      expect(await drain(stream)).to.equal("2");
    });
  });

  describe("a batch that cannot commit", () => {
    it("is split if it has too many operations, and the error names a record that is too large alone", async () => {
      const stream = real.fresh();
      await stream.append(numbered(0, 40));
      const handler: RecordHandler = ({ seq }, tx) => {
        // A transaction may have 32 operations, so the last record is too large even alone.
        for (const key of numbers(0, seq === 39 ? 40 : 3)) tx.put(`${stream.name}/index/${seq}/${key}`, "");
      };
      const error = await thrownBy(consume(stream, handler, { batchSize: 500 }));
      expect(error).to.include({ code: "TOO_LARGE", recordSeq: 39 });
      expect(await real.client.count({ prefix: `${stream.name}/index/` })).to.equal(3 * 39);
    });

    const refusals: Record<string, RecordHandler> = {
      APPEND_CONDITION: (_record, tx) => tx.append("elsewhere", [{ body: "" }], { matchSeq: 99 }),
      LEASE_NOT_FOUND: (_record, tx) => tx.put("leased", "", { lease: 987_654 }),
    };
    for (const [code, refused] of Object.entries(refusals)) {
      it(`is split if it is refused with ${code}, and the error names the record that causes it`, async () => {
        const stream = real.fresh();
        await stream.append(numbered(0, 50));
        const handler: RecordHandler = (record, tx) => record.seq === 37 && refused(record, tx);
        const error = await thrownBy(consume(stream, handler, { batchSize: 50 }));
        expect(error).to.include({ code, recordSeq: 37 });
        expect(JSON.parse(await positionOf(stream))).to.include({ next: 37 });
      });
    }

    it("is split if it has too many bytes", async () => {
      const stream = real.fresh();
      await stream.append(numbered(0, 12));
      const value = new Uint8Array(1024 * 1024);
      await consume(stream, ({ seq }, tx) => tx.put(`${stream.name}/big/${seq}`, value), { batchSize: 12 });
      expect(await real.client.count({ prefix: `${stream.name}/big/` })).to.equal(12);
    });
  });

  describe("with a handler that throws", () => {
    for (const code of ["TIMEOUT", "OUTCOME_UNKNOWN", "TOO_LARGE", "COMPACTED", "CLOSED"] as const) {
      it(`rejects with the handler's own ${code}, without a retry, and sets recordSeq`, async () => {
        const stream = await filled(3);
        const error = new RaftKvError(code, "the handler's own");
        let runs = 0;
        const handler: RecordHandler = ({ seq }) => {
          runs += 1;
          if (seq === 1) throw error;
        };
        expect(await thrownBy(consume(stream, handler, { follow: true, batchSize: 3 }))).to.equal(error);
        expect(runs).to.equal(2);
        expect(error).to.include({ recordSeq: 1 });
      });
    }

    it("names the record in a warning if the thrown value cannot take a recordSeq", async () => {
      const stream = await filled(1);
      const warnings = await warningsOf(async () => {
        for (const thrown of ["text", undefined, Object.freeze(new Error("frozen"))])
          expect(await thrownBy(consume(stream, () => Promise.reject(thrown)))).to.equal(thrown);
      });
      expect(warnings).to.have.length(3);
      expect(warnings[0]).to.include("the record 0 has failed");
    });
  });

  describe("with a slow handler", () => {
    it("handles a record once although history is compacted meanwhile", async () => {
      const stream = await filled(1);
      let runs = 0;
      const handler: RecordHandler = async (_record, tx) => {
        runs += 1;
        await real.client.compact((await real.client.put("other", "")).revision);
        await Promise.all([tx.get("one"), tx.get("two")]);
        tx.put(`${stream.name}/done`, "yes");
      };
      await consume(stream, handler);
      expect([runs, await textAt(`${stream.name}/done`)]).to.deep.equal([1, "yes"]);
    });

    it("never shows a transaction the keys of two revisions", async () => {
      const seen: string[] = [];
      await real.client.stm(async (tx) => {
        const left = (await tx.get("left"))?.text();
        if (left === undefined) {
          await real.client.put("left", "1");
          await real.client.compact((await real.client.put("right", "1")).revision);
        }
        seen.push(`${left},${(await tx.get("right"))?.text()}`);
      });
      expect(seen).to.deep.equal(["1,1"]);
    });

    it("fails with TIMEOUT under constant conflicts, but warns and retries with follow: true", async () => {
      const stream = await filled(1);
      await warningsOf(async (soFar) => {
        const handler: RecordHandler = async (_record, tx) => {
          // The handler spoils its own read until the consumer has warned.
          await tx.get("hot");
          if (soFar.length === 0) await real.client.put("hot", "");
          await new Promise((resolve) => setTimeout(resolve, 300));
        };
        const error = await thrownBy(consume(stream, handler, { timeoutMs: 1_000 }));
        expect(error).to.include({ code: "TIMEOUT", recordSeq: 0 });
        await consume(stream, handler, { follow: true, end: { seq: 1 }, timeoutMs: 1_000 });
        expect(soFar.join()).to.include("keeps trying: TIMEOUT: at the record 0");
      });
    });
  });

  describe("with several copies of a consumer that share a position", () => {
    const on = (client: Client, { name }: Named): Named => client.stream(name);
    const count: RecordHandler = (_record, tx) => tx.append("counted", [{ body: "" }]);
    const counted = async (): Promise<number> => (await real.client.stream("counted").tail()).next;

    it("runs the handler once for each record, and leaves no key or lease beside the position", async () => {
      const stream = real.fresh();
      const clients = [real.client, await real.connect(), await real.connect()];
      const runs: number[] = [];
      const handler: RecordHandler = async ({ seq }, tx) => {
        runs.push(seq);
        await tx.get(`${runs.length}`);
      };
      const copies = clients.map((client) =>
        consume(on(client, stream), handler, { follow: true, end: { seq: 6 } }),
      );
      for (const seq of numbers(0, 6)) {
        await stream.append(numbered(seq, seq + 1));
        await until("the record is handled", () => runs.includes(seq));
      }
      await Promise.all(copies);
      expect(runs).to.deep.equal(numbers(0, 6));
      expect(await real.client.count({ prefix: `${stream.name}/` })).to.equal(1);
      await until("the leases are gone", async () => (await real.client.leases()).length === 0);
    });

    it("takes over from a copy that has died", async () => {
      const stream = await filled(2);
      const dying = await real.connect();
      const hasDied = gate();
      const died = consume(on(dying, stream), () => dying.close().then(hasDied.open), { follow: true });
      await hasDied.opened;
      expect(await drain(stream)).to.equal("0,1");
      await died;
    });

    it("takes over from a copy that hangs, whose late commit does nothing", async () => {
      const stream = await filled(2);
      const before = await counted();
      const begun = gate();
      const hanging = gate();
      const hang: RecordHandler = async (record, tx) => {
        begun.open();
        await hanging.opened;
        count(record, tx);
      };
      const warnings = await warningsOf(async () => {
        const hung = consume(stream, hang, { takeOverMs: 50 });
        await begun.opened;
        await consume(stream, count);
        hanging.open();
        await hung;
      });
      expect((await counted()) - before).to.equal(2);
      expect(warnings.join()).to.include("for the record 0, so another copy may take over");
    });

    it("lets a slow copy commit although another has taken over, so that slow copies do not undo each other", async () => {
      const stream = await filled(1);
      const winnerKey = `${stream.name}/by`;
      const slowHasBegun = gate();
      const otherHasBegun = gate();
      const oneHasCommitted = gate();
      const slowHandler: RecordHandler = async (_record, tx) => {
        slowHasBegun.open();
        await otherHasBegun.opened;
        tx.put(winnerKey, "slow");
      };
      const otherHandler: RecordHandler = async (_record, tx) => {
        otherHasBegun.open();
        await oneHasCommitted.opened;
        tx.put(winnerKey, "other");
      };
      await warningsOf(async () => {
        const slow = consume(stream, slowHandler, { takeOverMs: 50 });
        await slowHasBegun.opened;
        const other = consume(stream, otherHandler);
        try {
          await until("one has committed", async () => (await textAt(winnerKey)) !== "");
        } finally {
          oneHasCommitted.open();
        }
        await Promise.all([slow, other]);
      });
      expect(await textAt(winnerKey)).to.equal("slow");
    });
  });

  it("outlasts an outage that its handler meets through the transaction", async () => {
    const stream = await filled(1);
    const met: unknown[] = [];
    let restarted: Promise<unknown> = Promise.resolve();
    const handler: RecordHandler = async (_record, tx) => {
      if (met.length > 0) return;
      await real.cluster.stop("n1");
      await tx.get("any").catch((error: unknown) => {
        met.push(error);
        restarted = real.cluster.start("n1");
        throw error;
      });
    };
    await consume(stream, handler, { follow: true, end: { seq: 1 }, timeoutMs: 1_000 });
    await restarted;
    expect(met).to.have.length(1);
    expect(await drain(stream)).to.equal("");
  });

  it("refuses the options of a read, and a handler whose body would not run", async () => {
    const stream = await filled(3);
    await failure(drain(stream, { limit: 1 } as StreamConsumeOptions), "INVALID_ARGUMENT");
    function* lazy(): Generator<never, void> {}
    for (const handler of [lazy, () => lazy()])
      await failure(stream.consume("lazy", handler, { follow: false }), "INVALID_ARGUMENT");
    const seen: number[] = [];
    await stream.consume("lazy", ({ seq }) => void seen.push(seq), { follow: false });
    expect(seen).to.deep.equal([0, 1, 2]);
  });
});
