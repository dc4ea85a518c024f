import type { Client, Registration } from "@raftkv/client";
import { willPass } from "@raftkv/client/internal";
import { RETRY_MS, pause } from "../follow.js";
import { COPIES } from "./keys.js";

/** A crash holds a release up for this long. It may have another cause, and a supervisor brings a persistent one back. */
const EXITED_TTL_SECONDS = 60;

/** A copy reports its state in this form, as the JSON value of its registration. */
export interface Report {
  readonly prefix: string;
  readonly digest: string;
  readonly revision: number;
  /** A copy that has "failed" keeps trying. One that has "exited" is left to its supervisor. */
  readonly state: "starting" | "up" | "failed" | "exited";
  /** Whether a copy that has exited had stayed up. One that cannot even start may be on a broken machine. */
  readonly wasUp?: boolean;
  readonly why?: string | undefined;
  /** The digest with which the copy was last up. */
  readonly lastUp?: string | undefined;
  /** The cluster's revision when the copy began. */
  readonly began?: number;
  readonly overridden?: readonly string[];
}

export function reportIn(value: string): Report | null {
  try {
    return JSON.parse(value) as Report | null;
  } catch {
    return null;
  }
}

/** A copy's registration, by which `config status` sees it. No failure of it reaches the program. */
export class Presence {
  readonly #key: string;
  /** The keys of this machine's copies begin with this. */
  readonly #ofHost: string;
  readonly #say: (line: string) => void;
  #last: { client: Client; value: string; registration: Promise<Registration | null> } | null = null;
  #hasWarned = false;

  /** @param name begins with the host's name and a colon. */
  constructor(lock: string, name: string, say: (line: string) => void) {
    this.#key = lock + COPIES + name;
    this.#ofHost = lock + COPIES + name.slice(0, name.indexOf(":") + 1);
    this.#say = say;
  }

  report(client: Client, report: Report): void {
    const last = this.#last;
    const value = JSON.stringify(report);
    if (last?.client === client && last.value === value) return;
    const onError = (error: Error & { code?: string }): null => {
      if (!this.#hasWarned && error.code !== "CLOSED")
        this.#say(`warning: \`config status\` cannot see this copy: ${error.message}`);
      this.#hasWarned ||= error.code !== "CLOSED";
      return null;
    };
    // A registration that was refused is tried again with the next report.
    const earlier = last?.client === client ? last.registration : Promise.resolve(null);
    const registration = earlier.then((one) => one ?? this.#register(client, value)).catch(onError);
    this.#last = { client, value, registration };
    void registration.then((one) => one?.update(value)).catch(onError);
  }

  /** A copy that has crashed leaves a last report, for `config status` and the copies that wait for their turn. */
  async leave(crash: string | null): Promise<void> {
    if (this.#last === null) return;
    const { client, registration, value } = this.#last;
    // A registration leaves the key to a younger lease only once it has had it (C24).
    const last = reportIn(value);
    const own = await registration;
    const report = async (): Promise<void> => {
      const lease = await client.lease({ ttlSeconds: EXITED_TTL_SECONDS });
      lease.stop();
      await client.put(
        this.#key,
        JSON.stringify({ ...last, state: "exited", why: crash, wasUp: last?.state === "up" }),
        {
          lease,
        },
      );
    };
    // The copy exits with the program's code in any case.
    if (crash !== null) await report().catch(() => undefined);
    await own?.close();
  }

  /**
   * The key of a killed predecessor would be counted in place of a copy that is cut off. So the keys of this machine are
   * deleted first, and the copies that live put theirs back at once (C24).
   */
  async #register(client: Client, value: string): Promise<Registration> {
    for (; ; await pause(RETRY_MS)) {
      try {
        for await (const kv of client.range({ prefix: this.#ofHost }))
          if (reportIn(kv.text())?.state !== "exited") await client.delete(kv.key);
        return await client.register(this.#key, value);
      } catch (error) {
        if (!willPass(error, "stale", "quota")) throw error;
      }
    }
  }
}
