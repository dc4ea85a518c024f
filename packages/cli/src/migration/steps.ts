import type { KeyValue } from "@raftkv/etcd";
import type { Output } from "@raftkv/base/command";
import { Progress } from "../output/progress-lines.js";
import { allKeys, countKeys } from "./all-keys.js";
import { roundsOf } from "./copy.js";
import type { Change, Plan } from "./copy.js";
import type { Link } from "./link.js";
import { keysBar } from "../output/progress-bar.js";

const progressOf = (err: Output["err"], doing: string): Progress =>
  new Progress(err, {
    ...keysBar(doing),
    line: (percent, left) => `${doing}: ${percent}%${left}`,
  });

/** Runs the long steps of a copy from one revision of the source, and shows their progress. */
export function stepsFrom(source: Link, revision: number, err: Output["err"]) {
  return {
    async *keys(
      doing: string,
      isWanted: (kv: KeyValue) => boolean = () => true,
    ): AsyncGenerator<KeyValue, undefined> {
      const progress = progressOf(err, doing);
      const total = await countKeys(source, revision);
      let done = 0;
      try {
        for await (const kv of allKeys(source, revision)) {
          if (isWanted(kv)) yield kv;
          progress.at((done += 1), total);
        }
      } finally {
        progress.end();
      }
    },

    async write(plan: Plan, writeRound: (changes: Change[]) => Promise<void>): Promise<void> {
      const progress = progressOf(err, "copying");
      try {
        for await (const [changes, done] of roundsOf(plan, source, revision)) {
          await writeRound(changes);
          progress.at(done, plan.surplus.length + plan.puts.length);
        }
      } finally {
        progress.end();
      }
    },
  };
}
