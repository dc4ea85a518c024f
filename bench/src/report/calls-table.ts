import { spread, times } from "./format.js";
import type { Origin } from "./results.js";
import { median } from "./summary.js";
import type { Table } from "./tables.js";

/** `N` stands for the number of keys. The peer is etcd, except for the session. */
const TITLES = {
  lock: "take and release a free lock, fresh nodes",
  connect: "connect, put and close, fresh nodes",
  session: "get and touch a fresh web session, against one Redis, µs",
  idle: "1,000 idle clients: the servers' CPU in a second",
  replay: "a watch resumes behind N events",
  replayOne: "the same for one key",
  past: "100 keys at a past revision, of N versions",
  count: "a put, and a count of N keys",
  save: "`snapshot save` of N keys",
  list: "list the folders of 2 × N keys, 20 in each",
} as const;
const SIDES = ["peer", "before", "raftkv"] as const;

export type Call = keyof typeof TITLES;
export const CALLS = Object.keys(TITLES) as Call[];

/** What else is measured of a call: its time after all nodes were restarted, and the p99 of a small get beside it. */
const VARIANTS = {
  "": "",
  ":restarted": ", after a restart",
  ":neighbour": ": p99 of a get beside it",
} as const;
export type CallFigures = Partial<Record<`${Call}${keyof typeof VARIANTS}`, number>>;

export interface CallsSample {
  readonly side: (typeof SIDES)[number];
  readonly figures: CallFigures;
}

/** The contents of `calls.json`. */
export interface CallsResults extends Origin {
  readonly rounds: number;
  readonly keys: number;
  readonly samples: readonly CallsSample[];
}

export function callsTable({ keys, samples }: Pick<CallsResults, "keys" | "samples">): Table {
  const sides = SIDES.filter((side) => samples.some((sample) => sample.side === side));
  const rowOf = (call: Call, variant: keyof typeof VARIANTS): string[][] => {
    const values = (side: CallsSample["side"]): number[] =>
      samples.flatMap((one) => (one.side === side ? (one.figures[`${call}${variant}`] ?? []) : []));
    if (values("raftkv").length === 0) return [];
    const title = TITLES[call].replace(/(2 × )?N\b/, (_, twice) =>
      ((twice ? 2 : 1) * keys).toLocaleString("en-US"),
    );
    const ratio = values("peer").length === 0 ? "" : times(median(values("raftkv")) / median(values("peer")));
    return [[title + VARIANTS[variant], ...sides.map((side) => spread(values(side))), ratio]];
  };
  return {
    title: "Single calls, lower is better: median (range)",
    head: ["call, ms", ...sides, "ratio to the peer"],
    rows: CALLS.flatMap((call) =>
      (Object.keys(VARIANTS) as (keyof typeof VARIANTS)[]).flatMap((one) => rowOf(call, one)),
    ),
  };
}
