import type { Refused } from "@raftkv/fsm";
import type { RequestRefusal } from "../base/refusals.js";
import { unavailable } from "../base/refusals.js";
import { shellWord } from "../base/visible-text.js";
import type { Login } from "./login.js";
import { quoted, shownName } from "./names.js";

export const NO_LOGIN: RequestRefusal = {
  code: "UNAUTHENTICATED",
  message:
    "authentication is on and the client is not logged in, or its user was deleted or changed password",
};
export const NOT_ROOT: RequestRefusal = { code: "PERMISSION_DENIED", message: "this needs the role root" };
export const WRONG_PASSWORD: RequestRefusal = {
  code: "LOGIN_FAILED",
  message: "the name or the password is wrong",
};
export const WRONG_TICKET: RequestRefusal = {
  code: "LOGIN_FAILED",
  message: "the ticket is invalid or has expired",
};
export const NOT_CURRENT = unavailable(
  "the login failed, but this node cannot reach a leader and may not know the latest users",
);
export const BEHIND = unavailable("this node is behind its leader, and may not know the latest permissions");

/** The wording for each kind of missing permission. It completes "the user may not …". */
const LACKS: Readonly<Record<string, string>> = {
  read: "read the key",
  write: "write the key",
  readRange: "read the whole range that begins at",
  writeRange: "write the whole range that begins at",
  readStream: "read the stream",
  writeStream: "write the stream",
};

/** Tells the holder of a certificate which user is missing. */
export function toldTo({ commonName }: Login, refusal: RequestRefusal): RequestRefusal {
  if (refusal.code !== "UNAUTHENTICATED" || commonName === null) return refusal;
  const name = shownName(commonName);
  const advice = `root can add it with \`raftkv user add ${shellWord(name)} --no-password\``;
  return { ...refusal, message: `the certificate's user ${quoted(name)} does not exist: ${advice}` };
}

export function isDenial(code: string): boolean {
  return code === "UNAUTHENTICATED" || code === "PERMISSION_DENIED";
}

/**
 * Builds the message for a denial from the state machine. It reveals nothing that was not in the request (A3). The name
 * of the denial's first fact says what is missing: it is "root", "lease" or a key of `LACKS`.
 */
export function denialOf({ code, facts, key }: Refused): RequestRefusal {
  if (code === "UNAUTHENTICATED") return NO_LOGIN;
  const [fact = "root"] = Object.keys(facts);
  if (fact === "root") return NOT_ROOT;
  const what =
    key === undefined ? `write all keys of the lease ${facts[fact]}` : `${LACKS[fact]} ${quoted(key)}`;
  // A common mistake is to grant a permission on the stream's exact name, which covers none of its records.
  const access = fact === "writeStream" ? " (write, or append for appends only)" : "";
  const hint = fact.endsWith("Stream") ? `, which needs a permission on a prefix of its name${access}` : "";
  return { code: "PERMISSION_DENIED", message: `the user may not ${what}${hint}` };
}

/** Builds the message for a change to users or roles that the state machine has refused. */
export function changeRefusalOf({ code, facts }: Refused): RequestRefusal {
  const forRoot = "authentication needs a user root with the role root";
  if ("root" in facts)
    return { code, message: `${forRoot}: ${code === "NOT_GRANTED" ? "grant it" : "add that user"} first` };
  if (code === "ROOT_NEEDED") return { code, message: `${forRoot}, and it is on` };
  if (code === "NOT_GRANTED") {
    const message =
      "permission" in facts
        ? "the role has no permission for exactly that range"
        : "the user does not have that role";
    return { code, message };
  }
  const what = code.startsWith("USER") ? "user" : "role";
  return {
    code,
    message: code.endsWith("EXISTS")
      ? `there is a ${what} of that name already`
      : `there is no ${what} of that name`,
  };
}
