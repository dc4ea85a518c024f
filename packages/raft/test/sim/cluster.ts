import { HistoryRecorder } from "@raftkv/checker";
import type { Configuration, GroupId, LogIndex, ServerId, Term } from "../../dist/core/index.js";
import { Oracle } from "./checks/oracle.js";
import { SimClient } from "./client.js";
import type { Reach } from "./client.js";
import { Context } from "./context.js";
import { nameServer, numberOf, startOfLog } from "./entry.js";
import type { SimBase } from "./entry.js";
import { Healing } from "./healing.js";
import { ModelLog } from "./model-log.js";
import { Network } from "./network.js";
import type { Packet } from "./packet.js";
import type { Parameters } from "./parameters.js";
import type { Random } from "./random.js";
import { EntryFrames } from "./entry-frames.js";
import { RealLog } from "./real-log.js";
import type { RealLogs } from "./real-log.js";
import { SimServer } from "./server.js";
import type { Surroundings } from "./server.js";

const GROUP = 1 as GroupId;

/** The servers, their network and their clients. */
export class Cluster {
  readonly context: Context;
  readonly network: Network;
  readonly servers = new Map<ServerId, SimServer>();
  readonly history = new HistoryRecorder();
  readonly oracle: Oracle;
  readonly healing: Healing;
  readonly #around: Surroundings;
  readonly #random: Random;
  #attempts = 0;
  #sessions = 0;
  #values = 0;
  #clients = 0;

  constructor(parameters: Parameters) {
    const context = new Context(parameters);
    this.context = context;
    this.#random = context.random("cluster");
    this.oracle = new Oracle(context, this.servers);
    this.healing = new Healing(this);
    this.network = new Network(context, (packet) => this.#deliver(packet));
    this.#around = {
      context,
      observer: this.oracle,
      send: (packet) => this.network.send(packet),
      createLog: logsOf(context),
      restart: (died) => this.#restartLater(died, { evenHealed: context.healed }),
    };
    const start = founding(parameters);
    this.oracle.begins(start);
    for (let number = 1; number <= parameters.servers; number += 1) {
      this.addServer(number, start, number > parameters.servers - parameters.witnesses);
    }
  }

  addServer(number: number, start: SimBase, isWitness: boolean): SimServer {
    const server = new SimServer(number, this.#around, start, isWitness);
    this.servers.set(server.id, server);
    return server;
  }

  start(): void {
    for (const server of this.servers.values()) server.start();
    for (let client = 0; client < this.context.parameters.clients; client += 1)
      this.addClient({ isPatient: false }).run();
  }

  addClient(kind: { readonly isPatient: boolean }): SimClient {
    this.#clients += 1;
    const reach: Reach = {
      ask: (number, request) => this.serverAt(number)?.request(request),
      serverNumbers: () => this.present().map(({ number }) => number),
      numberOf,
      nextAttempt: () => (this.#attempts += 1),
      nextSession: () => (this.#sessions += 1),
      nextValue: () => (this.#values += 1),
    };
    return new SimClient(this.#clients, this.context, this.history, reach, kind);
  }

  serverAt(number: number): SimServer | null {
    return this.servers.get(nameServer(number)) ?? null;
  }

  /** Returns all servers that have not been retired. */
  present(): SimServer[] {
    return [...this.servers.values()].filter(({ life }) => life !== "gone");
  }

  /** Returns the configurations that are in force on some server, or that a truncation could bring back. */
  configurations(): Configuration[] {
    const found: Configuration[] = [];
    for (const { durable, memory } of this.present()) {
      for (const log of [durable.entries, memory]) {
        // Configurations before a committed one can never come back (R21).
        let last: Configuration | null = null;
        for (const { configuration, index } of log.configurationsAt()) {
          if (index <= this.oracle.committedIndex && this.oracle.isCommitted(log, index))
            last = configuration;
          else found.push(configuration);
        }
        if (last !== null) found.push(last);
      }
    }
    return found.filter(({ voters }) => voters.length > 0);
  }

  /** Returns every server that any log lists as a member. */
  membersAnywhere(): Set<ServerId> {
    const members = new Set<ServerId>();
    for (const { voters, outgoing, learners } of this.configurations()) {
      for (const id of [...voters, ...outgoing, ...learners]) members.add(id);
    }
    return members;
  }

  /** Returns the server that considers itself leader in the highest term, or null. */
  leader(): SimServer | null {
    let leader: SimServer | null = null;
    for (const server of this.servers.values()) {
      if (server.status?.role !== "leader") continue;
      if (leader === null || server.status.currentTerm > (leader.status?.currentTerm ?? 0)) leader = server;
    }
    return leader;
  }

  /** Crashes a process. Its peers may be notified that the connection dropped. */
  crash(server: SimServer, kind: "kill" | "powerLoss"): void {
    if (server.life === "down" || server.life === "gone") return;
    this.context.count("crashes");
    server.crash(kind);
    this.#noticeDrops(server);
    this.#restartLater(server, { evenHealed: false });
  }

  #noticeDrops(server: SimServer): void {
    const { context } = this;
    if (!context.parameters.dropNotices) return;
    for (const other of this.servers.values()) {
      if (other === server) continue;
      context.after(this.#random.below(context.parameters.networkMicros * 4), () => {
        context.count("dropNotice");
        other.arrive({ kind: "connectionLost", peer: server.id });
      });
    }
  }

  /** Schedules a restart. In the liveness phase it is skipped, unless `evenHealed` is set for a late crash. */
  #restartLater(server: SimServer, { evenHealed }: { readonly evenHealed: boolean }): void {
    const { context } = this;
    const { bootEpoch } = server;
    const { faultMicros, networkMicros, quickRestartShare } = context.parameters;
    const mean = this.#random.chance(quickRestartShare) ? networkMicros : faultMicros;
    context.after(this.#random.wait(mean), () => {
      if (server.life !== "down" || server.bootEpoch !== bootEpoch) return;
      if (context.healed && !evenHealed) return;
      server.start();
      this.network.replayAnnouncement(server.id);
    });
  }

  #deliver(packet: Packet): void {
    this.servers.get(packet.to)?.receive(packet);
  }
}

/** Returns the factory for this run's logs, which are either models or real logs. */
function logsOf(context: Context): Surroundings["createLog"] {
  const { disk } = context.parameters;
  if (disk === null) return (name, start, observe) => new ModelLog(context, name, start, observe);
  const frames = new EntryFrames(GROUP);
  const logs: RealLogs = { context, group: GROUP, frames, parameters: disk };
  return (name, start, observe) => new RealLog(logs, name, start, observe);
}

/** Returns the founding servers' log base, which is index 0 or the index of a restored backup (R23). */
function founding(parameters: Parameters): SimBase {
  const { lease, restoredIndex, servers, witnesses } = parameters;
  const voters = Array.from({ length: servers }, (_, at) => nameServer(at + 1));
  const configuration: Configuration = {
    voters,
    outgoing: [],
    learners: [],
    witnesses: voters.slice(servers - witnesses),
    autoLeave: false,
    lease,
  };
  const start = startOfLog(configuration);
  if (restoredIndex === 0) return start;
  return { base: { index: restoredIndex as LogIndex, term: 1 as Term, configuration }, chain: 77 };
}
