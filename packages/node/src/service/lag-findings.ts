import { lagText } from "../base/lag.js";
import type { Finding } from "./finding.js";
import type { NodeStatus } from "./status.js";

/** @param missing the log entries that the member lacks if they are too many, as the leader's figures show. */
export function* lagFindings(
  { lag, name, receiving }: NodeStatus,
  missing: number | null,
): Generator<Finding> {
  const ownReport = receiving ?? (lag && lagText(lag));
  const lacks = missing === null ? [] : [`it lacks ${missing.toLocaleString("en")} log entries`];
  if (!ownReport && missing === null) return;
  yield {
    level: "warn",
    about: { name, word: "lagging" },
    title: `${name} is lagging`,
    reason: [...lacks, ...(ownReport ? [`it is ${ownReport}`] : [])].join("; "),
    advice: "If the lag does not shrink, look for a slow disk with `raftkv top`.",
  };
}

/** Names the settings of one node that keep other members from catching up. */
export function* holdBackFindings({ holdsBack = [], name: by }: NodeStatus): Generator<Finding> {
  for (const { name, setting } of holdsBack)
    yield {
      level: "warn",
      about: { name, word: "lagging" },
      title: `${name} is held back by --${setting} of ${by}`,
      ...(setting === "snapshot-bytes-per-second"
        ? {
            reason: "its snapshot is sent no faster than that, and it helps to commit no write meanwhile",
            advice: `If that takes too long, set it to \`auto\` or a higher number, and restart ${by}.`,
          }
        : {
            reason: "more was written during its snapshot than the log keeps, so it needs another",
            advice:
              "Raise that limit, and `--snapshot-bytes-per-second` if it is a number, or write less for a while.",
          }),
    };
}

export function* overdueFindings({ name, overdue = [] }: NodeStatus): Generator<Finding> {
  for (const work of overdue)
    yield {
      level: "warn",
      about: { name, word: "overdue" },
      title: `${work} is overdue on ${name}`,
      reason: "it stays behind at full speed, so that member slows its heavy writers",
      advice: "If that lasts, write less, or look for a slow disk or link with `raftkv top`.",
    };
}
