// A service moves money between two accounts. If it dies between two writes, the money is in neither.
//
//     raftkv chaos --check "node examples/dist/chaos/two-writes.js check" -- node examples/dist/chaos/two-writes.js careless
import { setTimeout as sleep } from "node:timers/promises";
import { compare, put } from "raftkv";
import { check, isCareless, open, retried } from "./common.js";

const client = await open();
const read = (account: string) => retried(() => client.get(account));
const balanceOf = async (account: string): Promise<number> => Number((await read(account))?.text() ?? 0);

async function transfer(): Promise<void> {
  const from = await read("accounts/a");
  const debited = String(Number(from?.text() ?? 0) - 1);
  const credited = String((await balanceOf("accounts/b")) + 1);
  if (isCareless) {
    await retried(() => client.put("accounts/a", debited));
    await retried(() => client.put("accounts/b", credited));
    return;
  }
  const isUnchanged = compare("accounts/a").version.equals(from?.version ?? 0);
  const writes = [put("accounts/a", debited), put("accounts/b", credited)];
  await retried(() =>
    client
      .txn()
      .if(isUnchanged)
      .then(...writes)
      .commit(),
  );
}

if (process.argv[2] === "check") {
  const [a, b] = [await balanceOf("accounts/a"), await balanceOf("accounts/b")];
  check(a + b === 0, `account a has sent ${-a}, but account b has received ${b}`);
  await client.close();
} else {
  // SIGTERM lets the current transfer finish.
  const stop = new AbortController();
  process.once("SIGTERM", () => stop.abort());
  for (; !stop.signal.aborted; await sleep(100)) await transfer();
  await client.close();
}
