import type { Change, Operation, Step } from "./history.js";

/** Formats an operation on one line, with its process and its positions in the history. */
export function describeOperation(operation: Operation): string {
  const end = operation.return === null ? "open" : `return ${operation.return}`;
  return `process ${operation.process}: ${summarize(operation)} (call ${operation.call}, ${end})`;
}

/** Formats an operation's request and response. */
export function summarize(operation: Operation): string {
  const [request, response] = requestAndResponse(operation);
  if (operation.outcome === "fail") return `${request} failed`;
  if (operation.outcome !== "ok") return `${request} -> ?`;
  if (operation.op === "put") return request + reported({ revision: operation.revision });
  return response === null ? request : `${request} -> ${response}`;
}

/** The response is null if it has nothing to show. It means something only if the outcome is `ok`. */
function requestAndResponse(operation: Operation): [request: string, response: string | null] {
  switch (operation.op) {
    case "read":
      return ["read", operation.value === null ? "unset" : JSON.stringify(operation.value)];
    case "write":
    case "put":
    case "add":
    case "append":
      return [`${operation.op} ${JSON.stringify(operation.value)}`, null];
    case "cas": {
      const request = `cas ${JSON.stringify(operation.expected)} to ${JSON.stringify(operation.value)}`;
      return [request, operation.swapped === true ? "swapped" : "refused"];
    }
    case "get": {
      const { createRevision, modRevision, value, version } = operation;
      const facts = reported({ revision: modRevision, created: createRevision, version });
      return ["get", (value === null ? "missing" : JSON.stringify(value)) + facts];
    }
    case "delete": {
      const found = yesOrNo(operation.deleted, "deleted", "nothing there") ?? "done";
      return ["delete", found + reported({ revision: operation.revision })];
    }
    case "members":
      return ["members", `${operation.values.length} elements`];
    case "increment":
      return [`increment by ${operation.by}`, operation.total === null ? "done" : String(operation.total)];
    case "total":
      return ["total", String(operation.total)];
    case "txn":
      return [operation.steps.map((step) => summarizeStep(step)).join(", "), null];
    case "transfer": {
      const { amount, done, from, to } = operation;
      return [`transfer ${amount} from ${from} to ${to}`, yesOrNo(done, "done", "refused")];
    }
    case "balances":
      return ["balances", JSON.stringify(operation.balances)];
    case "submit":
      return [`submit ${operation.appender}:${operation.sequence}`, null];
    case "log":
      return ["log", `${operation.entries?.length ?? 0} entries`];
    case "acquire":
      return ["acquire", operation.token === null ? "held by another" : `token ${operation.token}`];
    case "release":
      return [`release token ${operation.token}`, null];
    case "guarded":
      return [`use token ${operation.token}`, yesOrNo(operation.accepted, "accepted", "refused")];
    case "grant":
      return [`grant for ${operation.ttlMs} ms`, null];
    case "renew":
      return ["renew", yesOrNo(operation.found, "renewed", "not found")];
    case "revoke":
      return ["revoke", null];
    case "alive":
      return ["look", yesOrNo(operation.alive, "there", "gone")];
    case "change": {
      const request = `change ${operation.changes.map(summarizeChange).join(", ")}`;
      return [request, operation.revision === null ? null : `revision ${operation.revision}`];
    }
    case "watch":
      return [`watch from ${operation.from}`, `${operation.received?.length ?? 0} messages`];
    case "publish": {
      const { bodies, first } = operation;
      return [`publish ${bodies.join(", ")}`, first === null ? "refused" : `at ${first}`];
    }
    case "consume":
      return [`consume from ${operation.from}`, `${operation.records?.length ?? 0} records`];
    case "trim":
      return [`trim below ${operation.seq}`, null];
    case "fence":
      return [`fence ${operation.fence}`, null];
  }
}

function yesOrNo(answer: boolean | null, yes: string, no: string): string | null {
  if (answer === null) return null;
  return answer ? yes : no;
}

function summarizeStep([kind, key, element]: Step): string {
  if (kind === "append") return `append ${JSON.stringify(element)} to ${key}`;
  return `read ${key} ${element === null ? "-> ?" : `-> [${element.join(" ")}]`}`;
}

export function summarizeChange([key, value]: Change): string {
  return value === null ? `delete ${key}` : `${key} = ${JSON.stringify(value)}`;
}

/** Formats the response fields that were reported, as " (revision 5, version 2)". */
function reported(facts: Readonly<Record<string, number | null>>): string {
  const known = Object.entries(facts).filter(([, value]) => value !== null);
  return known.length === 0 ? "" : ` (${known.map(([name, value]) => `${name} ${value}`).join(", ")})`;
}
