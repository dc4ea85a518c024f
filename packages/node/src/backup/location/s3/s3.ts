import { createHash } from "node:crypto";
import { Readable } from "node:stream";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Client, ClientOptions } from "minio";
import { REGION, s3AddressOf } from "../../../settings/backup-location.js";
import type { S3Address } from "../../../settings/backup-location.js";
import { ConfigurationError } from "../../../settings/settings.js";
import type { Environment } from "../../../settings/settings.js";
import { BackupError } from "../../errors.js";
import type { Location } from "../location.js";
import { amazonHost, keyCredentials, roleCredentials, variableOf } from "./credentials.js";
import type { Credentials } from "./credentials.js";
import { s3Error } from "./errors.js";
import type { S3Failure } from "./errors.js";
import { Connections, bodyOf } from "./requests.js";
import type { Requests } from "./requests.js";

const IDLE_MS = 30_000;
/** S3 lists and deletes at most this many objects in a request. */
const PAGE = 1000;
/** An object is hashed and sent in slices, so that the node keeps serving and the idle timeout sees the progress. */
const SLICE_BYTES = 256 * 1024;
const RENEW_BEFORE_MS = 4 * 60_000;

/** A location in a bucket. The library signs requests and parses answers. It neither retries nor looks up a region. */
export class S3Location implements Location {
  readonly url: string;
  readonly #address: S3Address;
  readonly #region: string;
  readonly #endpoint: URL;
  readonly #environment: Environment;
  readonly #connections: Connections;
  #credentials: Credentials | null = null;

  constructor(url: string, environment: Environment, idleMs = IDLE_MS) {
    this.url = url;
    this.#address = s3AddressOf(url);
    this.#region = this.#address.region ?? regionIn(environment);
    this.#endpoint = new URL(this.#address.endpoint ?? `https://${amazonHost("s3", this.#region)}`);
    this.#environment = environment;
    this.#connections = new Connections(idleMs);
  }

  put(name: string, bytes: Buffer): Promise<void> {
    return this.#call("write to", async (client) => {
      // Without TLS the signature covers the contents. With it, a bucket that locks objects still demands the MD5.
      const [md5, sha256] = [createHash("md5"), client.enableSHA256 ? createHash("sha256") : null];
      const slices: Buffer[] = [];
      for (let at = 0; at < bytes.length; at += SLICE_BYTES)
        slices.push(bytes.subarray(at, at + SLICE_BYTES));
      for (const slice of slices) {
        md5.update(slice);
        sha256?.update(slice);
        await nextTurn();
      }
      const headers = { "content-length": bytes.length, "content-md5": md5.digest("base64") };
      const target = {
        method: "PUT",
        bucketName: this.#address.bucket,
        objectName: this.#key(name),
        headers,
      };
      const hash = sha256?.digest("hex") ?? "";
      await bodyOf(
        await client.makeRequestStreamAsync(target, Readable.from(slices), hash, [200], this.#region),
      );
    });
  }

  get(name: string): Promise<Buffer | null> {
    return this.#call("read from", async (client) => {
      try {
        const target = { method: "GET", bucketName: this.#address.bucket, objectName: this.#key(name) };
        return await bodyOf(await client.makeRequestAsync(target));
      } catch (error) {
        if ((error as S3Failure).code === "NoSuchKey") return null;
        throw error;
      }
    });
  }

  list(folder: string, after = ""): Promise<string[]> {
    const prefix = this.#key(folder === "" ? "" : `${folder}/`);
    return this.#call("list", async (client) => {
      const names = new Set<string>();
      for (let token = ""; ;) {
        // rclone omits the wrong objects if it is told to start after one that exists. No name of ours has a "!".
        const start = token === "" && after !== "" ? `${prefix}${after}!` : "";
        const page = await client.listObjectsV2Query(this.#address.bucket, prefix, token, "/", PAGE, start);
        for (const item of page.objects)
          names.add((item.name ?? item.prefix).slice(prefix.length).replace(/\/$/, ""));
        // The folder that is named `after` comes back, because its slash sorts it later.
        if (!page.isTruncated) return [...names].filter((name) => name > after).sort();
        // The library turns a token of digits into a number.
        const given: unknown = page.nextContinuationToken;
        const next = String(given);
        if (next === "" || next === token)
          throw new Error("the server cut a listing short and cannot continue it");
        token = next;
      }
    });
  }

  async remove(names: readonly string[]): Promise<void> {
    // The library would send all batches at once (B5).
    for (let at = 0; at < names.length; at += PAGE) {
      const keys = names.slice(at, at + PAGE).map((name) => this.#key(name));
      await this.#call("delete from", async (client) => {
        // The library's type nests each failure in `Error`, but its parser does not.
        const failures = (await client.removeObjects(this.#address.bucket, keys)) as Record<
          string,
          unknown
        >[];
        const failure = failures.find(({ Code }) => Code !== "NoSuchKey");
        if (failure !== undefined)
          throw Object.assign(new Error(), { code: failure["Code"], message: failure["Message"] });
      });
    }
  }

  close(): void {
    this.#connections.close();
  }

  #key(name: string): string {
    return this.#address.prefix === "" ? name : `${this.#address.prefix}/${name}`;
  }

  #call<T>(verb: string, body: (client: Client) => Promise<T>): Promise<T> {
    return this.#connections.call(async (requests) => {
      const { accessKey, secretKey, sessionToken } = await this.#credentialsFor(requests);
      try {
        const { hostname, port, protocol } = this.#endpoint;
        // A client is cheap, and one for each call tells which sockets belong to the call.
        const client = new (await import("minio")).Client({
          endPoint: hostname.replaceAll(/[[\]]/g, ""),
          port: Number(port),
          useSSL: protocol === "https:",
          pathStyle: this.#address.endpoint !== null,
          region: this.#region,
          accessKey,
          secretKey,
          sessionToken,
          retryOptions: { disableRetry: true },
          transport: requests as unknown as NonNullable<ClientOptions["transport"]>,
        });
        return await body(client);
      } catch (error) {
        const failure = requests.ended ?? (error as S3Failure);
        const secrets = [sessionToken, secretKey, accessKey];
        const explained = s3Error(`cannot ${verb} ${this.url}`, requests.status, failure, secrets);
        // A role's key may have been revoked before its time.
        if (explained.code === "BACKUP_DENIED") this.#credentials = null;
        throw explained;
      }
    });
  }

  async #credentialsFor(requests: Requests): Promise<Credentials> {
    if (!this.#address.usesRole) return keyCredentials(this.#environment, this.url);
    const known = this.#credentials;
    if (known !== null && known.expiresMs - Date.now() > RENEW_BEFORE_MS) return known;
    try {
      return (this.#credentials = await roleCredentials(this.#environment, this.#region, requests));
    } catch (error) {
      throw new BackupError(
        requests.status >= 400 && requests.status < 500 ? "BACKUP_DENIED" : "BACKUP_UNAVAILABLE",
        `cannot get a role's credentials for ${this.url}: give this machine or pod a role, or remove credentials=role ` +
          `(${(requests.ended ?? (error as Error)).message})`,
      );
    }
  }
}

function regionIn(environment: Environment): string {
  for (const name of ["AWS_REGION", "AWS_DEFAULT_REGION"]) {
    const region = variableOf(environment, name);
    if (REGION.test(region)) return region;
    if (region !== "") throw new ConfigurationError(name, region, "a region's name, such as eu-west-1");
  }
  return "us-east-1";
}
