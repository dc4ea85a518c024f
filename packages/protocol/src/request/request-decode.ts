import { ProtocolError } from "../errors.js";
import { DEADLINE_MS_MAX } from "../limits.js";
import type { Limits } from "../limits.js";
import { unpackArray } from "../wire/frame-reader.js";
import { describe, isCount, tuple } from "../wire/values.js";
import { CLIENT_FRAME_REQUESTS } from "../op.js";
import type { Op } from "../op.js";
import { FIELDS, takesExtra, toBody } from "./request-bodies.js";
import { RequestFault } from "./request-fault.js";
import type { ClientFrame, ClientRequest, RefusedRequest, SessionPlace } from "./request.js";

/** A frame has three fields, and its session header has two. */
const FRAME_VALUES = 5;
/** The maximum number of values per request or nested operation: the array itself plus its fields. */
const OPERATION_VALUES_MAX = 1 + Math.max(...FIELDS.map((fields) => fields ?? 0));

/**
 * Decodes and validates one frame from a client (C6, C7). An invalid request does not affect the others. It is returned
 * in `refused`, so that the node can send an error reply.
 * @throws {ProtocolError} if the frame itself is malformed. Close the connection with CLOSE_PROTOCOL_ERROR.
 */
export function decodeClientFrame(bytes: Buffer, limits: Limits): ClientFrame {
  if (bytes.length > limits.frameBytes) {
    throw new ProtocolError(`a frame of ${bytes.length} bytes: ${limits.frameBytes} are allowed`);
  }
  // Nested operations count too, so that a small frame cannot demand unbounded work (C5).
  const operations = { left: Math.max(limits.frameRequests, limits.operationsInTxn + 1) };
  const frame = unpackArray(bytes, FRAME_VALUES + operations.left * OPERATION_VALUES_MAX);
  if (frame.length !== 3 || frame[0] !== CLIENT_FRAME_REQUESTS) {
    throw new ProtocolError(
      `a frame from a client is [${CLIENT_FRAME_REQUESTS}, session, requests], this begins with ${describe(frame[0])}`,
    );
  }
  const session = frame[1] === null ? null : toSession(frame[1]);
  const items = frame[2];
  if (!Array.isArray(items))
    throw new ProtocolError(`the requests are ${describe(items)}: an array is expected`);
  if (items.length > limits.frameRequests) {
    throw new ProtocolError(`a frame of ${items.length} requests: ${limits.frameRequests} are allowed`);
  }
  const requests: ClientRequest[] = [];
  const refused: RefusedRequest[] = [];
  for (const item of items as readonly unknown[]) {
    if (!Array.isArray(item)) throw new ProtocolError(`a request is ${describe(item)}: an array is expected`);
    const fields = item as readonly unknown[];
    const requestId = fields[0];
    // A request without an id cannot be answered, so the connection must be closed.
    if (!isCount(requestId) || requestId === 0) {
      throw new ProtocolError(
        `a request's number is ${describe(requestId)}: a whole number from 1 is expected`,
      );
    }
    operations.left -= 1;
    try {
      requests.push(toRequest(requestId, fields, limits, operations));
    } catch (error) {
      if (!(error instanceof RequestFault)) throw error;
      refused.push({ requestId, code: error.code, message: error.message, limit: error.limit });
    }
    if (operations.left < 0) {
      throw new ProtocolError(
        `a frame with more requests and operations in them than the ${limits.frameRequests} allowed`,
      );
    }
  }
  return { session, requests, refused };
}

function toSession(value: unknown): SessionPlace {
  const [session, answeredBelow] = tuple(value, 2, "the session's place");
  if (!isCount(session) || session === 0 || !isCount(answeredBelow)) {
    throw new ProtocolError(
      `the session's place is [${describe(session)}, ${describe(answeredBelow)}]: ` +
        "a session's id and the number below which every write was answered are expected",
    );
  }
  return { session, answeredBelow };
}

/**
 * Decodes `[id, op, deadlineMs, …]`. A transaction subtracts its nested operations from `operations.left`, the budget
 * of the whole frame.
 * @throws {RequestFault}
 */
function toRequest(
  requestId: number,
  fields: readonly unknown[],
  limits: Limits,
  operations: { left: number },
): ClientRequest {
  const op = fields[1];
  const length = typeof op === "number" ? FIELDS[op] : undefined;
  if (length === undefined) {
    throw new RequestFault(`the operation is ${describe(op)}: 1 to ${FIELDS.length - 1} are known`);
  }
  if (fields.length !== length && !(fields.length === length + 1 && takesExtra(op))) {
    throw new RequestFault(
      `a request with operation ${String(op)} has ${length} fields, this has ${fields.length}`,
    );
  }
  const deadlineMs = fields[2];
  if (!isCount(deadlineMs) || deadlineMs > DEADLINE_MS_MAX) {
    throw new RequestFault(`the deadline is ${describe(deadlineMs)}: 0 to ${DEADLINE_MS_MAX} ms are allowed`);
  }
  return toBody({ requestId, op: op as Op, deadlineMs }, fields, limits, operations);
}
