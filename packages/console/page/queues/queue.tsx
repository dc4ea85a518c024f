// One queue: its status, the jobs of one state or a single job, and its schedules.
import { useState } from "preact/hooks";
import { fromText } from "../parts/bytes.js";
import { call, useAction, useCall } from "../parts/calls.js";
import type { Loaded } from "../parts/calls.js";
import { counted, duration, time } from "../parts/format.js";
import { Await, Confirm, Facts, Panel, Problem, Table, onSubmit } from "../parts/notices.js";
import { go, hrefOf } from "../parts/route.js";
import type { Params } from "../parts/route.js";
import { useSession } from "../parts/session.js";
import { Escaped, Text } from "../parts/text.js";
import { JobList, OneJob } from "./jobs.js";
import { AddJob } from "./questions.js";
import { Count, POLLING, QueueName, STATES, titleOf } from "./states.js";
import type { QueueAddress, State, Status } from "./states.js";

/** A queue opens with the jobs that most likely need its operator. */
const URGENCY: readonly State[] = ["dead", "active", "waiting", "delayed", "done"];

export function Queue({ params, queue }: { queue: QueueAddress; params: Params }) {
  const { isReadOnly } = useSession();
  const status = useCall("queueStatus", queue, POLLING);
  const mayWrite = status.data?.mayWrite === true && !isReadOnly;
  const [first, setFirst] = useState<State | null>(null);
  const { data } = status;
  if (first === null && data !== undefined) setFirst(URGENCY.find((state) => data[state] > 0) ?? "waiting");
  const state = STATES.find((one) => one === params["state"]) ?? first;
  const id = params["job"];
  const searched = data?.ordered ? "A key, or an item's id" : "A job's id";
  const starting = useAction();
  const shared = { queue, mayWrite, starting, onChange: status.reload };
  return (
    <div class="stack">
      <Overview queue={queue} status={status} mayWrite={mayWrite} />
      {data !== undefined && state !== null && (
        <section class="panel">
          <div class="bar">
            <nav class="tabs grow" aria-label="The states of jobs">
              {STATES.map((one) => (
                <a
                  key={one}
                  href={hrefOf("queues", { ...queue, state: one })}
                  aria-current={one === state && id === undefined ? "page" : undefined}
                >
                  {titleOf(one)} <Count of={status} state={one} />
                </a>
              ))}
            </nav>
            <form
              role="search"
              onSubmit={onSubmit(({ job = "" }) => go("queues", { ...queue, job: fromText(job.trim()) }))}
            >
              <input
                name="job"
                type="search"
                aria-label={searched}
                placeholder={searched}
                spellcheck={false}
              />
            </form>
          </div>
          <Problem error={starting.error} isChange />
          {id === undefined ? (
            <JobList key={state} {...shared} state={state} status={data} after={params["after"] ?? ""} />
          ) : (
            <OneJob key={id} {...shared} id={id} />
          )}
        </section>
      )}
      <Schedules queue={queue} mayWrite={mayWrite} />
    </div>
  );
}

function Overview({
  mayWrite,
  queue,
  status,
}: {
  queue: QueueAddress;
  status: Loaded<Status>;
  mayWrite: boolean;
}) {
  const { error, isBusy, run } = useAction();
  const [isAdding, setAdding] = useState(false);
  const isPaused = status.data?.paused === true;
  const toggle = (): void =>
    run(() => call("setPause", { ...queue, isPaused: isPaused ? 0 : 1 }).finally(status.reload));
  const title = (
    <span class="path">
      <a href={hrefOf("queues", {})}>Queues</a>
      <span class="mono">
        <QueueName {...queue} />
      </span>
    </span>
  );
  const actions = mayWrite && (
    <>
      {!status.data?.ordered && <button onClick={() => setAdding(true)}>Add a job…</button>}
      <button class={isPaused ? "primary" : undefined} disabled={isBusy} onClick={toggle}>
        {isPaused ? "Resume" : "Pause"}
      </button>
    </>
  );
  return (
    <Panel title={title} actions={actions}>
      <Await of={status}>
        {({ heldByRate, oldestWaitingMs, waiting, workers }) => (
          <>
            {isPaused && (
              <p class="notice warn">The queue is paused: running jobs go on, and no other begins.</p>
            )}
            {heldByRate !== undefined && (
              <p class="notice warn">
                The rate of {counted(heldByRate.max, "job")} in {duration(heldByRate.perMs)} is used up, so
                the jobs wait until {time(heldByRate.untilMs)}.
              </p>
            )}
            {workers === 0 && waiting > 0 && (
              <p class="notice warn">Jobs are waiting, and no worker is running.</p>
            )}
            <Facts
              of={{
                Workers: workers,
                "The oldest job has waited": waiting === 0 ? "–" : duration(oldestWaitingMs),
              }}
            />
          </>
        )}
      </Await>
      <Problem error={error} isChange />
      {isAdding && (
        <AddJob queue={queue} data="" priority="normal" onClose={() => (setAdding(false), status.reload())} />
      )}
    </Panel>
  );
}

function Schedules({ mayWrite, queue }: { queue: QueueAddress; mayWrite: boolean }) {
  const { data, reload } = useCall("queueSchedules", queue, POLLING);
  const [ending, setEnding] = useState<string | null>(null);
  if (data === undefined || data.schedules.length === 0) return null;
  return (
    <Panel title="Schedules">
      <Table headings={["Name", "Times", "Next job", "Data|wide-only", ...(mayWrite ? ["|narrow"] : [])]}>
        {data.schedules.map(({ cron, data: given, name, nextAtMs, overlap, timeZone }) => (
          <tr key={name} class="tall">
            <td class="mono">
              <Escaped text={name} />
            </td>
            <td>
              <code>
                <Escaped text={cron} />
              </code>
              <span class="stamp muted">
                <Escaped text={timeZone} />
                {overlap === false && ", no overlap"}
              </span>
            </td>
            <td>{nextAtMs === null ? "none" : time(nextAtMs)}</td>
            <td class="mono cut wide-only">{given !== null && <Text {...given} />}</td>
            {mayWrite && (
              <td class="number">
                <button onClick={() => setEnding(name)}>End…</button>
              </td>
            )}
          </tr>
        ))}
      </Table>
      {data.more && (
        <p class="padded muted">The command raftkv queue status lists the other schedules too.</p>
      )}
      {ending !== null && (
        <Confirm
          title={
            <>
              End the schedule <Escaped text={ending} />?
            </>
          }
          verb="End it"
          isDangerous
          act={() => call("unschedule", { ...queue, schedule: fromText(ending) })}
          onClose={() => (setEnding(null), reload())}
        >
          <p>
            The jobs that it has added stay. A program that still declares it brings it back when it starts.
          </p>
        </Confirm>
      )}
    </Panel>
  );
}
