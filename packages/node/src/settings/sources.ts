import type { ConfigFile } from "./config-file.js";
import type { NodeOptions, TlsFileName, TlsOptions } from "./node-options.js";
import type { Environment, Given } from "./settings.js";
import { ConfigurationError, environmentNameOf, flagOf } from "./settings.js";

/** Unvalidated settings, named as in `NodeOptions` except for `init`, `join` and the individual TLS files. */
export type RawNodeOptions = {
  /** The path of a YAML config file. */
  readonly config?: string | undefined;
} & { readonly [name in RawTextName | RawFlagName]?: string | number | boolean | undefined };

/** The names of the settings that take a value. */
export type RawTextName = Exclude<keyof NodeOptions, "start" | keyof TlsOptions | RawFlagName> | TlsFileName;

/** The names of the settings that are either on or off. */
export type RawFlagName =
  | "auto"
  | "autoRestore"
  | "init"
  | "join"
  | "insecure"
  | "witness"
  | "clientCertAuth"
  | "authWithoutPeerTls"
  | "initialAuth";

/** Looks up settings: a flag overrides a variable, which overrides the file. An empty variable counts as unset. */
export class Settings {
  readonly #raw: RawNodeOptions;
  readonly environment: Environment;
  readonly #file: ConfigFile | null;

  constructor(raw: RawNodeOptions, environment: Environment, file: ConfigFile | null) {
    this.#raw = raw;
    this.environment = environment;
    this.#file = file;
  }

  given(option: RawTextName | RawFlagName): Given | null {
    const flag = this.#raw[option];
    if (flag !== undefined) return { setting: flagOf(option), text: String(flag) };
    const setting = environmentNameOf(option);
    const text = this.environment[setting];
    if (text !== undefined && text.trim() !== "") return { setting, text };
    return this.#file?.given(option) ?? null;
  }

  /** Returns what the settings file says, even if a flag or a variable overrides it. */
  inFile(option: RawTextName): Given | null {
    return this.#file?.given(option) ?? null;
  }

  /** Returns the name under which the user gave the setting, for error messages. */
  nameOf(option: RawTextName | RawFlagName): string {
    return this.given(option)?.setting ?? flagOf(option);
  }

  isOn(option: RawFlagName): boolean {
    const given = this.given(option);
    if (given === null) return false;
    const text = given.text.trim().toLowerCase();
    if (text === "true" || text === "1") return true;
    if (text === "false" || text === "0") return false;
    throw new ConfigurationError(given.setting, given.text, "true or false");
  }

  parsed<T>(option: RawTextName, allowed: string, parse: (text: string) => T | null): T | null {
    const given = this.given(option);
    if (given === null) return null;
    const value = parse(given.text);
    if (value === null) throw new ConfigurationError(given.setting, given.text, allowed);
    return value;
  }

  required<T>(option: RawTextName, allowed: string, parse: (text: string) => T | null): T {
    const value = this.parsed(option, allowed, parse);
    if (value === null) throw new ConfigurationError(flagOf(option), null, allowed);
    return value;
  }
}
