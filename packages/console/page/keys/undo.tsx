// The dialog that previews an undo or a revert, and carries it out once the user confirms.
import { useState } from "preact/hooks";
import { CallError, steps, useLoad } from "../parts/calls.js";
import type { Result } from "../parts/calls.js";
import { change } from "../parts/change.js";
import type { Finding } from "../parts/change.js";
import { counted, number } from "../parts/format.js";
import { Confirm, Problem, Table } from "../parts/notices.js";
import { Name, Text } from "../parts/text.js";

type Outcome = Omit<Result<"revert">, "next">;
/** Handles one page of keys, starting at `from`. With `writes: 0` it is a dry run. */
type Page = (at: { from: string; writes: 0 | 1 }, signal: AbortSignal | null) => Promise<Result<"revert">>;

const REASONS: Readonly<Record<Outcome["skipped"][number]["reason"], string>> = {
  changed: "has changed since",
  partly: "in part: it goes back only to what somebody else wrote in between",
  expired: "would have expired",
  lease: "belongs to a lease",
  stream: "belongs to a stream",
  queue: "belongs to a queue",
  compacted: "has lost its history",
  denied: "is not yours to write",
};
const NOTHING: Outcome = { restored: 0, unchanged: 0, preview: [], skippedCount: 0, skipped: [] };
const KEYS_SHOWN = 10;

async function allPages(
  page: Page,
  writes: 0 | 1,
  onStep?: (sum: Outcome) => void,
  signal: AbortSignal | null = null,
) {
  let sum = NOTHING;
  for await (const step of steps("", (from) => page({ from, writes }, signal))) {
    sum = {
      restored: sum.restored + step.restored,
      unchanged: sum.unchanged + step.unchanged,
      skippedCount: sum.skippedCount + step.skippedCount,
      preview: [...sum.preview, ...step.preview].slice(0, KEYS_SHOWN),
      skipped: [...sum.skipped, ...step.skipped].slice(0, KEYS_SHOWN),
    };
    onStep?.(sum);
  }
  return sum;
}

/** `what` names the change, as for `change`. */
export function Undo({ page, question, what }: { question: string; what: string; page: Page }) {
  const [seen, setSeen] = useState(NOTHING);
  const [reverted, setReverted] = useState<number | null>(null);
  const { data: plan, error } = useLoad(question, (signal) => allPages(page, 0, setSeen, signal), {
    isFixed: true,
  });
  const revert = async (): Promise<void> => {
    const done = await allPages(page, 1, ({ restored }) => setReverted(restored));
    if (done.skippedCount <= seen.skippedCount) return;
    setSeen({ ...done, restored: seen.restored });
    throw new CallError(
      "CONFLICT",
      "More keys have changed since the check. They were skipped, and the others are reverted.",
    );
  };
  const look = async (): Promise<Finding> => {
    const left = await allPages(page, 0);
    if (left.restored === seen.restored && left.unchanged === seen.unchanged) return false;
    if (left.restored === 0 && left.skippedCount <= seen.skippedCount) return true;
    return `Of ${keys}, ${number(left.restored)} can still be reverted. The others are reverted, or have changed since.`;
  };
  const keys = counted(seen.restored, "key");
  const title =
    plan === undefined
      ? `Checking: ${keys} so far`
      : seen.restored === 0
        ? "There is nothing to undo"
        : question;
  return (
    <Confirm
      title={title}
      verb={plan === undefined || seen.restored === 0 ? null : `Revert ${keys}`}
      act={() => change(what, revert, look)}
    >
      {seen.preview.length > 0 && (
        <Table headings={["Key", "Now", "Afterwards"]}>
          {seen.preview.map(({ key, values }) => (
            <tr key={key}>
              <td class="mono">
                <Text bytes={key} />
              </td>
              {values.map((value) => (
                <td class={value === null ? "muted" : "mono"}>
                  {value === null ? "no key" : <Text bytes={value.start} of={value.bytes} />}
                </td>
              ))}
            </tr>
          ))}
        </Table>
      )}
      {seen.preview.length > 0 && seen.restored > seen.preview.length && (
        <p>And {counted(seen.restored - seen.preview.length, "more key")}.</p>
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
                <Name bytes={key} /> {REASONS[reason]}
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
