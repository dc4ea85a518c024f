import { SCENES } from "../returning/scene.js";
import type { Figures } from "../returning/scene.js";
import type { SideName } from "../sides/side.js";
import { spread } from "./format.js";
import type { Origin } from "./results.js";
import { median } from "./summary.js";
import { STORES } from "./sustained-table.js";
import type { Table } from "./tables.js";

export interface Run extends Figures {
  readonly scene: keyof typeof SCENES;
  readonly side: SideName;
}

/** The contents of `returning.json`. */
export interface ReturningResults extends Origin {
  readonly rounds: number;
  readonly runs: readonly Run[];
}

export function returningTable(runs: readonly Run[]): Table {
  return {
    title: "A member returns",
    head: [
      "load",
      "store",
      "caught up after, s",
      "pause at the second kill, ms",
      "p99, ms",
      "puts a second",
      "failed puts",
    ],
    rows: Object.entries(SCENES).flatMap(([scene, { title }]) =>
      STORES.flatMap(([side, store]) => {
        const rounds = runs.filter((run) => run.scene === scene && run.side === side);
        if (rounds.length === 0) return [];
        const caughtUp = rounds.flatMap(({ caughtUpSeconds }) => caughtUpSeconds ?? []);
        const whole = (figure: "p99Ms" | "putsPerSecond" | "failed"): string =>
          Math.round(median(rounds.map((run) => run[figure]))).toLocaleString("en-US");
        return [
          [
            title,
            store,
            caughtUp.length < rounds.length ? "never" : spread(caughtUp),
            spread(rounds.map(({ pauseMs }) => pauseMs)),
            ...(["p99Ms", "putsPerSecond", "failed"] as const).map(whole),
          ],
        ];
      }),
    ),
  };
}
