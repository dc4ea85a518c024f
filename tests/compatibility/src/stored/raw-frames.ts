import { once } from "node:events";
import { PATIENCE_MS } from "@raftkv/kit";
import { WebSocket } from "ws";

/** Sends raw frames to a node's client address, waiting for a response to each. Returns the responses. */
export async function exchange(
  { endpoint, path }: { readonly endpoint: string; readonly path: string },
  frames: readonly Uint8Array[],
): Promise<Buffer[]> {
  const signal = AbortSignal.timeout(PATIENCE_MS);
  const socket = new WebSocket(`ws://${endpoint}${path}`, { perMessageDeflate: false });
  // `once` rejects on the errors that matter. This handler absorbs any later error caused by `terminate`.
  socket.on("error", () => undefined);
  try {
    await once(socket, "open", { signal });
    const answers: Buffer[] = [];
    for (const frame of frames) {
      socket.send(frame);
      const [answer] = (await once(socket, "message", { signal })) as [Buffer];
      answers.push(answer);
    }
    return answers;
  } finally {
    socket.terminate();
  }
}
