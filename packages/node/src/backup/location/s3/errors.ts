import { BackupError } from "../../errors.js";
import type { BackupErrorCode } from "../../errors.js";

/** An error from the minio library, from a socket, or for one key of a batch deletion. */
export interface S3Failure {
  readonly code?: unknown;
  readonly message?: unknown;
  /** The library throws an error that came with status 200 under these names. */
  readonly Code?: unknown;
  readonly Message?: unknown;
  readonly region?: unknown;
  readonly amzBucketRegion?: unknown;
}

/** The first row whose pattern matches "STATUS CODE" applies. Providers have their own codes for a full bucket. */
// prettier-ignore
const CAUSES: readonly (readonly [RegExp, BackupErrorCode, string])[] = [
  [/NoSuchBucket/, "BACKUP_MISSING", "the bucket does not exist: create it, or correct its name"],
  [/^429|SlowDown|TooManyRequests|Throttl|RequestLimitExceeded/, "BACKUP_UNAVAILABLE", "the server throttles requests: try again later"],
  [/^507|Quota|StorageFull|InsufficientStorage/i, "BACKUP_FULL", "the bucket is full: make room, or lower --backup-keep-ms"],
  [/^30[17]|AuthorizationHeaderMalformed|IllegalLocationConstraint/, "BACKUP_UNAVAILABLE", "the bucket is elsewhere: correct region= or endpoint= in the URL"],
  [/InvalidObjectState/, "BACKUP_DENIED", "an object is archived: bring it back with the provider's tools, and end the rule that archives this prefix"],
  [/SecondLevelDomainForbidden|PathStyleDomainForbidden|VirtualHostDomainRequired/, "BACKUP_DENIED", "the server wants the bucket in its host name: add &addressing=host to the URL"],
  [/RequestTimeTooSkewed/, "BACKUP_DENIED", "this machine's clock is wrong: set it"],
  [/InvalidAccessKeyId|SignatureDoesNotMatch|ExpiredToken|InvalidToken/, "BACKUP_DENIED", "the credentials are refused: check the AWS_* variables, and endpoint= in the URL"],
  [/^40[13]|AccessDenied/, "BACKUP_DENIED", "access is denied: allow s3:ListBucket, s3:GetObject, s3:PutObject and s3:DeleteObject"],
  [/CERT|SELF_SIGNED|UNABLE_TO_VERIFY/, "BACKUP_UNAVAILABLE", "the server's certificate is not trusted: check endpoint=, or name its authority in NODE_EXTRA_CA_CERTS"],
  [/MODULE_NOT_FOUND/, "BACKUP_UNAVAILABLE", "the library for S3 is missing: install the package minio"],
  [/^5|InternalError|ServiceUnavailable/, "BACKUP_UNAVAILABLE", "the server fails: check its health and its free space"],
];

/**
 * Converts a failure into a `BackupError` that names the likely cause and remedy.
 * @param doing begins the message, as in `cannot list s3://bucket`.
 * @param secrets are blanked, because a server may quote the request in its answer.
 */
export function s3Error(
  doing: string,
  status: number,
  failure: S3Failure,
  secrets: readonly string[],
): BackupError {
  const text = (value: unknown): string => (typeof value === "string" ? value : "");
  const answer = `${status > 200 ? status : ""} ${text(failure.code ?? failure.Code)}`.trim();
  const [, code = "BACKUP_UNAVAILABLE", cause = "check the network, and endpoint= in the URL"] =
    CAUSES.find(([pattern]) => pattern.test(answer)) ?? [];
  const region = text(failure.amzBucketRegion) || text(failure.region);
  const said = text(failure.message ?? failure.Message);
  const details = [answer, said, region === "" ? "" : `region ${region}`].filter((part) => part !== "");
  const shown = secrets
    .filter((secret) => secret !== "")
    .reduce((rest, secret) => rest.replaceAll(secret, "…"), details.join(", "));
  return new BackupError(code, `${doing}: ${cause} (${shown.replaceAll(/[\s\p{C}]+/gu, " ").slice(0, 300)})`);
}
