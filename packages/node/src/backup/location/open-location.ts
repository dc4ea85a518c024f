import type { Environment } from "../../settings/settings.js";
import { DirectoryLocation } from "./directory.js";
import type { Location } from "./location.js";

/** Makes no request. @param url is a result of `locationOf`. */
export function openLocation(url: string, _environment: Environment): Location {
  return new DirectoryLocation(url);
}
