// Fakes the node and the two peers around one real `Group`.
import { rmSync } from "node:fs";
import { join } from "node:path";
import type { Command } from "@raftkv/fsm";
import { closeWithTest, temporaryDirectory, until } from "@raftkv/kit";
import { parseNodeOptions } from "@raftkv/node";
import { decodeDataMessage, decodePeerFrame } from "@raftkv/protocol/peer";
import type { DataMessage, PeerMessage } from "@raftkv/protocol/peer";
import { LogWriter, serverId, term } from "raft-ts";
import type { LogBase, ServerId } from "raft-ts";
import type { GroupHost } from "../../dist/group/group-host.js";
import { FIRST_GROUP, openGroup } from "../../dist/group/open-group.js";
import type { OpenedGroup } from "../../dist/group/open-group.js";
import { frameOf } from "./core-values.js";
import { record } from "./founders.js";
import { NO_PLACES, hostWith } from "./group-host.js";

const SELF = serverId("1".repeat(16));
/** The two peers. Where they lead, the old one does so in term 1 and the new one in term 2. */
export const OLD_LEADER = serverId("2".repeat(16));
export const NEW_LEADER = serverId("3".repeat(16));

interface Place {
  readonly prevLogIndex: number;
  readonly prevLogTerm: number;
  readonly commitIndex: number;
}

/** A real member with its log and store. The test plays its peers and drives its ticks. */
export class LoneMember {
  readonly sent: PeerMessage[] = [];
  /** The messages outside Raft. */
  readonly sentData: DataMessage[] = [];
  readonly #directory = temporaryDirectory();
  log!: LogWriter;
  #opened!: OpenedGroup;

  get group(): OpenedGroup["group"] {
    return this.#opened.group;
  }

  /** Opens a member with an empty log. It is closed when the test ends. */
  static async open(
    host: Partial<GroupHost> = {},
    { isWitness = false, isAlone = false } = {},
  ): Promise<LoneMember> {
    const member = new LoneMember();
    await member.#open(host, { isWitness, isAlone });
    return closeWithTest(member);
  }

  async #open(host: Partial<GroupHost>, { isWitness = false, isAlone = false }): Promise<void> {
    const dataDir = this.#directory;
    const members = (isAlone ? [SELF] : [SELF, OLD_LEADER, NEW_LEADER]).map((id, at) => ({
      name: `n${at + 1}`,
      id,
      serverId: id,
      peer: `127.0.0.1:${at + 1}`,
      client: `127.0.0.1:${at + 4}`,
      witness: isWitness && id === SELF,
      willVote: false,
    }));
    const addresses = { listenClient: "127.0.0.1:4", listenPeer: "127.0.0.1:1" };

    this.log = await LogWriter.open({
      dir: join(dataDir, "wal"),
      enableMemtable: true,
      segmentBytes: 64 * 1024,
    });
    this.#opened = await openGroup(
      hostWith({
        options: parseNodeOptions({ name: "n1", dataDir, ...addresses }, {}),
        record: record({ serverId: SELF, members }),
        log: this.log,
        places: { ...NO_PLACES, entries: () => members },
        send: (to, lane, frame) => {
          if (lane === "snapshot") this.sentData.push(decodeDataMessage(Buffer.from(frame)));
          else this.sent.push(...decodePeerFrame(Buffer.from(frame), { from: SELF, to }).messages);
        },
        ...host,
      }),
    );
  }

  async close(): Promise<void> {
    await this.group.stop();
    await this.#opened.closeStore({ isClean: false });
    await this.log.close();
    rmSync(this.#directory, { recursive: true, force: true });
  }

  /** Delivers a peer's message. The core processes it at once, and the log follows in the next turn. */
  receive(from: ServerId, inTerm: number, body: object): void {
    const messages = [{ from, to: SELF, term: term(inTerm), ...body } as PeerMessage];
    this.group.receive({ group: FIRST_GROUP, messages });
  }

  /** Delivers an append that carries these commands. */
  receiveAppend(from: ServerId, inTerm: number, place: Place, commands: readonly Command[]): void {
    const frames = commands.map((command, at) => frameOf(place.prevLogIndex + 1 + at, inTerm, command).bytes);
    this.receive(from, inTerm, { kind: "appendRequest", ...place, entries: Buffer.concat(frames) });
  }

  /** The core installs the new leader's snapshot. It has no data, so the group must be halted before its next turn. */
  installSnapshot(base: LogBase): void {
    this.receive(NEW_LEADER, base.term, { kind: "installSnapshot", base, withData: true });
    this.group.step({ kind: "snapshotReceived", from: NEW_LEADER, term: base.term, base });
  }

  /** Runs the timed work of the group's parts, without ticking the Raft core. */
  runTimedWork(nowMs = 0): void {
    this.group.tick(nowMs, 0);
  }

  /** Returns the latest message of a kind, once there is one. */
  async untilSent<Kind extends PeerMessage["kind"]>(
    kind: Kind,
  ): Promise<Extract<PeerMessage, { kind: Kind }>> {
    await until(`a ${kind} is sent`, () => this.sent.some((message) => message.kind === kind));
    return this.sent.findLast((message) => message.kind === kind) as Extract<PeerMessage, { kind: Kind }>;
  }

  /** Wins the election of term 1, and waits until the first append is sent. */
  async winElection(): Promise<void> {
    while (this.group.status.role === "follower") this.group.tick(0, 1);
    this.receive(OLD_LEADER, 1, { kind: "preVoteResponse", granted: true });
    await this.untilSent("voteRequest");
    this.receive(OLD_LEADER, 1, { kind: "voteResponse", granted: true });
    await this.untilSent("appendRequest");
  }
}
