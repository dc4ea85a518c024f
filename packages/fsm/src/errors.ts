/** The body of a log entry is not a valid command. */
export class CommandFormatError extends Error {
  override readonly name = "CommandFormatError";
  readonly code = "BAD_COMMAND";
}

/** A log entry or a piece of the checkpointed state was written by a newer version. */
export class NewerFormatError extends Error {
  override readonly name = "NewerFormatError";
  readonly code = "NEWER_FORMAT";
  readonly format: number;

  constructor(what: string, { format, known }: { readonly format: number; readonly known: number }) {
    super(
      `${what} is of format ${format}, and this version understands formats up to ${known}: ` +
        "start the version that wrote it, or a newer one",
    );
    this.format = format;
  }
}

export class CatalogFormatError extends Error {
  override readonly name = "CatalogFormatError";
  readonly code = "BAD_CATALOG";
}

export class MetadataFormatError extends Error {
  override readonly name = "MetadataFormatError";
  readonly code = "BAD_SMALL_STATE";
}

/** A command exceeds an admission limit and was not proposed. Retrying will not help. */
export class CommandTooLargeError extends Error {
  override readonly name = "CommandTooLargeError";
  readonly code = "TOO_LARGE";
  /** The name of the limit, as in `CommandLimits`. */
  readonly limit: string;
  readonly max: number;
  readonly found: number;

  constructor(limit: string, facts: { readonly max: number; readonly found: number; readonly what: string }) {
    super(`${facts.what}: ${facts.found}, and ${limit} allows ${facts.max}`);
    this.limit = limit;
    this.max = facts.max;
    this.found = facts.found;
  }
}

/** A command is invalid and was not proposed. */
export class InvalidCommandError extends Error {
  override readonly name = "InvalidCommandError";
  readonly code = "INVALID_ARGUMENT";
}
