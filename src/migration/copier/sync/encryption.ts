/**
 * Chooses the encryption of each copy, and finds the choices that the user must confirm.
 *
 * In this file, an encryption is named by its KMS key, or else by `SSE_S3` or `UNENCRYPTED`.
 */
import type { IncomingHttpHeaders } from 'node:http';
import { EXIT_USAGE, Failure } from '@lockholm/base/failure';
import { printable } from '@lockholm/base/text/printable';
import type { Headers } from '../objects/connection.ts';
import { KEY_ID, SSE } from '../objects/headers.ts';

const SSE_S3 = 'SSE-S3';
const UNENCRYPTED = 'unencrypted';

const isKmsKey = (encryption: string): boolean => encryption !== SSE_S3 && encryption !== UNENCRYPTED;

/** Returns the encryption of a version with these headers. */
export function encryptionOf(headers: IncomingHttpHeaders): string {
  if (headers[SSE] === undefined) return UNENCRYPTED;
  return headers[SSE] === 'AES256' ? SSE_S3 : String(headers[KEY_ID] ?? 'alias/aws/s3');
}

export interface KeyMap {
  /** The default encryption of the destination's bucket. `keyArn` is undefined for SSE-S3. */
  readonly byDefault: { readonly algorithm: string; readonly keyArn: string | undefined };
  readonly mappings: readonly MappedKey[];
}

interface MappedKey {
  /** The name that the user gave to the source's key, followed by its ARN if that name is an alias. */
  readonly sourceNames: readonly string[];
  readonly keyArn: string;
}

/** Whether a mapping names a source key. MinIO reports `arn:aws:kms:NAME`, and some stores an ID. */
export const isMappingOf = ({ sourceNames }: MappedKey, key: string): boolean =>
  isKmsKey(key) &&
  sourceNames.some(
    (name) =>
      [name, `arn:aws:kms:${name}`].includes(key) ||
      key.endsWith(`:key/${name}`) ||
      name.endsWith(`:key/${key}`),
  );

/** Returns the encryption for the copy of a version. Throws Failure if two mappings contradict each other. */
export function mapEncryption({ byDefault, mappings }: KeyMap, original: string): string {
  const [keyArn, other] = new Set(
    mappings.filter((each) => isMappingOf(each, original)).map((each) => each.keyArn),
  );
  if (other !== undefined)
    throw new Failure(
      `--map-key maps the source key ${printable(original)} to two keys. Remove one.`,
      EXIT_USAGE,
    );
  return keyArn ?? byDefault.keyArn ?? SSE_S3;
}

/**
 * Returns the headers that request an encryption. They name the bucket's default too, so that a change of the
 * default during the run cannot depart from the plan.
 */
export function encryptionHeadersOf({ byDefault }: KeyMap, encryption: string): Headers {
  if (!isKmsKey(encryption)) return { [SSE]: 'AES256' };
  return { [SSE]: byDefault.keyArn === undefined ? 'aws:kms' : byDefault.algorithm, [KEY_ID]: encryption };
}

/** An encryption at the source, and one that its copies have or will have. */
export interface EncryptionChange {
  readonly source: string;
  readonly destination: string;
  /** The number of versions to copy. It is 0 if only earlier copies have this pair. */
  versions: number;
}

/** A change that can alter who may read an object, or which key it depends on. */
export type Risk = 'merges-keys' | 'loses-key' | 'gains-key';

/** Returns the risks of the versions to copy. A key that only earlier copies use still counts for a merge. */
export function findRisks(changes: readonly EncryptionChange[]): readonly Risk[] {
  const fromKmsKeys = changes.filter(({ source }) => isKmsKey(source));
  const sharing = Map.groupBy(fromKmsKeys, ({ destination }) => destination);
  const risks = changes.flatMap(({ source, destination, versions }): Risk | [] => {
    if (versions === 0) return [];
    if (!isKmsKey(destination)) return isKmsKey(source) ? 'loses-key' : [];
    if (!isKmsKey(source)) return 'gains-key';
    return sharing.get(destination)?.length === 1 ? [] : 'merges-keys';
  });
  return [...new Set(risks)].sort();
}
