// A key's version history, from which the user can open or restore a version, or undo the last change.
import { call, useCall, useLoad } from "../parts/calls.js";
import type { Result } from "../parts/calls.js";
import { size } from "../parts/format.js";
import { Await, Confirm, Empty, Pager, Panel, Table, ask } from "../parts/notices.js";
import { countIn, go, hrefOf } from "../parts/route.js";
import type { Params } from "../parts/route.js";
import { Text, Value } from "../parts/text.js";
import { Difference } from "./difference.js";
import type { Version } from "./drafts.js";
import { RECREATED } from "./editor.js";
import { Stamp } from "./past.js";
import { Undo } from "./undo.js";
import { write } from "./write.js";

interface VersionsProps {
  readonly name: string;
  /** The route of the key's panel. `revision` is the version that is open, and `older` is where the list begins. */
  readonly route: Params;
  readonly current: Version | null;
  readonly mayChange: boolean;
}

export function Versions(props: VersionsProps) {
  const { current, mayChange, name, route } = props;
  const [chosen, from] = [countIn(route["revision"]), countIn(route["older"])];
  const newest = current?.modRevision ?? 0;
  // The list keeps its rows while a newer one loads, so that a busy key does not make it flicker.
  const loaded = useLoad<Result<"versions"> & { revision: number }>(
    [name, from],
    async (signal, previous) => {
      const revision = from || newest;
      return previous?.revision === revision && revision !== 0
        ? previous
        : { ...(await call("versions", { key: name, revision }, signal)), revision };
    },
    { everyMs: newest === 0 ? 1_000 : 250 },
  );
  const linkTo = (revision: number): string => hrefOf("keys", { ...route, revision: String(revision) });
  const last = loaded.data?.rows[0];
  const undo = (revision: number): void =>
    ask(
      <Undo
        question={`Undo revision ${revision} for this key?`}
        what={`the undo of the last change to ${name}`}
        page={({ writes }, signal) => call("undoKey", { revision, key: name, writes }, signal)}
      />,
    );
  const mayUndo =
    mayChange && from === 0 && last !== undefined && last.modRevision > (loaded.data?.floor ?? 0);
  if (last === undefined && newest === 0 && chosen === 0) return null;
  return (
    <>
      {chosen !== 0 && <Earlier key={chosen} {...props} chosen={chosen} />}
      <Panel
        title="Versions"
        actions={mayUndo && <button onClick={() => undo(last.modRevision)}>Undo the last change…</button>}
      >
        <Await of={loaded}>
          {({ next, rows }) => (
            <>
              {rows.length > 0 && (
                <Table
                  headings={[
                    "Version|fixed",
                    "Value",
                    "Revision|number revision wide-only",
                    "Size|number narrow",
                  ]}
                >
                  {rows.map(({ bytes, modRevision, preview, version, ...stamp }) => (
                    <tr key={modRevision} class={modRevision === chosen ? "chosen" : undefined}>
                      <td>
                        {version === 0 ? "Deleted" : <a href={linkTo(modRevision)}>Version {version}</a>}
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
              <Pager view="keys" params={route} by="older" next={next} labels={["Newest", "Older"]} />
            </>
          )}
        </Await>
      </Panel>
    </>
  );
}

function Earlier({ chosen, current, mayChange, name, route }: VersionsProps & { chosen: number }) {
  const loaded = useCall("get", { key: name, revision: chosen, known: 0 });
  const value = loaded.data?.entry?.value ?? null;
  // The dialog keeps the version that was current when it opened, so that no later change is overwritten unseen.
  const restore = (earlier: string): void =>
    ask(
      <Confirm
        title={`Restore the value of revision ${chosen}?`}
        verb="Restore"
        act={() => write(name, earlier, current?.modRevision ?? 0)}
        onDone={() => go("keys", { ...route, revision: "", older: "" })}
      >
        <p>{current === null ? RECREATED : "The value is written as a new version."}</p>
        <Difference from={current?.value ?? ""} to={earlier} />
      </Confirm>,
    );
  const actions = mayChange && value !== null && value !== current?.value && (
    <button onClick={() => restore(value)}>Restore…</button>
  );
  return (
    <Panel
      title={`At revision ${chosen}`}
      actions={actions}
      closed={hrefOf("keys", { ...route, revision: "" })}
    >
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
    </Panel>
  );
}
