// Asks the other members about themselves, for a node that does not run. It only shakes hands, which a member does even
// while it is still opening its data.
import { PEER_HELLO_BYTES_MAX } from "@raftkv/protocol/peer";
import type { PeerIdentity } from "@raftkv/protocol/peer";
import { NameBook } from "@raftkv/protocol/internal/names";
import { clearTimeout, setTimeout } from "@raftkv/base/timers";
import { majority } from "raft-ts";
import { withResolvers } from "../base/with-resolvers.js";
import { readAddresses } from "../data-dir/records/addresses-file.js";
import { createLogger } from "../log-lines/logger.js";
import { LiveCertificates } from "../net/tls/live-certificates.js";
import type { NodeOptions } from "../settings/node-options.js";
import { LaneConnection } from "./lane.js";
import type { Reason } from "./reason.js";

const ROLL_CALL_MS = 5_000;

/** A member's identity, or else its refusal. The code is null if nothing answers at its address. */
export type Answer =
  | PeerIdentity
  | (Pick<Reason, "message" | "otherClusterId"> & { readonly code: string | null });
export type Answers = ReadonlyMap<string, Answer>;

/** Returns each member's answer by name, once they are enough or the time is up. It writes nothing to the disk. */
export async function rollCall(
  options: NodeOptions,
  identity: PeerIdentity,
  isEnough: (answers: Answers) => boolean = () => false,
): Promise<Answers> {
  const logger = createLogger("silent", options.name, () => ({ group: 0, term: 0 }), options);
  const certificates = LiveCertificates.ofPeerAddress(options, logger);
  const names = new NameBook();
  for (const [host, address] of readAddresses(options.dataDir)) names.worked(host, address);
  const answers = new Map<string, Answer>();
  const over = withResolvers();
  const others = identity.members.filter(({ name }) => name !== identity.name);
  const connections = others.map(({ name, peer: address }) => {
    const hear = (answer: Answer): string => {
      answers.set(name, answer);
      if (isEnough(answers)) over.resolve();
      // The handshake is repeated, because a member that is starting will know more in a moment.
      return "it has answered";
    };
    return new LaneConnection({
      lane: "snapshot",
      name: identity.name,
      peerName: name,
      address,
      frameBytesMax: PEER_HELLO_BYTES_MAX,
      certificates,
      names,
      logger,
      identity: () => identity,
      meet: hear,
      onRefused: hear,
      onUp: ignore,
      onDown: ignore,
    });
  });
  const timer = setTimeout(over.resolve, ROLL_CALL_MS);
  for (const connection of connections) connection.dial();
  await over.promise;
  clearTimeout(timer);
  for (const [at, { name }] of others.entries()) {
    const connection = connections[at] as LaneConnection;
    const code = connection.wasReached ? "NO_HANDSHAKE" : null;
    if (!answers.has(name))
      answers.set(name, { code, message: connection.lastError ?? "no reply", otherClusterId: null });
    connection.close();
  }
  return answers;
}

function ignore(): void {}

/**
 * Returns whether the cluster can do without this server's damaged log, so that the server may move its data aside.
 * That is so if a majority of the voters runs without this server, or if the cluster has removed it. A member reports
 * the number of `voters` only once its log is open and it is a voter itself.
 */
export async function othersHaveMajority(options: NodeOptions, identity: PeerIdentity): Promise<boolean> {
  const isEnough = (answers: Answers): boolean => {
    const all = [...answers.values()];
    const counts = all.flatMap((answer) =>
      "code" in answer || answer.clusterId !== identity.clusterId ? [] : (answer.voters ?? []),
    );
    // A majority has committed the removal, for example by `raftkv member replace`, and no longer needs this log.
    const isRemoved = all.some((answer) => "code" in answer && answer.code === "REMOVED");
    return isRemoved || counts.length >= majority(Math.max(0, ...counts));
  };
  return isEnough(await rollCall(options, identity, isEnough));
}
