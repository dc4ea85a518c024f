import { setTimeout as pause } from "node:timers/promises";
import { checkWatches } from "@raftkv/checker";
import type { Change, Operation, WatchMessage, WatchOperation } from "@raftkv/checker";
import { RaftKvError } from "@raftkv/client";
import { COMPARE_TARGET, EVENT_TYPE, KV, StatusError, Watch } from "@raftkv/etcd";
import type { WatchResponse } from "@raftkv/etcd";
import { until as waitUntil } from "@raftkv/kit";
import type { Random } from "@raftkv/kit";
import { judge } from "../../check/judge.js";
import type { Load } from "../load.js";
import { EtcdMember } from "./etcd-members.js";
import { judgement } from "./workload.js";
import type { Stage, Workload } from "./workload.js";

const NAME = "etcd";
const REGISTERS = "etcd-register/";
const REGISTERS_AT_ONCE = 3;
/** A key is retired after this many operations, which keeps the linearizability search short. */
const OPERATIONS_OF_REGISTER = 150;
const VALUES = 6;
const REGISTER_PROCESSES = 6;
const KEYS = 8;
const CHANGES_MAX = 3;
const WRITERS = 2;
const WATCHERS = 3;
const START = "etcd/";
const END = "etcd0";
const WATCHED = { key: Buffer.from(START), range_end: Buffer.from(END) } as const;
const STREAM_MS = [300, 4_000] as const;
const PROGRESS_EVERY_MS = 100;
/** The second watch of a stream starts at most this many revisions back. */
const BACK_MAX = 300;
const LAST_LOOK_MS = 180_000;
const RESUME_AFTER_MS = 200;

export const etcd: Workload = {
  name: NAME,
  about:
    "etcd's API at all members: linearizable; watches complete, once, and no progress mark ahead of an event",
  async start(stage) {
    const asked = Array.from({ length: REGISTERS_AT_ONCE }, () => 0);
    const values = { next: 0 };
    for (let at = 0; at < REGISTER_PROCESSES; at += 1) registerProcess(stage, asked);
    for (let at = 0; at < WRITERS; at += 1) writer(stage, values);
    for (let at = 0; at < WATCHERS; at += 1) watcher(stage, `e${at}`);
  },
  async finish({ load, random }) {
    const member = new EtcdMember(load, random, LAST_LOOK_MS);
    const own = load.newProcess();
    for (const key of new Set(
      load
        .historyOf(NAME)
        .filter(isOfRegister)
        .map((operation) => operation.key),
    ))
      await load.insist(NAME, own, { op: "read", key }, () => read(member, key));
    // A progress mark at the latest revision makes the checker require every change of the run.
    // The call may go to a witness, which refuses it. The watch then begins at the member that has answered.
    const latest = await waitUntil("a member tells its revision", () =>
      member.call(KV.Range, { ...WATCHED, count_only: true }, "reads"),
    );
    const until = latest.header?.revision ?? 0;
    const reached = await watchFromStart(load, member, own, until);
    if (reached < until)
      throw new Error(`an etcd watch from the first revision told up to ${reached} of ${until}`);
  },
  judge(history) {
    const registers = judge(history.filter(isOfRegister), "register", { format: "jsonl" });
    if (registers.ok !== true) return registers;
    const watched = history.filter((operation) => !isOfRegister(operation)) as WatchOperation[];
    const { findings, messages, ok, progressMarks, streams } = checkWatches(watched);
    const facts = `linearizable; ${streams} watches, ${messages} messages, ${progressMarks} progress marks`;
    const offending = findings.slice(0, 1).map(({ watch }) => watch);
    return judgement(history, ok && progressMarks > 0, facts, findings, offending);
  },
};

function isOfRegister({ key }: Operation): boolean {
  return key.startsWith(REGISTERS);
}

async function read(member: EtcdMember, key: string): Promise<{ value: number | null }> {
  const [kv] = (await member.call(KV.Range, { key: Buffer.from(key) }, "reads")).kvs;
  return { value: kv === undefined ? null : Number(kv.value.toString()) };
}

function registerProcess({ load, pauseMs, random: all }: Stage, asked: number[]): void {
  const random = all.fork();
  const member = new EtcdMember(load, random);
  const own = load.newProcess();
  load.loop(random, pauseMs, async () => {
    const at = random.below(asked.length);
    asked[at] = (asked[at] ?? 0) + 1;
    const key = `${REGISTERS}${at}/${Math.floor(asked[at] / OPERATIONS_OF_REGISTER)}`;
    const [value, expected] = [random.below(VALUES), random.below(VALUES)];
    const put = { key: Buffer.from(key), value: Buffer.from(String(value)) };
    const op = random.pick(["read", "read", "write", "cas"] as const);
    if (op === "read") await load.ask(NAME, own, { op: "read", key }, () => read(member, key));
    else if (op === "write") {
      await load.ask(NAME, own, { op: "write", key, value }, async () => {
        await member.call(KV.Put, put, "writes");
        return {};
      });
    } else {
      await load.ask(NAME, own, { op: "cas", key, expected, value }, async () => {
        const compare = [
          { key: put.key, target: COMPARE_TARGET.VALUE, value: Buffer.from(String(expected)) },
        ];
        const { succeeded } = await member.call(
          KV.Txn,
          { compare, success: [{ request_put: put }] },
          "writes",
        );
        return { swapped: succeeded };
      });
    }
  });
}

function writer({ load, pauseMs, random: all }: Stage, values: { next: number }): void {
  const random = all.fork();
  const member = new EtcdMember(load, random);
  const own = load.newProcess();
  load.loop(random, pauseMs, async () => {
    if (random.chance(0.15)) {
      const key = START + random.below(KEYS);
      await load.ask(NAME, own, { op: "delete", key }, async () => {
        const { deleted, header } = await member.call(KV.DeleteRange, { key: Buffer.from(key) }, "writes");
        return { deleted: deleted > 0, revision: header?.revision ?? 0 };
      });
      return;
    }
    const changes = someChanges(random, values);
    await load.ask(NAME, own, { op: "change", key: NAME, changes }, async () => {
      const success = changes.map(([key, value]) => ({
        request_put: { key: Buffer.from(key), value: Buffer.from(value) },
      }));
      return { revision: (await member.call(KV.Txn, { success }, "writes")).header?.revision ?? 0 };
    });
  });
}

function someChanges(random: Random, values: { next: number }): [string, string][] {
  const changes = new Map<string, string>();
  for (let count = random.between(1, CHANGES_MAX); count > 0; count -= 1) {
    changes.set(START + random.below(KEYS), String(values.next));
    values.next += 1;
  }
  return [...changes];
}

/** Like clientv3, resumes after the last event or progress mark. Each stream goes to a random member. */
function watcher({ load, random: all }: Stage, name: string): void {
  const random = all.fork();
  const member = new EtcdMember(load, random);
  const [process, other] = [load.newProcess(), load.newProcess()];
  let from = 1;
  load.loop(random, 200, async () => {
    const second = {
      process: other,
      name: `${name} again`,
      from: Math.max(1, from - random.below(BACK_MAX)),
    };
    const ms = random.between(...STREAM_MS);
    from = 1 + (await stream(load, member, { process, name, from, ms, until: Infinity }, second));
    member.leave();
  });
}

/** Returns the revision reached. A stream that breaks is resumed, since a member stops when old history is damaged. */
async function watchFromStart(
  load: Load,
  member: EtcdMember,
  process: number,
  until: number,
): Promise<number> {
  const deadline = load.nowMs() + LAST_LOOK_MS;
  let reached = 0;
  for (let ms = LAST_LOOK_MS; ms > 0; ms = Math.floor(deadline - load.nowMs())) {
    reached = await stream(load, member, { process, name: "last", from: reached + 1, ms, until });
    if (reached >= until) break;
    member.leave();
    await pause(RESUME_AFTER_MS);
  }
  return reached;
}

interface Wanted {
  readonly process: number;
  readonly name: string;
  readonly from: number;
}

/**
 * Runs one stream for `ms`, or until its first watch reaches revision `until`, and returns the revision reached. A
 * second watch reads history on the same stream, to test that a progress mark holds for all of its watches.
 */
async function stream(
  load: Load,
  member: EtcdMember,
  first: Wanted & { readonly ms: number; readonly until: number },
  second?: Wanted,
): Promise<number> {
  const watches = second === undefined ? [first] : [first, second];
  const received = watches.map((): WatchMessage[] => []);
  const reached = (): number => {
    const last = received[0]?.at(-1);
    return Math.max(
      first.from - 1,
      last === undefined ? 0 : "progress" in last ? last.progress : last.revision,
    );
  };
  let listening: Promise<void> | null = null;
  const asks = watches.map(({ from, name, process }, at) => {
    // The second watch starts at a random revision, so each of its streams needs a unique name.
    const watcher_ = at === 0 ? name : `${name} ${load.spans.length}`;
    const invocation = { op: "watch", key: NAME, watcher: watcher_, start: START, end: END, from } as const;
    return load.ask(NAME, process, invocation, async () => {
      await (listening ??= listen(member, watches, received, first.ms, () => reached() >= first.until));
      return { received: received[at] ?? [] };
    });
  });
  await Promise.all(asks);
  return reached();
}

/** @throws {RaftKvError} if the stream breaks before delivering anything. */
async function listen(
  member: EtcdMember,
  watches: readonly Wanted[],
  received: readonly WatchMessage[][],
  ms: number,
  isEnough: () => boolean,
): Promise<void> {
  const signal = AbortSignal.timeout(ms);
  let asking: NodeJS.Timeout | undefined;
  try {
    const call = member.client.open(Watch.Watch, { signal });
    for (const [at, { from }] of watches.entries())
      call.send({ create_request: { ...WATCHED, start_revision: from, watch_id: at + 1 } });
    call.send({ progress_request: {} });
    asking = setInterval(() => call.send({ progress_request: {} }), PROGRESS_EVERY_MS);
    for await (const response of call) {
      note(response, received);
      if (isEnough()) return;
    }
  } catch (error) {
    if (!(error instanceof StatusError)) throw error;
    if (!signal.aborted && received.every(({ length }) => length === 0))
      throw new RaftKvError("UNAVAILABLE", error.message);
  } finally {
    clearInterval(asking);
  }
}

function note(response: WatchResponse, received: readonly WatchMessage[][]): void {
  const { cancel_reason, canceled, compact_revision, created, events, header, watch_id } = response;
  if (canceled)
    throw new Error(`an etcd watch was canceled: ${cancel_reason || `compacted to ${compact_revision}`}`);
  if (created) return;
  const told = watch_id === -1 ? received : received.slice(Number(watch_id) - 1, Number(watch_id));
  const messages: WatchMessage[] = events.length === 0 ? [{ progress: header?.revision ?? 0 }] : [];
  let last: { revision: number; changes: Change[] } | null = null;
  for (const { kv, type } of events) {
    if (kv === null) throw new Error("an event has no key");
    if (last === null || last.revision !== kv.mod_revision) {
      last = { revision: kv.mod_revision, changes: [] };
      messages.push(last);
    }
    last.changes.push([kv.key.toString(), type === EVENT_TYPE.DELETE ? null : kv.value.toString()]);
  }
  for (const list of told) list.push(...messages);
}
