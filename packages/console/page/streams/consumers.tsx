import { useRef, useState } from "preact/hooks";
import { fromText } from "../parts/bytes.js";
import { call, useCall, useLoad } from "../parts/calls.js";
import type { Result } from "../parts/calls.js";
import { counted, duration, number } from "../parts/format.js";
import { Empty, Panel, Problem, Table, onSubmit } from "../parts/notices.js";
import { hrefOf } from "../parts/route.js";
import { Text } from "../parts/text.js";

/** A consumer may keep its position under any key, so the page has to search. It stops at these limits. */
const LIMIT = { searchedUnasked: 20_000, bytesUnasked: 16 * 1024 * 1024, consumers: 25 };

export function Consumers({ id, name }: { name: string; id: number | null }) {
  const [prefix, setPrefix] = useState<string | null>(null);
  const [{ keys, searched }, setFound] = useState({ keys: [] as string[], searched: 0 });
  // The id is unknown for a moment whenever another page of records loads, which is no reason to search again.
  const known = useRef(id);
  const stream = (known.current = id ?? known.current);
  const {
    data: isComplete,
    error,
    reload,
  } = useLoad<boolean>([stream, prefix], async (signal) => {
    let found = { keys: [] as string[], searched: 0 };
    let bytes = 0;
    if (stream === null) return true;
    for (let from: string | null = ""; from !== null;) {
      if (
        found.keys.length >= LIMIT.consumers ||
        (prefix === null && (found.searched >= LIMIT.searchedUnasked || bytes >= LIMIT.bytesUnasked))
      )
        return false;
      const step: Result<"findConsumers"> = await call(
        "findConsumers",
        { stream, prefix: prefix ?? "", from },
        signal,
      );
      found = { keys: [...found.keys, ...step.keys], searched: found.searched + step.searched };
      setFound(found);
      [from, bytes] = [step.next, bytes + step.bytes];
    }
    return true;
  });
  if (stream === null) return null;
  const search = onSubmit((fields) => {
    setPrefix(fromText(fields["prefix"] ?? ""));
    reload();
  });
  return (
    <Panel title="Consumers">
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
      <Problem error={error} />
    </Panel>
  );
}

function Consumer({ name, position }: { name: string; position: string }) {
  const { data: lag } = useCall("lag", { name, key: position }, { everyMs: 3_000, isCostly: true });
  return (
    <tr>
      <td class="mono cut">
        <a href={hrefOf("keys", { key: position })}>
          <Text bytes={position} />
        </a>
      </td>
      <td class="number muted wide-only">{lag?.next}</td>
      <td class="number">{lag === null ? "gone" : lag && number(lag.records)}</td>
      <td class="number">{lag && duration(lag.waitingMs)}</td>
    </tr>
  );
}
