// The dialogs that add a job, and that change all jobs in one state.
import { useRef, useState } from "preact/hooks";
import { fromText } from "../parts/bytes.js";
import { CallError, call } from "../parts/calls.js";
import { counted, msOf, number } from "../parts/format.js";
import { Confirm } from "../parts/notices.js";
import { countOf } from "./states.js";
import type { QueueAddress, State, Status } from "./states.js";

export const VERBS = {
  retry: { one: "Retry", all: "Retry all", done: "retried" },
  promote: { one: "Run now", all: "Run all now", done: "made due" },
  remove: { one: "Remove", all: "Remove all", done: "removed" },
} as const;

export type Action = keyof typeof VERBS;

export function ChangeAll({
  action,
  onClose,
  queue,
  state,
  status,
}: {
  queue: QueueAddress;
  state: State;
  status: Status;
  action: Action;
  onClose: () => void;
}) {
  const [changed, setChanged] = useState<number | null>(null);
  const { all, done } = VERBS[action];
  const seen = { nowMs: status.nowMs, revision: status.revision };
  const act = async (): Promise<void> => {
    let [count, skipped] = [changed ?? 0, 0];
    for (let after: string | null = ""; after !== null;) {
      const page: { changed: number; skipped: number; next: string | null } = await call("changeJobs", {
        ...queue,
        ...seen,
        action,
        state,
        after,
      });
      [after, count, skipped] = [page.next, count + page.changed, skipped + page.skipped];
      setChanged(count);
    }
    if (skipped > 0)
      throw new CallError(
        "CONFLICT",
        `${counted(skipped, "job")} stayed, being damaged or newer than this question.`,
      );
  };
  return (
    <Confirm
      title={`${all}: ${countOf(status, state)} ${state} ${status[state] === 1 ? "job" : "jobs"}?`}
      verb={all}
      isDangerous={action === "remove"}
      act={act}
      onClose={onClose}
    >
      <p>
        {action === "retry" && "Each job gets all its attempts again. "}
        Jobs that come later are left alone.
      </p>
      {changed !== null && (
        <p role="status">
          {number(changed)} of {countOf(status, state)} {done}
        </p>
      )}
    </Confirm>
  );
}

/** `onClose` gets the id of the new job, or null if none was added. */
export function AddJob({
  data,
  onClose,
  priority,
  queue,
}: {
  queue: QueueAddress;
  data: string;
  priority: string;
  onClose: (id: string | null) => void;
}) {
  const [draft, setDraft] = useState({ data, priority, delay: "0" });
  const added = useRef<string | null>(null);
  const field = (name: keyof typeof draft) => ({
    value: draft[name],
    onInput: ({ currentTarget }: { currentTarget: { value: string } }) =>
      setDraft({ ...draft, [name]: currentTarget.value }),
  });
  const act = async (): Promise<void> => {
    const delayMs = msOf(draft.delay);
    if (!(delayMs >= 0)) throw new CallError("INVALID_ARGUMENT", "The delay is a number of seconds.");
    const job = { data: fromText(draft.data.trim()), priority: draft.priority, delayMs };
    added.current = (await call("addJob", { ...queue, ...job })).id;
  };
  return (
    <Confirm title="Add a job" verb="Add" act={act} onClose={() => onClose(added.current)}>
      <label>
        Data, as JSON
        <textarea rows={6} spellcheck={false} {...field("data")} />
      </label>
      <label>
        Priority
        <select {...field("priority")}>
          {["high", "normal", "low"].map((one) => (
            <option key={one}>{one}</option>
          ))}
        </select>
      </label>
      <label>
        Delay, in seconds
        <input inputMode="decimal" {...field("delay")} />
      </label>
    </Confirm>
  );
}
