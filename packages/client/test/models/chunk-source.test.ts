import { expect } from "chai";
import { ChunkSource } from "../../dist/reading/chunk-source.js";

describe("ChunkSource, while a stream is deleted and created again (C11)", () => {
  it("yields no chunk of another stream of the same name, at whatever revision a node answers", async () => {
    // Three streams of one name follow each other. Each is created with one chunk at one of these revisions, and
    // deleted two revisions later. `streamAt` identifies the stream that exists at a revision, if any.
    const created = [2, 5, 8];
    const streamAt = (revision: number) => created.find((at) => at <= revision && revision < at + 2);
    // The reader has looked the stream up at the revision `seen`, and a node answers its range read at `revision`.
    for (const seen of [2, 3, 5, 6, 8, 9])
      for (let revision = 1; revision <= 10; revision += 1) {
        const chunk = { key: Buffer.from(`s\0${"0".repeat(16)}`), modRevision: streamAt(revision) };
        const submit = async () => ({
          revision,
          more: false,
          entries: chunk.modRevision === undefined ? [] : [chunk],
        });
        const context = { requests: { submit }, watches: {} };
        const source = new ChunkSource(
          context as never,
          Buffer.from("s"),
          {} as never,
          new AbortController().signal,
        );
        const found = [];
        for await (const page of source.pages({ revision: seen } as never, 0, 1)) found.push(...page);
        if (streamAt(revision) !== streamAt(seen)) expect(found, `${seen}, ${revision}`).to.deep.equal([]);
        else if (revision >= seen) expect(found).to.deep.equal([chunk]);
      }
  });
});
