// Obtains credentials for S3, from environment variables or from an IAM role.
//
// minio 8.0.7 has a provider for roles, which is not used. It reads `AccessKeyID` where Amazon sends `AccessKeyId`,
// refuses a container's answer for lacking `Code`, and cannot be pointed at another token service for a test.
import { readFile } from "node:fs/promises";
import type { IncomingMessage } from "node:http";
import { urlToHttpOptions } from "node:url";
import type { Environment } from "../../../settings/settings.js";
import { BackupError } from "../../errors.js";
import { bodyOf } from "./requests.js";
import type { Requests } from "./requests.js";

export interface Credentials {
  readonly accessKey: string;
  readonly secretKey: string;
  /** Is empty for a permanent key. */
  readonly sessionToken: string;
  readonly expiresMs: number;
}

/** Returns a variable's trimmed value, because a Kubernetes Secret made from a file often ends with a newline. */
export const variableOf = (environment: Environment, name: string): string => environment[name]?.trim() ?? "";

export const amazonHost = (service: string, region: string): string =>
  `${service}.${region}.amazonaws.com${region.startsWith("cn-") ? ".cn" : ""}`;

export function keyCredentials(environment: Environment, url: string): Credentials {
  const accessKey = variableOf(environment, "AWS_ACCESS_KEY_ID");
  const secretKey = variableOf(environment, "AWS_SECRET_ACCESS_KEY");
  const sessionToken = variableOf(environment, "AWS_SESSION_TOKEN");
  if (accessKey !== "" && secretKey !== "")
    return { accessKey, secretKey, sessionToken, expiresMs: Infinity };
  throw new BackupError(
    "BACKUP_DENIED",
    `${url} needs credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or add credentials=role to the URL`,
  );
}

/**
 * Fetches temporary credentials for the role of a Kubernetes service account, a container or an EC2 instance. The
 * standard AWS_* variables decide which.
 */
export async function roleCredentials(
  environment: Environment,
  region: string,
  requests: Requests,
): Promise<Credentials> {
  const variable = (name: string): string => variableOf(environment, `AWS_${name}`);
  const fileIn = async (name: string): Promise<string> =>
    variable(name) === "" ? "" : (await readFile(variable(name), "utf8")).trim();
  const ask = async (
    method: string,
    url: URL,
    headers: Record<string, string>,
    body = "",
  ): Promise<string> => {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      requests
        .request({ ...urlToHttpOptions(url), method, headers }, resolve)
        .on("error", reject)
        .end(body);
    });
    const text = (await bodyOf(response)).toString();
    if (response.statusCode === 200) return text;
    throw new Error(`${url.host} answered ${requests.status} ${fieldOf(text, "Code")}`.trim());
  };

  if (variable("WEB_IDENTITY_TOKEN_FILE") !== "") {
    const form = new URLSearchParams({
      Action: "AssumeRoleWithWebIdentity",
      Version: "2011-06-15",
      RoleArn: variable("ROLE_ARN"),
      RoleSessionName: variable("ROLE_SESSION_NAME") || "raftkv",
      WebIdentityToken: await fileIn("WEB_IDENTITY_TOKEN_FILE"),
    });
    const service = new URL(variable("ENDPOINT_URL_STS") || `https://${amazonHost("sts", region)}`);
    const headers = { "content-type": "application/x-www-form-urlencoded" };
    return credentialsIn(await ask("POST", service, headers, form.toString()));
  }
  const relative = variable("CONTAINER_CREDENTIALS_RELATIVE_URI");
  const container =
    relative === "" ? variable("CONTAINER_CREDENTIALS_FULL_URI") : `http://169.254.170.2${relative}`;
  if (container !== "") {
    const authorization =
      (await fileIn("CONTAINER_AUTHORIZATION_TOKEN_FILE")) || variable("CONTAINER_AUTHORIZATION_TOKEN");
    return credentialsIn(await ask("GET", new URL(container), authorization === "" ? {} : { authorization }));
  }
  const instance = variable("EC2_METADATA_SERVICE_ENDPOINT") || "http://169.254.169.254";
  const lifetime = { "x-aws-ec2-metadata-token-ttl-seconds": "300" };
  const token = {
    "x-aws-ec2-metadata-token": await ask("PUT", new URL("/latest/api/token", instance), lifetime),
  };
  const roles = new URL("/latest/meta-data/iam/security-credentials/", instance);
  const role = encodeURIComponent((await ask("GET", roles, token)).trim());
  return credentialsIn(await ask("GET", new URL(role, roles), token));
}

function credentialsIn(text: string): Credentials {
  const accessKey = fieldOf(text, "AccessKeyId");
  const secretKey = fieldOf(text, "SecretAccessKey");
  const expiresMs = Date.parse(fieldOf(text, "Expiration"));
  if (accessKey === "" || secretKey === "" || Number.isNaN(expiresMs))
    throw new Error("the answer holds no key");
  return {
    accessKey,
    secretKey,
    sessionToken: fieldOf(text, "SessionToken") || fieldOf(text, "Token"),
    expiresMs,
  };
}

/** Reads a field of an answer in XML or JSON. `JSON.parse` would quote the secrets of a malformed answer in its error. */
function fieldOf(text: string, name: string): string {
  const value = new RegExp(`(?:<${name}>|"${name}"\\s*:\\s*")([^<"]*)`).exec(text)?.[1] ?? "";
  return value.replaceAll("\\/", "/").trim();
}
