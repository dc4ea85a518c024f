import { existsSync } from "node:fs";
import { expect } from "chai";
import { HARMLESS, NOT_SIMULATED, seamProblems } from "./seams.mjs";

const IMPORTED = 'import { simulator, tunable } from "@raftkv/base";';
const problemsOf = (code, file = "node/src/group/a.ts") => seamProblems(`packages/${file}`, `\n${code}\n`);

describe("the seams of the simulator", () => {
  for (const code of [
    'import { readFileSync as read } from "node:fs";',
    'import { crc32, gunzipSync } from "node:zlib";',
    'import { Worker } from "node:worker_threads";',
    'import type { Socket } from "node:dgram";',
    'import { type Stats, statSync } from "node:fs";',
    'export * from "./b.js";',
    'export { delay } from "@raftkv/base/timers";',
    "const a = Date.now() + Math.random() + process.uptime();",
    "const a = AbortSignal.any([]);",
    "function a({ fetch }: B, crypto: WeakRef<B>) { let b = fetch(crypto); return { process: b.globalThis }; }",
    'const a = "fetch(process.hrtime())"; // let b = new WeakRef(a);',
    "class A { static readonly B = 1; #fetch() {} }",
    `${IMPORTED} const A = tunable(9, [1]); const b = () => simulator?.mark("c", A > 1);`,
  ])
    it(`allow ${code}`, () => {
      expect(problemsOf(code)).to.deep.equal([]);
    });

  for (const [code, says] of [
    ['import { resolve4 } from "node:dns";', "imports resolve4 from node:dns"],
    ['import { readFileSync,\n  watch } from "node:fs";', "imports watch from node:fs"],
    ['import { readFileSync } from "fs";', "imports readFileSync from fs"],
    ['export { randomUUID } from "node:crypto";', "imports randomUUID from node:crypto"],
    ['import * as os from "node:os";', "imports node:os as a whole"],
    ['import "left-pad";', "imports left-pad as a whole"],
    ['await import("node:fs");', "imports node:fs as a whole"],
    ['import { gzip } from "node:zlib";', "imports gzip from node:zlib"],
    ['import { createRequire } from "node:module";', "imports createRequire from node:module"],
    ["globalThis.setTimeout(() => {}, 1);", "uses globalThis"],
    [`${IMPORTED} simulator!.mark("a");`, "uses the simulator without ?."],
    [`${IMPORTED} const a = "b"; simulator?.mark(a);`, "names a mark by an expression"],
    [`${IMPORTED} const A = tunable(9, [1]); const B = 2 * A;`, "reads the tunable A as the module loads"],
    [
      `${IMPORTED} const A = { b: tunable(9, [1]), c: 2 }; const D = A.b + A.c;`,
      "reads the tunable A as the module loads",
    ],
    ["global.Date.now();", "uses global"],
    ["new WeakRef({});", "uses WeakRef"],
    ["new FinalizationRegistry(() => {});", "uses FinalizationRegistry"],
    ["AbortSignal.abort();", "uses AbortSignal.abort"],
    ["process.hrtime.bigint();", "uses process.hrtime"],
    ["performance.timeOrigin;", "uses performance.timeOrigin"],
    ["const { random } = Math;", "uses Math as a whole"],
    ['process["hrtime"]();', "uses process as a whole"],
    ["const a = (b = crypto.randomUUID()) => b;", "uses crypto"],
    ["const a = { fetch };", "uses fetch"],
    ["let count = 0;", "declares the variable count"],
    ["export let count = 0;", "declares the variable count"],
    ["class A { static #count = 0; }", "declares the variable count"],
  ])
    it(`forbid ${code.replace("\n ", "")}`, () => {
      const problems = problemsOf(code);
      expect(problems).to.have.length(1);
      expect(problems[0]).to.include(`packages/node/src/group/a.ts:2 ${says},`);
    });

  it("say what to do instead", () => {
    expect(problemsOf("fetch();")[0]).to.match(/sim\/modules\/seams\.ts.*scripts\/seams\.mjs/);
    expect(problemsOf("let a;")[0]).to.match(/keep the state in an object.*PER_PROCESS/);
  });

  it("do not bind the files that are not simulated", () => {
    for (const file of ["node/src/offline/a.ts", "node/src/run-node.ts", "node/test/a.ts", "cli/src/a.ts"])
      expect(problemsOf("let a = fetch();", file), file).to.deep.equal([]);
  });

  it("excuse only the listed names of a simulated file", () => {
    expect(problemsOf("let scratch;", "fsm/src/stream/append.ts")).to.deep.equal([]);
    expect(problemsOf("let other;", "fsm/src/stream/append.ts")).to.have.length(1);
    expect(problemsOf("let other = fetch();", "store/src/read/scan-turns.ts")).to.have.length(1);
  });

  it("list only files that exist", () => {
    const isGone = (path) => !existsSync(new URL(`../packages/${path}`, import.meta.url));
    expect([...NOT_SIMULATED, ...Object.keys(HARMLESS)].filter(isGone)).to.deep.equal([]);
  });
});
