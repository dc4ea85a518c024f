// The jobs of one state, and a single job with all that is stored about it.
import type { ComponentChildren } from "preact";
import { fromText } from "../parts/bytes.js";
import { useCall } from "../parts/calls.js";
import type { useAction } from "../parts/calls.js";
import { counted, duration, time } from "../parts/format.js";
import { Await, Empty, Pager, ask } from "../parts/notices.js";
import { hrefOf } from "../parts/route.js";
import { Escaped, Text, Value } from "../parts/text.js";
import { AddJob, ChangeAll, RemoveJob, VERBS, changeJob } from "./questions.js";
import type { Action, Job } from "./questions.js";
import { POLLING } from "./states.js";
import type { QueueAddress, State, Status } from "./states.js";

interface Shared {
  readonly queue: QueueAddress;
  readonly status: Status;
  readonly mayWrite: boolean;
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

export function JobList({ after, state, ...shared }: Shared & { state: State; after: string }) {
  const { mayWrite, queue, status } = shared;
  const loaded = useCall("jobs", { ...queue, state, after }, POLLING);
  const start = STARTS[state];
  const hasKeys = status.ordered === true && state !== "done";
  const none = hasKeys && state === "waiting" && status.waiting > 0 ? BEHIND : NONE[state];
  const actions = [...(start === undefined ? [] : [start]), ...(hasKeys ? [] : ["remove" as const])];
  const changeAll = (action: Action) => ask(<ChangeAll {...shared} state={state} action={action} />);
  return (
    <Await of={loaded}>
      {({ jobs, next, nowMs }) => (
        <>
          {jobs.length === 0 && next === null && (
            <Empty>{after === "" ? none : "There are no more jobs."}</Empty>
          )}
          {jobs.length > 0 && mayWrite && state !== "active" && actions.length > 0 && (
            <div class="bar">
              <span class="grow" />
              {actions.map((action) => (
                <button key={action} onClick={() => changeAll(action)}>
                  {VERBS[action].all}…
                </button>
              ))}
            </div>
          )}
          {jobs.map((job) => (
            <JobRow key={job.id} {...shared} job={job} nowMs={nowMs}>
              <Excerpt of={job.data} />
              <Excerpt label="result " of={job.result} />
            </JobRow>
          ))}
          <Pager view="queues" params={{ ...queue, state, after }} by="after" next={next} />
        </>
      )}
    </Await>
  );
}

export function OneJob({ id, ...shared }: Shared & { id: string }) {
  const { mayWrite, queue } = shared;
  const loaded = useCall("job", { ...queue, id }, POLLING);
  // Once the job is gone, the data loaded earlier would be mistaken for its present state.
  if (loaded.error?.code === "JOB_NOT_FOUND") return <Empty>{loaded.error.message}</Empty>;
  return (
    <Await of={loaded}>
      {({ job, nowMs }) => (
        <>
          <JobRow {...shared} job={job} nowMs={nowMs}>
            {job.stack !== null && (
              <pre tabIndex={0} class="muted">
                <Escaped text={job.stack} hasLines />
              </pre>
            )}
          </JobRow>
          <div class="bar">
            <h3 class="grow">Data</h3>
            {mayWrite && job.data !== null && job.key === undefined && (
              <button onClick={() => ask(<AddJob {...shared} like={job} />)}>Edit as a new job…</button>
            )}
          </div>
          {job.data === null ? <Empty>The data is not stored.</Empty> : <Value bytes={job.data.bytes} />}
          {job.result !== null && (
            <>
              <h3 class="bar">Result</h3>
              <Value bytes={job.result.bytes} />
            </>
          )}
        </>
      )}
    </Await>
  );
}

function JobRow({
  children,
  job,
  nowMs,
  ...shared
}: Shared & { job: Job; nowMs: number; children: ComponentChildren }) {
  const { mayWrite, queue, starting } = shared;
  const { id, items, key, priority, state } = job;
  // An unfinished item that was found by its own id is changed in the row of its key.
  const isItem = key !== undefined && items === undefined && state !== "done";
  const start = STARTS[state];
  const remove = (isSkip: boolean) => ask(<RemoveJob queue={queue} job={job} isSkip={isSkip} />);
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
          <Escaped text={storyOf(job, nowMs)} />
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
              disabled={starting.isBusy}
              onClick={() => starting.run(() => changeJob(queue, job, start))}
            >
              {VERBS[start].one}
            </button>
          )}
          {items !== undefined && state === "dead" && <button onClick={() => remove(true)}>Skip…</button>}
          <button onClick={() => remove(false)}>Remove…</button>
        </div>
      )}
    </div>
  );
}

/** Shows the beginning of a job's data, result or progress on one line. */
function Excerpt({ label, of }: { label?: string; of: Job["data"] }) {
  if (of === null) return null;
  return (
    <p class="mono cut">
      <span class="muted">{label}</span>
      <Text {...of} />
    </p>
  );
}

/** A number up to 100 is taken for a percentage. */
function Progress({ of }: { of: Job["progress"] }) {
  const percent = Number(of?.bytes);
  if (!(percent >= 0 && percent <= 100)) return <Excerpt label="progress " of={of} />;
  return (
    <p>
      <progress max={100} value={percent} aria-label="Progress" /> {Math.round(percent)} %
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
