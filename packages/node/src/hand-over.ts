import type { Frontend } from "./frontend.js";
import type { Fitness } from "./group/leadership/fitness.js";
import type { Group } from "./group/group.js";
import { leave } from "./group/leadership/leave.js";
import type { PeerTransport } from "./peer/transport.js";

interface Stopping {
  readonly frontend: Frontend;
  readonly transport: PeerTransport;
  readonly fitness: Fitness;
  readonly electionTimeoutMs: number;
  readonly hasFailed: () => boolean;
}

/** Finishes the clients' calls and gives up the leadership, so that a planned stop fails no write. */
export async function handOver(group: Group, { frontend, fitness, ...stopping }: Stopping): Promise<void> {
  const { hasFailed, transport } = stopping;
  const takeNoMore = (): void => frontend.admission.close();
  const { address: server } = frontend;
  fitness.stopping();
  await server.drain(() => !hasFailed());
  await leave(group, { ...stopping, takeNoMore, successor: fitness.successor(group.status) });
  // Drain again, because the JSON gateway may have received calls over new connections during `leave`.
  server.stopListening();
  await server.drain(() => !hasFailed());
  // `leave` stops the writes only if this node still leads. The watermark tells the others how far it has come (R27).
  takeNoMore();
  transport.sendWatermark();
  await frontend.forwarding.drain();
}
