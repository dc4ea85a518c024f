// Money moves between accounts, by many at once, and none is made or lost: read, decide, and write only if nothing has changed
// meanwhile. Run it against a cluster:
//
//     node examples/dist/transfer.js 127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403
import { compare, connect, put } from "raftkv";

const endpoints = (process.argv[2] ?? "127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403").split(",");
const ACCOUNTS = ["alice", "bob", "carol"];
const START = 100;
const client = await connect({ endpoints });

const keyOf = (account: string): string => `accounts/${account}`;

/**
 * Moves an amount, if it is there. Nothing is locked: if somebody changes one of the accounts before both are written, neither
 * is, and all of this runs again and sees what they did.
 */
function transfer(from: string, to: string, amount: number): Promise<"done" | "not enough"> {
  return client.stm(
    async (tx) => {
      // Both as they stood at one revision.
      const [source, target] = await Promise.all([tx.get(keyOf(from)), tx.get(keyOf(to))]);
      if (source === null || target === null) throw new Error(`there is no account ${from} or ${to}`);
      const left = Number(source.text()) - amount;
      if (left < 0) return "not enough";
      tx.put(keyOf(from), String(left));
      tx.put(keyOf(to), String(Number(target.text()) + amount));
      return "done";
    },
    // Thirty transfers between three accounts are in each other's way for a while.
    { timeoutMs: 60_000 },
  );
}

/** Makes the account only if it is not there: two programs that start at once do not pay twice. */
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
