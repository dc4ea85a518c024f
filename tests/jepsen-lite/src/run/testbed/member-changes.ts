import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { httpGet, until } from "@raftkv/kit";
import type { Testbed } from "./testbed.js";

const CALL_MS = 5_000;
const AGAIN_MS = 400;
/** The limit for each step of a change. It is long because a step may have to outlast several faults. */
const STEP_MS_MAX = 240_000;

export interface Swap {
  readonly name: string;
  readonly leaving: string;
  /** Whether the new member is added before the old one is removed. */
  readonly addFirst: boolean;
  /** Whether the new node is started before it is added. */
  readonly startFirst: boolean;
}

/** Changes the membership like a persistent operator, retrying each step until it succeeds. */
export class MemberChanges {
  readonly #cluster: Testbed;
  readonly #underway = new Set<Promise<void>>();
  #added: number;
  #step = "there was no change";

  constructor(cluster: Testbed) {
    this.#cluster = cluster;
    this.#added = cluster.names.length;
  }

  /** The current or most recent step. */
  get step(): string {
    return this.#step;
  }

  newName(): string {
    this.#added += 1;
    return `n${this.#added}`;
  }

  /** Replaces `leaving` with a new, empty node. Resolves when the new node votes and the old one is removed. */
  swap({ addFirst, leaving, name, startFirst }: Swap): Promise<void> {
    return this.#begin(async () => {
      await this.#cluster.switchOffRemoved();
      if (addFirst) await this.#add(name, leaving, startFirst);
      await this.#remove(leaving);
      if (!addFirst) await this.#add(name, leaving, startFirst);
    });
  }

  /** Removes a dead member, and adds it again with the same name and address and an empty directory. */
  replace(name: string): Promise<void> {
    return this.#begin(async () => {
      this.#cluster.loseDisk(name);
      await this.#cluster.switchOffRemoved();
      await this.#remove(name);
      await this.#add(name, null, false);
    });
  }

  /** Waits, without any command, until all members vote and none of them has the server id `lost`. */
  awaitVoters(lost: string | null): Promise<void> {
    const { broken, names, processes } = this.#cluster;
    const isWhole = async (): Promise<boolean> => {
      if (broken.aborted) return true;
      for (const member of names) {
        const { body, ok } = await httpGet(processes.endpoint(member), "/voting");
        if (!ok) throw new Error(`${member} does not vote: ${body.trim()}`);
        const { members } = await processes.status(member);
        if (members.length !== names.length || members.some(({ serverId }) => serverId === lost))
          throw new Error(`${member} lists the members ${JSON.stringify(members)}`);
      }
      return true;
    };
    return this.#begin(async () => {
      this.#step = "all members vote";
      await until(this.#step, isWhole, { limitMs: STEP_MS_MAX, everyMs: AGAIN_MS });
      for (const name of names) this.#cluster.learners.delete(name);
    });
  }

  /** Enables leader leases with this margin, or disables them for null. It retries like a membership change. */
  setLeases(marginPercent: number | null): Promise<void> {
    const what = `leases are switched ${marginPercent === null ? "off" : "on"}`;
    return this.#begin(() =>
      this.#insist(what, async ({ leaderLeases }) => {
        await (marginPercent === null ? leaderLeases.off() : leaderLeases.on({ marginPercent }));
        return true;
      }),
    );
  }

  /** Resolves when every change has completed or has been reported as a finding. */
  async settled(): Promise<void> {
    await Promise.all(this.#underway);
    this.#step = "who was removed ends";
    await this.#cluster.removedEnd();
  }

  #begin(change: () => Promise<void>): Promise<void> {
    const done = change()
      .catch((error: Error) => {
        const cause = error.cause instanceof Error ? ` (${error.cause.message})` : "";
        this.#cluster.find(error.message + cause);
      })
      .finally(() => this.#underway.delete(done));
    this.#underway.add(done);
    return done;
  }

  async #add(name: string, beside: string | null, startFirst: boolean): Promise<void> {
    const cluster = this.#cluster;
    this.#step = `${name} is started`;
    cluster.learners.add(name);
    await cluster.prepare(name, beside);
    if (startFirst) await cluster.join(name);
    await this.#insist(`${name} is added`, async ({ members }) => {
      await members.add(name, { peer: cluster.network.peerAddress(name) });
      return true;
    });
    if (!startFirst) await cluster.join(name);
    await this.#insist(`${name} gets its vote`, async ({ members }) => {
      const all = await members.list();
      return all.find((member) => member.name === name)?.role === "voter" ? true : null;
    });
    cluster.learners.delete(name);
  }

  async #remove(name: string): Promise<void> {
    this.#cluster.expectRemoval(name);
    await this.#insist(`${name} is removed`, async ({ members }) => {
      if ((await members.list()).some((member) => member.name === name)) await members.remove(name);
      return true;
    });
    this.#cluster.removed(name);
  }

  /** Retries `act` until it succeeds. This is safe because membership changes are idempotent (C1). */
  async #insist(what: string, act: (client: Client) => Promise<true | null>): Promise<void> {
    this.#step = what;
    const { broken, processes } = this.#cluster;
    await until(
      what,
      async () => {
        if (broken.aborted) return true;
        const endpoints = this.#cluster.names.map((name) => processes.endpoint(name));
        const client = await connect({ endpoints, timeoutMs: CALL_MS, sessions: false });
        try {
          return await act(client);
        } finally {
          await client.close();
        }
      },
      { limitMs: STEP_MS_MAX, everyMs: AGAIN_MS },
    );
  }
}
