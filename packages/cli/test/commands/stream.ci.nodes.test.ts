import { PassThrough, Readable } from "node:stream";
import { connect, put } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { expect } from "chai";
import { PATIENCE_MS, until } from "@raftkv/kit";
import { PATIENTLY } from "../support/captured.js";
import { runCommandLine } from "../../dist/command-line.js";
import { parseTimestamp } from "../../dist/input/timestamp.js";
import { recordLines } from "../../dist/input/files/lines.js";
import { commandsOnOneNode } from "../support/one-node-commands.js";

const piped = (text: string | Buffer) => ({ input: Buffer.from(text) });

describe("recordLines", () => {
  /** Gives the lines as Latin-1, and checks that they are the same wherever a pipe cuts the input. */
  async function linesOf(bytes: Buffer, isVerbatim = false): Promise<string[]> {
    const read = async (chunks: readonly Buffer[]): Promise<string[]> => {
      const found: string[] = [];
      for await (const lines of recordLines(Readable.from(chunks), isVerbatim, 100))
        found.push(...lines.map((line) => line.toString("latin1")));
      return found;
    };
    const whole = await read([bytes]);
    expect(await read([...bytes].map((byte) => Buffer.of(byte)))).to.deep.equal(whole);
    return whole;
  }

  it("gives the same lines with CRLF, a byte-order mark or no final newline", async () => {
    const texts = ["ä\n\nb\n", "ä\n\nb", "\ufeffä\r\n\r\nb\r\n"].map((text) => Buffer.from(text));
    for (const bytes of texts) expect(await linesOf(bytes)).to.deep.equal(["\xc3\xa4", "", "b"]);
  });

  it("accepts any bytes, and keeps even the byte-order mark and CR with --verbatim", async () => {
    expect(await linesOf(Buffer.from("\xff\0\r\xef\n\xef", "latin1"))).to.deep.equal([
      "\xff\0\r\xef",
      "\xef",
    ]);
    expect(await linesOf(Buffer.from("\xff\xfea\r\n", "latin1"), true)).to.deep.equal(["\xff\xfea\r"]);
    for (const nothing of ["", "\ufeff"]) expect(await linesOf(Buffer.from(nothing))).to.deep.equal([]);
  });

  it("refuses a line above the limit", async () => {
    const codeOf = (bytes: Buffer) =>
      linesOf(bytes).catch((error: unknown) => (error as { code: string }).code);
    expect(await codeOf(Buffer.alloc(101, "a"))).to.equal("TOO_LARGE");
  });
});

describe("parseTimestamp", () => {
  const noon = Date.UTC(2026, 0, 31, 12);

  it("accepts a duration ago, a date or a Unix time", () => {
    const forms = [
      "1d",
      "-24h",
      "1 d ago",
      "2026-01-31T12:00Z",
      "2026-01-31 13:00:00,000 +0100",
      "2026-01-31t07:00-05",
    ];
    for (const text of [...forms, `@${noon / 1000}`, String(noon)])
      expect(parseTimestamp("--since", text, noon + 86_400_000), text).to.equal(noon);
    expect(parseTimestamp("--since", "2026-01-31", 0)).to.equal(new Date(2026, 0, 31).getTime());
  });

  it("refuses invalid and ambiguous dates", () => {
    for (const text of ["2026-02-30", "2026-01-31T25:00", "01/02/2026", "20260131", "10", ""])
      expect(() => parseTimestamp("--since", text, noon), text).to.throw("but must be a time ago");
  });
});

describe("on one node", () => {
  const { env, json, must, node, run } = commandsOnOneNode();
  let client: Client;

  before(async () => {
    client = await connect({ endpoints: [node.endpoint], timeoutMs: PATIENCE_MS });
  });
  after(() => client.close());

  const refused = async (line: string, world = {}) => {
    const { code, err } = await run([...line.split(" "), "--json"], world);
    return { exit: code, ...(JSON.parse(err) as { error: { code: string; message: string } }).error };
  };
  const bodies = async (line: string): Promise<string> =>
    (await must(`stream read ${line}`)).replaceAll("\n", " ");

  describe("raftkv stream", () => {
    it("appends lines, and reads them from a number, a time or the tail", async () => {
      expect(await must("stream append a", piped("x\r\n\ny"))).to.equal("appended 3 records, 0 to 2\n");
      expect(await json("stream append a --value-encoding hex", piped("ff0a\n"))).to.deep.equal({
        records: 1,
        first: 3,
        next: 4,
      });
      expect(await bodies("a --limit 3 --since 1h")).to.equal("x  y ");
      expect(await bodies("a --from 2 --backwards")).to.equal("y  x ");
      expect(await bodies("a --last 2 --value-encoding hex")).to.equal("79 ff0a ");
      expect(await bodies("a --since 2999-01-01 --backwards")).to.equal("");
      expect(await json("stream read a --last 1")).to.include({ seq: 3, body: null, bodyBase64: "/wo=" });
      const following = bodies("a --from 4 --follow --limit 1");
      await must("stream append a", piped("z\n"));
      expect(await following).to.equal("z ");
    });

    it("appends the lines of a slow pipe as they come, and ends at a refusal although the pipe stays open", async () => {
      const [input, out] = [new PassThrough(), new PassThrough()];
      const context = { input, out, err: out, env: env(), cwd: "/", commandName: null };
      const ended = runCommandLine(["stream", "append", "slow", "--fence", "old", PATIENTLY], context);
      input.write("1\n");
      await until("the first line is there", () => client.stream("slow").info());
      await must("stream fence slow new");
      input.write("2\n");
      expect(await ended).to.equal(5);
      expect(String(out.read())).to.match(/the first line was appended \(APPEND_CONDITION\)\n$/);
    });

    it("reports how many lines it appended before an invalid one", async () => {
      const { code, message } = await refused(
        "stream append wrong --value-encoding hex",
        piped("61\nzz\n62\n"),
      );
      expect([code, await bodies("wrong")]).to.deep.equal(["BAD_INPUT", "a "]);
      expect(message).to.match(/^line 2 .*; the first line was appended$/);
      expect(await refused("stream append wrong --match-seq 0", piped("b"))).to.include({
        code: "APPEND_CONDITION",
        nextSeq: 1,
      });
    });

    it("creates, changes, lists, trims and deletes", async () => {
      const made = await run("stream create s/1 --keep 7d --keep-bytes 1GiB --require-fence".split(" "));
      expect([made.out.toString(), made.err]).to.satisfy(
        ([out, err]: string[]) => out === "created\n" && err?.includes("--history-keep-ms"),
      );
      expect(await json("stream create s/1 --keep-bytes 0")).to.include({
        keepMs: 604_800_000,
        keepBytes: 0,
        requireFence: true,
      });
      await must("stream append s/1", piped("a\nb\nc\n"));
      expect(await must("stream trim s/1 2")).to.equal("trimmed below 2, 1 record left\n");
      expect(await must("stream info s/1"))
        .to.match(/^first +2$/m)
        .and.to.match(/^keep +7d$/m);
      expect(await must("stream list s/")).to.match(/^NAME .*\ns\/1 +1 +2 +3 .*\n$/);
      expect(await refused("stream read s/1 --from 0")).to.include({ code: "STREAM_TRIMMED", nextSeq: 2 });
      expect(await refused("stream create s/1 --new")).to.include({ code: "STREAM_EXISTS" });
      await must("stream delete s/1");
      for (const command of ["info", "delete", "read"])
        expect(await refused(`stream ${command} s/1`)).to.include({ code: "STREAM_NOT_FOUND", exit: 1 });
    });
  });

  describe("raftkv stream info --consumer", () => {
    it("shows the lag of a position, and says if there is none", async () => {
      await must("stream append lagging", piped("a\nb\nc\n"));
      expect(await refused("stream info lagging --consumer at")).to.include({
        code: "KEY_NOT_FOUND",
        exit: 1,
      });
      await must("kv put at 1");
      expect(await must("stream info lagging --consumer at")).to.match(/^consumer-next +1\nlag-records +2$/m);
      expect(JSON.parse(await must("stream info lagging --consumer at --json")).consumer).to.include({
        records: 2,
      });
    });
  });

  describe("raftkv kv", () => {
    it("incr accepts signed amounts, and txn accepts incr and append", async () => {
      const sums = [];
      for (const by of ["", " -5", " +2", " \u22121", " -- -1"]) sums.push(await must(`kv incr n${by}`));
      expect(sums.join("")).to.equal("1\n-4\n-2\n-3\n-4\n");
      expect(await must("kv txn", piped('\nincr n -6\nappend t "a b" c\n'))).to.match(
        /\nincr: -10\nappend: 0 to 1\n$/,
      );
      const then = [
        { op: "incr", key: "n" },
        { op: "append", stream: "t", records: [{ bodyBase64: "ZA==" }] },
      ];
      expect(await must("kv txn", piped(JSON.stringify({ then })))).to.include("incr: -9\n");
      expect(await bodies("t")).to.equal("a b c d ");
    });

    it("gives keys a time to live", async () => {
      await must("kv put life/1 v --ttl 30d");
      await must("kv incr life/2 --ttl 30d");
      await must("kv txn", piped("\nput life/3 v --ttl 30d\nincr life/4 --ttl=30d\n"));
      await must("kv txn", piped('{"then":[{"op":"put","key":"life/5","value":"","ttlSeconds":2592000}]}'));
      const days = [];
      for await (const { remainingMs } of client.namespace("life/").expiringKeys())
        days.push(Math.round(remainingMs / 86_400_000));
      expect(days).to.deep.equal([30, 30, 30, 30, 30]);
    });

    it("range and watch hide a stream's chunks, but not an ordinary key that is named like one", async () => {
      const old = "m/old\u00000000000000000001";
      const { revision } = await client
        .txn()
        .then(put("m/a", "1"), put(old, "2", { anyKey: true }))
        .commit();
      const writer = client.stream("m/b").writer();
      // These appends make more chunks than fit in one page.
      await Promise.all(
        Array.from({ length: 1100 }, (_, timestampMs) => writer.append([{ body: "", timestampMs }])),
      );
      await client.put("m/c", "3");
      expect(await must("kv range m/ --prefix")).to.equal(`m/a\t1\nm/c\t3\n${old}\t2\n`);
      expect(await must("kv range m/ --prefix --order descending --keys-only")).to.equal(
        `${old}\nm/c\nm/a\n`,
      );
      expect(await json("kv range m/ m/c --limit 1")).to.include({ more: false });
      expect(await json("kv range m/ --prefix --limit 2")).to.include({ more: true });
      expect(await must("kv range m/ --prefix --count-only")).to.equal("3\n");
      expect(await must("kv range m/ --prefix --count-only --chunks")).to.equal("1103\n");
      expect(await refused("kv del m/ --prefix")).to.include({ code: "RESERVED_KEY" });
      await client.stream("m/b").delete();
      await until("the chunks are gone", async () => (await client.count({ prefix: "m/b" })) === 0 || null);
      await client.delete(old);
      const watched = await must(`kv watch m/ --prefix --from-revision ${revision + 1} --count 2`);
      expect(watched.replaceAll(/\t\d+\t/g, " ")).to.equal(`put m/c\t3\ndelete ${old}\n`);
    });
  });

  describe("an export with streams and lifetimes", () => {
    let exported: string;
    /** Gives the export for keys and streams below another prefix. */
    const movedTo = (prefix: string): string => exported.replaceAll('"e/', `"${prefix}/`);
    const comparable = (text: string): string =>
      text.replace(/"revision":\d+/, "").replace(/"ttlMs":3\d{6}\b/, '"ttlMs":"about an hour"');

    before(async () => {
      const inner = client.namespace("e/");
      await inner
        .txn()
        .then(put("a", "1"), put("z", "2", { ttlSeconds: 3600 }))
        .then(put("k\u00000000000000000000", "", { anyKey: true }))
        .commit();
      await inner.stream("empty").create({ startSeq: 7, keepRecords: 9 });
      const stream = inner.stream("s");
      await stream.append([
        { body: "gone", timestampMs: 1 },
        { body: Uint8Array.of(255), headers: { a: "b" }, timestampMs: 1 },
      ]);
      await stream.append([{ body: "c", timestampMs: 2 }, { body: "d" }]);
      await Promise.all([stream.trim(1), stream.create({ requireFence: true }), stream.fence("f")]);
      exported = await must("export e/ --prefix");
    });

    it("is imported with numbers, times, settings and fences, also twice", async () => {
      expect(exported).to.include('"version":2').and.to.include('"ttlMs"').and.not.to.include("gone");
      for (let times = 0; times < 2; times += 1)
        expect(await json("import", piped(movedTo("i")))).to.deep.equal({ keys: 3, streams: 2, records: 3 });
      expect(comparable(await must("export i/ --prefix"))).to.equal(comparable(movedTo("i")));
      expect(await must("export e/s")).to.match(/"keys":0,"streams":1,"records":3}\n$/);
      expect(await must("export e/a")).to.include('"version":1');
    });

    it("with --partial, says that it leaves out a stream which was deleted after its revision", async () => {
      const { revision } = await client.stream("deleted").append([{ body: "a" }]);
      await client.stream("deleted").delete();
      const { err } = await run([
        "export",
        "deleted",
        "--prefix",
        "--revision",
        String(revision),
        "--partial",
      ]);
      expect(err).to.include("warning: left out 1 chunk whose stream has been deleted\n");
    });

    it("is completed after it was cut off, and never mixed into another stream", async () => {
      const lines = movedTo("j").split("\n");
      const at = lines.findIndex((line) => line.startsWith('{"seq":2'));
      expect((await refused("import", piped(lines.slice(0, at).join("\n")))).message).to.include("cut off");
      expect((await refused("import", piped(lines.toSpliced(at, 1).join("\n")))).message).to.include(
        "the record 3 where 2 was expected",
      );
      expect((await refused("import", piped(lines.toSpliced(at + 1, 1).join("\n")))).message).to.include(
        "counts 3 records",
      );
      await must("import", piped(movedTo("j")));
      expect(comparable(await must("export j/ --prefix"))).to.equal(comparable(movedTo("j")));
      await must("stream fence j/s later");
      await must("stream append j/s --fence later", piped("e\n"));
      await must("import", piped(movedTo("j")));
      expect(await json("stream info j/s")).to.include({ fence: "later", next: 5 });
      await must("stream append l/s", piped("0\n1\n"));
      expect(await refused("import", piped(movedTo("l")))).to.include({ code: "STREAM_EXISTS" });
      expect(await bodies("l/s")).to.equal("0 1 ");
    });
  });
});
