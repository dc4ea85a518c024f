import { clearImmediate, clearTimeout, performance, setImmediate, setTimeout } from "@raftkv/protocol/timers";
import type { Immediate, Timer } from "@raftkv/protocol/timers";
import { Channel } from "./transport/channel.js";
import { Client } from "./client.js";
import { toSettings } from "./options/options.js";
import type { GivenConnectOptions } from "./options/options.js";
import { unavailable } from "./requests/outcome.js";

/**
 * Connects to a cluster, and resolves when one node has taken us and the other endpoints have had a moment to say that
 * they are of the same cluster. The leader is looked for on the way and afterwards: a cluster that has none at the moment
 * still serves serializable gets.
 * @throws {RaftKvError} INVALID_ARGUMENT; UNAVAILABLE: no endpoint answered within `timeoutMs`, with what each said;
 *   WRONG_CLUSTER, UNSUPPORTED_VERSION, TLS_FAILED: every endpoint refused for good; MIXED_CLUSTERS: they are of
 *   several clusters, and there is no `clusterId`; LOGIN_FAILED, unless no leader confirms that the password is wrong:
 *   then the first request fails so. Or the signal's reason.
 */
export async function connect(options: GivenConnectOptions): Promise<Client> {
  const settings = toSettings(options);
  const { signal } = options;
  signal?.throwIfAborted();
  let onChange = (): void => {};
  const channel = new Channel(settings, () => onChange());
  const { finder } = channel;
  const client = new Client(channel);
  try {
    await new Promise<void>((resolve, reject) => {
      const startedAt = performance.now();
      let lastCall: Timer | undefined;
      let lastLook: Immediate | undefined;
      const end = (): void => {
        clearTimeout(timer);
        clearTimeout(lastCall);
        clearImmediate(lastLook);
        signal?.removeEventListener("abort", onAbort);
        onChange = () => {};
      };
      const succeed = (): void => {
        end();
        finder.otherClusters.connected();
        resolve();
      };
      // If this process stood still, an answer may have come in time and be unread.
      const afterReading = (): void => {
        lastLook = setImmediate(succeed);
      };
      const fail = (error: unknown): void => {
        end();
        reject(error);
      };
      const timer = setTimeout(() => {
        if (finder.limits === null) fail(unavailable(finder, settings.timeoutMs));
        else succeed();
      }, settings.timeoutMs);
      const onAbort = (): void => fail(signal?.reason);
      signal?.addEventListener("abort", onAbort, { once: true });
      onChange = () => {
        const refusal =
          finder.limits === null
            ? finder.refusalOfAll
            : (finder.otherClusters.mixture ?? channel.logins?.failure ?? null);
        if (refusal !== null) fail(refusal);
        else if (finder.limits === null) return;
        else if (finder.hasHeardAll) succeed();
        // A slow first answer means a slow machine or network, so the others get as long again.
        else
          lastCall ??= setTimeout(
            afterReading,
            Math.max(settings.headStartMs, performance.now() - startedAt),
          );
      };
      if (settings.clusterId === null) finder.askAll();
      else finder.seek();
    });
  } catch (error) {
    await client.close();
    throw error;
  }
  return client;
}
