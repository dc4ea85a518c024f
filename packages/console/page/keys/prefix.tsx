// The dialogs that delete or export all keys under a prefix. Both scan the keys at one revision, and show progress.
import { useState } from "preact/hooks";
import { download, keyWords, toText } from "../parts/bytes.js";
import { CallError, call, steps, useLoad } from "../parts/calls.js";
import { CHANGED_SINCE, change } from "../parts/change.js";
import type { Finding } from "../parts/change.js";
import { counted, size } from "../parts/format.js";
import { Command, Confirm, Problem } from "../parts/notices.js";
import { Name } from "../parts/text.js";

/** The file is put together in the browser's memory. */
const EXPORT_BYTES_MAX = 512 * 1024 * 1024;
const UNCOUNTED = { count: 0, revision: 0, isDone: false };
const WRITTEN_SINCE =
  "A key under this prefix has been written since the count, so nothing was deleted. Cancel, and ask again.";

export function DeletePrefix({ prefix }: { prefix: string }) {
  const [areTooMany, setTooMany] = useState(false);
  const tally = async (signal: AbortSignal, _: unknown, show: (part: typeof UNCOUNTED) => void) => {
    let sum = UNCOUNTED;
    for await (const step of steps("", (from) =>
      call("count", { prefix, from, revision: sum.revision }, signal),
    ))
      show((sum = { count: sum.count + step.count, revision: step.revision, isDone: step.next === null }));
    return sum;
  };
  const { data: { count, isDone, revision } = UNCOUNTED, error } = useLoad(prefix, tally, { isFixed: true });
  const remove = async (): Promise<void> => {
    const reply = await call("removePrefix", { prefix, revision }).catch((refusal: CallError) => {
      if (refusal.code !== "TOO_LARGE") throw refusal;
      setTooMany(true);
      throw new CallError(refusal.code, "These are too many keys for one transaction. Nothing was deleted.");
    });
    if (!reply.isDone) throw new CallError("CONFLICT", WRITTEN_SINCE);
  };
  // The deletion is atomic, so one key that has outlived it shows that it was not made.
  const look = async (): Promise<Finding> => {
    let left = 0;
    for await (const step of steps("", (from) => call("count", { prefix, from, revision: 0 }))) {
      if (step.oldest <= revision) return false;
      left += step.count;
    }
    return left === 0 || CHANGED_SINCE;
  };
  const keys = counted(count, "key");
  const question = count === 0 ? "There is nothing to delete" : `Delete ${keys}?`;
  return (
    <Confirm
      title={isDone ? question : `Counting: ${keys} so far`}
      verb={isDone && count > 0 ? `Delete ${keys}` : null}
      isDangerous
      act={() => change(`the deletion of all keys under ${prefix}`, remove, look)}
    >
      <p>
        This deletes every key that begins with <Name bytes={prefix} />. Streams stay.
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
export function ExportPrefix({ prefix }: { prefix: string }) {
  const [contents, setContents] = useState("0 keys");
  const read = async (signal: AbortSignal): Promise<BlobPart[]> => {
    const pages: Blob[] = [];
    let [revision, version, keys, bytes] = [0, 1, 0, 0];
    for await (const step of steps("", (from) => call("exportPage", { prefix, from, revision }, signal))) {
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
      [revision, keys, bytes] = [step.revision, keys + lines.length, bytes + page.size];
      setContents(`${counted(keys, "key")}, ${size(bytes)}`);
      if (bytes > EXPORT_BYTES_MAX)
        throw new CallError(
          "TOO_LARGE",
          `The page exports at most ${size(EXPORT_BYTES_MAX)}. Use the command.`,
        );
    }
    return [
      lineOf({ format: "raftkv-export", version, revision, keys }),
      ...pages,
      lineOf({ end: true, keys }),
    ];
  };
  const { data: parts, error } = useLoad(prefix, read, { isFixed: true });
  return (
    <Confirm
      title={parts === undefined ? `Reading: ${contents}` : `Export ${contents}`}
      verb={parts === undefined ? null : "Download"}
      act={async () => download("raftkv-export.jsonl", parts ?? [])}
    >
      <p>
        The file has all keys {prefix !== "" && ["under ", <Name bytes={prefix} />]} that you may read, at one
        revision, and <Command>raftkv import</Command> reads it. It leaves out streams, which{" "}
        <Command>raftkv export</Command> includes.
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
