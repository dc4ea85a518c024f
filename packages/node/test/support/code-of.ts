/** The code of what it rejects with, or "none". */
export async function codeOf(promise: Promise<unknown>): Promise<string> {
  try {
    await promise;
  } catch (error) {
    // A simulated client has error classes of its own.
    if (error instanceof Error && "code" in error) return String(error.code);
    throw error;
  }
  return "none";
}
