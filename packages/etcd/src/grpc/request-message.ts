import { gunzipSync } from "node:zlib";
import { STATUS, StatusError } from "../wire/status.js";

/** Each message is preceded by a one-byte compression flag and a four-byte length. */
export const PREFIX_BYTES = 5;

/** Decompresses a message. @throws {StatusError} with grpc-go's error messages, which clients expect. */
export function decompressed(bytes: Buffer, flag: number, encoding: string | null, bytesMax: number): Buffer {
  if (flag !== 1) throw failure(STATUS.internal, `received unexpected payload format ${flag}`);
  if (encoding === null || encoding === "identity")
    throw failure(STATUS.internal, "compressed flag set with identity or empty encoding");
  if (encoding !== "gzip")
    throw failure(STATUS.unimplemented, `Decompressor is not installed for grpc-encoding "${encoding}"`);
  try {
    return gunzipSync(bytes, { maxOutputLength: bytesMax });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ERR_BUFFER_TOO_LARGE")
      throw failure(
        STATUS.resourceExhausted,
        `received message after decompression larger than max ${bytesMax}`,
      );
    throw failure(STATUS.internal, `failed to decompress the received message: ${(error as Error).message}`);
  }
}

function failure(code: number, text: string): StatusError {
  return new StatusError({ code, message: `grpc: ${text}` });
}
