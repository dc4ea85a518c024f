import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { CommandResult } from "@raftkv/fsm";
import { expect } from "chai";
import { pino } from "pino";
import { hashWith } from "../../dist/auth/passwords/scrypt.js";
import { RootReset, prepareRootReset } from "../../dist/service/root-reset.js";
import type { WriteCall } from "../../dist/service/forward/call.js";
import { checkedJson } from "../../dist/data-dir/records/checked-json.js";
import { refusedWith } from "../support/request-values.js";
import { testDirectory } from "../support/test-directory.js";

const OLD_SETTING = `$scrypt$ln=2,r=8,p=1$${"A".repeat(22)}$`;

describe("resetting root's password (A8)", () => {
  // Starts a `RootReset` on a data directory in which 0.2.0 has prepared a reset to this password.
  function startWith(password: string): { proposed: number; logged: string } {
    const dataDir = testDirectory();
    const hash = hashWith(OLD_SETTING, Buffer.from(password));
    writeFileSync(join(dataDir, "root-reset.json"), checkedJson({ hash }));
    const seen = { proposed: 0, logged: "" };
    const logger = pino({}, { write: (line) => void (seen.logged += line) });
    new RootReset(dataDir, { add: () => void (seen.proposed += 1) }, logger).tick(0);
    return seen;
  }

  it("prepareRootReset rejects an empty password", async () => {
    const dataDir = testDirectory();
    mkdirSync(join(dataDir, "wal"));
    for (const password of ["", "\0"]) {
      const failure = await prepareRootReset(dataDir, Buffer.from(password), 2).catch(
        (error: unknown) => error,
      );
      expect(failure).to.be.instanceOf(RangeError);
    }
  });

  it("during a drill, a reset is the drill's (R40)", async () => {
    const dataDir = testDirectory();
    const directories = [dataDir, join(dataDir, "groups", "drill")];
    for (const directory of directories) mkdirSync(join(directory, "wal"), { recursive: true });
    await prepareRootReset(dataDir, Buffer.from("drilled"), 2);
    expect(directories.map((one) => existsSync(join(one, "root-reset.json")))).to.deep.equal([false, true]);
  });

  it("RootReset proposes a reset that 0.2.0 prepared, unless its password is empty", () => {
    expect(startWith("found again")).to.deep.equal({ proposed: 1, logged: "" });
    for (const { logged, proposed } of ["", "\0"].map(startWith)) {
      expect(proposed).to.equal(0);
      expect(logged).to.contain("its password is empty");
    }
  });
});

describe("RootReset (A8)", () => {
  const RETRY_MS = 500;
  const VALID_RESET = { hash: hashWith(OLD_SETTING, Buffer.from("new password")) };

  /** Starts on a data directory whose reset file has these fields, or that has no such file. */
  function setUp(fields: object | null) {
    const dataDir = testDirectory();
    const file = join(dataDir, "root-reset.json");
    if (fields !== null) writeFileSync(file, checkedJson({ ...fields }));
    const attempts: WriteCall[] = [];
    const lines: string[] = [];
    const logger = pino({}, { write: (line) => void lines.push(line) });
    const reset = new RootReset(dataDir, { add: (call) => void attempts.push(call as WriteCall) }, logger);
    reset.tick(0);
    const answer = (result: CommandResult) => attempts.at(-1)?.succeed(result);
    return { answer, attempts, file, lines, reset };
  }

  it("makes one attempt at a time, and another half a second after one that was refused", () => {
    const { answer, attempts, file, reset } = setUp(VALID_RESET);
    reset.tick(1);
    answer(refusedWith("OVERLOADED"));
    reset.tick(RETRY_MS - 1);
    expect(attempts).to.have.length(1);
    reset.tick(RETRY_MS);
    expect(attempts).to.have.length(2);
    expect(existsSync(file)).to.equal(true);
  });

  for (const { result, line } of [
    { result: { kind: "authChange", authRevision: 1 } as const, line: "gave root a new password" },
    { result: refusedWith("USER_NOT_FOUND"), line: "changed nothing" },
  ])
    it(`deletes the file and stops once the reset ${line}`, () => {
      const { answer, attempts, file, lines, reset } = setUp(VALID_RESET);
      answer(result);
      reset.tick(RETRY_MS);
      expect(attempts).to.have.length(1);
      expect(existsSync(file)).to.equal(false);
      expect(lines.join()).to.contain(line);
    });

  it("does and logs nothing without a reset file", () => {
    const { attempts, lines } = setUp(null);
    expect(attempts).to.deep.equal([]);
    expect(lines).to.deep.equal([]);
  });

  it("reports a file without a hash as damaged", () => {
    for (const fields of [{ other: 1 }, { hash: 5 }]) {
      const { attempts, lines } = setUp(fields);
      expect(attempts).to.deep.equal([]);
      expect(lines.join()).to.contain("is ignored (it is damaged)");
    }
  });
});
