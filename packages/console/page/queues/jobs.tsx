// The jobs of one state, and a single job with all that is stored about it.
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { fromText, toLossyText } from "../parts/bytes.js";
import { call, useCall } from "../parts/calls.js";
import type { CallError, Result, useAction } from "../parts/calls.js";
import { change } from "../parts/change.js";
import { counted, duration, time } from "../parts/format.js";
import { Await, Confirm, Empty, Pager } from "../parts/notices.js";
import { go, hrefOf } from "../parts/route.js";
import { Escaped, Text, Value } from "../parts/text.js";
import { AddJob, ChangeAll, DropItems, VERBS } from "./questions.js";
import type { Action } from "./questions.js";
import { POLLING } from "./states.js";
import type { QueueAddress, State, Status } from "./states.js";

type Job = Result<"job">["job"];

/** The moment at which the user has seen a job. */
interface Seen {
  readonly revision: number;
  readonly nowMs: number;
}

interface Shared {
  readonly queue: QueueAddress;
  readonly mayWrite: boolean;
  readonly onChange: () => void;
  /** The start of a job. The queue holds its state, since the row may leave before its error is read. */
  readonly starting: ReturnType<typeof useAction>;
}

const NONE: Readonly<Record<State, string>> = {
  waiting: "No job is waiting.",
  active: "No job is running.",
  delayed: "No job is delayed.",
  dead: "No job has used up its attempts.",
  done: "No finished job is kept. A job is kept only if it was added with keepMs.",
};
const BEHIND =
  "The waiting items are behind the first items of their keys, which are running, delayed or dead.";
/** The action that lets a job in this state run. */
const STARTS: Partial<Record<State, Action>> = { dead: "retry", delayed: "promote" };

export function JobList({
  after,
  state,
  status,
  ...shared
}: Shared & { state: State; status: Status; after: string }) {
  const { mayWrite, queue } = shared;
  const loaded = useCall("jobs", { ...queue, state, after }, POLLING);
  const [asked, ask] = useState<{ action: Action; status: Status } | null>(null);
  const onChange = (): void => (loaded.reload(), shared.onChange());
  const start = STARTS[state];
  const here = { ...queue, state };
  const hasKeys = status.ordered === true && state !== "done";
  const none = hasKeys && state === "waiting" && status.waiting > 0 ? BEHIND : NONE[state];
  const actions = [...(start === undefined ? [] : [start]), ...(hasKeys ? [] : ["remove" as const])];
  return (
    <>
      <Await of={loaded}>
        {({ jobs, next, nowMs, revision }) => (
          <>
            {jobs.length === 0 && next === null && (
              <Empty>{after === "" ? none : "There are no more jobs."}</Empty>
            )}
            {jobs.length > 0 && mayWrite && state !== "active" && actions.length > 0 && (
              <div class="bar">
                <span class="grow" />
                {actions.map((action) => (
                  <button key={action} onClick={() => ask({ action, status })}>
                    {VERBS[action].all}…
                  </button>
                ))}
              </div>
            )}
            {jobs.map((job) => (
              <JobRow key={job.id} {...shared} onChange={onChange} job={job} seen={{ nowMs, revision }}>
                {job.data !== null && (
                  <p class="mono cut">
                    <Text {...job.data} />
                  </p>
                )}
                {job.result !== null && (
                  <p class="mono cut">
                    <span class="muted">result </span>
                    <Text {...job.result} />
                  </p>
                )}
              </JobRow>
            ))}
            <Pager
              first={after === "" ? null : hrefOf("queues", here)}
              next={next === null ? null : hrefOf("queues", { ...here, after: next })}
            />
          </>
        )}
      </Await>
      {asked !== null && (
        <ChangeAll {...asked} queue={queue} state={state} onClose={() => (ask(null), onChange())} />
      )}
    </>
  );
}

export function OneJob({ id, ...shared }: Shared & { id: string }) {
  const { mayWrite, queue } = shared;
  const loaded = useCall("job", { ...queue, id }, POLLING);
  const [copied, copy] = useState<Job | null>(null);
  const onChange = (): void => (loaded.reload(), shared.onChange());
  // Once the job is gone, the data loaded earlier would be mistaken for its present state.
  if (loaded.error?.code === "JOB_NOT_FOUND") return <Empty>{loaded.error.message}</Empty>;
  return (
    <Await of={loaded}>
      {({ job, ...seen }) => (
        <>
          <JobRow {...shared} onChange={onChange} job={job} seen={seen}>
            {job.stack !== null && (
              <pre tabIndex={0} class="muted">
                <Escaped text={job.stack} hasLines />
              </pre>
            )}
          </JobRow>
          <div class="bar">
            <h3 class="grow">Data</h3>
            {mayWrite && job.data !== null && job.key === undefined && (
              <button onClick={() => copy(job)}>Edit as a new job…</button>
            )}
          </div>
          {job.data === null ? <Empty>The data is not stored.</Empty> : <Value bytes={job.data.bytes} />}
          {job.result !== null && (
            <>
              <h3 class="bar">Result</h3>
              <Value bytes={job.result.bytes} />
            </>
          )}
          {copied !== null && (
            <AddJob
              queue={queue}
              data={toLossyText(copied.data?.bytes ?? "")}
              priority={copied.priority}
              onClose={(added) => (copy(null), added !== null && go("queues", { ...queue, job: added }))}
            />
          )}
        </>
      )}
    </Await>
  );
}

function JobRow({
  children,
  job,
  mayWrite,
  onChange,
  queue,
  seen,
  starting: { isBusy, run },
}: Shared & { job: Job; seen: Seen; children: ComponentChildren }) {
  const [removed, setRemoved] = useState<(Seen & { state: State }) | null>(null);
  const [dropped, drop] = useState<{ job: Job; isSkip: boolean } | null>(null);
  const { id, items, key, priority, state } = job;
  // An unfinished item that was found by its own id is changed in the row of its key.
  const isItem = key !== undefined && items === undefined && state !== "done";
  const act = (action: Action, shown: Seen & { state: State }) => {
    const isMade = () =>
      call("job", { ...queue, id }).then(
        (now) => action !== "remove" && now.job.state !== shown.state,
        // A job that could run may be gone because it has run.
        ({ code }: CallError) =>
          code === "JOB_NOT_FOUND" && action === "remove" && ["dead", "done"].includes(shown.state),
      );
    return change([queue, id, action], () => call("changeJob", { ...queue, ...shown, id, action }), isMade);
  };
  const start = STARTS[state];
  return (
    <div class="job">
      <div class="grow">
        <h3 class="mono">
          <a href={hrefOf("queues", { ...queue, job: id })}>
            <Text bytes={id} />
          </a>{" "}
          {items !== undefined && <span class="badge">{counted(items, "item")}</span>}
          {key !== undefined && items === undefined && (
            <a class="badge" href={hrefOf("queues", { ...queue, job: fromText(key) })}>
              key <Escaped text={key} />
            </a>
          )}
          {priority !== "normal" && (
            <span class={priority === "high" ? "badge warn" : "badge"}>{priority} priority</span>
          )}
        </h3>
        <p class="muted">
          <Escaped text={storyOf(job, seen.nowMs)} />
        </p>
        <Progress of={job.progress} />
        {job.error !== null && (
          <p class={state === "done" && !job.isResultLost ? "muted" : "error"}>
            <Escaped text={job.error} hasLines />
          </p>
        )}
        {children}
      </div>
      {mayWrite && !isItem && (
        <div class="actions">
          {start !== undefined && (
            <button
              disabled={isBusy}
              onClick={() => run(() => act(start, { ...seen, state }).finally(onChange))}
            >
              {VERBS[start].one}
            </button>
          )}
          {items !== undefined && state === "dead" && (
            <button onClick={() => drop({ job, isSkip: true })}>Skip…</button>
          )}
          <button
            onClick={() =>
              items === undefined ? setRemoved({ ...seen, state }) : drop({ job, isSkip: false })
            }
          >
            Remove…
          </button>
        </div>
      )}
      {dropped !== null && <DropItems {...dropped} queue={queue} onClose={() => (drop(null), onChange())} />}
      {removed !== null && (
        <Confirm
          title={
            <>
              Remove the job <Text bytes={id} />?
            </>
          }
          verb="Remove it"
          isDangerous
          act={() => act("remove", removed)}
          onClose={() => (setRemoved(null), onChange())}
        >
          {state === "active" && <p>Its handler is told to stop, and its writes are discarded.</p>}
        </Confirm>
      )}
    </div>
  );
}

/** A number up to 100 is taken for a percentage. */
function Progress({ of }: { of: Job["progress"] }) {
  if (of === null) return null;
  const percent = Number(of.bytes);
  if (percent >= 0 && percent <= 100)
    return (
      <p>
        <progress max={100} value={percent} aria-label="Progress" /> {Math.round(percent)} %
      </p>
    );
  return (
    <p class="mono cut">
      <span class="muted">progress </span>
      <Text {...of} />
    </p>
  );
}

function storyOf(job: Job, nowMs: number): string {
  const { attempts, dueAtMs, failures, schedule, scheduledAtMs, sinceMs, state, worker } = job;
  const age = sinceMs === null ? "" : ` for ${duration(Math.max(0, nowMs - sinceMs))}`;
  const at = sinceMs === null ? "" : `, at ${time(sinceMs)}`;
  const attempt = `attempt ${failures + 1} of ${attempts}`;
  const stories = {
    waiting: `Waiting${age}, before ${attempt}`,
    active: `Running${age}${worker === null ? "" : ` on ${worker}`}, in ${attempt}`,
    delayed: `Due at ${time(dueAtMs ?? nowMs)}, for ${attempt}`,
    dead: failures === 0 ? "Stopped" : `Died after ${counted(failures, "attempt")}${at}`,
    done: `Done in ${attempt}${at}`,
  };
  const by = schedule === null ? "" : ` by "${schedule}"`;
  return stories[state] + (scheduledAtMs === null ? "" : `; scheduled${by} for ${time(scheduledAtMs)}`);
}
