import { performance } from "@raftkv/base/timers";
import { HANDSHAKE_TURNS, giveUpAfter } from "./base/give-up.js";
import { whenAborted } from "./base/when-aborted.js";
import { Channel } from "./channel.js";
import { Client } from "./client.js";
import { toSettings } from "./options/options.js";
import type { GivenConnectOptions, Settings } from "./options/options.js";
import { unavailable } from "./requests/outcome.js";

/**
 * Connects to a cluster. Resolves once one node has accepted the connection and the other endpoints have had a moment
 * to confirm that they belong to the same cluster. A leader is not required, because a cluster without a leader still
 * serves serializable gets. If `signal` aborts, the promise rejects with the signal's reason.
 *
 * Close the client when you are done, or it keeps the process alive.
 * @throws {RaftKvError} INVALID_ARGUMENT; UNAVAILABLE if no endpoint answered within `timeoutMs`; WRONG_CLUSTER,
 * UNSUPPORTED_VERSION or TLS_FAILED if every endpoint failed permanently; MIXED_CLUSTERS if the endpoints belong to
 * different clusters and `clusterId` is not set; LOGIN_FAILED if the password is wrong. If no leader is available to
 * check the password, the first request fails with LOGIN_FAILED instead.
 * @example
 * ```ts
 * import { connect } from "raftkv";
 *
 * const client = await connect({ endpoints: ["127.0.0.1:7401", "127.0.0.1:7402", "127.0.0.1:7403"] });
 * await client.put("greeting", "hello");
 * console.log((await client.get("greeting"))?.text());
 * await client.close();
 * ```
 */
export function connect(options: GivenConnectOptions): Promise<Client> {
  return connectOnly(options, () => null, { waitsForPassword: true });
}

/**
 * Connects like `connect`, but uses a node of an unknown cluster only if `whyForeign` returns null for its welcome.
 * A command's password function does its own waiting, so by default the refusal of its password is final.
 */
export async function connectOnly(
  options: GivenConnectOptions,
  whyForeign: Settings["whyForeign"],
  { isMember = false, waitsForPassword = false } = {},
): Promise<Client> {
  const settings = { ...toSettings(options), whyForeign, isMember };
  if (!waitsForPassword) settings.credentials &&= { ...settings.credentials, mayChange: false };
  const { signal } = options;
  signal?.throwIfAborted();
  // The channel calls this whenever a node may have become available. It does nothing outside the wait below.
  let onChange = (): void => {};
  const channel = new Channel(settings, () => onChange());
  const { finder } = channel;
  const client = new Client(channel);
  // The wait has two phases:
  // 1. Until the first node completes its handshake, which sets `finder.limits`. The timeout is a failure here.
  // 2. Until all other endpoints have reported their cluster or failed. A timer and the timeout cut this phase
  //    short, and count as success.
  // A refusal or the signal fails it in either phase.
  try {
    await new Promise<void>((resolve, reject) => {
      const startedAt = performance.now();
      let cancelOthersTimer: (() => void) | undefined;
      const cleanUp = (): void => {
        cancelTimeout();
        cancelOthersTimer?.();
        forgetSignal?.();
        onChange = () => {};
      };
      const succeed = (): void => {
        cleanUp();
        finder.otherClusters.connected();
        resolve();
      };
      const fail = (error: unknown): void => {
        cleanUp();
        reject(error);
      };
      const onTimeout = (): void =>
        finder.limits === null ? fail(unavailable(finder, settings.timeoutMs)) : succeed();
      const cancelTimeout = giveUpAfter(settings.timeoutMs, onTimeout, HANDSHAKE_TURNS);
      const forgetSignal = signal ? whenAborted(signal, () => fail(signal.reason)) : null;
      onChange = () => {
        const hasNode = finder.limits !== null;
        // With a node, the endpoints may turn out to span several clusters. Without one, all may have failed for good.
        const refusalOfNodes = hasNode ? finder.otherClusters.mixture : finder.refusalOfAll;
        const refusal = refusalOfNodes ?? channel.logins?.failure ?? null;
        if (refusal !== null) return fail(refusal);
        if (!hasNode) return;
        if (finder.hasHeardAll) return succeed();
        // Wait for the other endpoints at least as long as the first one took, in case the machine or network is slow.
        const waitMs = Math.max(settings.headStartMs, performance.now() - startedAt);
        cancelOthersTimer ??= giveUpAfter(waitMs, succeed);
      };
      // Only a client that has not named its cluster needs to hear from every endpoint.
      if (settings.clusterId === null) finder.askAll();
      else finder.seek();
    });
  } catch (error) {
    await client.close();
    throw error;
  }
  return client;
}
