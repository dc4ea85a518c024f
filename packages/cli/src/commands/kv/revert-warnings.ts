import type { Client } from "@raftkv/client";
import type { keyRangeOf } from "../../input/key-arguments.js";
import { shownTimestamp } from "../../input/timestamp.js";
import { authorText } from "./history.js";
import type { Span } from "./revert-note.js";

/** A write within this time before the period causes a warning, since it may belong to the same incident. */
const NEAR_MS = 300_000;
/** The search for later writes reads this many revisions, to get past those that the revert itself has written. */
const OWN_REVISIONS_MAX = 200;

/**
 * Yields warnings about writes just before or after the period of a `kv revert`. A period that covers only a part of a
 * bad release's writes leaves bad values, or even restores them.
 * @param ownName this command's client name, by which the revert's own writes are recognized and ignored.
 */
export async function* writesAround(
  client: Client,
  keys: ReturnType<typeof keyRangeOf>,
  { since, toRevision, by }: Span & { readonly by: string | undefined },
  ownName: string,
): AsyncGenerator<string> {
  const filter = {
    ...(by !== undefined && { by }),
    ...(since && { since: new Date(Math.max(0, since.getTime() - NEAR_MS)) }),
    // Folding leaves out the keys of queues, locks and elections.
    fold: true,
  };
  const newestClientWrites = async (page: { limit: number; toRevision?: number }) => {
    const { entries } = await client.history(keys, { ...filter, ...page });
    // A "hidden" author is a client whom this user may not see. The other kinds are the cluster itself, as in expiry.
    return entries.filter(({ author }) => author?.kind === "client" || author?.kind === "hidden");
  };

  // No revision is found if the history begins within the period.
  const revisionBefore =
    since && (await client.revisionAt(new Date(since.getTime() - 1)).catch(() => undefined));
  if (revisionBefore !== undefined) {
    const [write] = await newestClientWrites({ limit: 1, toRevision: revisionBefore });
    if (write?.time)
      yield (
        `${authorText(write.author)} also wrote just before the period, at ${shownTimestamp(write.time)}: ` +
          "if that was bad too, revert with an earlier --since"
      );
  }

  if (toRevision !== undefined) {
    // A long page of one author can mean a long search. It is needed only if --by also selects this command's writes.
    let writes = by === undefined ? null : await newestClientWrites({ limit: 1 });
    if (writes === null || writes[0]?.author?.client === ownName)
      writes = await newestClientWrites({ limit: OWN_REVISIONS_MAX });
    const write = writes.find(({ author, revision }) => revision > toRevision && author?.client !== ownName);
    if (write !== undefined)
      yield (
        `${authorText(write.author)} also wrote after the period: ` +
          "if that is the bad release, stop it and revert again"
      );
  }
}
