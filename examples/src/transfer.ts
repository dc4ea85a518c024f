// Moves money between accounts concurrently without creating or losing any. Each transfer reads, decides, and writes
// only if nothing changed in the meantime. Run it against a cluster:
//
//     node examples/dist/transfer.js 127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403
import { compare, connect, put } from "raftkv";

const endpoints = (
  process.argv[2] ??
  process.env["RAFTKV_ENDPOINTS"] ??
  "127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403"
).split(",");
const ACCOUNTS = ["alice", "bob", "carol"];
const START = 100;
const client = await connect({ endpoints });

const keyOf = (account: string): string => `accounts/${account}`;

/**
 * Moves `amount` if the source account covers it. Nothing is locked: if either account changes before the commit,
 * neither is written, and the function runs again with the new balances.
 */
function transfer(from: string, to: string, amount: number): Promise<"done" | "not enough"> {
  return client.stm(
    async (tx) => {
      // Both accounts are read at the same revision.
      const [source, target] = await Promise.all([tx.get(keyOf(from)), tx.get(keyOf(to))]);
      if (source === null || target === null) throw new Error(`there is no account ${from} or ${to}`);
      const left = Number(source.text()) - amount;
      if (left < 0) return "not enough";
      tx.put(keyOf(from), String(left));
      tx.put(keyOf(to), String(Number(target.text()) + amount));
      return "done";
    },
    // Thirty concurrent transfers between three accounts conflict often, so the retries need time.
    { timeoutMs: 60_000 },
  );
}

/** Creates the account only if it is missing, so that two programs starting at once do not both fund it. */
async function open(account: string): Promise<void> {
  await client
    .txn()
    .if(compare(keyOf(account)).version.equals(0))
    .then(put(keyOf(account), String(START)))
    .commit();
}

try {
  await client.delete({ prefix: "accounts/" });
  await Promise.all(ACCOUNTS.flatMap((account) => [open(account), open(account)]));
  const transfers = Array.from({ length: 30 }, (_, n) =>
    transfer(ACCOUNTS[n % 3] ?? "", ACCOUNTS[(n + 1 + (n % 2)) % 3] ?? "", 10 + (n % 7)),
  );
  const outcomes = await Promise.all(transfers);
  console.log(
    `${outcomes.filter((outcome) => outcome === "done").length} transfers, the others had not enough`,
  );
  let sum = 0;
  for await (const account of client.range({ prefix: "accounts/" })) {
    console.log(`${account.key} has ${account.text()}`);
    sum += Number(account.text());
  }
  console.log(`together they have ${sum}, as they had at first`);
  if (sum !== START * ACCOUNTS.length) process.exitCode = 1;
} finally {
  await client.close();
}
