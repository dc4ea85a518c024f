import { assert } from "chai";
import { readFileSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { byTier, seed as drawnSeed, temporaryDirectory } from "@raftkv/kit";
import { run } from "./command.js";
import { hasReleasedClient } from "./testbed/released.js";

const TIME_MS = byTier(15_000, 30_000);

describe("a run against real processes", function () {
  let out = "";

  before(() => {
    out = temporaryDirectory({ disk: true });
  });
  after(() => rmSync(out, { recursive: true, force: true }));

  it("keeps what was promised under kill -9, partitions, pauses, changes of the members and leases: registers, transactions and a queue beside the last release", async () => {
    const seed = drawnSeed();
    const lines: string[] = [];
    const { dir, verdict } = await run(
      {
        timeMs: TIME_MS,
        workloads: ["register", "append", "queue"],
        released: hasReleasedClient(),
        nemeses: ["kill", "partition", "pause", "stall", "leases", "member", "replace", "churn"],
        seed,
        nodes: 3,
        isPatient: true,
        pauseMs: 120,
        floor: 0,
        out,
      },
      (line) => lines.push(line),
    );
    const told = lines.join("\n");
    assert.isTrue(verdict.ok, told);
    assert.match(told, /^PASS: \d+ operations checked, 0 acknowledged writes lost, longest pause \d+ ms/m);
    assert.isAbove(verdict.answered, 0, told);
    assert.deepEqual(
      verdict.workloads.map(({ name }) => name),
      ["register", "append", "queue"],
    );
    const page = readFileSync(join(dir, "report.html"), "utf8");
    assert.include(page, verdict.command);
    assert.match(page, /Checked and found true: <b>register<\/b> [^<]*linearizable/);
    for (const name of [
      "faults with an effect",
      "errors after a fault had ended",
      "longest beyond a deadline",
    ]) {
      assert.include(told, `${name}: `);
      assert.include(page, `<td>${name}</td>`);
    }
    assert.equal(
      readFileSync(join(dir, "history.jsonl"), "utf8").trim().split("\n").length,
      verdict.operations,
      told,
    );
  });

  /** Makes a run with wipes that must pass, and returns what it has printed and what its nodes have logged. */
  async function runWithWipes(timeMs: number): Promise<{ told: string; logs: string }> {
    const lines: string[] = [];
    const own = join(out, `tls-${timeMs}`);
    let logs = "";
    const chosen = { workloads: ["register", "append"], nemeses: ["wipe", "kill", "churn"], tls: true };
    const { dir, verdict } = await run(
      { ...chosen, timeMs, seed: drawnSeed(), nodes: 3, isPatient: true, pauseMs: 20, floor: 0, out: own },
      (line) => {
        lines.push(line);
        // A run that passes deletes its logs.
        if (!line.includes("ending the load")) return;
        const files = readdirSync(own, { recursive: true, encoding: "utf8" }).filter((file) =>
          /n\d+\.log$/.test(file),
        );
        logs = files.map((file) => readFileSync(join(own, file), "utf8")).join("");
      },
    );
    const told = lines.join("\n");
    assert.isTrue(verdict.ok, told);
    assert.include(readFileSync(join(dir, "results.json"), "utf8"), "RAFTKV_PEER_CERT_FILE");
    return { told, logs };
  }

  it("replaces wiped members by copies of files under TLS, kills and compaction @long", async () => {
    let { told, logs } = await runWithWipes(60_000);
    // A wiped member needs a snapshot only once the log is compacted, and a starved machine may write too little for that.
    if (!logs.includes("sending a snapshot of index")) ({ told, logs } = await runWithWipes(240_000));
    for (const event of [
      "sending a snapshot of index",
      ", as files",
      "verified the store's files",
      "compacted the log",
    ])
      assert.isTrue(logs.includes(event), `${event}\n${told}`);
  });

  it("lets a follower catch up that returns to a busy cluster with default settings @long", async () => {
    const lines: string[] = [];
    const chosen = { timeMs: TIME_MS, workloads: ["busy"], nemeses: [], seed: drawnSeed(), nodes: 3 };
    const { verdict } = await run({ ...chosen, pauseMs: 0, floor: 0, out }, (line) => lines.push(line));
    assert.isTrue(verdict.ok, lines.join("\n"));
    assert.equal(verdict.answered, verdict.operations, lines.join("\n"));
  });
});
