/** The error for data that is older than the previous release: docs/internals/decisions/compatibility.md. */
import { StoreError } from './store-errors.ts';

/** The oldest release whose data this release opens. Its schema is `OLDEST_SCHEMA`. */
export const PREVIOUS_RELEASE = 'Lockholm 0.5.0 (commit 65b0df3d)';

/** Returns StoreError `earlier-schema`. `what` names the data, such as "the data folder /srv/lockholm". */
export const oldDataError = (what: string): StoreError =>
  new StoreError(
    'earlier-schema',
    `${what} is too old for this version. Run ${PREVIOUS_RELEASE} on it first, and upgrade when that version ` +
      'serves requests: docs/operations/upgrading.md#older-versions. Nothing was changed',
  );
