import type { Argv } from "yargs";
import type { ClusterOptions } from "../../connect/cluster-request.js";
import { clusterOptions, requiredOperand } from "../../input/shared-options.js";

export interface StreamArguments extends ClusterOptions {
  readonly name: string;
}

export const NAME = requiredOperand("the stream's name");

export function streamOptions<T>(parser: Argv<T>, limit?: string) {
  return clusterOptions(parser.positional("name", NAME), limit);
}
