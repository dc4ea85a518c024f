import { SCENES } from "../returning/scene.js";
import type { Figures } from "../returning/scene.js";
import type { SideName } from "../sides/side.js";
import type { Origin } from "./results.js";
import type { Table } from "./tables.js";

export interface Run extends Figures {
  readonly scene: keyof typeof SCENES;
  readonly side: SideName;
}

/** The contents of `returning.json`. */
export interface ReturningResults extends Origin {
  readonly runs: readonly Run[];
}

/** The README shows this scene, because its fixed rate makes the members of both stores miss the same writes. */
export const HEADLINE_SCENE = "small";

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
    rows: runs.map((run) => [
      SCENES[run.scene].title,
      run.side === "etcd" ? "etcd" : "raftkv",
      run.caughtUpSeconds?.toFixed(1) ?? "never",
      ...[run.pauseMs, run.p99Ms, run.putsPerSecond, run.failed].map((figure) =>
        Math.round(figure).toLocaleString("en-US"),
      ),
    ]),
  };
}
