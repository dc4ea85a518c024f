import { fromText, toLossyText } from "./parts/bytes.js";
import { call, useAction, useCall, useLoad } from "./parts/calls.js";
import type { Result } from "./parts/calls.js";
import { counted, number, time } from "./parts/format.js";
import { Await, Command, Empty, Facts, Pager, Panel, Problem, Table, onSubmit } from "./parts/notices.js";
import { go, hrefOf } from "./parts/route.js";
import type { Params } from "./parts/route.js";
import { useSession } from "./parts/session.js";
import { Escaped, Text } from "./parts/text.js";

const STATES = { Waiting: "waiting", Active: "active", Delayed: "delayed", Dead: "dead" } as const;
/** These reads pass the deleted keys of all finished jobs that the history still holds. */
const POLLING = { everyMs: 4_000, isCostly: true };

export function Queues({ params: { after = "", from = "", name, namespace = "" } }: { params: Params }) {
  return name === undefined ? (
    <QueueList namespace={namespace} from={from} after={after} />
  ) : (
    <Queue key={namespace + name} namespace={namespace} name={name} from={from} />
  );
}

/** A page begins at the key `from` in one namespace, or behind the time stream `after` among the other namespaces. */
interface Place {
  readonly namespace: string;
  readonly from: string;
  readonly after: string;
}

interface QueuePage {
  readonly queues: readonly { readonly namespace: string; readonly name: string }[];
  readonly next: Params | null;
}

function QueueList({ after, from, namespace }: Place) {
  const { isRoot } = useSession();
  const loaded = useLoad<QueuePage>(
    [namespace, from, after],
    (signal) => queuesAt({ namespace, from, after }, signal),
    10_000,
    true,
  );
  const chooser = (
    <form
      role="search"
      onSubmit={onSubmit((fields) => go("queues", { namespace: fromText(fields["namespace"] ?? "") }))}
    >
      <input
        key={namespace}
        name="namespace"
        type="search"
        defaultValue={toLossyText(namespace)}
        aria-label="Namespace"
        placeholder="Namespace"
        spellcheck={false}
      />
    </form>
  );
  const headings = Object.keys(STATES).map((state) => `${state}|number count`);
  return (
    <Panel title="Queues" actions={chooser}>
      <Await of={loaded}>
        {({ next, queues }) => (
          <>
            {queues.length === 0 ? (
              <Empty>
                No queue {isRoot ? "" : "that you may read "}was found. To add a job:{" "}
                <Command>raftkv queue add mail 42</Command>
              </Empty>
            ) : (
              <Table headings={["Name", ...headings]}>
                {queues.map((queue) => (
                  <QueueRow key={`${queue.namespace}/${queue.name}`} {...queue} />
                ))}
              </Table>
            )}
            <Pager
              first={from + after === "" ? null : hrefOf("queues", { namespace })}
              next={next === null ? null : hrefOf("queues", next)}
            />
          </>
        )}
      </Await>
    </Panel>
  );
}

/** Without a chosen namespace, the queues of all namespaces follow those that have none. */
async function queuesAt({ after, from, namespace }: Place, signal: AbortSignal): Promise<QueuePage> {
  const own = after === "" ? await queuesFrom(namespace, from, signal) : { names: [], next: null };
  const queues = own.names.map((name) => ({ namespace, name }));
  if (own.next !== null) return { queues, next: { namespace, from: own.next } };
  if (namespace !== "") return { queues, next: null };
  const others = await call("namespacedQueues", { after }, signal);
  return {
    queues: [...queues, ...others.queues],
    next: others.next === null ? null : { after: others.next },
  };
}

/** A call may run out of time among deleted keys before it has filled a page. */
async function queuesFrom(namespace: string, from: string, signal: AbortSignal): Promise<Result<"queues">> {
  const page = await call("queues", { namespace, from }, signal);
  return page.names.length > 0 || page.next === null ? page : queuesFrom(namespace, page.next, signal);
}

function useCounts(namespace: string, name: string) {
  const { data, error, reload } = useCall("queueCounts", { namespace, name }, POLLING);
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

function QueueName({ name, namespace }: { namespace: string; name: string }) {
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

function QueueRow({ name, namespace }: { namespace: string; name: string }) {
  return (
    <tr>
      <td class="mono">
        <a class="clamped" href={hrefOf("queues", { namespace, name })}>
          <QueueName namespace={namespace} name={name} />
        </a>
      </td>
      {useCounts(namespace, name).counts.map(([title, count]) => (
        <td key={title} class="number">
          {count}
        </td>
      ))}
    </tr>
  );
}

function Queue({ from, name, namespace }: { namespace: string; name: string; from: string }) {
  const { isReadOnly } = useSession();
  const { counts, reload } = useCounts(namespace, name);
  const loaded = useCall("deadJobs", { namespace, name, from }, POLLING);
  const { error, isBusy, run } = useAction();
  const mayRetry = loaded.data?.mayRetry === true && !isReadOnly;
  const retry = (id: string): void =>
    run(() => call("retryJob", { namespace, name, id }).finally(() => (loaded.reload(), reload())));
  const title = (
    <span class="path">
      <a href={hrefOf("queues", {})}>Queues</a>
      <span class="mono">
        <QueueName namespace={namespace} name={name} />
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
                    <h3 class="mono muted">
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
                first={from === "" ? null : hrefOf("queues", { namespace, name })}
                next={next === null ? null : hrefOf("queues", { namespace, name, from: next })}
              />
            </>
          )}
        </Await>
        <Problem error={error} isChange />
      </Panel>
    </div>
  );
}
