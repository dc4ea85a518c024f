import { join } from "node:path";
import { expect } from "chai";
import type { LevelDatabase } from "../../../dist/disk/database.js";
import { openLevel } from "../../../dist/disk/open-database.js";
import { storeOptions } from "../../../dist/options.js";
import { ReusedBatches, isReusable } from "../../../dist/disk/level/reused-batches.js";
import type { NativeBatch } from "../../../dist/disk/level/reused-batches.js";
import { makeDirectory, removeDirectories } from "../../support/directory.js";

const key = (name: string): Buffer => Buffer.from(name);

describe("ReusedBatches", () => {
  describe("with LevelDB", () => {
    let level: LevelDatabase;

    beforeEach(async () => {
      level = await openLevel(join(await makeDirectory(), "db"), { ...storeOptions({}), create: true });
    });

    afterEach(async () => {
      await level.close();
      await removeDirectories();
    });

    it("a reused batch writes nothing from its previous use", async () => {
      const first = level.batch();
      first.put(key("a"), key("1"));
      first.put(key("b"), key("1"));
      await first.write({ sync: false });

      const removal = level.batch();
      removal.del(key("a"));
      removal.del(key("b"));
      await removal.write({ sync: true });
      const second = level.batch();
      second.put(key("b"), key("2"));
      await second.write({ sync: false });

      expect(level.getSync(key("a"))).to.equal(undefined);
      expect(level.getSync(key("b"))?.toString()).to.equal("2");
    });

    it("openLevel enables the reuse with the installed version of LevelDB", () => {
      expect(Object.hasOwn(level, "batch")).to.equal(true);
    });

    it("discards the contents of a batch that is closed without being written", async () => {
      const given = level.batch();
      given.put(key("a"), key("1"));
      await given.close();
      const next = level.batch();
      next.put(key("b"), key("1"));
      await next.write({ sync: false });

      expect(level.getSync(key("a"))).to.equal(undefined);
      expect(level.getSync(key("b"))?.toString()).to.equal("1");
    });

    it("close waits for a running write, and a later write is rejected", async () => {
      const under = level.batch();
      under.put(key("a"), key("1"));
      const late = level.batch();
      late.put(key("b"), key("1"));
      const written = under.write({ sync: true });
      await level.close();
      await written;

      const error: unknown = await late.write({ sync: true }).catch((reason: unknown) => reason);
      expect(error).to.be.instanceOf(Error).with.property("message").that.contains("open");
    });
  });

  describe("with fake native batches", () => {
    let made: FakeBatch[];
    let batches: ReusedBatches;

    beforeEach(() => {
      made = [];
      const batch = (): NativeBatch => {
        const one = new FakeBatch();
        made.push(one);
        return one;
      };
      batches = new ReusedBatches({ isOpen: () => true, batch });
    });

    it("creates only as many native batches as are in use at once", async () => {
      for (let i = 0; i < 10; i++) {
        const [one, other] = [batches.take(), batches.take()];
        one.put(key("a"), key("1"));
        other.del(key("a"));
        await Promise.all([one.write({ sync: false }), other.write({ sync: false })]);
      }
      expect(made.length).to.equal(2);
    });

    it("put and close on a written batch do not affect the next user of its native batch", async () => {
      const one = batches.take();
      one.put(key("a"), key("1"));
      await one.write({ sync: false });
      const other = batches.take();
      other.put(key("b"), key("1"));

      expect(() => one.put(key("c"), key("1"))).to.throw("before it is written");
      await one.close();
      expect(made[0]?.held).to.deep.equal(["b"]);
    });

    it("does not reuse a batch that has failed or has grown large", async () => {
      const failed = batches.take();
      failed.put(key("a"), key("1"));
      (made[0] as FakeBatch).failure = new Error("the disk is gone");
      const error: unknown = await failed.write({ sync: false }).catch((reason: unknown) => reason);
      expect(error).to.equal(made[0]?.failure);

      const large = batches.take();
      large.put(key("a"), Buffer.alloc(4 * 1024 * 1024));
      await large.write({ sync: false });
      batches.take();
      // Both must be closed, because the database keeps a reference to every open batch.
      expect(made.map(({ isClosed }) => isClosed)).to.deep.equal([true, true, false]);
    });

    it("keeps at most four spare batches", async () => {
      const taken = Array.from({ length: 12 }, () => batches.take());
      for (const batch of taken) batch.put(key("a"), key("1"));
      await Promise.all(taken.map((batch) => batch.write({ sync: false })));
      expect(made.filter(({ isClosed }) => !isClosed).length).to.equal(4);
    });

    it("isReusable rejects a batch class that only inherits _put", () => {
      class Base {
        _put(): void {}
      }
      class Other extends Base {
        _add(): void {}
        _del(): void {}
        _clear(): void {}
        _write(): void {}
      }
      expect(isReusable(new Other())).to.equal(false);
      expect(isReusable(new FakeBatch())).to.equal(true);
    });
  });
});

class FakeBatch implements NativeBatch {
  held: string[] = [];
  failure: Error | null = null;
  isClosed = false;

  _put(name: Buffer): void {
    this.held.push(name.toString());
  }

  _del(name: Buffer): void {
    this.held.push(name.toString());
  }

  _clear(): void {
    this.held = [];
  }

  async _write(): Promise<void> {
    if (this.failure !== null) throw this.failure;
  }

  async close(): Promise<void> {
    this.isClosed = true;
  }
}
