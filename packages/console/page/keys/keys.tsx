// The Keys view. It lists the keys and folders under a prefix, beside a panel that the route selects: one key, a new
// key, the recent deletions, or the revert form.
import { useState } from "preact/hooks";
import type { Row } from "../../src/calls/key-lists.js";
import { toLossyText } from "../parts/bytes.js";
import { renew } from "../parts/calls.js";
import { counted, number, size } from "../parts/format.js";
import { Empty, Pager, Problem, Search, Table, ask } from "../parts/notices.js";
import { go, hrefOf } from "../parts/route.js";
import type { Params } from "../parts/route.js";
import { useSession } from "../parts/session.js";
import { Text } from "../parts/text.js";
import { drafts } from "./drafts.js";
import { NewKey } from "./editor.js";
import { Key } from "./key.js";
import { useListing } from "./listing.js";
import { RecentlyDeleted } from "./past.js";
import { DeletePrefix, ExportPrefix } from "./prefix.js";
import { Revert } from "./revert.js";
import { Sizes } from "./sizes.js";

export function Keys({ params }: { params: Params }) {
  const { find = "", from = "", key, prefix = "" } = params;
  const { isReadOnly, isRoot } = useSession();
  const [showsSizes, showSizes] = useState(false);
  const text = toLossyText(find);
  const { countAll, error, isDone, may, next, rows, searched } = useListing({ prefix, from, text });
  const mayWrite = !isReadOnly && (isRoot || may.create || Boolean(drafts.get().get("")));
  const here = { prefix, find, from };
  const isNew = params["new"] !== undefined && !isReadOnly;
  const showsDeleted = params["deleted"] !== undefined;
  const showsRevert = params["revert"] !== undefined && !isReadOnly;
  const closed = hrefOf("keys", here);
  const none =
    find !== ""
      ? "No key contains this text"
      : isRoot
        ? "There are no keys"
        : "There are no keys that you may read";
  return (
    <div class={key !== undefined || isNew || showsDeleted || showsRevert ? "split open" : "split"}>
      <section class="panel" aria-label="List of keys">
        <div class="bar">
          <Path prefix={prefix} />
          <button onClick={renew}>Refresh</button>
          {isRoot && (
            <button aria-pressed={showsSizes} onClick={() => showSizes(!showsSizes)}>
              Sizes
            </button>
          )}
          {/* These two act on the whole folder, which a search does not show. */}
          {find === "" && <button onClick={() => ask(<ExportPrefix prefix={prefix} />)}>Export…</button>}
          {find === "" && !isReadOnly && (isRoot || may.remove) && prefix !== "" && (
            <button onClick={() => ask(<DeletePrefix prefix={prefix} />)}>Delete all…</button>
          )}
          {mayWrite && (
            <a class="button primary" href={hrefOf("keys", { ...here, new: "1" })}>
              New key
            </a>
          )}
        </div>
        {showsSizes && <Sizes prefix={prefix} />}
        <Search
          key={prefix}
          label="Any part of a key"
          value={find}
          onSearch={(typed) => go("keys", { prefix, find: typed })}
        >
          <button>Search</button>
          <a class="button" href={hrefOf("keys", { ...here, deleted: "1" })}>
            Recently deleted
          </a>
          {mayWrite && (
            <a class="button" href={hrefOf("keys", { ...here, revert: "1" })}>
              Revert changes
            </a>
          )}
        </Search>
        {rows.length > 0 && (
          <Table headings={["Key|half", "Value|wide-only", "Size|number fixed"]}>
            {rows.map((row) => (
              <KeyRow
                key={row.key}
                row={row}
                here={here}
                isOpen={row.kind === "key" && row.key === key}
                onCount={() => countAll(row)}
              />
            ))}
          </Table>
        )}
        {rows.length === 0 && error === null && (
          <Empty>
            {!isDone
              ? "Loading…"
              : next !== null
                ? "Nothing was found so far."
                : `${none}${prefix === "" ? "" : " under this prefix"}.`}
          </Empty>
        )}
        <Problem error={error} />
        {find !== "" && (
          <p class="muted padded" role="status">
            {isDone ? "Searched" : "Searching:"} {counted(searched, "key")}
          </p>
        )}
        <Pager
          view="keys"
          params={here}
          by="from"
          next={isDone ? next : null}
          labels={["First page", find === "" ? "Next page" : "Search further"]}
        />
      </section>
      {isNew ? (
        <NewKey key={prefix} here={here} />
      ) : showsRevert ? (
        <Revert key={prefix} prefix={prefix} closed={closed} />
      ) : showsDeleted ? (
        <RecentlyDeleted key={prefix} mayUndo={mayWrite} route={params} closed={closed} />
      ) : key === undefined ? (
        <section class="panel placeholder" aria-label="Key">
          <Empty>Choose a key to see its value and its earlier versions.</Empty>
        </section>
      ) : (
        <Key key={key} name={key} route={params} closed={closed} />
      )}
    </div>
  );
}

function Path({ prefix }: { prefix: string }) {
  const parts = [...prefix.matchAll(/[^/]*\/|[^/]+$/g)];
  return (
    <nav class="path grow" aria-label="Prefix">
      <a href={hrefOf("keys")}>All keys</a>
      {parts.map(({ 0: part, index }) => (
        <a key={index} class="mono" href={hrefOf("keys", { prefix: prefix.slice(0, index + part.length) })}>
          <Text bytes={part} />
        </a>
      ))}
    </nav>
  );
}

function KeyRow({
  here,
  isOpen,
  onCount,
  row,
}: {
  row: Row;
  here: Params;
  isOpen: boolean;
  onCount: () => void;
}) {
  const isFolder = row.kind === "folder";
  const href = hrefOf("keys", isFolder ? { prefix: row.key } : { ...here, key: row.key });
  return (
    <tr class={isOpen ? "chosen" : undefined}>
      <td class="mono cut">
        <a href={href} class={isFolder ? "folder" : undefined} aria-current={isOpen ? "true" : undefined}>
          <Text bytes={row.key.slice(here["prefix"]?.length) || row.key} />
        </a>
      </td>
      <td class="mono cut muted wide-only">{!isFolder && <Text bytes={row.preview} of={row.bytes} />}</td>
      <td class="number muted">
        {!isFolder ? (
          size(row.bytes)
        ) : row.next === null ? (
          counted(row.count, "key")
        ) : (
          <button class="plain" title="Count all" onClick={onCount}>
            {number(row.count)}+ keys
          </button>
        )}
      </td>
    </tr>
  );
}
