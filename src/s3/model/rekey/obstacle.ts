/**
 * The outcomes of re-encrypting one version or upload. An Obstacle is a failure that affects only that item,
 * so the re-encryption reports it and continues with the others.
 */

import { ServiceError } from '@lockholm/base/errors';
import { isMissingFile } from '@lockholm/base/files/missing-files';
import { QuotaError } from '@lockholm/platform/api/limits';
import type { S3Call } from '../../dependencies.ts';
import { AlteredObject, MissingObject } from '../../envelope/object-errors.ts';
import { recordFailedObjects } from '../objects/failed-objects.ts';

/**
 * The reason why one item cannot be re-encrypted. The message is shown to the caller. It MUST NOT vary
 * between items with the same problem, because clients group items by message, and their memory use and
 * output grow with the number of groups.
 */
export class Obstacle extends Error {
  override readonly name = 'Obstacle';
  /** The error code in the audit event. */
  readonly code: string;
  /** When the obstacle ends, in milliseconds since the epoch, if that is known. */
  readonly until: number | undefined;

  constructor(code: string, message: string, until?: number) {
    super(message);
    this.code = code;
    this.until = until;
  }
}

const MORE_SPACE: Readonly<Record<QuotaError['code'], string>> = {
  limit: 'Delete other data, or ask the operator to raise the account’s storage limit.',
  full: 'Ask the operator to free disk space.',
};

/** Converts an error into an Obstacle. Rethrows the error if it is not specific to one item. */
export function toObstacle(error: unknown): Obstacle {
  if (error instanceof Obstacle) return error;
  if (error instanceof AlteredObject || error instanceof MissingObject || isMissingFile(error))
    return new Obstacle(
      'DamagedContent',
      'Its content is damaged or missing. Ask the operator to restore it from a backup.',
    );
  // Use a fixed message. The error's own message has the account's usage, which differs from one version to
  // the next.
  if (error instanceof QuotaError)
    return new Obstacle('NoSpace', `There is no space for a copy of it. ${MORE_SPACE[error.code]}`);
  if (error instanceof ServiceError) return new Obstacle(error.code, error.wireMessage ?? error.code);
  throw error;
}

/**
 * What a RekeyObjects call did with an object version or a multipart upload. `changed` means that a client's
 * concurrent write won.
 */
export type Outcome = 'rekeyed' | 'unchanged' | 'changed' | Obstacle;

export interface Result {
  readonly key: string;
  readonly versionId?: string;
  readonly uploadId?: string;
  readonly outcome: Outcome;
}

/** Records the obstacles among `results` in the audit event. `committing` counts the items in its commit. */
export function recordObstacles(call: S3Call, results: readonly Result[], committing: number): void {
  const failures = results.flatMap(({ outcome, ...name }) =>
    outcome instanceof Obstacle ? { ...name, errorCode: outcome.code } : [],
  );
  recordFailedObjects(call, failures, failures.length + committing);
}
