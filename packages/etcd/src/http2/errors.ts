/** The error codes of RFC 9113, section 7, that this server sends. */
export const ERROR = {
  none: 0,
  protocol: 1,
  internal: 2,
  flowControl: 3,
  streamClosed: 5,
  frameSize: 6,
  refusedStream: 7,
  compression: 9,
  enhanceYourCalm: 11,
} as const;

/** A client error that is fatal to the whole connection (RFC 9113, 5.4.1). */
export class ConnectionError extends Error {
  override readonly name = "ConnectionError";
  readonly code: number;

  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

export class CompressionError extends ConnectionError {
  constructor(message: string) {
    super(ERROR.compression, `headers cannot be decoded: ${message}`);
  }
}
