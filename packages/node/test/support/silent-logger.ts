import type { Logger } from "../../dist/log-lines/logger.js";
import { standIn } from "./stand-in.js";

export const SILENT: Logger = standIn({ info() {}, warn() {}, error() {} });
