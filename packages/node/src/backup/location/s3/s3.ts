import { createHash } from "node:crypto";
import { Readable } from "node:stream";
import { setImmediate as nextTurn } from "node:timers/promises";
import { performance } from "@raftkv/base/timers";
import type { Client, ClientOptions } from "minio";
import { REGION, s3AddressOf } from "../../../settings/backup/backup-location.js";
import type { S3Address } from "../../../settings/backup/backup-location.js";
import { ConfigurationError } from "../../../settings/settings.js";
import type { Environment } from "../../../settings/settings.js";
import { BackupError } from "../../errors.js";
import { isWithin } from "../location.js";
import type { Listed, Listing, Location } from "../location.js";
import { pageOf, successOf } from "./answers.js";
import { amazonHost, keyCredentials, roleCredentials, variableOf } from "./credentials.js";
import type { Credentials } from "./credentials.js";
import { s3Error } from "./errors.js";
import type { S3Failure } from "./errors.js";
import { Connections } from "./requests.js";
import type { Requests } from "./requests.js";

const IDLE_MS = 30_000;
/**
 * The number of objects per deletion request. It is small, because minio builds the request in one event-loop turn
 * (B16).
 */
const BATCH = 200;
/** Matches the error codes of servers that do not support batch deletion. */
const NO_BATCHES =
  /NotImplemented|MethodNotAllowed|NotSupported|Unsupported|Invalid(?:Argument|Request)|Malformed/;
/** An object is hashed and sent in slices, so that the node keeps serving and the idle timeout sees the progress. */
const SLICE_BYTES = 256 * 1024;
/** A role's credentials are renewed this long before they expire. `RENEW_AGAIN_MS` is the pause after a failure. */
const RENEW_BEFORE_MS = 4 * 60_000;
const RENEW_AGAIN_MS = 10_000;

/** A backup location in an S3 bucket. The minio library signs the requests, without retries or region lookups. */
export class S3Location implements Location {
  readonly url: string;
  readonly isOrdered = true;
  readonly #address: S3Address;
  readonly #region: string;
  readonly #endpoint: URL;
  readonly #environment: Environment;
  readonly #connections: Connections;
  /** The library is loaded at once, because the installation may be gone by a follower's first request (C31). */
  readonly #library = import("minio");
  #credentials: Credentials | null = null;
  #renewalFailedMs = -Infinity;
  #supportsBatchDelete = true;

  constructor(url: string, environment: Environment, idleMs = IDLE_MS) {
    this.url = url;
    this.#address = s3AddressOf(url);
    this.#region = this.#address.region ?? regionIn(environment);
    this.#endpoint = new URL(this.#address.endpoint ?? `https://${amazonHost("s3", this.#region)}`);
    this.#environment = environment;
    this.#connections = new Connections(idleMs);
    // A failure to load is ignored here, because each request reports it.
    this.#library.catch(() => undefined);
  }

  put(name: string, bytes: Buffer): Promise<void> {
    return this.#call("write to", async (client) => {
      // Without TLS the signature covers the contents. With it, a bucket that locks objects still demands the MD5.
      const md5 = createHash("md5");
      const sha256 = client.enableSHA256 ? createHash("sha256") : null;
      const slices = slicesOf(bytes);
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
      await successOf(
        await client.makeRequestStreamAsync(target, Readable.from(slices), hash, [200], this.#region),
      );
    });
  }

  get(name: string): Promise<Buffer | null> {
    const target = { method: "GET", bucketName: this.#address.bucket, objectName: this.#key(name) };
    return this.#call("read from", (client) => client.makeRequestAsync(target).then(successOf, ifAbsent));
  }

  async *pages(folder: string, listing: Listing = {}): AsyncGenerator<Listed[], void, void> {
    const prefix = this.#key(folder === "" ? "" : `${folder}/`);
    const { after = "", before } = listing;
    // rclone omits the wrong objects if it is told to start after one that exists. The appended "!" avoids that,
    // because no backup object has one in its name.
    let cursorParameter = after === "" ? "" : `&start-after=${escaped(`${prefix}${after}!`)}`;
    for (;;) {
      const page = await this.#call("list", async (client) => {
        const query = `delimiter=%2F&list-type=2&max-keys=1000&prefix=${escaped(prefix)}${cursorParameter}`;
        const response = await client.makeRequestAsync({
          method: "GET",
          bucketName: this.#address.bucket,
          query,
        });
        const { items, next } = pageOf((await successOf(response)).toString(), prefix);
        const nextCursorParameter = `&continuation-token=${escaped(next ?? "")}`;
        if (next === "" || nextCursorParameter === cursorParameter)
          throw new Error("the server cut a listing short and cannot continue it");
        cursorParameter = nextCursorParameter;
        const isLast = next === null || (before !== undefined && items.some(({ name }) => name >= before));
        return { isLast, items };
      });
      yield page.items.filter(({ name }) => isWithin(name, listing));
      if (page.isLast) return;
    }
  }

  async remove(names: readonly string[]): Promise<void> {
    // The library would send all batches at once (B5).
    for (let at = 0; at < names.length; at += BATCH) {
      const keys = names.slice(at, at + BATCH).map((name) => this.#key(name));
      if (this.#supportsBatchDelete) this.#supportsBatchDelete = await this.#removeBatch(keys);
      if (!this.#supportsBatchDelete) for (const key of keys) await this.#removeOne(key);
    }
  }

  #removeOne(objectName: string): Promise<Buffer | null> {
    const target = { method: "DELETE", bucketName: this.#address.bucket, objectName };
    return this.#call("delete from", (client) =>
      client.makeRequestAsync(target, "", [200, 204]).then(successOf, ifAbsent),
    );
  }

  /** Returns false if the server deletes only single objects. */
  #removeBatch(keys: string[]): Promise<boolean> {
    return this.#call("delete from", async (client, requests) => {
      const answer = await client.removeObjects(this.#address.bucket, keys).catch((error: S3Failure) => {
        const isUnsupported = [405, 501].includes(requests.status) || NO_BATCHES.test(String(error.code));
        if (!isUnsupported) throw error;
      });
      // The library's type nests each failure in `Error`, but its parser does not.
      const failures = answer as S3Failure[] | undefined;
      if (failures === undefined) return false;
      const failure = failures.find(({ Code }) => Code !== "NoSuchKey");
      if (failure !== undefined)
        throw Object.assign(new Error(), { code: failure.Code, message: failure.Message });
      return true;
    });
  }

  close(): void {
    this.#connections.close();
  }

  #key(name: string): string {
    return this.#address.prefix === "" ? name : `${this.#address.prefix}/${name}`;
  }

  /** Runs `body` with a new client, and converts any failure into a `BackupError`. `verb` is for its message. */
  #call<T>(verb: string, body: (client: Client, requests: Requests) => Promise<T>): Promise<T> {
    return this.#connections.call(async (requests) => {
      // A role service that falls silent must not end the requests to the bucket.
      const { accessKey, secretKey, sessionToken } = await this.#connections.call((roleRequests) =>
        this.#credentialsFor(roleRequests),
      );
      try {
        const { hostname, port, protocol } = this.#endpoint;
        // A client is cheap, and one for each call tells which sockets belong to the call.
        const client = new (await this.#library).Client({
          endPoint: hostname.replaceAll(/[[\]]/g, ""),
          port: Number(port),
          useSSL: protocol === "https:",
          pathStyle: this.#address.endpoint !== null && !this.#address.isInHost,
          region: this.#region,
          accessKey,
          secretKey,
          sessionToken,
          retryOptions: { disableRetry: true },
          transport: requests as unknown as NonNullable<ClientOptions["transport"]>,
        });
        return await body(client, requests);
      } catch (error) {
        const failure = requests.ended ?? (error as S3Failure);
        const secrets = [sessionToken, secretKey, accessKey];
        const backupError = s3Error(`cannot ${verb} ${this.url}`, requests.status, failure, secrets);
        // A role's key may have been revoked before its time.
        if (backupError.code === "BACKUP_DENIED") this.#credentials = null;
        throw backupError;
      }
    });
  }

  async #credentialsFor(requests: Requests): Promise<Credentials> {
    if (!this.#address.usesRole) return keyCredentials(this.#environment, this.url);
    const cachedCredentials = this.#credentials;
    const isValid = (forMs: number): boolean => (cachedCredentials?.expiresMs ?? 0) - Date.now() > forMs;
    const hasJustFailed = performance.now() - this.#renewalFailedMs < RENEW_AGAIN_MS;
    if (cachedCredentials !== null && isValid(hasJustFailed ? 0 : RENEW_BEFORE_MS)) return cachedCredentials;
    try {
      this.#credentials = await roleCredentials(this.#environment, this.#region, requests);
      return this.#credentials;
    } catch (error) {
      this.#renewalFailedMs = performance.now();
      if (cachedCredentials !== null && isValid(0)) return cachedCredentials;
      throw new BackupError(
        requests.status >= 400 && requests.status < 408 ? "BACKUP_DENIED" : "BACKUP_UNAVAILABLE",
        `cannot get a role's credentials for ${this.url}: give this machine or pod a role, or remove credentials=role ` +
          `(${(requests.ended ?? (error as Error)).message})`,
      );
    }
  }
}

function slicesOf(bytes: Buffer): Buffer[] {
  const slices: Buffer[] = [];
  for (let at = 0; at < bytes.length; at += SLICE_BYTES) slices.push(bytes.subarray(at, at + SLICE_BYTES));
  return slices;
}

function ifAbsent(error: unknown): null {
  if ((error as S3Failure).code === "NoSuchKey") return null;
  throw error;
}

/** A signature needs all but the unreserved characters of RFC 3986 escaped. */
function escaped(text: string): string {
  return encodeURIComponent(text).replaceAll(
    /[!'()*]/g,
    (character) => `%${character.charCodeAt(0).toString(16).toUpperCase()}`,
  );
}

function regionIn(environment: Environment): string {
  for (const name of ["AWS_REGION", "AWS_DEFAULT_REGION"]) {
    const region = variableOf(environment, name);
    if (REGION.test(region)) return region;
    if (region !== "") throw new ConfigurationError(name, region, "a region's name, such as eu-west-1");
  }
  return "us-east-1";
}
