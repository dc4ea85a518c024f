import { call, useAction, useCall, useLoad } from "./parts/calls.js";
import type { Result } from "./parts/calls.js";
import { counted, number, time } from "./parts/format.js";
import { Await, Command, Empty, Facts, Pager, Panel, Problem, Table } from "./parts/notices.js";
import { hrefOf } from "./parts/route.js";
import type { Params } from "./parts/route.js";
import { useSession } from "./parts/session.js";
import { Escaped, Text } from "./parts/text.js";

const STATES = { Waiting: "waiting", Active: "active", Delayed: "delayed", Dead: "dead" } as const;
/** These reads pass the deleted keys of all finished jobs that the history still holds. */
const POLLING = { everyMs: 4_000, isCostly: true };

export function Queues({ params: { from = "", name } }: { params: Params }) {
  return name === undefined ? <QueueList from={from} /> : <Queue key={name} name={name} from={from} />;
}

function QueueList({ from }: { from: string }) {
  const loaded = useLoad<Result<"queues">>(from, (signal) => queuesFrom(from, signal), 10_000, true);
  const headings = Object.keys(STATES).map((state) => `${state}|number count`);
  return (
    <Panel title="Queues">
      <Await of={loaded}>
        {({ names, next }) => (
          <>
            {names.length === 0 ? (
              <Empty>
                No queue was found. To add a job: <Command>raftkv queue add mail 42</Command>
              </Empty>
            ) : (
              <Table headings={["Name", ...headings]}>
                {names.map((name) => (
                  <QueueRow key={name} name={name} />
                ))}
              </Table>
            )}
            <Pager
              first={from === "" ? null : hrefOf("queues")}
              next={next === null ? null : hrefOf("queues", { from: next })}
            />
          </>
        )}
      </Await>
    </Panel>
  );
}

/** A call may run out of time among deleted keys before it has filled a page. */
async function queuesFrom(from: string, signal: AbortSignal): Promise<Result<"queues">> {
  const page = await call("queues", { from }, signal);
  return page.names.length > 0 || page.next === null ? page : queuesFrom(page.next, signal);
}

function useCounts(name: string) {
  const { data, error, reload } = useCall("queueCounts", { name }, POLLING);
  const counts = Object.entries(STATES).map(([title, state]) => {
    const found = data?.[state];
    const text =
      found === undefined ? (error === null ? "…" : "?") : number(found.count) + (found.more ? "+" : "");
    return [
      title,
      state === "dead" && (found?.count ?? 0) > 0 ? <span class="badge bad">{text}</span> : text,
    ] as const;
  });
  return { counts, reload };
}

function QueueRow({ name }: { name: string }) {
  return (
    <tr>
      <td class="mono cut">
        <a href={hrefOf("queues", { name })}>
          <Text bytes={name} />
        </a>
      </td>
      {useCounts(name).counts.map(([title, count]) => (
        <td key={title} class="number">
          {count}
        </td>
      ))}
    </tr>
  );
}

function Queue({ from, name }: { name: string; from: string }) {
  const { isReadOnly } = useSession();
  const { counts, reload } = useCounts(name);
  const loaded = useCall("deadJobs", { name, from }, POLLING);
  const { error, isBusy, run } = useAction();
  const mayRetry = loaded.data?.mayRetry === true && !isReadOnly;
  const retry = (id: string): void =>
    run(() => call("retryJob", { name, id }).finally(() => (loaded.reload(), reload())));
  const title = (
    <span class="path">
      <a href={hrefOf("queues")}>Queues</a>
      <span class="mono">
        <Text bytes={name} />
      </span>
    </span>
  );
  return (
    <div class="stack">
      <Panel title={title}>
        <Facts of={Object.fromEntries(counts)} />
      </Panel>
      <Panel title="Dead jobs">
        <Await of={loaded}>
          {({ jobs, next }) => (
            <>
              {jobs.length === 0 && <Empty>No job has used up its attempts.</Empty>}
              {jobs.map((job) => (
                <div key={job.id} class="job">
                  <div class="grow">
                    <h3 class="mono">
                      <Text bytes={job.id} />
                    </h3>
                    <p class="error">
                      <Escaped text={job.error ?? "The error is not known."} hasLines />
                    </p>
                    <a class="mono cut line" href={hrefOf("keys", { key: job.dataKey })}>
                      {job.bytes === 0 ? "No data" : <Text bytes={job.preview} of={job.bytes} />}
                    </a>
                    <p class="muted">
                      Died after {counted(job.failed, "attempt")}
                      {job.diedAtMs !== null && `, at ${time(job.diedAtMs)}`}
                    </p>
                  </div>
                  {mayRetry && (
                    <button disabled={isBusy} onClick={() => retry(job.id)}>
                      Retry
                    </button>
                  )}
                </div>
              ))}
              <Pager
                first={from === "" ? null : hrefOf("queues", { name })}
                next={next === null ? null : hrefOf("queues", { name, from: next })}
              />
            </>
          )}
        </Await>
        <Problem error={error} isChange />
      </Panel>
    </div>
  );
}
