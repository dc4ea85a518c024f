import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { formatHistory, summarize } from "@raftkv/checker";
import { renderReport } from "../report/page.js";
import { describeEffects } from "./faults/effects.js";
import { NODES, record } from "./run.js";
import type { Recorded } from "./run.js";
import { commandOf } from "./options.js";
import type { RunArguments } from "./options.js";
import { describeRefusals } from "./verdict/refusals.js";
import { judgeRun, markOf } from "./verdict/verdict.js";
import type { Judged, RunVerdict } from "./verdict/verdict.js";

/** Scripts depend on these exit codes. */
export const RUN_EXIT = { kept: 0, broken: 1 } as const;

export interface Done {
  readonly exitCode: number;
  readonly verdict: RunVerdict;
  readonly dir: string;
}

/** Runs the test, checks the history and writes the report. */
export async function run(arguments_: RunArguments, tell: (line: string) => void): Promise<Done> {
  tell(`again:  ${commandOf(arguments_)}`);
  const recorded = await record(arguments_, tell);
  const judged = judgeRun(recorded, arguments_);
  const { verdict } = judged;
  const { dir } = recorded;
  writeFileSync(join(dir, "history.jsonl"), formatHistory(judged.history));
  writeFileSync(join(dir, "results.json"), `${JSON.stringify(verdict, null, 2)}\n`);
  writeFileSync(join(dir, "report.html"), page(recorded, judged));
  // The nodes' data is kept only after a failure.
  if (verdict.ok) rmSync(join(dir, NODES), { recursive: true, force: true });
  for (const line of told(verdict)) tell(line);
  tell(`report: ${join(dir, "report.html")}`);
  tell(`again:  ${verdict.command}`);
  tell(headline(verdict));
  return { exitCode: verdict.ok ? RUN_EXIT.kept : RUN_EXIT.broken, verdict, dir };
}

function headline({ longestPauseMs, lostWrites, ok, operations, undecided }: RunVerdict): string {
  if (undecided !== null) return `UNDECIDED: ${undecided}`;
  const lost =
    lostWrites === null
      ? "lost writes could not be counted"
      : `${lostWrites > 0 ? "at least " : ""}${lostWrites} acknowledged ${lostWrites === 1 ? "write" : "writes"} lost`;
  return `${ok ? "PASS" : "FAIL"}: ${operations} operations checked, ${lost}, longest pause ${longestPauseMs} ms while a majority was up`;
}

/** Returns the summary for the terminal. */
function told(verdict: RunVerdict): string[] {
  const { answered, errors, failed, faults, findings, operations, unknown } = verdict;
  const list = (counts: Readonly<Record<string, number>>): string =>
    Object.entries(counts)
      .map(([name, count]) => `${name} ${count}`)
      .join(", ") || "none";
  return [
    ...verdict.workloads.map(
      ({ name, summary, ...judged }) => `${name.padEnd(10)} ${markOf(judged).padEnd(3)} ${summary}`,
    ),
    ...verdict.workloads.flatMap(({ explanation, ok }) =>
      ok === true || verdict.undecided !== null ? [] : [explanation],
    ),
    `${operations} operations: ${answered} answered, ${failed} failed, ${unknown} of unknown outcome`,
    `faults: ${list(faults)}; errors: ${list(errors)}`,
    ...judgedBeside(verdict).map(([name, text]) => `${name}: ${text}`),
    ...findings.map((finding) => `finding: ${finding}`),
  ];
}

/** Returns the results of the checks that belong to no workload: fault effects, errors and deadlines. */
function judgedBeside({ effects, latestMs, notices, refusals }: RunVerdict): (readonly [string, string])[] {
  return [
    ["faults with an effect", describeEffects(effects)],
    ["errors after a fault had ended", describeRefusals(refusals)],
    ["longest beyond a deadline", `${latestMs} ms`],
    ["lost locks and long waits that the clients reported", String(notices.length)],
  ];
}

function page({ faults, load, story, workloads }: Recorded, { history, offending, verdict }: Judged): string {
  const hashes = Object.entries(verdict.hashes).map(([name, hash]) => [name, hash] as const);
  // A workload's finding is only the first line of its explanation.
  const explanations = verdict.workloads.map(({ explanation, name }) => `${name}: ${explanation}`);
  return renderReport({
    title: `Chaos run: ${verdict.nodes} nodes, ${faults.length} ${faults.length === 1 ? "fault" : "faults"} in ${verdict.seconds} s, FSM_SYNC_MODE=${verdict.settings["FSM_SYNC_MODE"]}`,
    story,
    verdict: {
      ok: verdict.undecided === null ? verdict.ok : null,
      headline: headline(verdict),
      checked:
        verdict.undecided !== null || hashes.length === 0
          ? []
          : workloads.flatMap(({ about, name }, at) =>
              verdict.workloads[at]?.ok === true
                ? [[name, about.replace(/^[^:]*: | \(.*/g, "")] as const]
                : [],
            ),
      explanation: verdict.findings
        .map((finding) => explanations.find((text) => text.startsWith(finding)) ?? finding)
        .join("\n"),
    },
    facts: [
      [
        "operations",
        `${verdict.operations}, ${verdict.answered} answered, ${verdict.unknown} of unknown outcome`,
      ],
      ["longest stall", `${verdict.longestStallMs} ms`],
      ...judgedBeside(verdict),
      ...verdict.workloads.map(({ name, summary }) => [name, summary] as const),
      ...hashes,
      ...Object.entries(verdict.settings),
      ...verdict.notices.map((notice) => ["a client reported", notice] as const),
    ],
    unit: "ms",
    loadEnd: load.endedMs,
    history: history.map((operation, id) => ({
      process: operation.process,
      key: operation.key,
      label: summarize(operation),
      outcome: operation.outcome,
      start: load.spans[id]?.startMs ?? 0,
      end: operation.outcome === "unknown" ? null : (load.spans[id]?.endMs ?? null),
      isOffending: offending.has(operation),
    })),
    faults: faults.map((fault) =>
      fault.hadEffect ? fault : { ...fault, label: `${fault.label}, without an effect` },
    ),
    seed: String(verdict.seed),
    command: verdict.command,
  });
}
