// The dialogs that delete or export all keys under a prefix. Both scan the keys at one revision, and show progress.
import { useState } from "preact/hooks";
import { download, keyWords, toText } from "../parts/bytes.js";
import { CallError, call, useLoad } from "../parts/calls.js";
import type { Result } from "../parts/calls.js";
import { change } from "../parts/change.js";
import { counted, size } from "../parts/format.js";
import { Command, Confirm, Problem } from "../parts/notices.js";
import { Text } from "../parts/text.js";

/** The file is put together in the browser's memory. */
const EXPORT_BYTES_MAX = 512 * 1024 * 1024;

interface PrefixProps {
  readonly prefix: string;
  readonly onClose: () => void;
}

export function DeletePrefix({ onClose, prefix }: PrefixProps) {
  const [count, setCount] = useState(0);
  const [areTooMany, setTooMany] = useState(false);
  const { data: revision, error } = useLoad<number>(prefix, async (signal) => {
    let [keys, at] = [0, 0];
    for (let from: string | null = ""; from !== null;) {
      const step: Result<"count"> = await call("count", { prefix, from, revision: at }, signal);
      [keys, at, from] = [keys + step.count, step.revision, step.next];
      setCount(keys);
    }
    return at;
  });
  const remove = async (): Promise<void> => {
    const { isDone } = await call("removePrefix", { prefix, revision: revision ?? 0 }).catch(
      (refusal: CallError) => {
        if (refusal.code !== "TOO_LARGE") throw refusal;
        setTooMany(true);
        throw new CallError(
          refusal.code,
          "These are too many keys for one transaction. Nothing was deleted.",
        );
      },
    );
    if (isDone) return;
    throw new CallError(
      "CONFLICT",
      "A key under this prefix has been written since the count, so nothing was deleted. Cancel, and ask again.",
    );
  };
  const isEmpty = async (): Promise<boolean> => {
    const left = await call("count", { prefix, from: "", revision: 0 });
    return left.count === 0 && left.next === null;
  };
  const keys = counted(count, "key");
  const title =
    revision === undefined
      ? `Counting: ${keys} so far`
      : count === 0
        ? "There is nothing to delete"
        : `Delete ${keys}?`;
  return (
    <Confirm
      title={title}
      verb={revision === undefined || count === 0 ? null : `Delete ${keys}`}
      isDangerous
      act={() => change(["removePrefix", prefix], remove, isEmpty)}
      onClose={onClose}
    >
      <p>
        This deletes every key that begins with{" "}
        <span class="mono">
          <Text bytes={prefix} />
        </span>
        .
      </p>
      {areTooMany && (
        <p>
          This command deletes any number of keys, in several transactions:{" "}
          <Command>{`raftkv kv del ${keyWords(prefix)} --prefix --in-steps`}</Command>
        </p>
      )}
      <Problem error={error} />
    </Confirm>
  );
}

/** Writes the format of `raftkv export` (docs/reference/cli.md), so that `raftkv import` reads the file. */
export function ExportPrefix({ onClose, prefix }: PrefixProps) {
  const [{ bytes, keys }, setProgress] = useState({ keys: 0, bytes: 0 });
  const { data: parts, error } = useLoad<BlobPart[]>(prefix, async (signal) => {
    const pages: Blob[] = [];
    const total = { keys: 0, bytes: 0 };
    let [revision, version] = [0, 1];
    for (let from: string | null = ""; from !== null;) {
      const step: Result<"exportPage"> = await call("exportPage", { prefix, from, revision }, signal);
      const lines = step.entries.map(({ key, lease, ttlMs, value }) =>
        lineOf({
          ...field("key", key),
          ...field("value", value),
          lease: lease || undefined,
          ttlMs: ttlMs || undefined,
        }),
      );
      if (step.entries.some(({ ttlMs }) => ttlMs > 0)) version = 2;
      const page = new Blob(lines);
      pages.push(page);
      [revision, from, total.keys, total.bytes] = [
        step.revision,
        step.next,
        total.keys + lines.length,
        total.bytes + page.size,
      ];
      setProgress({ ...total });
      if (total.bytes > EXPORT_BYTES_MAX)
        throw new CallError(
          "TOO_LARGE",
          `The page exports at most ${size(EXPORT_BYTES_MAX)}. Use the command.`,
        );
    }
    return [
      lineOf({ format: "raftkv-export", version, revision, keys: total.keys }),
      ...pages,
      lineOf({ end: true, keys: total.keys }),
    ];
  });
  const contents = `${counted(keys, "key")}, ${size(bytes)}`;
  return (
    <Confirm
      title={parts === undefined ? `Reading: ${contents}` : `Export ${contents}`}
      verb={parts === undefined ? null : "Download"}
      act={async () => download("raftkv-export.jsonl", parts ?? [])}
      onClose={onClose}
    >
      <p>
        The file has the keys that you may read, at one revision, and <Command>raftkv import</Command> reads
        it. It leaves out streams, which <Command>raftkv export</Command> includes.
      </p>
      <Problem error={error} />
    </Confirm>
  );
}

function field(name: string, bytes: string): Record<string, string> {
  const text = toText(bytes);
  return text === null ? { [`${name}Base64`]: btoa(bytes) } : { [name]: text };
}

function lineOf(fields: object): string {
  return `${JSON.stringify(fields)}\n`;
}
