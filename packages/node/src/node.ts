import { setImmediate } from "@raftkv/base/timers";
import { levelFailure } from "@raftkv/store";
import type { LogWriter } from "raft-ts";
import { assemble } from "./assembly.js";
import type { Assembly } from "./assembly.js";
import { ReplicaDiffersError } from "./base/errors.js";
import type { Timings } from "./base/timings.js";
import { withResolvers } from "./base/with-resolvers.js";
import { ClusterFile } from "./data-dir/records/cluster-file.js";
import { removedError } from "./data-dir/identity.js";
import { readQuarantine, saveQuarantine } from "./data-dir/records/quarantine.js";
import { warnOfRaisedLimit } from "./group/inflight-bytes.js";
import { FIRST_GROUP, openGroup } from "./group/open-group.js";
import type { Serving } from "./group/serving.js";
import { handOver } from "./hand-over.js";
import { reportListening } from "./listening-lines.js";
import type { Logger } from "./log-lines/logger.js";
import type { Ticker } from "./scheduling/ticker.js";
import type { NodeParts, RunningNode } from "./running-node.js";
import { nodeStatus } from "./service/status.js";
import type { NodeStatus } from "./service/status.js";
import { formatHostPort } from "./settings/host-port.js";
import type { NodeOptions } from "./settings/node-options.js";
import { startTicks } from "./ticks.js";
import { CATCH_UP_LIMITS } from "./group/replica/catch-up-limits.js";

/**
 * Manages a node's life cycle. `startNode` opens the write-ahead log and creates this object. The node then listens,
 * waits until its cluster has formed, opens its Raft group (`#serving`), and serves until it is closed or fails.
 *
 * Four fields show how far it has come. Each is null at first, and is never cleared:
 * - `#opening`: the cluster has formed, and the group has begun to open.
 * - `#serving`: the group has opened. Whether it may serve now is up to its condition (base/conditions.ts).
 * - `#failure`: the node has failed, diverged, or been removed or killed. This can happen in any phase.
 * - `#closing`: the shutdown has begun.
 */
export class Node implements RunningNode {
  readonly name: string;
  readonly ended: Promise<void>;
  readonly #options: NodeOptions;
  readonly #logger: Logger;
  readonly #log: LogWriter;
  readonly #formation: Assembly["formation"];
  readonly #clusterFile: ClusterFile;
  readonly #transport: Assembly["transport"];
  readonly #frontend: Assembly["frontend"];
  readonly #timings: Timings;
  readonly #assembly: Assembly;
  readonly #parts: NodeParts;
  #serving: Serving | null = null;
  #opening: Promise<void> | null = null;
  #ticker: Ticker | null = null;
  #failure: Error | null = null;
  #closing: Promise<void> | null = null;
  /** Settles `ended`. */
  readonly #end = withResolvers();

  constructor(options: NodeOptions, parts: NodeParts, logger: Logger, log: LogWriter, timings: Timings) {
    this.name = options.name;
    this.#options = options;
    this.#logger = logger;
    this.#log = log;
    this.#timings = timings;
    this.#parts = parts;
    this.ended = this.#end.promise;
    this.#clusterFile = new ClusterFile(options, (message) => logger.warn(message));
    const assembly = assemble(
      options,
      parts,
      { logger, log, timings },
      {
        serving: () => this.#serving,
        ticker: () => this.#ticker,
        failure: () => this.#failure,
        isStopping: () => this.#closing !== null,
        onFormed: () => this.#openGroupOnce(),
        onMembers: () => this.#membersChanged(),
        onRemoved: () => this.#stopAfterRemoval(),
        onFailed: (error) => this.fail(error),
      },
    );
    this.#formation = assembly.formation;
    this.#transport = assembly.transport;
    this.#frontend = assembly.frontend;
    this.#assembly = assembly;
  }

  get term(): number {
    return this.#serving?.group.term ?? this.#log.recovered(FIRST_GROUP)?.hardState.currentTerm ?? 0;
  }

  /** @param listensFirst whether to wait for an existing cluster to contact this node before it forms one (R33). */
  async listen(listensFirst: boolean): Promise<void> {
    await this.#assembly.space.watch();
    const quarantine = readQuarantine(this.#options.dataDir);
    if (quarantine !== null) {
      // A node whose replica has diverged answers status requests, but does not connect to its peers.
      this.#stopServing(quarantine);
      await this.#frontend.listen();
      return;
    }
    await this.#assembly.backup.start();
    const peer = await this.#transport.listen();
    const client = await this.#frontend.listen();
    warnOfRaisedLimit(this.#options, this.#logger);
    reportListening(this.#options, { client, peer }, this.#formation.record, this.#logger);
    if (this.#formation.formed) this.#openGroupOnce();
    else {
      this.#formation.start(listensFirst);
      if (!this.#formation.formed) {
        const known = this.#formation.members.filter(({ serverId }) => serverId !== null).length;
        this.#logger.info({ known }, this.#assembly.condition.whyNot);
      }
    }
    this.#transport.connect();
  }

  /** Waits until the group has opened, if it is opening, and returns the node's failure or null. */
  async failureToOpen(): Promise<Error | null> {
    await this.#opening;
    return this.#failure;
  }

  status({ hash = true }: { readonly hash?: boolean } = {}): Promise<NodeStatus> {
    return nodeStatus(this.#assembly.source, hash);
  }

  /** Counts applied writes and linearizable reads. */
  get requestsServed(): number {
    return (this.#serving?.group.commandsCommitted ?? 0) + this.#timings.read.count;
  }

  get endpoint(): string {
    return formatHostPort(this.#options.advertiseClient);
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  kill(): Promise<void> {
    if (this.#failure === null && this.#closing === null) {
      this.#failure = new Error("it was killed");
      this.#frontend.terminate();
      this.#halt();
      void this.#transport.close();
    }
    return this.close();
  }

  /** Opens the Raft group once all members know each other. Only then may this node vote and store entries (R25). */
  #openGroupOnce(): void {
    // This method runs twice if the cluster forms during `listen`, so ignore the second call. Ignore a call during
    // shutdown too, because the node will open the group at its next start.
    if (this.#opening !== null || this.#closing !== null) return;
    this.#transport.greetAgain();
    this.#logger.info({ clusterId: this.#formation.record.clusterId }, "the cluster has formed");
    this.#opening = this.#open().catch((error: unknown) => this.fail(error));
  }

  #membersChanged(): void {
    this.#transport.connect();
    this.#frontend.membersChanged();
    this.#updateClusterFile(false);
  }

  #updateClusterFile(hasLeader: boolean): void {
    this.#clusterFile.keep(this.#formation.record, hasLeader);
  }

  /** Stops this node after its removal from the cluster. It must never serve or campaign again (R25). */
  #stopAfterRemoval(): void {
    if (this.#failure !== null || this.#closing !== null) return;
    this.#formation.removed();
    this.#failure = removedError(this.name);
    this.#logger.error(this.#failure.message);
    // A clean close still sends the pending replies, including the reply to the removal itself.
    this.close().catch(this.#end.reject);
  }

  async #open(): Promise<void> {
    const openedGroup = await openGroup({
      id: FIRST_GROUP,
      options: this.#options,
      record: this.#formation.record,
      isEmbedded: this.#parts.isEmbedded === true,
      catchUpLimits: { ...CATCH_UP_LIMITS, ...this.#parts.catchUpLimits },
      raftLimits: this.#parts.raftLimits ?? {},
      log: this.#log,
      logger: this.#logger,
      timings: this.#timings,
      space: this.#assembly.space,
      spaceLevel: () => this.#assembly.clusterSpace.level,
      isStranded: (member) => this.#assembly.recovery.isStranded(member),
      watermarkOf: (member) => this.#transport.watermarkOf(member),
      send: (peer, lane, bytes) => this.#transport.send(peer, lane, bytes),
      logFormat: this.#formation.identity().logFormat,
      logFormatOf: (server) => this.#transport.logFormatOf(server),
      quietMsOf: (server) => this.#formation.quietMsOf(server),
      onRequest: () => this.#ticker?.hurry(),
      hintOf: (server, term) => this.#formation.hintOf(server, term),
      places: this.#formation,
      onConfiguration: (configuration, index, isCommitted) =>
        this.#formation.configured(configuration, index, isCommitted),
      onLeaderChanged: (leader) => {
        this.#ticker?.wake();
        this.#updateClusterFile(leader !== null);
        this.#assembly.clusterSpace.count(this.#serving?.group);
        this.#assembly.metrics.leaderSeen(leader?.name ?? null);
        this.#frontend.leaderChanged(leader, this.#serving?.group.leads === true);
      },
      compactable: (wanted) => this.#assembly.backup.member?.compactable(wanted) ?? wanted,
      successor: (status) => this.#assembly.fitness.successor(status),
      onApplied: () => this.#applied(),
      onFailed: (error) => this.fail(error),
      // Disconnected clients resume their requests and watches on another node.
      onHealing: () => setImmediate(() => this.#frontend.address.disconnect()),
      onDiffers: (error) => this.#quarantine(error),
    });
    this.#formation.begun();
    const { condition } = this.#assembly;
    this.#serving = {
      ...openedGroup,
      log: this.#log,
      get calls() {
        return condition.calls;
      },
      get store() {
        return openedGroup.data?.replica.store ?? null;
      },
    };
    if (this.#failure !== null) {
      // The log failed while the group was opening.
      openedGroup.group.halt();
      return;
    }
    this.#applied();
    this.#assembly.space.keepForReplay(openedGroup.group.unappliedBytes);
    this.#assembly.backup.opened(this.#serving);
    this.#ticker = startTicks(openedGroup.group, { ...this.#assembly, backup: this.#assembly.backup.member });
  }

  #applied(): void {
    this.#frontend.applied();
    const logFormat = this.#assembly.servingNow()?.data?.logFormat ?? this.#formation.logFormat;
    if (logFormat === this.#formation.logFormat) return;
    this.#formation.logFormatRaised(logFormat);
    this.#logger.info({ logFormat }, `the log has format ${logFormat}`);
  }

  /**
   * Stops the node after a failure of the log, the store or an invariant: it must no longer serve, vote or acknowledge
   * (R17, W1, F4). A damaged store is healed instead, if possible.
   */
  fail(error: unknown): void {
    if (this.#serving?.group.healing?.takes(error) === true) return;
    const failure = levelFailure(this.#options.dataDir, error);
    if (!this.#stopServing(failure)) return;
    // Close the peer connections, so that the peers notice the failure and elect a new leader at once.
    void this.#transport.close();
    this.#end.reject(failure);
  }

  /** Takes a diverged replica out of the cluster for good. The process stays up to answer status requests. */
  #quarantine(error: ReplicaDiffersError): void {
    if (!this.#stopServing(error)) return;
    this.#transport.leave();
    void this.#sendLastHash();
    try {
      saveQuarantine(this.#options.dataDir, error);
      this.#frontend.address.disconnect();
    } catch (quarantineError) {
      this.#end.reject(quarantineError);
    }
  }

  /** Sends this replica's hash to the peers, and then disconnects from them. */
  async #sendLastHash(): Promise<void> {
    await this.#serving?.data?.hashChecks.repeatLastHash();
    await this.#transport.close();
  }

  /** Records the failure and halts the node. Returns false, and does nothing, if the node had already failed. */
  #stopServing(error: unknown): boolean {
    if (this.#failure !== null) return false;
    this.#failure = error as Error;
    this.#halt();
    this.#logger.fatal({ error: (error as Error).stack }, `this node stops: ${(error as Error).message}`);
    return true;
  }

  #halt(): void {
    this.#frontend.admission.close();
    this.#serving?.group.halt();
    this.#frontend.forwarding.stop();
    this.#ticker?.stop();
  }

  async #close(): Promise<void> {
    await this.#opening;
    const serving = this.#serving;
    const { electionTimeoutMs } = this.#options;
    const hasFailed = (): boolean => this.#failure !== null;
    const handOverOptions = {
      frontend: this.#frontend,
      transport: this.#transport,
      fitness: this.#assembly.fitness,
      electionTimeoutMs,
      hasFailed,
    };
    if (serving !== null && !hasFailed()) await handOver(serving.group, handOverOptions);
    this.#ticker?.stop();
    this.#assembly.space.close();
    this.#frontend.admission.close();
    await serving?.group.stop();
    this.#frontend.forwarding.stop();
    this.#assembly.authority.close();
    await this.#frontend.close();
    await this.#transport.close();
    await this.#assembly.backup.stop({ isClean: !hasFailed() });
    await serving?.closeStore({ isClean: !hasFailed() });
    await this.#log.close();
    this.#logger.info("stopped");
    // If the node failed earlier, `ended` is already rejected and these calls have no effect.
    const endsWithFailure = this.#formation.record.removed || this.#failure instanceof ReplicaDiffersError;
    if (endsWithFailure) this.#end.reject(this.#failure);
    else this.#end.resolve();
  }
}
