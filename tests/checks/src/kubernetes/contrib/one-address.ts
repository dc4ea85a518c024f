// The client's side of the check: a single address that forwards connections.
import { once } from "node:events";
import { connect, createServer } from "node:net";
import type { Server } from "node:net";

export interface Backend {
  readonly host: string;
  readonly port: number;
}

/** Forwards each connection to the next of `backends()`, as a Service or a published port does. */
export async function forward(port: number, backends: () => readonly Backend[]): Promise<Server> {
  let turn = 0;
  const server = createServer({ noDelay: true }, (near) => {
    const all = backends();
    const backend = all[(turn += 1) % all.length];
    if (backend === undefined) return void near.resetAndDestroy();
    const far = connect({ ...backend, noDelay: true });
    near.on("error", () => far.destroy()).pipe(far);
    far.on("error", () => near.destroy()).pipe(near);
  });
  await once(server.listen(port, "::"), "listening");
  return server;
}
