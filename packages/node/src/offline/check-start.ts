import { existsSync } from "node:fs";
import { join } from "node:path";
import { fileSystemSpace } from "@raftkv/store";
import { openConfigFile } from "../settings/config-file.js";
import { remarksOnName } from "../settings/given-path.js";
import { demandMounted, remarksOnMounts } from "../data-dir/mount-marker.js";
import type { FileSystemSpace } from "../data-dir/disk-space.js";
import { ListenError } from "../base/errors.js";
import { formatHostPort } from "../settings/host-port.js";
import type { HostPort } from "../settings/host-port.js";
import { checkDataDirectory } from "../data-dir/identity.js";
import { KNOBS } from "../settings/knobs.js";
import { readNodeOptions } from "../settings/options.js";
import type { NodeOptions } from "../settings/options.js";
import { readQuarantine } from "../data-dir/quarantine.js";
import { SETTINGS } from "../settings/setting-table.js";
import { Settings, environmentNameOf } from "../settings/settings.js";
import type { Environment, RawNodeOptions } from "../settings/settings.js";
import { SETTING_NAMES, warnOfUnknown } from "../settings/unknown-settings.js";
import { readCertificates, remarksOn } from "../settings/certificates.js";
import type { CertificateFiles } from "../settings/certificates.js";
import { tryAddress } from "../net/try-addresses.js";
import { demandWritable } from "../data-dir/writable-directory.js";

const OPTIONS = [...Object.keys(SETTINGS), ...Object.keys(KNOBS)] as (
  | keyof typeof SETTINGS
  | keyof typeof KNOBS
)[];

/** Variables of ours that are no setting of a node. */
const OTHER_VARIABLES =
  /^RAFTKV_(?:CONFIG|ENDPOINTS|CLUSTER_ID$|LOCK_|SEED$|TEST_|CACERT$|CERT$|KEY$|USER$|PASSWORD_FILE$)/;

type Statfs = (path: string) => Promise<FileSystemSpace>;

/** A node that could be started as it was told. */
export interface StartReport {
  readonly options: NodeOptions;
  /** Whether the directory holds a node already. */
  readonly resumes: boolean;
  /** Every setting that is given, and where. */
  readonly given: readonly { readonly option: string; readonly setting: string; readonly text: string }[];
  /** What does not keep the node from starting, and may yet not be meant. */
  readonly remarks: readonly string[];
}

/**
 * Looks at everything that a start would need, and changes nothing: settings, what the data directory holds, whether it
 * can be written, whether the addresses are this machine's.
 * @throws what `parseNodeOptions` and `startNode` would throw. @throws {ReplicaDiffersError} it would start, and never serve.
 */
export async function checkStart(
  raw: RawNodeOptions,
  environment: Environment,
  statfsOf: Statfs = fileSystemSpace,
): Promise<StartReport> {
  warnOfUnknown("checkStart()", raw, SETTING_NAMES);
  const settings = new Settings(raw, environment, openConfigFile(raw.config, environment["RAFTKV_CONFIG"]));
  const options = readNodeOptions(settings);
  demandMounted(options.dataDir);
  const existing = demandWritable(options.dataDir, settings.nameOf("dataDir"));
  checkDataDirectory(options);
  const quarantine = readQuarantine(options.dataDir);
  if (quarantine !== null) throw quarantine;
  const remarks = [
    ...unknownVariables(environment),
    ...remarksOnName(options.dataDir),
    ...remarksOnMounts(options.dataDir),
    ...(await spaceRemarks(options, existing, statfsOf)),
    ...(await addressRemarks(options.listenClient)),
    ...(await addressRemarks(options.listenPeer)),
    ...certificateRemarks(options.clientCertificates, options.advertiseClient),
    ...certificateRemarks(options.peerCertificates, options.advertisePeer),
  ];
  const given = OPTIONS.flatMap((option) => {
    const found = settings.given(option);
    return found === null ? [] : [{ option, ...found }];
  });
  return { options, resumes: existsSync(join(options.dataDir, "node.json")), given, remarks };
}

async function spaceRemarks(
  { spaceReserveBytes, walSegmentBytes }: NodeOptions,
  path: string,
  statfsOf: Statfs,
): Promise<string[]> {
  const { bavail, blocks, bsize } = await statfsOf(path);
  const freeBytes = bavail * bsize;
  const neededBytes = Math.min(spaceReserveBytes, (blocks * bsize) / 2) + walSegmentBytes;
  if (freeBytes >= neededBytes) return [];
  return [`${freeBytes} bytes are free in ${path}: below ${neededBytes} the node refuses writes (NO_SPACE)`];
}

/** @throws {ListenError} the address is none of this machine's, or not for this user. */
async function addressRemarks(address: HostPort): Promise<string[]> {
  try {
    await tryAddress(address);
  } catch (error) {
    const { cause } = error as { readonly cause?: NodeJS.ErrnoException };
    if (!(error instanceof ListenError) || cause?.code !== "EADDRINUSE") throw error;
    return [`${formatHostPort(address)} is in use now: a node that runs there must be stopped first`];
  }
  return [];
}

function certificateRemarks(files: CertificateFiles | null, advertised: HostPort): readonly string[] {
  return files === null ? [] : remarksOn(files, readCertificates(files), advertised.host);
}

/** A misspelt variable is no error, since Kubernetes sets some of its own; but it has no effect. */
function unknownVariables(environment: Environment): string[] {
  const known = new Set(OPTIONS.map(environmentNameOf));
  return Object.keys(environment)
    .filter((name) => name.startsWith("RAFTKV_") && !known.has(name) && !OTHER_VARIABLES.test(name))
    .sort()
    .map((name) => `${name} is no setting, and has no effect`);
}
