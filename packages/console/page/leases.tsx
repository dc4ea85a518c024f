import { Stamp } from "./keys/past.js";
import { call, fullPage, useCall, useLoad } from "./parts/calls.js";
import type { Result } from "./parts/calls.js";
import { counted, duration, number } from "./parts/format.js";
import { Await, Command, Empty, Pager, Panel, Table } from "./parts/notices.js";
import { countIn, hrefOf } from "./parts/route.js";
import type { Params } from "./parts/route.js";
import { useSession } from "./parts/session.js";
import { Text } from "./parts/text.js";

const POLLING = { everyMs: 3_000, isCostly: true };

export function Leases({ params }: { params: Params }) {
  const { isRoot } = useSession();
  const from = countIn(params["locks"]);
  const locks = useLoad(
    from,
    (signal) => fullPage(from, (at) => call("locks", { from: at }, signal)),
    POLLING,
  );
  const leases = useCall("leases", { from: countIn(params["from"]) }, POLLING);
  return (
    <div class="split">
      <Panel title="Locks and elections" asked={params["locks"]}>
        <Await of={locks}>
          {(page) => (
            <>
              {page.rows.length === 0 ? (
                <Empty>
                  {from > 0
                    ? "There are no further locks or elections."
                    : isRoot
                      ? "No lock is held, and no election has a candidate."
                      : "There is no lock or election that you may read."}{" "}
                  To hold a lock: <Command>raftkv lock backup -- sleep 60</Command>
                </Empty>
              ) : (
                <Table headings={["Name and line", "Token|number revision wide-only", "Lease|number narrow"]}>
                  {page.rows.map((lock) => (
                    <Line key={lock.name} {...lock} />
                  ))}
                </Table>
              )}
              <Pager view="leases" params={params} by="locks" next={page.next} />
            </>
          )}
        </Await>
      </Panel>
      <Panel
        title="Leases"
        asked={params["from"]}
        actions={leases.data && <span class="muted">{number(leases.data.count)} in all</span>}
      >
        <Await of={leases}>
          {({ next, rows }) => (
            <>
              {rows.length === 0 ? (
                <Empty>There are no {params["from"] !== undefined && "further "}leases.</Empty>
              ) : (
                <Table
                  headings={[
                    "Lease|narrow",
                    "Keys",
                    "Time to live|number fixed wide-only",
                    "Left|number fixed",
                  ]}
                >
                  {rows.map(({ hasMore, id, keys, lease, remainingMs, ttlMs }) => (
                    <tr key={lease} class={String(lease) === params["from"] ? "chosen" : undefined}>
                      <td>{id}</td>
                      <td>
                        {keys.map((key) => (
                          <a key={key} class="mono cut line" href={hrefOf("keys", { key })}>
                            <Text bytes={key} />
                          </a>
                        ))}
                        {keys.length === 0 && (
                          <span class="muted">{isRoot ? "none" : "none that you may read"}</span>
                        )}
                        {hasMore && <span class="muted">and more</span>}
                      </td>
                      <td class="number muted wide-only">{duration(ttlMs)}</td>
                      <td class="number">{remainingMs === null ? "unknown" : duration(remainingMs)}</td>
                    </tr>
                  ))}
                </Table>
              )}
              <Pager view="leases" params={params} by="from" next={next} />
            </>
          )}
        </Await>
      </Panel>
    </div>
  );
}

/** Shows the holders and the waiters of one lock or election. */
function Line({ holders, isComplete, line, name, waiters }: Result<"locks">["rows"][number]) {
  const length = holders + waiters;
  return (
    <>
      <tr>
        <td>
          <a class="mono clamped" href={hrefOf("keys", { prefix: `${name}/` })}>
            <Text bytes={name} />
          </a>
          {isComplete && length > 1 && `${counted(holders, "holder")}, ${counted(waiters, "waiter")}`}
        </td>
      </tr>
      {line.map(({ bytes, id, key, lease, place, sharing, stamp, token, value }) => (
        <tr key={key} class="continued">
          <td>
            {isComplete ? <span class={place === "waits" ? "badge" : "badge good"}>{place}</span> : "unknown"}{" "}
            {sharing}
            <Text bytes={value} of={bytes} />
            {stamp !== null && <Stamp of={stamp} />}
          </td>
          <td class="number muted wide-only">{token}</td>
          <td class="number">
            <a href={hrefOf("leases", { from: String(lease) })}>{id}</a>
          </td>
        </tr>
      ))}
      {length > line.length && (
        <tr class="continued">
          <td class="muted">
            and {isComplete ? "" : "at least "}
            {number(length - line.length)} more
          </td>
        </tr>
      )}
    </>
  );
}
