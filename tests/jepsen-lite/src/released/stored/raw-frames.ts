import { once } from "node:events";
import { WebSocket } from "ws";

const ANSWER_MS_MAX = 60_000;

/** Sends frames to a node's client address as they are, each when the one before has its answer. Returns the answers. */
export async function exchange(
  { endpoint, path }: { readonly endpoint: string; readonly path: string },
  frames: readonly Uint8Array[],
): Promise<Buffer[]> {
  const signal = AbortSignal.timeout(ANSWER_MS_MAX);
  const socket = new WebSocket(`ws://${endpoint}${path}`, { perMessageDeflate: false });
  // `once` rejects with the errors that matter; cutting the connection may bring one more.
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
