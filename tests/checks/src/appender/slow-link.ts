import { Listener, Link } from "@raftkv/server/proxy";

/** Opens a proxy that adds `delayMs` of latency in each direction. While `hold` is on, it queues all traffic. */
export async function slowLink(target: string, delayMs: number) {
  const link = new Link(target);
  const hold = (cut: boolean): void => {
    link.set("there", { cut, delayMs });
    link.set("back", { cut, delayMs });
  };
  hold(false);
  const listener = await Listener.open((inner) => link.take(inner));
  const close = (): Promise<void> => {
    link.drop();
    return listener.close();
  };
  return { address: listener.address, hold, close };
}
