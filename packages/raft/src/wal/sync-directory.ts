import { open } from "node:fs/promises";

/**
 * Syncs a directory, because a created, renamed or removed name is durable only after that.
 * The sync may fail with a code in `tolerated`. A failure to open or close the directory is always thrown.
 */
export async function syncDirectory(
  path: string,
  { tolerated = [] }: { readonly tolerated?: readonly string[] } = {},
): Promise<void> {
  const directory = await open(path, "r");
  try {
    await directory.sync();
  } catch (error) {
    if (!tolerated.includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
  } finally {
    await directory.close();
  }
}
