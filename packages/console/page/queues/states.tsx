import type { Loaded, Result } from "../parts/calls.js";
import { number } from "../parts/format.js";
import { Text } from "../parts/text.js";

export const STATES = ["waiting", "active", "delayed", "dead", "done"] as const;
/**
 * Queue reads are costly, because they scan past the deleted keys of all finished jobs that are still in the history.
 */
export const POLLING = { everyMs: 4_000, isCostly: true };

export type State = (typeof STATES)[number];
export type Status = Result<"queueStatus">;

export interface QueueAddress {
  readonly namespace: string;
  readonly name: string;
}

export function titleOf(word: string): string {
  return word.charAt(0).toUpperCase() + word.slice(1);
}

export function countOf(status: Status, state: State): string {
  return number(status[state]) + (status.cut.includes(state) ? "+" : "");
}

export function Count({ of: { data, error }, state }: { of: Loaded<Status>; state: State }) {
  if (data === undefined) return <>{error === null ? "…" : "?"}</>;
  return (
    <span class={state === "dead" && data.dead > 0 ? "badge bad" : undefined}>{countOf(data, state)}</span>
  );
}

export function QueueName({ name, namespace }: QueueAddress) {
  return (
    <>
      <Text bytes={name} />
      {namespace !== "" && (
        <span class="muted">
          {" in "}
          <Text bytes={namespace} />
        </span>
      )}
    </>
  );
}
