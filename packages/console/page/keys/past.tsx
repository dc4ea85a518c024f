// These parts show who changed keys and when, and let the user undo a revision.
import { useState } from "preact/hooks";
import { CallError, call, useCall, useLoad } from "../parts/calls.js";
import type { Result } from "../parts/calls.js";
import { counted, number, time } from "../parts/format.js";
import { Await, Confirm, Empty, Panel, Problem, Table } from "../parts/notices.js";
import { hrefOf } from "../parts/route.js";
import { useSession } from "../parts/session.js";
import { Escaped, Text } from "../parts/text.js";

type Deletion = Result<"deletions">["rows"][number];
type Outcome = Omit<Result<"undo">, "next">;

const OWN_AUTHORS = {
  expiry: "expiry",
  leaseExpiry: "a lease's expiry",
  streamUpkeep: "a stream's trim",
  hidden: "another user",
};
const REASONS: Readonly<Record<Outcome["skipped"][number]["reason"], string>> = {
  changed: "has changed since",
  expired: "would have expired",
  lease: "belongs to a lease",
  stream: "belongs to a stream",
  queue: "belongs to a queue",
  compacted: "has lost its history",
  denied: "is not yours to write",
};
const NOTHING: Outcome = { restored: 0, unchanged: 0, keys: [], skippedCount: 0, skipped: [] };
const KEYS_SHOWN = 10;

export function Stamp({ of }: { of: Pick<Deletion, "author" | "isTimeApproximate" | "timeMs"> }) {
  const { author, isTimeApproximate, timeMs } = of;
  if (author === null || timeMs === null) return null;
  const client = [author.client, author.address].filter(Boolean).join(", ") || "an unknown client";
  const who =
    author.kind !== "client"
      ? OWN_AUTHORS[author.kind]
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
  onChanged,
  prefix,
}: {
  prefix: string;
  closed: string;
  onChanged: () => void;
}) {
  const { isReadOnly } = useSession();
  const [revision, setRevision] = useState(0);
  const [undoing, setUndoing] = useState<number | null>(null);
  const loaded = useCall("deletions", { prefix, revision });
  const close = (): void => {
    setUndoing(null);
    loaded.reload();
    onChanged();
  };
  return (
    <Panel
      title="Recently deleted"
      actions={
        <a class="button" href={closed}>
          Close
        </a>
      }
    >
      <Await of={loaded}>
        {({ next, rows }) => (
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
                    <td>{!isReadOnly && <button onClick={() => setUndoing(row.revision)}>Undo…</button>}</td>
                  </tr>
                ))}
              </Table>
            )}
            {(revision !== 0 || next !== null) && (
              <div class="bar">
                <span class="grow" />
                {revision !== 0 && <button onClick={() => setRevision(0)}>Newest</button>}
                {next !== null && <button onClick={() => setRevision(next)}>Older</button>}
              </div>
            )}
          </>
        )}
      </Await>
      {undoing !== null && <Undo revision={undoing} onClose={close} />}
    </Panel>
  );
}

async function allPages(
  revision: number,
  writes: 0 | 1,
  onStep: (sum: Outcome) => void,
  signal: AbortSignal | null,
): Promise<Outcome> {
  let sum = NOTHING;
  for (let from: string | null = ""; from !== null;) {
    const step: Result<"undo"> = await call("undo", { revision, from, writes }, signal);
    sum = {
      restored: sum.restored + step.restored,
      unchanged: sum.unchanged + step.unchanged,
      skippedCount: sum.skippedCount + step.skippedCount,
      keys: [...sum.keys, ...step.keys].slice(0, KEYS_SHOWN),
      skipped: [...sum.skipped, ...step.skipped].slice(0, KEYS_SHOWN),
    };
    onStep(sum);
    from = step.next;
  }
  return sum;
}

export function Undo({ onClose, revision }: { revision: number; onClose: () => void }) {
  const [seen, setSeen] = useState(NOTHING);
  const [reverted, setReverted] = useState<number | null>(null);
  const { data: plan, error } = useLoad(revision, (signal) => allPages(revision, 0, setSeen, signal));
  const act = async (): Promise<void> => {
    const done = await allPages(revision, 1, ({ restored }) => setReverted(restored), null);
    if (done.skippedCount <= seen.skippedCount) return;
    setSeen({ ...done, restored: seen.restored });
    throw new CallError(
      "CONFLICT",
      "More keys have changed since the check. They were skipped, and the others are reverted.",
    );
  };
  const keys = counted(seen.restored, "key");
  const title =
    plan === undefined
      ? `Checking: ${keys} so far`
      : seen.restored === 0
        ? "There is nothing to undo"
        : `Undo revision ${revision}?`;
  return (
    <Confirm
      title={title}
      verb={plan === undefined || seen.restored === 0 ? null : `Revert ${keys}`}
      act={act}
      onClose={onClose}
    >
      {seen.restored > 0 && (
        <p>
          This returns {keys} to the state before that revision:{" "}
          <span class="mono">
            {seen.keys.map((key, at) => (
              <>
                {at > 0 && ", "}
                <Text bytes={key} />
              </>
            ))}
            {seen.restored > seen.keys.length && ", …"}
          </span>
        </p>
      )}
      {seen.unchanged > 0 && <p>Already in that state: {counted(seen.unchanged, "key")}.</p>}
      {seen.skippedCount > 0 && (
        <>
          <p>
            It skips {counted(seen.skippedCount, "key")}
            {seen.skippedCount > seen.skipped.length && ", such as these"}:
          </p>
          <ul>
            {seen.skipped.map(({ key, reason }) => (
              <li key={key}>
                <span class="mono">
                  <Text bytes={key} />
                </span>{" "}
                {REASONS[reason]}
              </li>
            ))}
          </ul>
        </>
      )}
      {reverted !== null && (
        <p role="status">
          Reverted {number(reverted)} of {keys}
        </p>
      )}
      <Problem error={error} />
    </Confirm>
  );
}
