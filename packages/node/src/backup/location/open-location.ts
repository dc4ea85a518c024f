import type { Environment } from "../../settings/settings.js";
import { DirectoryLocation } from "./directory.js";
import type { Location } from "./location.js";
import { S3Location } from "./s3/s3.js";

/** Makes no request. @param url is a result of `locationOf`. */
export function openLocation(url: string, environment: Environment): Location {
  return url.startsWith("s3://") ? new S3Location(url, environment) : new DirectoryLocation(url);
}
