import { useState } from "preact/hooks";
import { fromText } from "../parts/bytes.js";
import { call, isOutage, renew, steps, useCall, useLoad } from "../parts/calls.js";
import { counted, duration, number } from "../parts/format.js";
import { Empty, Panel, Problem, Table, onSubmit } from "../parts/notices.js";
import { hrefOf } from "../parts/route.js";
import { Text } from "../parts/text.js";

/** A consumer may keep its position under any key, so the page has to search. It stops at these limits. */
const LIMIT = { searchedUnasked: 20_000, bytesUnasked: 16 * 1024 * 1024, consumers: 25 };
const NOTHING = { keys: [] as string[], searched: 0, isComplete: undefined as boolean | undefined };
const POLL_MS = 3_000;
const SEARCH_EVERY_MS = 10_000;

type Found = typeof NOTHING;

export function Consumers({ name }: { name: string }) {
  const [prefix, setPrefix] = useState<string | null>(null);
  const find = async (signal: AbortSignal, previous: Found | undefined, show: (part: Found) => void) => {
    let [found, bytes] = [NOTHING, 0];
    for await (const step of steps("", (from) =>
      call("findConsumers", { name, prefix: prefix ?? "", from }, signal),
    )) {
      found = { ...found, keys: [...found.keys, ...step.keys], searched: found.searched + step.searched };
      bytes += step.bytes;
      if (previous?.isComplete === undefined) show(found);
      const isFar =
        prefix === null && (found.searched >= LIMIT.searchedUnasked || bytes >= LIMIT.bytesUnasked);
      if (step.next !== null && (isFar || found.keys.length >= LIMIT.consumers))
        return { ...found, isComplete: false };
    }
    return { ...found, isComplete: true };
  };
  // The search is repeated to find consumers that start later, unless a prefix has lifted its limits.
  const polling = { everyMs: prefix === null ? SEARCH_EVERY_MS : 0, isCostly: true };
  const { data, error } = useLoad<Found>([name, prefix], find, polling);
  const { isComplete, keys, searched } = data ?? NOTHING;
  const search = onSubmit((fields) => {
    setPrefix(fromText(fields["prefix"] ?? ""));
    renew();
  });
  return (
    <Panel title="Consumers">
      <Problem error={isOutage(error?.code) ? null : error} />
      {keys.length > 0 ? (
        <Table
          headings={[
            "Key of the position",
            "Next|number fixed wide-only",
            "Records behind|number fixed",
            "Age of oldest|number fixed",
          ]}
        >
          {keys.slice(0, LIMIT.consumers).map((key) => (
            <Consumer key={key} name={name} position={key} />
          ))}
        </Table>
      ) : (
        <Empty>{isComplete === undefined ? "Searching…" : "No consumer's position was found."}</Empty>
      )}
      {(isComplete === false || keys.length > LIMIT.consumers || prefix !== null) && (
        <>
          <p class="muted padded" role="status">
            {isComplete === undefined ? "Searching:" : "Searched"} {counted(searched, "key")}
            {(isComplete === false || keys.length > LIMIT.consumers) && ". There may be more consumers."}
          </p>
          <form class="bar" onSubmit={search}>
            <input
              class="grow"
              name="prefix"
              aria-label="Prefix of the positions"
              placeholder="Prefix of the positions, or none for all keys"
              spellcheck={false}
            />
            <button>Search</button>
          </form>
        </>
      )}
    </Panel>
  );
}

function Consumer({ name, position }: { name: string; position: string }) {
  const { data: lag } = useCall("lag", { name, key: position }, { everyMs: POLL_MS, isCostly: true });
  return (
    <tr>
      <td class="mono cut">
        <a href={hrefOf("keys", { key: position })}>
          <Text bytes={position} />
        </a>
      </td>
      <td class="number muted wide-only">{lag?.next}</td>
      <td class="number">
        {lag === null ? "gone" : lag && number(lag.records)}
        {lag && lag.trimmed > 0 && (
          <span class="stamp muted">{number(lag.trimmed)} more were trimmed unread</span>
        )}
      </td>
      <td class="number">{lag && duration(lag.waitingMs)}</td>
    </tr>
  );
}
