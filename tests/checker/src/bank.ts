import { splitByKey } from "./history.js";
import type { BankOperation, ReadBalances } from "./history.js";
import { validateHistory } from "./validate.js";

export interface BankFinding {
  readonly kind: "wrong sum" | "negative" | "wrong accounts" | "impossible balance";
  readonly key: string;
  readonly read: ReadBalances;
  readonly reason: string;
}

export interface BankResult {
  readonly ok: boolean;
  readonly findings: readonly BankFinding[];
  /** The number of transfers that were acknowledged and not refused. */
  readonly transfers: number;
  /** The number of successful reads. A history without any proves nothing, so it is not `ok`. */
  readonly reads: number;
}

export type OpeningBalances = Readonly<Record<string, number>>;

/**
 * Checks that transfers move money without creating or destroying it. Every read must show the same accounts and the
 * same total, with no negative balance. Each balance must also be explained by the transfers that may have happened
 * before the read. A read that sees half of a transfer shows a wrong total.
 * @throws {HistoryError} the history is malformed or has operations other than `transfer` and `balances`.
 */
export function checkBank(history: readonly BankOperation[], opening: OpeningBalances): BankResult {
  validateHistory(history, ["transfer", "balances"]);
  const findings: BankFinding[] = [];
  let transfers = 0;
  let reads = 0;
  for (const [key, operations] of splitByKey(history)) {
    const bounds = new Bounds(opening, operations);
    transfers += operations.filter(
      (operation) => operation.op === "transfer" && operation.outcome === "ok" && operation.done !== false,
    ).length;
    for (const read of operations) {
      if (read.op !== "balances" || read.outcome !== "ok" || read.balances === null) continue;
      reads += 1;
      const finding = checkRead(read, opening) ?? bounds.check(read);
      if (finding !== null) findings.push({ key, read, ...finding });
    }
  }
  return { ok: findings.length === 0 && reads > 0, findings, transfers, reads };
}

type FindingOrNull = Pick<BankFinding, "kind" | "reason"> | null;

function checkRead(read: ReadBalances, opening: OpeningBalances): FindingOrNull {
  const balances = read.balances ?? {};
  const accounts = Object.keys(opening).sort().join(", ");
  const accountsRead = Object.keys(balances).sort().join(", ");
  if (accountsRead !== accounts)
    return { kind: "wrong accounts", reason: `it shows ${accountsRead}; there are ${accounts}` };
  const debtor = Object.entries(balances).find(([, balance]) => balance < 0);
  if (debtor !== undefined) return { kind: "negative", reason: `${debtor[0]} holds ${debtor[1]}` };
  const sum = sumOf(balances);
  const expected = sumOf(opening);
  if (sum !== expected) return { kind: "wrong sum", reason: `the sum is ${sum}, but ${expected} was there` };
  return null;
}

function sumOf(balances: OpeningBalances): number {
  return Object.values(balances).reduce((sum, balance) => sum + balance, 0);
}

/** Computes the lowest and highest balance that each account can have during a read. */
class Bounds {
  readonly #opening: OpeningBalances;
  /** The transfers that may have happened, in call order, and those that certainly did, in return order. */
  readonly #possibleTransfers: { at: number; from: string; to: string; amount: number }[] = [];
  readonly #certainTransfers: { at: number; from: string; to: string; amount: number }[] = [];

  constructor(opening: OpeningBalances, operations: readonly BankOperation[]) {
    this.#opening = opening;
    for (const operation of operations) {
      if (operation.op !== "transfer" || operation.outcome === "fail" || operation.done === false) continue;
      const { amount, call, done, from, to } = operation;
      this.#possibleTransfers.push({ at: call, from, to, amount });
      if (operation.return !== null && done === true)
        this.#certainTransfers.push({ at: operation.return, from, to, amount });
    }
    this.#certainTransfers.sort((a, b) => a.at - b.at);
  }

  check(read: ReadBalances): FindingOrNull {
    const least = new Map(Object.entries(this.#opening));
    const most = new Map(least);
    const add = (bounds: Map<string, number>, account: string, amount: number): void => {
      bounds.set(account, (bounds.get(account) ?? 0) + amount);
    };
    // A transfer that may precede the read widens the bounds of both its accounts.
    for (const { amount, at, from, to } of this.#possibleTransfers) {
      if (at > (read.return ?? 0)) break;
      add(least, from, -amount);
      add(most, to, amount);
    }
    // A certain transfer was also counted above. Moving the opposite bounds as well turns the widening into a shift.
    for (const { amount, at, from, to } of this.#certainTransfers) {
      if (at >= read.call) break;
      add(least, to, amount);
      add(most, from, -amount);
    }
    for (const [account, balance] of Object.entries(read.balances ?? {})) {
      const low = least.get(account) ?? 0;
      const high = most.get(account) ?? 0;
      if (balance >= low && balance <= high) continue;
      return {
        kind: "impossible balance",
        reason: `${account} holds ${balance}; it must be between ${low} and ${high}`,
      };
    }
    return null;
  }
}
