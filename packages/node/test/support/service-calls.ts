// Calls to the service that a node offers to protocols, as promises.
import type { Command, CommandResult } from "@raftkv/fsm";
import { PATIENCE_MS, until } from "@raftkv/kit";
import type { RequestRefusal, Service, ServiceConnection } from "@raftkv/node";
import type { Reply, WireRequest } from "@raftkv/protocol";

export function connectTo(
  service: Service,
  onFull: (isFull: boolean) => void = () => undefined,
): ServiceConnection {
  return service.connect({ unsentBytes: 0, onFull });
}

export function put(key: string, value = "v"): Command {
  return { kind: "put", key: Buffer.from(key), value: Buffer.from(value), lease: 0, wantPrevious: false };
}

/** Rejects with the refusal's code and message. */
export function write(connection: ServiceConnection, command: Command): Promise<CommandResult> {
  return new Promise((done, reject) => {
    connection.write(command, PATIENCE_MS, { done, refused: (refusal) => reject(errorOf(refusal)) });
  });
}

export function revisionOf(result: CommandResult): number {
  if (result.kind !== "put") throw new Error(`a put was answered with ${JSON.stringify(result)}`);
  return result.revision;
}

export function askLeader(connection: ServiceConnection, request: WireRequest): Promise<Reply> {
  return new Promise((resolve) => connection.askLeader(request, resolve));
}

/** Returns how often a key was written, or 0 if it is absent. The read is repeated while the leader changes. */
export async function versionOf(
  connection: ServiceConnection,
  key: string,
  linearizable: boolean,
): Promise<number> {
  const read = (): Promise<number | Error | null> =>
    new Promise((resolve) => {
      connection.query({
        linearizable,
        deadlineMs: PATIENCE_MS,
        isLarge: false,
        run: ({ store }) => store.get(Buffer.from(key))?.version ?? 0,
        send(version) {
          resolve(version);
          return 0;
        },
        refused: (refusal) => resolve(refusal.code === "UNAVAILABLE" ? null : errorOf(refusal)),
      });
    });
  const found = await until("the read is answered", read);
  if (found instanceof Error) throw found;
  return found;
}

function errorOf({ code, message }: RequestRefusal): Error {
  return new Error(`${code}: ${message}`);
}
