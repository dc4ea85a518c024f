// Stands in for a backup's location, and keeps the contract in packages/node/src/backup/location/location.ts.
import type { Location } from "@raftkv/node/internal/light";
import type { Random } from "@raftkv/node/internal/random";
import type { Machine } from "./machine.js";
import type { Process } from "./process.js";
import type { World } from "./world.js";

/** A slow request, or one that the caller has given up, takes effect within this time. */
const LATE_MS_MAX = 5_000;

export interface BucketRequest {
  readonly atMs: number;
  readonly machine: Machine;
  readonly kind: "put" | "get" | "list" | "remove";
  /** The objects, or the folder that is listed. */
  readonly names: readonly string[];
  /** Null unless the request is a put. */
  readonly bytes: Buffer | null;
}

export interface Trouble {
  /**
   * A request that `fails` has no effect. One that `hangs` goes on when the trouble ends. One that `loses replies` fails
   * after its effect, and one that `lands late` fails before it. A removal that `breaks off` deletes only some objects.
   */
  readonly kind: "fails" | "hangs" | "is slow" | "loses replies" | "lands late" | "breaks off";
  /** Chooses the requests that suffer. The default is all of them. */
  readonly hits?: (request: BucketRequest) => boolean;
  /** The error's code. The default is BACKUP_UNAVAILABLE. */
  readonly code?: string;
}

/** Objects in memory, at the far end of a link. A request that has been sent takes effect even if its process ends. */
export class Bucket {
  /** A test may change the objects, as a failing disk or an attacker would. */
  readonly objects = new Map<string, Buffer>();
  readonly requests: BucketRequest[] = [];
  latencyMs = 5;
  /** The number of puts and removals that have yet to take effect. */
  changesUnderWay = 0;
  /** Is called in the process that makes a request. It may return a function that is called with the reply. */
  onRequest: (request: BucketRequest) => (() => void) | undefined = () => undefined;
  /** Is called outside of any process, when an object has been stored. */
  onStored: (name: string) => void = () => undefined;
  readonly #world: World;
  readonly #random: Random;
  /** Each trouble has the requests that wait for its end. */
  readonly #troubles = new Map<Trouble, (() => void)[]>();

  constructor(world: World) {
    this.#world = world;
    this.#random = world.random.fork();
  }

  /** Returns the function that ends the trouble. The driver's own requests never suffer. */
  impair(trouble: Trouble): () => void {
    const waiting: (() => void)[] = [];
    this.#troubles.set(trouble, waiting);
    return () => {
      this.#troubles.delete(trouble);
      for (const goOn of waiting.splice(0)) goOn();
    };
  }

  /** Returns the sorted names of all objects that contain `part`, such as `/snapshots/`. */
  names(part = ""): string[] {
    return [...this.objects.keys()].filter((name) => name.includes(part)).sort();
  }

  /** @param errorOf makes the product's own error. */
  open(url: string, errorOf: (code: string, message: string) => Error): Location {
    const send = <T>(
      kind: BucketRequest["kind"],
      names: readonly string[],
      bytes: Buffer | null,
      act: (isWhole: boolean) => T,
    ): Promise<T> =>
      this.#send({ kind, names, bytes }, act, (code) => errorOf(code, `${url} cannot ${kind} ${names[0]}`));
    const list = (folder: string, after: string) =>
      this.#list(folder, after).map((name) => ({
        name,
        bytes: this.objects.get(`${folder}/${name}`)?.length ?? null,
      }));
    return {
      url,
      isOrdered: true,
      put: (name, given) => {
        const bytes = Buffer.from(given);
        return send("put", [name], bytes, () => {
          this.objects.set(name, bytes);
          this.onStored(name);
        });
      },
      get: (name) =>
        send("get", [name], null, () => {
          const bytes = this.objects.get(name);
          return bytes === undefined ? null : Buffer.from(bytes);
        }),
      async *pages(folder, { after = "", before = "~" } = {}) {
        yield await send("list", [folder], null, () =>
          list(folder, after).filter(({ name }) => name < before),
        );
      },
      remove: (names) =>
        send("remove", names, null, (isWhole) => {
          for (const name of names) if (isWhole || this.#random.chance(0.5)) this.objects.delete(name);
        }),
      // The calls to a hanging mount cannot be ended.
      close: () => undefined,
    };
  }

  #list(folder: string, after: string): string[] {
    const prefix = folder === "" ? "" : `${folder}/`;
    const inside = [...this.objects.keys()].filter((name) => name.startsWith(prefix));
    const children = new Set(inside.map((name) => name.slice(prefix.length).split("/")[0] as string));
    return [...children].filter((name) => name > after).sort();
  }

  #send<T>(
    what: Pick<BucketRequest, "kind" | "names" | "bytes">,
    act: (isWhole: boolean) => T,
    errorOf: (code: string) => Error,
  ): Promise<T> {
    const [world, random, caller] = [this.#world, this.#random, this.#world.current as Process];
    const request = { ...what, atMs: caller.nowMs, machine: caller.machine };
    this.requests.push(request);
    const onReply = this.onRequest(request);
    const troubles = caller.machine.name === "driver" ? [] : [...this.#troubles.keys()];
    const trouble = troubles.find(({ hits }) => hits?.(request) ?? true);
    const { kind = null, code = "BACKUP_UNAVAILABLE" } = trouble ?? {};
    const changes = Number(what.kind === "put" || what.kind === "remove");
    const after = (ms: number, run: () => void): void =>
      world.at(Math.max(request.atMs, world.nowMs) + ms, run);
    const wayMs = (): number => this.latencyMs * (0.25 + random.fraction() / 2);
    return new Promise((resolve, reject) => {
      const reply = (settle: () => void): void =>
        after(wayMs(), () => caller.post(() => (onReply?.(), settle())));
      const fail = (): void => reply(() => reject(errorOf(code)));
      if (kind === "fails") return fail();
      this.changesUnderWay += changes;
      const arrive = (): void => {
        this.changesUnderWay -= changes;
        const result = act(kind !== "breaks off");
        if (kind === "loses replies" || kind === "breaks off") fail();
        else if (kind === "is slow")
          after(random.magnitude(1, LATE_MS_MAX), () => reply(() => resolve(result)));
        else if (kind !== "lands late") reply(() => resolve(result));
      };
      if (kind === "lands late") fail();
      if (kind === "hangs") this.#troubles.get(trouble as Trouble)?.push(() => after(wayMs(), arrive));
      else if (kind === "is slow" || kind === "lands late") after(random.magnitude(10, LATE_MS_MAX), arrive);
      else after(wayMs(), arrive);
    });
  }
}
