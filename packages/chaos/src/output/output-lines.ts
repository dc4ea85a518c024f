import { StringDecoder } from "node:string_decoder";
import { stripVTControlCharacters } from "node:util";
import { LINE_LENGTH_MAX } from "../report/timeline.js";

export type OnLine = (line: string) => void;

/** Splits a program's output into lines, and removes their colours and other terminal codes. */
export class OutputLines {
  readonly #onLine: OnLine;
  readonly #decoder = new StringDecoder();
  /** The start of a line whose end has not come yet. It is cut short, so that it cannot fill the memory. */
  #openLine = "";

  constructor(onLine: OnLine) {
    this.#onLine = onLine;
  }

  add(bytes: Buffer): void {
    const lines = (this.#openLine + this.#decoder.write(bytes)).split(/\r?\n/);
    const unfinished = lines.pop() ?? "";
    this.#openLine = unfinished.slice(0, LINE_LENGTH_MAX);
    for (const line of lines) this.#onLine(stripVTControlCharacters(line));
  }

  /** Reports a last line that has no end. */
  flush(): void {
    if (this.#openLine !== "") this.add(Buffer.from("\n"));
  }
}
