import { fromText, toLossyText } from "../parts/bytes.js";
import { call, useCall, useLoad } from "../parts/calls.js";
import type { Result } from "../parts/calls.js";
import { Await, Command, Empty, Pager, Panel, Table, onSubmit } from "../parts/notices.js";
import { go, hrefOf } from "../parts/route.js";
import type { Params } from "../parts/route.js";
import { useSession } from "../parts/session.js";
import { Queue } from "./queue.js";
import { Count, POLLING, QueueName, STATES, titleOf } from "./states.js";
import type { QueueAddress, State } from "./states.js";

export function Queues({ params }: { params: Params }) {
  const { after = "", from = "", name, namespace = "" } = params;
  return name === undefined ? (
    <QueueList namespace={namespace} from={from} after={after} />
  ) : (
    <Queue key={namespace + name} queue={{ namespace, name }} params={params} />
  );
}

/**
 * Where a page of the list begins: at the key `from` within `namespace`, or, if `after` is set, among the other
 * namespaces' queues. Those are found by their time streams, and `after` is such a stream's name.
 */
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
  const headings = STATES.map((state) => `${titleOf(state)}|${columnOf(state)}`);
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
              <Table headings={["Name", ...headings, "Workers|number count wide-only"]}>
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

/** If no namespace is chosen, this lists the queues without a namespace first, and then those of all namespaces. */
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

function columnOf(state: State): string {
  return state === "done" ? "number count wide-only" : "number count";
}

function QueueRow(queue: QueueAddress) {
  const status = useCall("queueStatus", queue, POLLING);
  return (
    <tr>
      <td>
        <a class="clamped mono" href={hrefOf("queues", { ...queue })}>
          <QueueName {...queue} />
        </a>
        {status.data?.paused === true && <span class="badge warn">paused</span>}
        {status.data?.heldByRate !== undefined && <span class="badge warn">rate used up</span>}
      </td>
      {STATES.map((state) => (
        <td key={state} class={columnOf(state)}>
          <Count of={status} state={state} />
        </td>
      ))}
      <td class="number wide-only">{status.data?.workers}</td>
    </tr>
  );
}
