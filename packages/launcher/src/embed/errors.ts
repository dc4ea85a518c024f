/**
 * An error of `embedNode` or of its node. Callers match on `code`, never on the message. `raftkv/embed` exports only
 * its type.
 */
export class EmbedError extends Error {
  /** Always "EmbedError". */
  override readonly name = "EmbedError";
  /** The cause: an option or TLS file is unusable, raftkv's files are missing, or the node has failed for good. */
  readonly code: "BAD_CONFIGURATION" | "NOT_INSTALLED" | "NODE_FAILED";
  /** For NODE_FAILED, the exit code of the node's process. */
  readonly exitCode: number | null;

  /** @internal */
  constructor(code: EmbedError["code"], message: string, exitCode: number | null = null) {
    super(message);
    this.code = code;
    this.exitCode = exitCode;
  }
}
