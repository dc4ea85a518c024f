// The panel of one key: its value, its versions, and the buttons that edit or delete it.
import { useEffect, useRef, useState } from "preact/hooks";
import { call, useLoad } from "../parts/calls.js";
import type { Result } from "../parts/calls.js";
import { duration } from "../parts/format.js";
import { Await, Confirm, Empty, Facts, Panel } from "../parts/notices.js";
import { go, hrefOf } from "../parts/route.js";
import type { Params } from "../parts/route.js";
import { useSession } from "../parts/session.js";
import { Text, Value } from "../parts/text.js";
import { draftOf, useDraft } from "./drafts.js";
import { Editor } from "./editor.js";
import { Versions } from "./versions.js";
import { write } from "./write.js";

export type Entry = NonNullable<Result<"get">["entry"]> & { readonly value: string };

interface KeyProps {
  readonly name: string;
  /** The revision of the earlier version that is open, or 0. */
  readonly revision: number;
  /** The route parameters of the key list, which links must preserve. */
  readonly here: Params;
  /** The link that closes this panel. */
  readonly closed: string;
  readonly onChanged: () => void;
}

export function Key({ closed, here, name, onChanged, revision }: KeyProps) {
  const { isReadOnly } = useSession();
  const loaded = useLoad<{ entry: Entry | null; mayWrite: boolean }>(
    name,
    async (signal, previous) => {
      const known = previous?.entry;
      const { entry, mayWrite } = await call(
        "get",
        { key: name, revision: 0, known: known?.modRevision ?? 0 },
        signal,
      );
      return { mayWrite, entry: entry && { ...entry, value: entry.value ?? known?.value ?? "" } };
    },
    1_000,
  );
  const entry = loaded.data?.entry ?? null;
  const mayChange = loaded.data?.mayWrite === true && !isReadOnly;
  const [draft, setDraft] = useDraft(name);
  const [entryToDelete, setEntryToDelete] = useState<Entry | null>(null);
  const changed = (): void => {
    loaded.reload();
    onChanged();
  };
  const restore = async (value: string, over: Entry | null): Promise<void> => {
    await write(name, value, over?.modRevision ?? 0).finally(changed);
    go("keys", { ...here, key: name });
  };
  // An edit removes the button that began or ended it, so the focus moves to the field, and later back to Edit.
  const panels = useRef<HTMLDivElement>(null);
  const wasEditing = useRef(draft !== null);
  useEffect(() => {
    if (wasEditing.current !== (draft !== null))
      panels.current?.querySelector<HTMLElement>(draft === null ? "button" : "textarea")?.focus();
    wasEditing.current = draft !== null;
  });
  const actions = (
    <>
      {mayChange && entry !== null && draft === null && (
        <>
          <button onClick={() => setDraft(draftOf(entry))}>Edit</button>
          <button onClick={() => setEntryToDelete(entry)}>Delete…</button>
        </>
      )}
      <a class="button" href={closed}>
        Close
      </a>
    </>
  );
  return (
    <div class="stack" ref={panels}>
      <Panel
        title={
          <span class="mono">
            <Text bytes={name} />
          </span>
        }
        actions={actions}
      >
        <Await of={loaded}>
          {() => (
            <>
              {entry !== null && <Facts of={factsOf(entry)} />}
              {draft !== null ? (
                <Editor name={name} draft={draft} current={entry} setDraft={setDraft} onSaved={changed} />
              ) : entry !== null ? (
                <Value bytes={entry.value} />
              ) : (
                <Empty>This key does not exist. It may have been deleted, or have expired.</Empty>
              )}
            </>
          )}
        </Await>
      </Panel>
      {loaded.data !== undefined && (
        <Versions
          name={name}
          newest={entry?.modRevision ?? 0}
          onUndone={changed}
          chosen={revision}
          current={entry}
          hrefOf={(at) => hrefOf("keys", { ...here, key: name, revision: at === 0 ? "" : String(at) })}
          onRestore={mayChange ? restore : null}
        />
      )}
      {entryToDelete !== null && (
        <Confirm
          title="Delete 1 key?"
          verb="Delete"
          isDangerous
          act={() => write(name, null, entryToDelete.modRevision).finally(changed)}
          onClose={() => setEntryToDelete(null)}
        >
          <p class="mono">
            <Text bytes={name} />
          </p>
        </Confirm>
      )}
    </div>
  );
}

function factsOf({ createRevision, expires, lease, modRevision, remainingMs, version }: Entry) {
  return {
    Version: version,
    "Changed at revision": modRevision,
    "Created at revision": createRevision,
    Expires: !expires ? "never" : remainingMs === null ? "at an unknown time" : `in ${duration(remainingMs)}`,
    ...(lease === 0 ? {} : { Lease: <a href={hrefOf("leases", { from: String(lease) })}>{lease}</a> }),
  };
}
