/**
 * The copier's operations for a migration, which keeps a bucket as a *mirror* of its source. Each takes a
 * `CopyJob`, reports what it cannot copy to the job, and rejects only if the whole run must stop.
 *
 * 1. `surveyBucket` counts what is to be copied and deleted.
 * 2. `copyBucket` updates the mirror.
 * 3. `compareBucket` reports the differences that remain.
 * 4. `checkAfterCutover` replaces those three once applications use the bucket.
 *
 * A job's scanner makes its own calls to the destination. It uses `throwIfFatalRefusal` to stop the run for
 * the same reasons as the copier.
 */
export { checkAfterCutover } from './objects/after-cutover.ts';
export { compareBucket } from './objects/compare.ts';
export { copyBucket } from './objects/copy.ts';
export { throwIfFatalRefusal } from './objects/errors.ts';
export { type Survey, surveyBucket } from './objects/survey.ts';
