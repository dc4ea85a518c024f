import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { Socket } from "node:net";
import { CLEAR, Listener, Link } from "@raftkv/server/proxy";
import type { Direction, Quality } from "@raftkv/server/proxy";
import { socketTable, socketsOf } from "@raftkv/launcher";

/** Node.js announces each outgoing connection of this process here. */
const DIALS = "net.client.socket";
/** The proxy accepts a connection well within this time. */
const ACCEPT_MS = 1_000;

/**
 * Proxies a program's connections to the nodes. The nodes advertise these proxies, so no leader hint leads past them.
 * The command's own client follows the same hints, but its connections are neither counted nor impaired.
 */
export class ProgramLinks {
  /** These count the program's connections so far. */
  opened = 0;
  closed = 0;
  /** The time of `performance.now()` at which the program last connected or sent something. */
  heardMs = 0;
  /** Returns the processes of --load and --check-each. Their connections are not the program's, and are not impaired. */
  callerPids = (): readonly number[] => [];
  /** This counts the connections of those processes so far. */
  openedByCallers = 0;
  readonly #nodes = new Map<string, { readonly port: number; readonly link: Link; readonly ownLink: Link }>();
  /** Each node's proxy port. It is open only while the node listens, so that a refusal still means "nothing was sent". */
  readonly #listeners = new Map<string, Promise<Listener>>();
  /** This process's sockets, each with its ports, which a socket forgets when it closes. */
  readonly #ownSockets = new Map<Socket, Record<"localPort" | "remotePort", number | undefined>>();
  /** The nodes that the program cannot connect to. */
  #barred: readonly string[] = [];

  constructor() {
    subscribe(DIALS, this.#onDial);
  }

  get endpoints(): string[] {
    return [...this.#nodes.keys()].map((name) => this.address(name));
  }

  get isCut(): boolean {
    const links = [...this.#nodes.values()].map(({ link }) => link);
    return (
      this.#listeners.size === 0 ||
      this.#barred.length > 0 ||
      links.some((link) => link.quality("there").cut || link.quality("back").cut)
    );
  }

  /** Counts how often a cut has held data back. */
  get held(): number {
    return [...this.#nodes.values()].reduce((sum, { link }) => sum + link.held.cut, 0);
  }

  address(name: string): string {
    return `127.0.0.1:${this.#nodes.get(name)?.port}`;
  }

  add(name: string, target: string, port: number): void {
    this.#nodes.set(name, { port, link: new Link(target), ownLink: new Link(target) });
  }

  async openListener(name: string): Promise<void> {
    const node = this.#nodes.get(name);
    if (node === undefined) return;
    const listener = Listener.open((inner) => {
      // A connection that was reset already is dropped, because it does not say whose it was.
      if (inner.remotePort === undefined) return void inner.destroy();
      if (this.#isOwn(inner)) return node.ownLink.take(inner);
      if (isMadeBy(this.callerPids(), inner)) {
        this.openedByCallers += 1;
        return node.ownLink.take(inner);
      }
      this.opened += 1;
      inner.once("close", () => (this.closed += 1));
      if (this.#barred.includes(name)) inner.destroy();
      else node.link.take(inner);
      this.heardMs = performance.now();
      inner.on("data", () => (this.heardMs = performance.now()));
    }, node.port);
    this.#listeners.set(name, listener);
    await listener;
  }

  async closeListener(name: string): Promise<void> {
    const listener = this.#listeners.get(name)?.catch(() => null);
    this.#listeners.delete(name);
    await (await listener)?.close();
  }

  set(direction: Direction, quality: Partial<Quality>): void {
    for (const { link } of this.#nodes.values()) link.set(direction, quality);
  }

  /** Breaks the connections to these nodes, and all new ones until `heal`. */
  bar(names: readonly string[]): void {
    this.#barred = names;
    for (const name of names) this.#nodes.get(name)?.link.drop();
  }

  /** Whatever has been held back is lost with its connection. */
  heal(): void {
    this.#barred = [];
    for (const { link } of this.#nodes.values()) link.drop({ onlyHolding: true });
    this.set("there", CLEAR);
    this.set("back", CLEAR);
  }

  async close(): Promise<void> {
    unsubscribe(DIALS, this.#onDial);
    this.bar([...this.#nodes.keys()]);
    this.#nodes.clear();
    await Promise.all([...this.#listeners.keys()].map((name) => this.closeListener(name)));
  }

  /** Returns whether this process has made the connection. A socket that is still connecting has no remote port yet. */
  #isOwn(inner: Socket): boolean {
    return [...this.#ownSockets.values()].some(
      ({ localPort, remotePort = inner.localPort }) =>
        localPort === inner.remotePort && remotePort === inner.localPort,
    );
  }

  readonly #onDial = (message: unknown): void => {
    const { socket } = message as { readonly socket: Socket };
    const notePorts = (): void =>
      void this.#ownSockets.set(socket, { localPort: socket.localPort, remotePort: socket.remotePort });
    // The local port is read two ticks later, because Node.js binds the socket in a tick that it has yet to queue.
    process.nextTick(() => process.nextTick(notePorts));
    socket.once("connect", notePorts);
    socket.once("close", () => setTimeout(() => this.#ownSockets.delete(socket), ACCEPT_MS).unref());
  };
}

/**
 * Returns whether one of these processes may have made the accepted connection. One that is closed already has no
 * owner. It counts too, because a client dials more nodes than it keeps.
 */
function isMadeBy(pids: readonly number[], accepted: Socket): boolean {
  if (pids.length === 0) return false;
  // The processes are read before the table, or a socket that is closed in between would seem to be somebody else's.
  const held = pids.flatMap(socketsOf);
  const socket = socketTable().find(
    (row) => row.localPort === accepted.remotePort && row.remotePort === accepted.localPort,
  );
  return socket !== undefined && (socket.inode === "0" || held.includes(socket.inode));
}
