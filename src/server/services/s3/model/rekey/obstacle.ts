/** The reasons why a rekey leaves one version behind, and continues with the others. */

import { ServiceError } from '../../../../../base/errors.ts';
import { isMissingFile } from '../../../../../base/files/missing-files.ts';
import { QuotaError } from '../../../../platform/api/limits.ts';
import { AlteredObject, MissingObject } from '../../envelope/object-errors.ts';

/**
 * The message is shown to the caller. It MUST be the same for all versions with this obstacle, because
 * clients group by it, and their memory and output grow with the number of groups.
 */
export class Obstacle extends Error {
  override readonly name = 'Obstacle';
  /** When the obstacle ends, in milliseconds since the epoch, if that is known. */
  readonly until: number | undefined;

  constructor(message: string, until?: number) {
    super(message);
    this.until = until;
  }
}

const MORE_SPACE: Readonly<Record<QuotaError['code'], string>> = {
  limit: 'Delete other data, or ask the operator to raise the account’s storage limit.',
  full: 'Ask the operator to free disk space.',
};

/** Returns the obstacle that an error stands for. Rethrows an error that does not concern one version. */
export function toObstacle(error: unknown): Obstacle {
  if (error instanceof Obstacle) return error;
  if (error instanceof AlteredObject || error instanceof MissingObject || isMissingFile(error))
    return new Obstacle('Its content is damaged or missing. Ask the operator to restore it from a backup.');
  // The error's own message has the account's usage, which differs from one version to the next.
  if (error instanceof QuotaError)
    return new Obstacle(`There is no space for a copy of it. ${MORE_SPACE[error.code]}`);
  if (error instanceof ServiceError) return new Obstacle(error.wireMessage ?? error.code);
  throw error;
}

/** What a page did with a version or an upload. `changed` means that a client's concurrent write won. */
export type Outcome = 'rekeyed' | 'unchanged' | 'changed' | Obstacle;

export interface Result {
  readonly key: string;
  readonly versionId?: string;
  readonly uploadId?: string;
  readonly outcome: Outcome;
}
