// The dialogs that add a job, that remove one or the items of a key, and that change all jobs in one state.
import { useState } from "preact/hooks";
import { fromText, toLossyText } from "../parts/bytes.js";
import { CallError, call, randomNumber, steps } from "../parts/calls.js";
import type { Result } from "../parts/calls.js";
import { change, lookAtPut } from "../parts/change.js";
import type { Finding } from "../parts/change.js";
import { counted, msOf, number } from "../parts/format.js";
import { Confirm } from "../parts/notices.js";
import { go } from "../parts/route.js";
import { Text } from "../parts/text.js";
import { useSession } from "../parts/session.js";
import { countOf } from "./states.js";
import type { QueueAddress, State, Status } from "./states.js";

export const VERBS = {
  retry: { one: "Retry", all: "Retry all", done: "retried", noun: "retry" },
  promote: { one: "Run now", all: "Run all now", done: "made due", noun: "start" },
  remove: { one: "Remove", all: "Remove all", done: "removed", noun: "removal" },
} as const;

export type Action = keyof typeof VERBS;
export type Job = Result<"job">["job"];

/** Changes a job, unless it is no longer as the user has `seen` it. Resolves as `change` does. */
export function changeJob(queue: QueueAddress, seen: Job, action: Action): Promise<boolean> {
  const { changedAt, id, state } = seen;
  const send = () => call("changeJob", { ...queue, id, state, revision: changedAt ?? 0, action });
  return change(`the ${VERBS[action].noun} of the job ${id}`, send, () => lookAtJob(queue, seen, action));
}

async function lookAtJob(queue: QueueAddress, seen: Job, action: Action): Promise<Finding> {
  try {
    const { job: now, nowMs } = await call("job", { ...queue, id: seen.id });
    const isSame = (["state", "changedAt", "itemId", "items"] as const).every(
      (name) => now[name] === seen[name],
    );
    // A delayed job also starts by itself, once it is due.
    const isStarted =
      action !== "remove" && now.state !== seen.state && (action === "retry" || nowMs < (seen.dueAtMs ?? 0));
    return !isSame && (isStarted || `It is ${now.state} now, and has changed since you saw it.`);
  } catch (error) {
    if ((error as CallError).code !== "JOB_NOT_FOUND") throw error;
    // A dead job may have been retried, but nothing runs a finished one again.
    return seen.state === "done" || "It is no longer in the queue: it was removed, or has run.";
  }
}

interface ChangeAllProps {
  readonly queue: QueueAddress;
  readonly state: State;
  readonly status: Status;
  readonly action: Action;
}

export function ChangeAll({ action, queue, state, status }: ChangeAllProps) {
  const [changed, setChanged] = useState<number | null>(null);
  const { all, done, noun } = VERBS[action];
  const seen = { nowMs: status.nowMs, revision: status.revision };
  const send = async (): Promise<void> => {
    let [count, skipped] = [changed ?? 0, 0];
    for await (const step of steps("", (after) =>
      call("changeJobs", { ...queue, ...seen, action, state, after }),
    )) {
      [count, skipped] = [count + step.changed, skipped + step.skipped];
      setChanged(count);
    }
    if (skipped > 0)
      throw new CallError(
        "CONFLICT",
        `${counted(skipped, "job")} stayed, being damaged or newer than this question.`,
      );
  };
  const look = async (): Promise<Finding> => {
    let left = 0;
    for await (const { jobs } of steps("", (after) => call("jobs", { ...queue, state, after }))) {
      left += jobs.filter(({ changedAt }) => (changedAt ?? 0) <= seen.revision).length;
      if (left > status[state]) break;
    }
    if (left === 0 && state === "done") return true;
    // An equal count proves nothing if it was cut, or if other jobs may have begun to wait without being written.
    if (left === status[state] && !status.cut.includes(state) && state !== "waiting") return false;
    return `${left === 0 ? "None" : `At least ${number(left)}`} of these jobs ${left > 1 ? "are" : "is"} still ${state}.`;
  };
  return (
    <Confirm
      title={`${all}: ${countOf(status, state)} ${state} ${status[state] === 1 ? "job" : "jobs"}?`}
      verb={all}
      isDangerous={action === "remove"}
      act={() => change(`the ${noun} of all ${state} jobs of ${queue.name}`, send, look)}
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

/** Removes a job. For a key of an ordered queue, it removes all items, or skips the dead one. */
export function RemoveJob({ isSkip, job, queue }: { queue: QueueAddress; job: Job; isSkip: boolean }) {
  const { id, itemId, items, state } = job;
  const [removed, setRemoved] = useState(0);
  const send = async (): Promise<void> => {
    const given = { ...queue, id, itemId: isSkip ? fromText(itemId ?? "none") : "" };
    for (let isLast = false, taken = 0; !isLast; taken += 1) {
      const step = await call("dropItems", { ...given, steps: taken });
      setRemoved((before) => before + step.dropped);
      ({ isLast } = step);
    }
  };
  const what = `the ${isSkip ? "skip of the dead item" : "removal of all items"} of ${id}`;
  const drop = () => change(what, send, () => lookAtJob(queue, job, "remove"));
  const [verb, question] =
    items === undefined
      ? ["Remove it", "Remove the job "]
      : isSkip
        ? ["Skip it", "Skip the dead item of "]
        : ["Remove them", `Remove all ${counted(items, "item")} of `];
  return (
    <Confirm
      title={[question, <Text bytes={id} />, "?"]}
      verb={verb}
      isDangerous
      act={items === undefined ? () => changeJob(queue, job, "remove") : drop}
    >
      {isSkip && <p>The item is dropped for good, and the key goes on with the next.</p>}
      {!isSkip && items !== undefined && <p>Items that arrive meanwhile go too. None can be brought back.</p>}
      {state === "active" && <p>Its handler is told to stop, and its writes are discarded.</p>}
      {removed > 0 && <p role="status">{counted(removed, "item")} removed</p>}
    </Confirm>
  );
}

const JOB_FIELDS = ["data", "priority", "delay"] as const;
/** The form shows again what was sent but not saved, because its dialog may be closed after a lost reply. */
const unsaved = new Map<string, Record<"id" | (typeof JOB_FIELDS)[number], string>>();

/** With `like`, the form begins as a copy of that job, and leads on to the new one. */
export function AddJob({ like, queue, status }: { queue: QueueAddress; status: Status; like?: Job }) {
  const data = toLossyText(like?.data?.bytes ?? "");
  const place = JSON.stringify([useSession().user, queue, like?.id]);
  // Dead and done jobs are listed by their ids.
  const fresh = { id: `console-${Date.now()}-${randomNumber().toString(36)}`, data, delay: "0" };
  const [draft, setDraft] = useState(
    unsaved.get(place) ?? { ...fresh, priority: like?.priority ?? "normal" },
  );
  const [isSending, setSending] = useState(false);
  const { id } = draft;
  const field = (name: keyof typeof draft) => ({
    value: draft[name],
    [name === "priority" ? "disabled" : "readOnly"]: isSending,
    onInput({ currentTarget }: { currentTarget: { value: string } }) {
      const [sent, edited] = [unsaved.get(place), { ...draft, [name]: currentTarget.value }];
      // Another text is another job, since the one that was sent may have been added.
      const isSent = JOB_FIELDS.every((one) => sent?.[one].trim() === edited[one].trim());
      setDraft({ ...edited, id: ((isSent && sent) || fresh).id });
    },
  });
  const act = async (): Promise<boolean> => {
    const delayMs = msOf(draft.delay);
    if (!(delayMs >= 0)) throw new CallError("INVALID_ARGUMENT", "The delay is a number of seconds.");
    const job = { id, data: fromText(draft.data.trim()), priority: draft.priority, delayMs };
    // Only this job has the key, so any trace of it shows that the job was added, even if it has run since.
    const look = (since: number) => lookAtPut(fromText(status.places.jobs) + id, since, () => true);
    unsaved.set(place, draft);
    setSending(true);
    const send = () =>
      call("addJob", { ...queue, ...job }).catch((error: CallError) => {
        if (error.code === "CONFLICT") unsaved.delete(place);
        throw error;
      });
    const isSaved = await change(`the new job ${id}`, send, look).finally(() => setSending(false));
    if (isSaved && unsaved.get(place) === draft) unsaved.delete(place);
    return isSaved;
  };
  return (
    <Confirm
      title="Add a job"
      verb="Add"
      act={act}
      onDone={() => like && go("queues", { ...queue, job: id })}
    >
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
