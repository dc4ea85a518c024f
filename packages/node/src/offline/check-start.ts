import { existsSync } from "node:fs";
import { join } from "node:path";
import { fileSystemSpace } from "@raftkv/store";
import { Destination } from "../backup/destination.js";
import { openConfigFile } from "../settings/config-file.js";
import { checkPlatform } from "../base/platform.js";
import { demandMounted } from "../data-dir/disks/mount-marker.js";
import type { FileSystemSpace } from "../data-dir/disks/disk-space.js";
import { fileSystemsOf } from "../data-dir/disks/file-systems.js";
import { FIRST_GROUP } from "../group/open-group.js";
import { ListenError } from "../base/errors.js";
import { formatHostPort } from "../settings/host-port.js";
import type { HostPort } from "../settings/host-port.js";
import { checkDataDirectory, readRecord } from "../data-dir/identity.js";
import {
  requireNoUnfinishedRestore,
  requireRestorable,
  warningsAboutRestored,
} from "../data-dir/restored.js";
import { hasHadCluster } from "../data-dir/records/cluster-file.js";
import { NUMERIC_SETTINGS } from "../settings/numeric/table.js";
import { readNodeOptions } from "../settings/options.js";
import { readQuarantine } from "../data-dir/records/quarantine.js";
import { SETTINGS } from "../settings/setting-table.js";
import { environmentNameOf } from "../settings/settings.js";
import type { Environment } from "../settings/settings.js";
import { SETTING_NAMES, refuseUnknown } from "../settings/unknown-settings.js";
import { readCertificates, warningsAbout } from "../settings/tls/certificates.js";
import type { CertificateFiles } from "../settings/tls/certificates.js";
import { tryAddress } from "../net/try-addresses.js";
import { requireWritable } from "../data-dir/disks/writable-directory.js";
import type { NodeOptions } from "../settings/node-options.js";
import { Settings } from "../settings/sources.js";
import type { RawNodeOptions } from "../settings/sources.js";

const OPTIONS = [...Object.keys(SETTINGS), ...Object.keys(NUMERIC_SETTINGS)] as (
  | keyof typeof SETTINGS
  | keyof typeof NUMERIC_SETTINGS
)[];

/** raftkv's environment variables that are not node settings. */
const OTHER_VARIABLES =
  /^RAFTKV_(?:CONFIG|ENDPOINTS|CLIENT_DIR$|CLUSTER_ID$|NEW_CLUSTER$|LOCK_|SEED$|TEST_|CACERT$|CERT$|KEY$|USER$|PASSWORD_FILE$)/;

type Statfs = (path: string) => Promise<FileSystemSpace>;

/** The result of a successful `checkStart`. */
export interface StartReport {
  readonly options: NodeOptions;
  /** Whether the directory already holds a node. */
  readonly resumes: boolean;
  /** Every setting that was given, with its source. */
  readonly given: readonly { readonly option: string; readonly setting: string; readonly text: string }[];
  /** Warnings about things that do not prevent a start but may be unintended. */
  readonly remarks: readonly string[];
}

/**
 * Checks that a node could start, and leaves nothing behind. It validates the settings and the data directory's
 * contents and permissions. It also checks that the listen addresses belong to this machine, and tries
 * the backup's location with an object that it removes again.
 * @throws the errors that `parseNodeOptions` and `startNode` would throw.
 * @throws {ReplicaDiffersError} if the replica is quarantined. Such a node would start but never serve.
 */
export async function checkStart(
  raw: RawNodeOptions,
  environment: Environment,
  statfsOf: Statfs = fileSystemSpace,
): Promise<StartReport> {
  checkPlatform();
  refuseUnknown("checkStart()", raw, SETTING_NAMES);
  const settings = new Settings(raw, environment, openConfigFile(raw.config, environment["RAFTKV_CONFIG"]));
  const options = readNodeOptions(settings);
  demandMounted(options.dataDir);
  const nearestExistingDir = requireWritable(options.dataDir, settings.nameOf("dataDir"));
  requireNoUnfinishedRestore(options.dataDir);
  checkDataDirectory(options);
  requireRestorable(options);
  const quarantine = readQuarantine(options.dataDir);
  if (quarantine !== null) throw quarantine;
  const resumes = existsSync(join(options.dataDir, "node.json"));
  const disks = fileSystemsOf(options.dataDir, FIRST_GROUP).folders.map((folder) =>
    folder === "" ? nearestExistingDir : join(options.dataDir, folder),
  );
  const remarks = [
    ...unknownVariables(environment),
    ...warningsAboutRestored(options),
    ...(resumes || !hasHadCluster(options)
      ? []
      : [
          `${options.clusterFile} shows that this node has had a cluster, so it waits for that one and forms none`,
        ]),
    ...(await Promise.all(disks.map((path) => spaceWarnings(options, path, statfsOf)))).flat(),
    ...(await addressWarnings(options.listenClient)),
    ...(await addressWarnings(options.listenPeer)),
    ...(await backupWarnings(options, resumes, environment)),
    ...certificateWarnings(options.clientCertificates, options.advertiseClient),
    ...certificateWarnings(options.peerCertificates, options.advertisePeer),
  ];
  const given = OPTIONS.flatMap((option) => {
    const givenSetting = settings.given(option);
    return givenSetting === null ? [] : [{ option, ...givenSetting }];
  });
  return { options, resumes, given, remarks };
}

async function spaceWarnings(
  { spaceReserveBytes, walSegmentBytes }: NodeOptions,
  path: string,
  statfsOf: Statfs,
): Promise<string[]> {
  const { bavail, blocks, bsize } = await statfsOf(path);
  const freeBytes = bavail * bsize;
  // This is the threshold for client writes that a running node uses (see `watermarks` in disk-space.ts).
  const neededBytes = Math.min(spaceReserveBytes, (blocks * bsize) / 2) + walSegmentBytes;
  if (freeBytes >= neededBytes) return [];
  return [`${freeBytes} bytes are free in ${path}: below ${neededBytes} the node refuses writes (NO_SPACE)`];
}

/** @throws {ListenError} if the address does not belong to this machine, or this user may not bind it. */
async function addressWarnings(address: HostPort): Promise<string[]> {
  try {
    await tryAddress(address);
  } catch (error) {
    const { cause } = error as { readonly cause?: NodeJS.ErrnoException };
    if (!(error instanceof ListenError) || cause?.code !== "EADDRINUSE") throw error;
    return [`${formatHostPort(address)} is in use now: a node that runs there must be stopped first`];
  }
  return [];
}

/** @throws {BackupError} if a leader could not keep the backup. */
async function backupWarnings(
  { autoRestore, backupKeyFile, backupTo, dataDir }: NodeOptions,
  resumes: boolean,
  environment: Environment,
): Promise<string[]> {
  if (backupTo === undefined || backupKeyFile === undefined) return [];
  const { clusterId = null, restored = null } = resumes ? readRecord(dataDir) : {};
  const destination = new Destination(backupTo, backupKeyFile, environment);
  const backedUpClusters = await destination.try(clusterId).finally(() => destination.location.close());
  if (backedUpClusters.length === 0 || clusterId !== null || restored !== null) return [];
  const otherwise = autoRestore === true ? "restores that backup" : "waits for `raftkv backup restore`";
  return [
    `${backupTo} holds a backup, so this node joins its cluster or ${otherwise}, and founds no empty one`,
  ];
}

function certificateWarnings(files: CertificateFiles | null, advertised: HostPort): readonly string[] {
  return files === null ? [] : warningsAbout(files, readCertificates(files), advertised.host);
}

/** An unknown variable is only a warning, because Kubernetes sets `RAFTKV_` variables of its own. */
function unknownVariables(environment: Environment): string[] {
  const settingVariables = new Set(OPTIONS.map(environmentNameOf));
  return Object.keys(environment)
    .filter(
      (name) => name.startsWith("RAFTKV_") && !settingVariables.has(name) && !OTHER_VARIABLES.test(name),
    )
    .sort()
    .map((name) => `${name} is not a setting, and has no effect`);
}
