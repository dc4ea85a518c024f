import { HistoryRecorder } from "@raftkv/checker";
import type { Answer, Element, Invocation, Operation, Step } from "@raftkv/checker";
import type { Random } from "@raftkv/kit";
import type { CheckerBenchOptions } from "./options.js";

/** A correct service. `ask` generates a request, and `apply` executes the request atomically. */
export interface Service {
  ask(random: Random): Invocation;
  apply(asked: Invocation): Answer;
}

interface Running {
  readonly id: number;
  readonly asked: Invocation;
  readonly isUnknown: boolean;
  answer: Answer | null;
}

/**
 * Records a history of a correct service. Each operation takes effect between its call and its response. Half of the
 * operations with an unknown outcome take effect, some of them much later.
 */
export function record(service: Service, options: CheckerBenchOptions, random: Random): Operation[] {
  const recorder = new HistoryRecorder();
  const running = new Map<number, Running>();
  const late: Running[] = [];
  let called = 0;
  while (called < options.operations || running.size > 0) {
    if (late.length > 0 && random.fraction() < 0.1) {
      const [one] = late.splice(random.below(late.length), 1);
      if (one !== undefined) service.apply(one.asked);
    }
    const process = random.below(options.processes);
    const current = running.get(process);
    if (current === undefined) {
      if (called === options.operations) continue;
      called += 1;
      const asked = service.ask(random);
      const isUnknown = random.fraction() < options.unknown;
      running.set(process, { id: recorder.call(process, asked), asked, isUnknown, answer: null });
    } else if (current.isUnknown) {
      running.delete(process);
      recorder.unknown(current.id);
      if (random.fraction() < 0.5) late.push(current);
    } else if (current.answer === null) {
      current.answer = service.apply(current.asked);
    } else {
      running.delete(process);
      recorder.ok(current.id, current.answer);
    }
  }
  return recorder.history();
}

export function registerService({ cas, keys, values }: CheckerBenchOptions): Service {
  const held = new Map<string, number>();
  let last = 0;
  return {
    ask(random) {
      const key = String(random.below(keys));
      const value = values === 0 ? (last += 1) : random.below(values);
      const kind = random.fraction();
      if (kind < cas) {
        const expected = values === 0 ? (held.get(key) ?? null) : random.below(values);
        return { op: "cas", key, expected, value };
      }
      return kind < cas + (1 - cas) / 2 ? { op: "read", key } : { op: "write", key, value };
    },
    apply(asked) {
      const value = held.get(asked.key) ?? null;
      if (asked.op === "read") return { value };
      if (asked.op === "cas" && value !== asked.expected) return { swapped: false };
      if (asked.op === "cas" || asked.op === "write") held.set(asked.key, asked.value as number);
      return asked.op === "cas" ? { swapped: true } : {};
    },
  };
}

export function kvService({ keys, values }: CheckerBenchOptions): Service {
  interface Held {
    readonly value: string;
    readonly modRevision: number;
    readonly createRevision: number;
    readonly version: number;
  }
  const held = new Map<string, Held>();
  let revision = 0;
  let last = 0;
  return {
    ask(random) {
      const key = String(random.below(keys));
      const kind = random.fraction();
      if (kind < 0.5) return { op: "get", key };
      const value = String(values === 0 ? (last += 1) : random.below(values));
      return kind < 0.9 ? { op: "put", key, value } : { op: "delete", key };
    },
    apply(asked) {
      const current = held.get(asked.key);
      if (asked.op === "get") return current ?? { value: null };
      if (asked.op === "delete") {
        if (current !== undefined) revision += 1;
        held.delete(asked.key);
        return { deleted: current !== undefined, revision };
      }
      revision += 1;
      if (asked.op === "put")
        held.set(asked.key, {
          value: asked.value,
          modRevision: revision,
          createRevision: current?.createRevision ?? revision,
          version: (current?.version ?? 0) + 1,
        });
      return { revision };
    },
  };
}

/** Simulates strings that are appended to and occasionally overwritten. */
export function stringService({ keys }: CheckerBenchOptions): Service {
  const held = new Map<string, string>();
  let last = 0;
  return {
    ask(random) {
      const key = String(random.below(keys));
      const kind = random.fraction();
      if (kind < 0.5) return { op: "get", key };
      last += 1;
      return { op: kind < 0.98 ? "append" : "put", key, value: `x ${last} y` };
    },
    apply(asked) {
      const value = held.get(asked.key) ?? "";
      if (asked.op === "append") held.set(asked.key, value + asked.value);
      else if (asked.op === "put") held.set(asked.key, asked.value);
      return asked.op === "get" ? { value } : {};
    },
  };
}

export function listService({ keys }: CheckerBenchOptions): Service {
  const held = new Map<string, Element[]>();
  let last = 0;
  return {
    ask(random) {
      const steps: Step[] = [];
      for (let count = 1 + random.below(4); count > 0; count -= 1) {
        const key = String(random.below(keys));
        steps.push(random.fraction() < 0.5 ? ["read", key, null] : ["append", key, (last += 1)]);
      }
      return { op: "txn", key: "store", steps };
    },
    apply(asked) {
      if (asked.op !== "txn") return {};
      const steps = asked.steps.map((step): Step => {
        const [kind, key, element] = step;
        const list = held.get(key) ?? [];
        if (kind === "read") return ["read", key, list];
        held.set(key, [...list, element]);
        return step;
      });
      return { steps };
    },
  };
}
