import { call, fullPage, useCall, useLoad } from "../parts/calls.js";
import { Await, Command, Empty, Pager, Panel, Search, Table } from "../parts/notices.js";
import { go, hrefOf } from "../parts/route.js";
import type { Params } from "../parts/route.js";
import { useSession } from "../parts/session.js";
import { Queue } from "./queue.js";
import { Count, POLLING, QueueName, STATES, titleOf } from "./states.js";
import type { QueueAddress, State } from "./states.js";

/**
 * The list begins at a key of the chosen namespace. The queues of the other namespaces are found by their time streams,
 * so among those the cursor is this mark and a stream's name.
 */
const OTHERS = "\0";

export function Queues({ params }: { params: Params }) {
  const { from = "", name, namespace = "" } = params;
  return name === undefined ? (
    <QueueList namespace={namespace} from={from} />
  ) : (
    <Queue key={namespace + name} queue={{ namespace, name }} params={params} />
  );
}

function QueueList({ from, namespace }: { namespace: string; from: string }) {
  const { isRoot } = useSession();
  const load = (signal: AbortSignal) => fullPage(from, (at) => queuesAt(namespace, at, signal));
  const loaded = useLoad([namespace, from], load, { everyMs: 10_000, isCostly: true });
  const chooser = (
    <Search label="Namespace" value={namespace} onSearch={(typed) => go("queues", { namespace: typed })} />
  );
  const headings = STATES.map((state) => `${titleOf(state)}|${columnOf(state)}`);
  return (
    <Panel title="Queues" actions={chooser}>
      <Await of={loaded}>
        {({ next, rows: queues }) => (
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
            <Pager view="queues" params={{ namespace, from }} by="from" next={next} />
          </>
        )}
      </Await>
    </Panel>
  );
}

/** If no namespace is chosen, this lists the queues without a namespace first, and then those of all namespaces. */
async function queuesAt(namespace: string, from: string, signal: AbortSignal) {
  if (namespace === "" && from.startsWith(OTHERS)) {
    const { next, queues } = await call("namespacedQueues", { after: from.slice(1) }, signal);
    return { rows: queues, next: next && OTHERS + next };
  }
  const { next, rows } = await call("queues", { namespace, from }, signal);
  return {
    rows: rows.map((name) => ({ namespace, name })),
    next: next ?? (namespace === "" ? OTHERS : null),
  };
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
