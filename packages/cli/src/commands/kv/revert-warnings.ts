import type { Client } from "@raftkv/client";
import type { keyRangeOf } from "../../input/key-arguments.js";
import { shownMoment } from "../../input/moment.js";
import { authorText } from "./history.js";
import type { Span } from "./revert-note.js";

/** A write within this time before the period causes a warning, since it may belong to the same incident. */
const NEAR_MS = 300_000;
/** The search for later writes reads this many revisions, to get past those that the revert itself has written. */
const OWN_REVISIONS_MAX = 200;

/**
 * Yields warnings about writes just before or after the period of a `kv revert`. A period that covers only a part of a
 * bad release's writes leaves bad values, or even restores them.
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
    fold: true,
  };
  const newestClientWrites = async (page: { limit: number; toRevision?: number }) => {
    const { entries } = await client.history(keys, { ...filter, ...page });
    return entries.filter(({ author }) => author?.kind === "client" || author?.kind === "hidden");
  };

  // No revision is found if the history begins within the period.
  const revisionBefore =
    since && (await client.revisionAt(new Date(since.getTime() - 1)).catch(() => undefined));
  if (revisionBefore !== undefined) {
    const [write] = await newestClientWrites({ limit: 1, toRevision: revisionBefore });
    if (write?.time)
      yield (
        `${authorText(write.author)} also wrote just before the period, at ${shownMoment(write.time)}: ` +
          "if that was bad too, revert with an earlier --since"
      );
  }

  if (toRevision !== undefined) {
    const writes = await newestClientWrites({ limit: by === undefined ? OWN_REVISIONS_MAX : 1 });
    const write = writes.find(({ author, revision }) => revision > toRevision && author?.client !== ownName);
    if (write !== undefined)
      yield (
        `${authorText(write.author)} also wrote after the period: ` +
          "if that is the bad release, stop it and revert again"
      );
  }
}
