// A key's version history, from which the user can open or restore a version, or undo the last change.
import { useState } from "preact/hooks";
import { call, useCall, useLoad } from "../parts/calls.js";
import type { Result } from "../parts/calls.js";
import { size } from "../parts/format.js";
import { Await, Confirm, Empty, Panel, Table } from "../parts/notices.js";
import { Text, Value } from "../parts/text.js";
import { Difference } from "./difference.js";
import { RECREATED } from "./editor.js";
import { Stamp } from "./past.js";
import { Undo } from "./undo.js";

interface VersionsProps<Current> {
  readonly name: string;
  /** The revision of the current version, or 0 if the key does not exist. */
  readonly newest: number;
  /** The revision of the version that is open, or 0. */
  readonly chosen: number;
  readonly current: Current | null;
  readonly onUndone: () => void;
  readonly hrefOf: (revision: number) => string;
  /** Writes an earlier value over `over`. It is null if the user may not. */
  readonly onRestore: ((value: string, over: Current | null) => Promise<void>) | null;
}

export function Versions<Current extends { value: string; modRevision: number }>(
  props: VersionsProps<Current>,
) {
  const { chosen, hrefOf, name, newest } = props;
  const [undoing, setUndoing] = useState<number | null>(null);
  const [from, setFrom] = useState<number | null>(null);
  // The list keeps its rows while a newer one loads, so that a busy key does not make it flicker.
  const loaded = useLoad<Result<"versions"> & { revision: number }>(
    [name, from],
    async (signal, previous) => {
      const revision = from ?? newest;
      return previous?.revision === revision && revision !== 0
        ? previous
        : { ...(await call("versions", { key: name, revision }, signal)), revision };
    },
    newest === 0 ? 1_000 : 250,
  );
  const last = loaded.data?.rows[0];
  if (last === undefined && newest === 0 && chosen === 0) return null;
  return (
    <>
      {undoing !== null && (
        <Undo
          question={`Undo revision ${undoing} for this key?`}
          page={({ writes }, signal) => call("undoKey", { revision: undoing, key: name, writes }, signal)}
          onClose={() => (setUndoing(null), props.onUndone())}
        />
      )}
      {chosen !== 0 && <Earlier key={chosen} {...props} onRestored={() => setFrom(null)} />}
      <Panel
        title="Versions"
        actions={
          props.onRestore !== null &&
          from === null &&
          last !== undefined &&
          last.modRevision > (loaded.data?.floor ?? 0) && (
            <button onClick={() => setUndoing(last.modRevision)}>Undo the last change…</button>
          )
        }
      >
        <Await of={loaded}>
          {({ next, rows }) => (
            <>
              {rows.length > 0 && (
                <Table
                  headings={[
                    "Version|fixed",
                    "Value",
                    "Revision|number fixed wide-only",
                    "Size|number narrow",
                  ]}
                >
                  {rows.map(({ bytes, modRevision, preview, version, ...stamp }) => (
                    <tr key={modRevision} class={modRevision === chosen ? "chosen" : undefined}>
                      <td>
                        {version === 0 ? "Deleted" : <a href={hrefOf(modRevision)}>Version {version}</a>}
                      </td>
                      <td>
                        <span class="line mono cut muted">
                          <Text bytes={preview} of={bytes} />
                        </span>
                        <Stamp of={stamp} />
                      </td>
                      <td class="number muted wide-only">{modRevision}</td>
                      <td class="number muted">{version !== 0 && size(bytes)}</td>
                    </tr>
                  ))}
                </Table>
              )}
              {next === null && rows.at(-1)?.version !== 1 && (
                <p class="muted padded">Earlier versions have been compacted.</p>
              )}
              {(from !== null || next !== null) && (
                <div class="bar">
                  <span class="grow" />
                  {from !== null && <button onClick={() => setFrom(null)}>Newest</button>}
                  {next !== null && (
                    <button class="turns-page" onClick={() => setFrom(next)}>
                      Older
                    </button>
                  )}
                </div>
              )}
            </>
          )}
        </Await>
      </Panel>
    </>
  );
}

function Earlier<Current extends { value: string }>({
  chosen,
  current,
  hrefOf,
  name,
  onRestore,
  onRestored,
}: VersionsProps<Current> & { onRestored: () => void }) {
  const loaded = useCall("get", { key: name, revision: chosen, known: 0 });
  // The dialog remembers the version that was current when it opened, so that no later change is overwritten unseen.
  const [question, ask] = useState<{ readonly over: Current | null } | null>(null);
  const value = loaded.data?.entry?.value ?? null;
  const actions = (
    <>
      {onRestore !== null && value !== null && value !== current?.value && (
        <button onClick={() => ask({ over: current })}>Restore…</button>
      )}
      <a class="button" href={hrefOf(0)}>
        Close
      </a>
    </>
  );
  return (
    <Panel title={`At revision ${chosen}`} actions={actions}>
      <Await of={loaded}>
        {() =>
          value === null ? (
            <Empty>The key did not exist at this revision.</Empty>
          ) : (
            <>
              <Value bytes={value} />
              {current !== null && (
                <>
                  <h3 class="padded">Changes since then</h3>
                  <Difference from={value} to={current.value} />
                </>
              )}
            </>
          )
        }
      </Await>
      {question !== null && onRestore !== null && value !== null && (
        <Confirm
          title={`Restore the value of revision ${chosen}?`}
          verb="Restore"
          act={() => onRestore(value, question.over).then(onRestored)}
          onClose={() => ask(null)}
        >
          <p>{question.over === null ? RECREATED : "The value is written as a new version."}</p>
          <Difference from={question.over?.value ?? ""} to={value} />
        </Confirm>
      )}
    </Panel>
  );
}
