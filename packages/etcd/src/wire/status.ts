export const STATUS = {
  ok: 0,
  canceled: 1,
  unknown: 2,
  invalidArgument: 3,
  deadlineExceeded: 4,
  notFound: 5,
  alreadyExists: 6,
  permissionDenied: 7,
  resourceExhausted: 8,
  failedPrecondition: 9,
  aborted: 10,
  outOfRange: 11,
  unimplemented: 12,
  internal: 13,
  unavailable: 14,
  dataLoss: 15,
  unauthenticated: 16,
} as const;

export interface Status {
  readonly code: number;
  readonly message: string;
}

/** A handler may throw this error instead of calling `Call.fail`. */
export class StatusError extends Error implements Status {
  override readonly name = "StatusError";
  readonly code: number;

  constructor({ code, message }: Status) {
    super(message);
    this.code = code;
  }
}

export const DEADLINE_EXCEEDED: Status = {
  code: STATUS.deadlineExceeded,
  message: "context deadline exceeded",
};
export const SERVER_STOPPED: Status = { code: STATUS.unavailable, message: "etcdserver: server stopped" };

export function messageTooLarge(bytes: number, bytesMax: number): Status {
  const message = `grpc: received message larger than max (${bytes} vs. ${bytesMax})`;
  return { code: STATUS.resourceExhausted, message };
}
