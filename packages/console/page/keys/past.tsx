// These parts show who changed keys and when, and let the user undo a revision.
import { call, useCall } from "../parts/calls.js";
import type { Result } from "../parts/calls.js";
import { number, time } from "../parts/format.js";
import { Await, Empty, Pager, Panel, Table, ask } from "../parts/notices.js";
import { countIn, hrefOf } from "../parts/route.js";
import type { Params } from "../parts/route.js";
import { Escaped, Text } from "../parts/text.js";
import { Undo } from "./undo.js";

type Deletion = Result<"deletions">["rows"][number];

const AUTHOR_LABELS = {
  expiry: "expiry",
  leaseExpiry: "a lease's expiry",
  streamUpkeep: "a stream's trim",
  hidden: "another user",
};

export function Stamp({ of }: { of: Pick<Deletion, "author" | "isTimeApproximate" | "timeMs"> }) {
  const { author, isTimeApproximate, timeMs } = of;
  if (author === null || timeMs === null) return null;
  const client = [author.client, author.address].filter(Boolean).join(", ") || "an unknown client";
  const who =
    author.kind !== "client"
      ? AUTHOR_LABELS[author.kind]
      : author.user === null
        ? client
        : `${author.user} (${client})`;
  return (
    <span class="stamp muted">
      {isTimeApproximate && "about "}
      {time(timeMs)} by <Escaped text={who} />
    </span>
  );
}

export function RecentlyDeleted({
  closed,
  mayUndo,
  route,
}: {
  route: Params;
  closed: string;
  mayUndo: boolean;
}) {
  const { older, prefix = "" } = route;
  const loaded = useCall("deletions", { prefix, revision: countIn(older) });
  const undo = (revision: number): void =>
    ask(
      <Undo
        question={`Bring back what revision ${revision} has deleted here?`}
        what={`the undo of the deletion at revision ${revision}`}
        page={(at, signal) => call("undelete", { prefix, revision, ...at }, signal)}
      />,
    );
  return (
    <Panel title="Recently deleted" closed={closed}>
      <Await of={loaded}>
        {({ hasFolded, next, rows }) => (
          <>
            {rows.length === 0 ? (
              <Empty>The history has no deletion of a key that is still missing here.</Empty>
            ) : (
              <Table headings={["Keys", "Count|number narrow", "|narrow"]}>
                {rows.map((row) => (
                  <tr key={row.revision}>
                    <td>
                      <span class="line mono cut">
                        {row.keys.map((key, at) => (
                          <>
                            {at > 0 && ", "}
                            <a href={hrefOf("keys", { prefix, key })}>
                              <Text bytes={key} />
                            </a>
                          </>
                        ))}
                        {row.count > row.keys.length && ", …"}
                      </span>
                      <Stamp of={row} />
                    </td>
                    <td class="number">{number(row.count)}</td>
                    <td>{mayUndo && <button onClick={() => undo(row.revision)}>Undo…</button>}</td>
                  </tr>
                ))}
              </Table>
            )}
            {hasFolded && <p class="muted padded">The keys of queues and locks are left out.</p>}
            <Pager view="keys" params={route} by="older" next={next} labels={["Newest", "Older"]} />
          </>
        )}
      </Await>
    </Panel>
  );
}
