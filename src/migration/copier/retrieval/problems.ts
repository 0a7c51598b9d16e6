/** The messages with which `lockholm backup retrieve` explains why some versions were not restored. */
import type { CopyJob, Problem } from '../contract.ts';

const AGAIN = 'Then run the command again.';

const advice = {
  exists: 'These objects exist, and are left as they are. To replace them, add --overwrite.',
  'below-newer':
    'These objects lack older versions that an earlier run left out. To add those, and the newest once more, add --overwrite.',
  refused: `The profile may not read these versions under their old names and keys, or may not write them. If it should, allow that (docs/reference/backup.md#required-permissions). ${AGAIN} If the server no longer has their KMS key, see docs/reference/backup.md#copy-data-out-of-a-restored-server.`,
  'key-unusable': `The KMS key of these versions is disabled, about to be deleted, or lacks its material. Enable it, or import the material. ${AGAIN}`,
  'key-deleted': 'The KMS key or the key material of these versions was deleted, and does not come back.',
  'key-store': `The key store of these versions is locked, disconnected or unreachable, or their KMS key is about to be deleted. Make the key usable. ${AGAIN}`,
  'customer-key':
    'These versions are under a key that their client supplies (SSE-C), which the backup lacks.',
  damaged:
    'The backup lacks these versions, or has them damaged. Try another time with --at, and run: lockholm backup verify',
  'not-versioned': `These objects have versions, but the destination would keep only one. Enable its versioning. ${AGAIN}`,
};

type Cause = keyof typeof advice;

/** Maps the causes that objects/errors.ts reports to the causes above. */
const causes: Readonly<Record<string, Cause>> = {
  'refused-here': 'refused',
  corrupt: 'damaged',
  'failed-at-source:Damaged': 'damaged',
  'failed-at-source:ConnectionFailed': 'damaged',
  'failed-at-source:KeyDestroyed': 'key-deleted',
  'failed-at-source:CustomerKey': 'customer-key',
  'failed-at-destination:KeyStore': 'key-store',
  'failed-at-destination:KMS.DisabledException': 'key-unusable',
  'failed-at-destination:KMS.KMSInvalidStateException': 'key-unusable',
  'failed-at-destination:KMS.NotFoundException': 'key-deleted',
  'failed-at-destination:KMS.InvalidCiphertextException': 'key-deleted',
};

const problemOf = (cause: Cause, subject: string): Problem => ({
  cause,
  subject,
  advice: advice[cause],
  isIncomplete: cause !== 'exists',
});

/** Replaces the copier's advice, which is written for a migration, with advice for a retrieval. */
export function withRetrievalAdvice(problem: Problem): Problem {
  const cause = causes[problem.cause];
  return cause === undefined ? problem : problemOf(cause, problem.subject);
}

export const reportSkipped = ({ report, sourceBucket }: CopyJob, cause: Cause, key: string): void =>
  report(problemOf(cause, `s3://${sourceBucket}/${key}`));
