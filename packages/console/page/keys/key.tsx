// The panel of one key: its value, its versions, and the buttons that edit or delete it.
import { useEffect, useRef } from "preact/hooks";
import { call, useLoad } from "../parts/calls.js";
import type { Result } from "../parts/calls.js";
import { duration } from "../parts/format.js";
import { Await, Confirm, Empty, Facts, Panel, ask } from "../parts/notices.js";
import { hrefOf } from "../parts/route.js";
import type { Params } from "../parts/route.js";
import { useSession } from "../parts/session.js";
import { Name, Value } from "../parts/text.js";
import { draftOf, drafts, setDraft } from "./drafts.js";
import { Editor } from "./editor.js";
import { Versions } from "./versions.js";
import { write } from "./write.js";

export type Entry = NonNullable<Result<"get">["entry"]> & { readonly value: string };

export function Key({ closed, name, route }: { name: string; route: Params; closed: string }) {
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
    { everyMs: 1_000 },
  );
  const entry = loaded.data?.entry ?? null;
  const mayChange = loaded.data?.mayWrite === true && !isReadOnly;
  const draft = drafts.use().get(name) ?? null;
  // An edit removes the button that began or ended it, so the focus moves to the field, and later back to Edit.
  const panels = useRef<HTMLDivElement>(null);
  const wasEditing = useRef(draft !== null);
  useEffect(() => {
    if (wasEditing.current !== (draft !== null))
      panels.current?.querySelector<HTMLElement>(draft === null ? "button" : "textarea")?.focus();
    wasEditing.current = draft !== null;
  });
  const actions = mayChange && entry !== null && draft === null && (
    <>
      <button onClick={() => setDraft(name, draftOf(entry))}>Edit</button>
      <button onClick={() => askToDelete(name, entry)}>Delete…</button>
    </>
  );
  const value =
    entry === null ? (
      <Empty>This key does not exist. It may have been deleted, or have expired.</Empty>
    ) : (
      <Value bytes={entry.value} />
    );
  return (
    <div class="stack" ref={panels}>
      <Panel title={<Name bytes={name} />} actions={actions} closed={closed}>
        <Await of={loaded}>
          {() => [entry !== null && <Facts of={factsOf(entry)} />, draft === null && value]}
        </Await>
        {draft !== null && <Editor name={name} draft={draft} current={loaded.data?.entry} />}
      </Panel>
      {loaded.data !== undefined && (
        <Versions name={name} route={route} current={entry} mayChange={mayChange} />
      )}
    </div>
  );
}

function askToDelete(name: string, { modRevision }: Entry): void {
  ask(
    <Confirm title="Delete 1 key?" verb="Delete" isDangerous act={() => write(name, null, modRevision)}>
      <Name bytes={name} />
    </Confirm>,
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
