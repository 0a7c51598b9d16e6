import type { SavedCluster } from '../../services/cloudhsm/index.ts';
import { BackupError, damagedBackup } from '../errors.ts';

export const MANIFEST_FILE = 'manifest.json';
export const STORE_COPY = 'store.db';
/** The engine's MAC over the manifest: 33 bytes in hexadecimal digits and a line feed. */
export const MAC_FILE = 'manifest.mac';
/** Format 2 added backups of HSM clusters. */
const FORMAT = 2;

export interface BackupFile {
  /** Relative to the backup's folder, with `/` as the separator. */
  readonly path: string;
  /** Bytes. */
  readonly size: number;
  /** Hex. */
  readonly sha256: string;
}

export interface Manifest {
  readonly format: 1 | typeof FORMAT;
  readonly id: string;
  /** When the copy of the store started, in milliseconds since the epoch. */
  readonly created: number;
  /** Version of the Lockholm that wrote it. */
  readonly lockholm: string;
  readonly store: {
    readonly schema: number;
    readonly position: string;
  };
  readonly journal: {
    readonly node: string;
    /** Index of the oldest entry. */
    readonly first: number;
    /** Index after the last entry. */
    readonly end: number;
    /** The store has the changes of all entries before this one. */
    readonly inStore: number;
    /** Hex leaf hash of entry `end` - 1. */
    readonly lastLeaf: string;
  };
  readonly domain: {
    readonly epoch: number;
    /** Ids of the domain keys that tokens in the store may be under. */
    readonly keys: readonly number[];
  };
  readonly files: readonly BackupFile[];
  /** The number of S3 objects in the store. Their content is not backed up. Absent in older backups. */
  readonly objects?: number;
  /** Which keys of each HSM cluster the backup contains. Absent in format 1. */
  readonly clusters?: readonly SavedCluster[];
}

/** The input of the engine's MAC, in the form of a row. */
export const manifestRow = ({ id, format }: Pick<Manifest, 'id' | 'format'>, bytes: Uint8Array) => ({
  table: 'backup-manifest',
  id,
  version: format,
  content: bytes,
});

/** Parses and validates a manifest. Throws BackupError `damaged`, or `newer` if its format is too recent. */
export function parseManifest(bytes: Uint8Array, backup: string): Manifest {
  let value: unknown;
  try {
    value = JSON.parse(Buffer.from(bytes).toString());
  } catch {
    throw damagedBackup(backup, `${MANIFEST_FILE} is not JSON`);
  }
  const format = isObject(value) ? value.format : undefined;
  if (typeof format === 'number' && format > FORMAT)
    throw new BackupError(
      'newer',
      `backup ${backup} has format ${format}, this Lockholm knows formats up to ${FORMAT}: use the Lockholm that ` +
        'wrote it or a later one',
    );
  if (!isManifest(value)) throw damagedBackup(backup, `${MANIFEST_FILE} is incomplete`);
  return value;
}

type Fields = Readonly<Record<string, unknown>>;
const isObject = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value);
const isCount = (value: unknown): boolean => Number.isSafeInteger(value) && Number(value) >= 0;
const isText = (value: unknown, form: RegExp): boolean => typeof value === 'string' && form.test(value);
const HASH = /^[0-9a-f]{64}$/;
/** Paths that cannot leave the folder of the backup. */
const FILE =
  /^(?:store\.db|journal\/(?:[0-9]{12}\.(?:log|bodies)|kept\.json)|hsm-backups\/backup-[2-7a-zA-Z]{11,16})$/;

function isManifest(value: unknown): value is Manifest {
  if (!isObject(value)) return false;
  const { format, id, created, lockholm, store, journal, domain, files, objects = 0, clusters = [] } = value;
  return (
    (format === 1 || format === FORMAT) &&
    isText(id, /^[0-9A-Za-z-]{1,64}$/) &&
    isCount(created) &&
    isText(lockholm, /^[\w.+-]{1,64}$/) &&
    isObject(store) &&
    isCount(store.schema) &&
    isText(store.position, /^[0-9]{1,20}$/) &&
    isObject(journal) &&
    isText(journal.node, /^[\w.:/@-]{1,64}$/) &&
    [journal.first, journal.end, journal.inStore].every(isCount) &&
    isText(journal.lastLeaf, HASH) &&
    isObject(domain) &&
    isCount(domain.epoch) &&
    Array.isArray(domain.keys) &&
    domain.keys.every(isCount) &&
    Array.isArray(files) &&
    files.every(isFile) &&
    isCount(objects) &&
    Array.isArray(clusters) &&
    clusters.every(isCluster)
  );
}

const isCluster = (value: unknown): value is SavedCluster =>
  isObject(value) &&
  [value.id, value.account, value.region].every((each) => isText(each, /^[\w-]{1,64}$/)) &&
  (value.backup === undefined ||
    (isObject(value.backup) && isText(value.backup.id, /^[\w-]{1,64}$/) && isCount(value.backup.created))) &&
  typeof value.elsewhere === 'boolean' &&
  typeof value.changed === 'boolean' &&
  (value.problem === undefined || typeof value.problem === 'string') &&
  isCount(value.missingKeys) &&
  Array.isArray(value.firstMissingKeys) &&
  value.firstMissingKeys.every((id) => isText(id, /^[\w-]{1,64}$/));

const isFile = (value: unknown): value is BackupFile =>
  isObject(value) && isText(value.path, FILE) && isCount(value.size) && isText(value.sha256, HASH);
