// One queue: its status, the jobs of one state or a single job, and its schedules.
import { useState } from "preact/hooks";
import { fromText } from "../parts/bytes.js";
import { call, useAction, useCall } from "../parts/calls.js";
import type { Loaded } from "../parts/calls.js";
import { change, lookAtDeletion, lookAtPut } from "../parts/change.js";
import { counted, duration, time } from "../parts/format.js";
import { Await, Confirm, Crumbs, Facts, Panel, Problem, Search, Table, ask } from "../parts/notices.js";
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
  const shared = { queue, mayWrite, starting };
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
            <Search
              label={searched}
              onSearch={(job) => go("queues", { ...queue, job: job.replace(/^[ \t]+|[ \t]+$/g, "") })}
            />
          </div>
          <Problem error={starting.error} />
          {id === undefined ? (
            <JobList key={state} {...shared} state={state} status={data} after={params["after"] ?? ""} />
          ) : (
            <OneJob key={id} {...shared} id={id} status={data} />
          )}
        </section>
      )}
      {data !== undefined && <Schedules queue={queue} status={data} mayWrite={mayWrite} />}
    </div>
  );
}

interface PartProps<Of> {
  readonly queue: QueueAddress;
  readonly status: Of;
  readonly mayWrite: boolean;
}

function Overview({ mayWrite, queue, status }: PartProps<Loaded<Status>>) {
  const { error, isBusy, run } = useAction();
  const { data } = status;
  const isPaused = data?.paused === true;
  const key = fromText(data?.places.paused ?? "");
  const seen = data?.revision ?? 0;
  const toggle = () =>
    change(
      `the ${isPaused ? "end of the pause" : "pause"} of ${queue.name}`,
      () => call("setPause", { ...queue, isPaused: isPaused ? 0 : 1 }),
      () => (isPaused ? lookAtDeletion(key, seen) : lookAtPut(key, seen, (now) => now !== null)),
    );
  const title = (
    <Crumbs list="Queues">
      <QueueName {...queue} />
    </Crumbs>
  );
  const actions = mayWrite && (
    <>
      {data && !data.ordered && (
        <button onClick={() => ask(<AddJob queue={queue} status={data} />)}>Add a job…</button>
      )}
      <button class={isPaused ? "primary" : undefined} disabled={isBusy} onClick={() => run(toggle)}>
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
      <Problem error={error} />
    </Panel>
  );
}

function Schedules({ mayWrite, queue, status }: PartProps<Status>) {
  const { data } = useCall("queueSchedules", queue, POLLING);
  const end = (name: string): void => {
    const schedule = fromText(name);
    const look = () => lookAtDeletion(fromText(status.places.schedules) + schedule, data?.revision ?? 0);
    const act = () =>
      change(`the end of the schedule ${schedule}`, () => call("unschedule", { ...queue, schedule }), look);
    ask(
      <Confirm
        title={["End the schedule ", <Escaped text={name} />, "?"]}
        verb="End it"
        isDangerous
        act={act}
      >
        <p>
          The jobs that it has added stay. A program that still declares it brings it back when it starts.
        </p>
      </Confirm>,
    );
  };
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
                <button onClick={() => end(name)}>End…</button>
              </td>
            )}
          </tr>
        ))}
      </Table>
      {data.more && (
        <p class="padded muted">The command raftkv queue status lists the other schedules too.</p>
      )}
    </Panel>
  );
}
