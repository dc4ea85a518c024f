import type { Operation } from "@raftkv/checker";
import type { Judgement } from "../../check/judge.js";
import { brokenDeadlines, latestMs } from "./deadlines.js";
import { effectsOf, untested } from "../faults/effects.js";
import type { Effects } from "../faults/effects.js";
import { commandOf } from "../options.js";
import type { RunArguments } from "../options.js";
import { overload } from "./overload.js";
import { refusalsOf, unexplained } from "./refusals.js";
import type { Refusal } from "./refusals.js";
import { NOTHING_TO_JUDGE } from "../workloads/workload.js";
import type { Recorded } from "../run.js";

export interface WorkloadVerdict {
  readonly name: string;
  readonly ok: boolean | null;
  readonly summary: string;
  readonly explanation: string;
  readonly operations: number;
  readonly answered: number;
  readonly unknown: number;
  readonly failed: number;
  /** The longest time between two answers. */
  readonly longestStallMs: number;
}

/** The contents of `results.json`. */
export interface RunVerdict {
  readonly ok: boolean;
  /** Why the run could not judge, or null. Such a run is not `ok`, although it saw no guarantee broken. */
  readonly undecided: string | null;
  readonly seed: number;
  readonly command: string;
  readonly seconds: number;
  readonly nodes: number;
  readonly settings: Readonly<Record<string, string>>;
  readonly operations: number;
  readonly answered: number;
  readonly unknown: number;
  readonly failed: number;
  readonly errors: Readonly<Record<string, number>>;
  /** The operations that failed while no fault was active. */
  readonly refusals: readonly Refusal[];
  readonly faults: Readonly<Record<string, number>>;
  readonly effects: Effects;
  readonly longestStallMs: number;
  /** The longest time without an acknowledged write while a majority was up, connected and had room on its disk. */
  readonly longestPauseMs: number;
  /** A lower bound on the acknowledged writes that were lost. It is null if none was found, but a check did not pass. */
  readonly lostWrites: number | null;
  /** The client library's reports of lost locks and long waits. */
  readonly notices: readonly string[];
  /** The largest overrun of a client call's deadline. */
  readonly latestMs: number;
  readonly hashes: Readonly<Record<string, string>>;
  readonly findings: readonly string[];
  readonly workloads: readonly WorkloadVerdict[];
}

export interface Judged {
  readonly verdict: RunVerdict;
  readonly offending: ReadonlySet<Operation>;
  readonly history: readonly Operation[];
}

/** Runs all checks. A run passes if there are no findings and every workload completed enough operations. */
export function judgeRun(run: Recorded, arguments_: RunArguments): Judged {
  const history = run.load.history();
  const findings = [...run.findings];
  const offending = new Set<Operation>();
  let lost = 0;
  const workloads = run.workloads.map((workload) => {
    const own = history.filter((_, id) => run.load.spans[id]?.workload === workload.name);
    const judged = judgeOne(() => workload.judge(own));
    lost += judged.lost ?? 0;
    for (const operation of judged.offending) offending.add(operation);
    if (judged.ok !== true) findings.push(`${workload.name}: ${judged.explanation.split("\n")[0]}`);
    const verdict = verdictOf(workload.name, judged, own, run);
    const floor = (arguments_.floor * run.loadedMs) / 60_000;
    if (verdict.answered < floor && run.hopeless === null)
      findings.push(`${workload.name}: ${verdict.answered} answers, and the floor is ${Math.ceil(floor)}`);
    return verdict;
  });
  const effects = effectsOf(run.nemeses, run.faults);
  // An aborted run already has a finding that explains why faults were skipped.
  const idle = run.findings.length === 0 && run.hopeless === null ? untested(effects) : [];
  findings.push(...idle);
  const troubles = [...run.faults, ...run.unrest, ...run.standstills];
  const refusals = refusalsOf(history, run.load.spans, troubles);
  const { overdue } = run.load.deadlines;
  const untimely = [...unexplained(refusals), ...brokenDeadlines(overdue, run.standstills)];
  if (untimely.length > 0) findings.push(...untimely, ...overload(run.starvedShare));
  if (run.hopeless !== null) findings.unshift(run.hopeless);
  // Nothing excuses a broken guarantee, or a finding such as a node's exit.
  const isBroken = run.findings.length > 0 || workloads.some((workload) => markOf(workload) === "BAD");
  const cause =
    run.hopeless ?? overload(run.starvedShare)[0] ?? (findings.length === idle.length ? idle[0] : null);
  const faults: Record<string, number> = {};
  for (const { kind } of run.faults) faults[kind] = (faults[kind] ?? 0) + 1;
  // The hashes are taken after the final reads.
  const isChecked = Object.keys(run.hashes).length > 0 && workloads.every(({ ok }) => ok === true);
  const verdict: RunVerdict = {
    ok: findings.length === 0,
    undecided: isBroken || findings.length === 0 ? null : (cause ?? null),
    seed: arguments_.seed,
    command: commandOf(arguments_),
    seconds: Math.round(run.loadedMs / 1000),
    nodes: arguments_.nodes,
    settings: run.settings,
    ...countsOf(history),
    errors: Object.fromEntries(run.load.errors),
    refusals,
    faults,
    effects,
    longestStallMs: stallOf(run, () => true),
    longestPauseMs: run.longestPauseMs,
    lostWrites: lost > 0 || isChecked ? lost : null,
    notices: run.notices,
    latestMs: latestMs(overdue, run.standstills),
    hashes: run.hashes,
    findings,
    workloads,
  };
  return { verdict, offending, history };
}

export function markOf({
  explanation,
  ok,
}: Pick<Judgement, "explanation" | "ok">): "ok" | "BAD" | "not judged:" {
  if (ok === true) return "ok";
  return ok === false && explanation.trim() !== NOTHING_TO_JUDGE ? "BAD" : "not judged:";
}

/** If a checker throws, it did not understand the history, so the result is undecided. */
function judgeOne(judge: () => Judgement): Judgement {
  try {
    return judge();
  } catch (error) {
    const explanation = `the check failed: ${(error as Error).message}`;
    return { ok: null, summary: "not judged", explanation, offending: [] };
  }
}

function verdictOf(
  name: string,
  { explanation, ok, summary }: Judgement,
  own: readonly Operation[],
  run: Recorded,
): WorkloadVerdict {
  return {
    name,
    ok,
    summary,
    explanation,
    ...countsOf(own),
    longestStallMs: stallOf(run, (workload) => workload === name),
  };
}

function countsOf(history: readonly Operation[]) {
  const count = (outcome: Operation["outcome"]): number =>
    history.filter((operation) => operation.outcome === outcome).length;
  return {
    operations: history.length,
    answered: count("ok"),
    unknown: count("unknown"),
    failed: count("fail"),
  };
}

/** Returns the longest time between two answers in the selected workloads. */
function stallOf({ load }: Recorded, isMeant: (workload: string) => boolean): number {
  const history = load.history();
  const ends = load.spans.flatMap(({ endMs, workload }, id) =>
    endMs !== null && isMeant(workload) && history[id]?.outcome === "ok" ? [endMs] : [],
  );
  ends.sort((a, b) => a - b);
  let longest = 0;
  for (const [index, end] of ends.entries())
    longest = Math.max(longest, end - (index === 0 ? end : (ends[index - 1] as number)));
  return Math.round(longest);
}
