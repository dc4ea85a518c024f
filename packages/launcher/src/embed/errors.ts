/** An error of `embedNode` or of its node. Callers match on `code`, never on the message. */
export class EmbedError extends Error {
  override readonly name = "EmbedError";
  readonly code: "BAD_CONFIGURATION" | "NOT_INSTALLED" | "NODE_FAILED";
  /** For NODE_FAILED, the exit code of the node's process. */
  readonly exitCode: number | null;

  constructor(code: EmbedError["code"], message: string, exitCode: number | null = null) {
    super(message);
    this.code = code;
    this.exitCode = exitCode;
  }
}
