// The dialogs that add a job, that drop the items of a key, and that change all jobs in one state.
import { useRef, useState } from "preact/hooks";
import { fromText } from "../parts/bytes.js";
import { CallError, call } from "../parts/calls.js";
import type { Result } from "../parts/calls.js";
import { counted, msOf, number } from "../parts/format.js";
import { Confirm } from "../parts/notices.js";
import { Text } from "../parts/text.js";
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

/** Skips the dead item of a key in an ordered queue, or removes all its items. `job` is the key as the user saw it. */
export function DropItems({
  isSkip,
  job: { id, itemId, items = 0 },
  onClose,
  queue,
}: {
  queue: QueueAddress;
  job: Result<"job">["job"];
  isSkip: boolean;
  onClose: () => void;
}) {
  const [removed, setRemoved] = useState(0);
  const act = async (): Promise<void> => {
    const given = { ...queue, id, itemId: isSkip ? fromText(itemId ?? "none") : "" };
    for (let isLast = false, steps = 0; !isLast; steps += 1) {
      const step = await call("dropItems", { ...given, steps });
      setRemoved((before) => before + step.dropped);
      ({ isLast } = step);
    }
  };
  const [verb, question, effect] = isSkip
    ? [
        "Skip it",
        "Skip the dead item of ",
        "The item is dropped for good, and the key goes on with the next.",
      ]
    : [
        "Remove them",
        `Remove all ${counted(items, "item")} of `,
        "A running handler is told to stop. The items cannot be brought back.",
      ];
  return (
    <Confirm
      title={
        <>
          {question}
          <Text bytes={id} />?
        </>
      }
      verb={verb}
      isDangerous
      act={act}
      onClose={onClose}
    >
      <p>{effect}</p>
      {removed > 0 && <p role="status">{counted(removed, "item")} removed</p>}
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
