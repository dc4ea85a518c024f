import { once } from "node:events";
import { RaftKvError } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import type { Argv } from "yargs";
import { CliError, EXIT, counted, formatDuration, usageError } from "@raftkv/base/command";
import type { Chosen, Context, ExitCode } from "@raftkv/base/command";
import { encodedBytes, textArgument } from "../input/byte-text.js";
import type { Encoding } from "../input/byte-text.js";
import { withClient } from "../connect/cluster-request.js";
import type { ClusterOptions } from "../connect/cluster-request.js";
import { parseDuration } from "../input/duration.js";
import { lineOf } from "../input/key-value-text.js";
import { leaseId } from "../input/numbers.js";
import { bytesFields, say, sayJson, sayTable } from "../output/output.js";
import {
  clusterOptions,
  encodingOption,
  flagOption,
  requiredOperand,
  textOption,
} from "../input/shared-options.js";

type LeaseInfo = Awaited<ReturnType<Client["leases"]>>[number];

interface LeaseArguments extends ClusterOptions {
  readonly id: string;
}

const ID = requiredOperand("the lease id that `lease grant` printed");

/** This many revocations are in flight at once. Other clients' writes wait behind them. */
const REVOKES_AT_ONCE = 128;

async function grant(context: Context, argv: ClusterOptions & { readonly ttl: string }): Promise<ExitCode> {
  const ttlMs = parseDuration("TTL", argv.ttl);
  const lease = await withClient(context, argv, async (client, timeoutMs) => {
    const granted = await client.lease({ ttlSeconds: ttlMs / 1000, timeoutMs });
    // Stop the client's automatic renewal, because renewing is the job of `lease keep-alive`.
    granted.stop();
    return { lease: granted.id, ttlMs: granted.ttlMs };
  });
  if (argv.json) sayJson(context, lease);
  else {
    say(context, String(lease.lease));
    if (context.err.isTTY === true) context.err.write(`granted for ${formatDuration(lease.ttlMs)}\n`);
  }
  return EXIT.done;
}

function ownerText({ owner }: LeaseInfo): string | null {
  return owner === undefined ? null : (owner.user ?? `${owner.client}, ${owner.address}`);
}

/** `name` is a user, or a client's name, its address, or both as `lease list` shows them. */
async function revokeAllOf(context: Context, argv: ClusterOptions, name: string): Promise<ExitCode> {
  const done = { revoked: 0, deleted: 0 };
  await withClient(context, argv, async (client, timeoutMs) => {
    const leases = await client.leases({ timeoutMs });
    // A user goes first, so that a client which happens to have the same name keeps its leases.
    const ofUser = leases.filter(({ owner }) => owner?.user === name);
    const isOfClient = (one: LeaseInfo): boolean =>
      [ownerText(one), one.owner?.client, one.owner?.address].includes(name);
    const left = ofUser.length > 0 ? ofUser : leases.filter(isOfClient);
    const work = async (): Promise<void> => {
      for (let next = left.pop(); next !== undefined; next = left.pop()) {
        try {
          const { deleted } = await client.revokeLease(next.lease, { timeoutMs });
          done.revoked += 1;
          done.deleted += deleted;
        } catch (error) {
          if (!(error instanceof RaftKvError) || error.code !== "LEASE_NOT_FOUND") throw error;
        }
      }
    };
    await Promise.all(Array.from({ length: REVOKES_AT_ONCE }, work));
  });
  if (done.revoked === 0) {
    const why = "only root sees the owners of others' leases, and a lease from before 0.6.0 has none";
    const message = `${JSON.stringify(name)} owns no lease in \`raftkv lease list\`; ${why}`;
    throw new CliError("LEASE_NOT_FOUND", EXIT.refused, message);
  }
  if (argv.json) sayJson(context, done);
  else say(context, `revoked ${counted(done.revoked, "lease")}, with ${counted(done.deleted, "key")}`);
  return EXIT.done;
}

async function revoke(
  context: Context,
  argv: ClusterOptions & { readonly id: string | undefined; readonly owner: string | undefined },
): Promise<ExitCode> {
  if (argv.owner !== undefined && argv.id === undefined)
    return revokeAllOf(context, argv, textArgument("--owner", argv.owner));
  if (argv.owner !== undefined || argv.id === undefined)
    throw usageError("lease revoke needs either an ID or --owner NAME");
  const lease = leaseId("ID", argv.id);
  const { deleted, revision } = await withClient(context, argv, (client, timeoutMs) =>
    client.revokeLease(lease, { timeoutMs }),
  );
  if (argv.json) sayJson(context, { lease, revision, deleted });
  else say(context, `revoked, with ${counted(deleted, "key")}, revision ${revision}`);
  return EXIT.done;
}

async function keepAlive(
  context: Context,
  argv: LeaseArguments & { readonly once: boolean },
): Promise<ExitCode> {
  const id = leaseId("ID", argv.id);
  await withClient(context, argv, async (client, timeoutMs) => {
    const lease = await client.attachLease(id, { timeoutMs });
    if (argv.json) sayJson(context, { lease: id, ttlMs: lease.ttlMs });
    else say(context, `lease ${id} kept alive, ${formatDuration(lease.ttlMs)}`);
    if (argv.once) lease.stop();
    else {
      // The client renews the lease in the background. This wait ends only if the lease is lost.
      await once(lease.signal, "abort");
      lease.signal.throwIfAborted();
    }
  });
  return EXIT.done;
}

async function ttl(
  context: Context,
  argv: LeaseArguments & { readonly keyEncoding: Encoding },
): Promise<ExitCode> {
  const id = leaseId("ID", argv.id);
  const { keys, remainingMs, ttlMs } = await withClient(context, argv, (client, timeoutMs) =>
    client.leaseStatus(id, { timeoutMs }),
  );
  if (argv.json) {
    sayJson(context, { lease: id, ttlMs, remainingMs, keys: keys.map((key) => bytesFields("key", key)) });
    return EXIT.done;
  }
  const count = counted(keys.length, "key");
  say(context, `lease ${id}: ${formatDuration(remainingMs)} left of ${formatDuration(ttlMs)}, ${count}`);
  for (const key of keys) context.out.write(lineOf(encodedBytes(key, argv.keyEncoding)));
  return EXIT.done;
}

async function list(context: Context, argv: ClusterOptions): Promise<ExitCode> {
  const leases = await withClient(context, argv, (client, timeoutMs) => client.leases({ timeoutMs }));
  if (argv.json) sayJson(context, leases);
  else {
    const rows = leases.map((one) => [
      one.lease,
      formatDuration(one.ttlMs),
      formatDuration(one.remainingMs),
      ownerText(one),
    ]);
    await sayTable(context, ["lease", "ttl", "left", "owner"], rows);
  }
  return EXIT.done;
}

export function register(parser: Argv, chosen: Chosen): Argv {
  return parser
    .usage("$0 lease <command>\n\nManages leases. When a lease expires, its keys are deleted.")
    .command(
      "grant <ttl>",
      "create a lease and print its id",
      (command) =>
        clusterOptions(command)
          .positional("ttl", requiredOperand("how long the lease lasts without renewal: 30s, 5m"))
          .example("$0 lease grant 30s", "prints the lease id")
          .example(
            "LEASE=$($0 lease grant 30s); $0 kv put me here --lease $LEASE",
            "put a key that expires with the lease",
          ),
      chosen.runs(grant),
    )
    .command(
      "revoke [id]",
      "revoke a lease, or all of an owner, and delete the keys",
      (command) =>
        clusterOptions(command)
          .positional("id", { ...ID, demandOption: false })
          .option("owner", textOption("a user, even a deleted one, or a client's name or address"))
          .example("$0 lease revoke 42", "works even while a client keeps the lease alive")
          .example("$0 lease revoke --owner reports", "free the leases that a job has leaked"),
      chosen.runs(revoke),
    )
    .command(
      "keep-alive <id>",
      "renew a lease until Ctrl-C",
      (command) =>
        clusterOptions(command)
          .positional("id", ID)
          .option("once", flagOption("renew once and exit"))
          .example("$0 lease keep-alive 42", "exits with an error if the lease is lost")
          .example("$0 lease keep-alive 42 --once", "reset the lease to its full time to live"),
      chosen.runs(keepAlive),
    )
    .command(
      "ttl <id>",
      "show a lease's remaining time and its keys",
      (command) =>
        clusterOptions(command)
          .positional("id", ID)
          .option("key-encoding", encodingOption("keys"))
          .example("$0 lease ttl 42 --json", "the same as JSON"),
      chosen.runs(ttl),
    )
    .command(
      "list",
      "list all leases and their owners",
      (command) => clusterOptions(command).example("$0 lease list", "one row per lease"),
      chosen.runs(list),
    );
}
