// Opens the two sides of an import from etcd or an export to it. Both sides are reached through etcd's API, because
// only that API can grant a lease with a given id.
import type { KeyRange } from "@raftkv/base";
import { StatusError, toId } from "@raftkv/etcd";
import type { Context } from "@raftkv/base/command";
import { CliError, EXIT, usageError } from "@raftkv/base/command";
import { requestOver } from "@raftkv/launcher";
import type { ClusterOptions } from "../connect/cluster-request.js";
import { findEndpoints, namedCluster, parseEndpoints, wantedCluster } from "../connect/endpoints.js";
import { awaitNewPassword, findLogin, latestLogin } from "../connect/login.js";
import { findTls, latestTls } from "../connect/tls-options.js";
import { parseDuration } from "../input/duration.js";
import { rangeOf } from "./all-keys.js";
import { Link, RETRY_FOR_MS } from "./link.js";
import type { LinkOptions, User } from "./link.js";

/** The options that begin with `--from-` or `--to-`. */
interface EtcdArguments extends Record<
  "endpoints" | "cacert" | "cert" | "tlsKey" | "user",
  string | undefined
> {
  readonly way: "from" | "to";
  readonly span: KeyRange;
}

export interface Sides {
  readonly etcd: Link;
  readonly cluster: Link;
  readonly timeoutMs: number;
  readonly warn: LinkOptions["warn"];
  /** Reaches both sides within `--timeout`. Later calls outlast an election or a restart. */
  readonly connect: () => Promise<void>;
}

type SideOptions = Omit<LinkOptions, "range" | "warn">;

export async function withSides(
  context: Context,
  argv: ClusterOptions,
  etcdArguments: EtcdArguments,
  body: (sides: Sides) => Promise<void>,
): Promise<void> {
  const { span, way } = etcdArguments;
  const warn = (text: string): void => void context.err.write(`warning: ${text}\n`);
  const timeoutMs = parseDuration("--timeout", argv.timeout);
  const range = rangeOf(span);
  const etcd = new Link({ ...(await etcdOf(context, etcdArguments)), range, warn }, timeoutMs);
  const cluster = new Link({ ...(await clusterOf(context, argv)), range, warn }, timeoutMs);
  const connect = async (): Promise<void> => {
    await etcd.revision();
    await cluster.revision().catch((error: unknown) => {
      if (error instanceof CliError) error.message += `; --${way}-etcd needs --etcd-api on`;
      throw error;
    });
    if (etcd.clusterId === cluster.clusterId) throw usageError(`--${way}-etcd names the cluster itself`);
    etcd.retryForMs = cluster.retryForMs = Math.max(timeoutMs, RETRY_FOR_MS);
  };
  try {
    await body({ etcd, cluster, timeoutMs, warn, connect });
  } catch (error) {
    if (!(error instanceof StatusError)) throw error;
    const isAboutUser = /user name is empty|permission denied|authentication failed/.test(error.message);
    const hint = `; ${cluster.refusal === error ? "--user" : `--${way}-user`} must name a user who may use all of these keys and their leases`;
    const message =
      error.message + (isAboutUser ? hint + (way === "from" ? ", and root for --with-users" : "") : "");
    throw new CliError("ETCD_REFUSED", EXIT.refused, message);
  } finally {
    etcd.close();
    cluster.close();
  }
}

async function etcdOf(context: Context, etcdArguments: EtcdArguments): Promise<SideOptions> {
  const endpoints = parseEndpoints(`--${etcdArguments.way}-etcd`, etcdArguments.endpoints ?? "");
  const tls = await etcdTls(context, etcdArguments);
  const user = etcdUser(context, etcdArguments);
  return {
    name: "etcd",
    addresses: endpoints.map(({ address }) => address),
    tls,
    user: () => Promise.resolve(user),
    clusterId: null,
  };
}

async function etcdTls({ cwd, env }: Context, etcdArguments: EtcdArguments): Promise<LinkOptions["tls"]> {
  // The RAFTKV_ variables hold the cluster's certificates, so they must not apply to etcd.
  const envForEtcd = Object.fromEntries(Object.entries(env).filter(([name]) => !name.startsWith("RAFTKV_")));
  try {
    const tls = findTls(etcdArguments, { cwd, env: envForEtcd });
    // This call is made only to check that the certificate and the key match.
    await requestOver(tls);
    return () => latestTls(etcdArguments, { cwd, env: envForEtcd }, tls);
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    const message = error.message
      .replaceAll(/--(cacert|cert|key)\b/g, `--${etcdArguments.way}-$1`)
      .replace(/ \(RAFTKV_.*\)/, "");
    throw usageError(message, error.code);
  }
}

function etcdUser({ env }: Context, { user, way }: EtcdArguments): User | null {
  if (user === undefined) return null;
  const variable = way === "from" ? "RAFTKV_FROM_PASSWORD" : "RAFTKV_TO_PASSWORD";
  const password = env[variable];
  // Unlike in etcdctl, NAME:PASSWORD is rejected, because other users on the machine can read a process's arguments.
  if (user === "" || user.includes(":") || password === undefined)
    throw usageError(`--${way}-user takes only a name: put the password into ${variable}`);
  return { name: user, password };
}

async function clusterOf(context: Context, argv: ClusterOptions): Promise<SideOptions> {
  // A password prompt, or a password error, should come before any other work.
  await findLogin(argv, context);
  const tls = findTls(argv, context);
  const { cwd, env } = context;
  const clusterId = namedCluster(argv, env) ?? wantedCluster(argv.endpoints, env, cwd);
  return {
    name: "the cluster",
    addresses: findEndpoints(argv.endpoints, env, cwd).map(({ address }) => address),
    tls: () => latestTls(argv, context, tls),
    user: async () => {
      const login = await latestLogin(argv, context);
      return login === null ? null : { name: login.user, password: login.password };
    },
    awaitNewPassword: ({ name, password }, closed) =>
      awaitNewPassword(argv, context, { user: name, password }, closed),
    // etcd's API reports only the first 64 bits of the cluster's id.
    clusterId: clusterId === null ? null : toId(BigInt(`0x${clusterId.slice(0, 16)}`)),
  };
}
