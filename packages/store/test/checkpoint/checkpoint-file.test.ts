import { expect } from "chai";
import { CheckpointFormatError, Store, StoreCorruptError } from "@raftkv/store";
import { readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import {
  SNAPSHOT_HEAD_FORMAT,
  decodeCheckpoint,
  encodeCheckpoint,
} from "../../dist/checkpoint/checkpoint-file.js";
import { makeDirectory, removeDirectories } from "../support/directory.js";

const CHECKPOINT = {
  index: 12,
  term: 3,
  revision: 9,
  floor: 4,
  keys: 5,
  collected: 2,
  generation: 2,
  state: new Map([
    ["b", Uint8Array.of(0, 10, 255)],
    ["a", new Uint8Array()],
  ]),
};

describe("The checkpoint file", () => {
  afterEach(removeDirectories);

  it("decodes to what was encoded, and lists the pieces of the state by name", async () => {
    const bytes = await encodeCheckpoint(CHECKPOINT);
    expect(decodeCheckpoint(bytes, "checkpoint")).to.deep.equal(CHECKPOINT);
    expect(bytes.toString("latin1").split("\n")[1]).to.equal(
      '{"index":12,"term":3,"revision":9,"floor":4,"keys":5,"collected":2,"generation":2,"state":[["a",0],["b",3]]}',
    );
  });

  it("S2: is rejected if any one bit is flipped, or if it is truncated anywhere", async () => {
    const bytes = await encodeCheckpoint(CHECKPOINT);
    for (let bit = 0; bit < 8 * bytes.length; bit++) {
      const flipped = Buffer.from(bytes);
      flipped[bit >> 3] = (flipped[bit >> 3] ?? 0) ^ (1 << (bit & 7));
      expect(() => decodeCheckpoint(flipped, "D"), `bit ${bit}`).to.throw(StoreCorruptError);
    }
    for (let length = 0; length < bytes.length; length++) {
      expect(() => decodeCheckpoint(bytes.subarray(0, length), "D"), `${length} bytes`).to.throw(
        StoreCorruptError,
      );
    }
  });

  it("is rejected with UNKNOWN_FORMAT if its format is too new, and is read if it is older", async () => {
    const text = (await encodeCheckpoint(CHECKPOINT)).toString("latin1");
    const newer = await encodeCheckpoint(CHECKPOINT, 8);
    const older = await encodeCheckpoint(CHECKPOINT, SNAPSHOT_HEAD_FORMAT);
    expect(older.toString("latin1", 0, 20)).to.equal("raftkv-checkpoint 1 ");
    expect(() => decodeCheckpoint(newer, "D"))
      .to.throw(
        CheckpointFormatError,
        "D has format 8, this version reads 7: it was written by a newer version",
      )
      .with.property("code", "UNKNOWN_FORMAT");
    expect(decodeCheckpoint(older, "D")).to.deep.equal(CHECKPOINT);
    expect(() => decodeCheckpoint(Buffer.from(text, "latin1"), "D", SNAPSHOT_HEAD_FORMAT))
      .to.throw(CheckpointFormatError, "D has format 6, this version reads 1")
      .with.property("code", "UNKNOWN_FORMAT");
  });

  it("makes Store.open fail if it is damaged, naming file and checksum, and no data is discarded", async () => {
    const directory = await makeDirectory();
    const store = await Store.open(directory);
    await store.applyMutations([{ kind: "put", key: Buffer.from("k"), value: Buffer.from("v") }]);
    await store.close();
    const path = join(directory, "checkpoint");
    const whole = await readFile(path);
    const damaged = Buffer.from(whole);
    damaged[damaged.length - 3] = 0x20;
    await writeFile(path, damaged);
    const error = await Store.open(directory).catch((reason: unknown) => reason);
    expect(error).to.be.instanceOf(StoreCorruptError).with.property("file", path);
    expect(error)
      .to.have.property("expected")
      .that.matches(/^a checksum of [0-9a-f]{8}$/);
    await writeFile(path, whole);
    const again = await Store.open(directory);
    expect(Buffer.from(again.get(Buffer.from("k"))?.value ?? []).toString()).to.equal("v");
    await again.close();
  });

  it("S3: makes the store start empty in a new generation if it is missing", async () => {
    const directory = await makeDirectory();
    const store = await Store.open(directory);
    await store.applyMutations([{ kind: "put", key: Buffer.from("k"), value: Buffer.from("v") }]);
    await store.close();
    await rm(join(directory, "checkpoint"));
    const again = await Store.open(directory);
    expect([again.revision, again.get(Buffer.from("k"))]).to.deep.equal([0, null]);
    await again.applyMutations([]);
    expect(again.checkpointed?.generation).to.equal(2);
    await again.close();
  });

  it("makes Store.open throw StoreCorruptError if the LevelDB that it names is missing", async () => {
    const directory = await makeDirectory();
    const store = await Store.open(directory);
    await store.applyMutations([]);
    await store.close();
    await rm(join(directory, "store-1"), { recursive: true });
    const error = await Store.open(directory).catch((reason: unknown) => reason);
    expect(error).to.be.instanceOf(StoreCorruptError).with.property("file", join(directory, "store-1"));
  });
});
