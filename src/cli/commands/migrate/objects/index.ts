import type { Command } from 'commander';
import { addObjectOptions } from './options.ts';
import { parseLocation } from './selection.ts';

/** Registers `lockholm migrate objects`. */
export function registerObjects(migrate: Command): void {
  const command = migrate
    .command('objects')
    .summary('Copy the objects of a bucket from any S3 store')
    .description(
      'Copy objects into a bucket that you have created, with their versions, delete markers, metadata, tags and locks, and then compare both sides. Objects keep their full keys. S3 annotations are not copied. Run it again to resume, or to copy changes. It never changes a policy, or an object that it did not copy. In a bucket without versioning, a changed object replaces its earlier copy. It exits with 0 if the selected objects that the source lists are here, and with 3 if some are missing, differ or conflict. Content is compared only if the source has a digest of it. It has not been run against AWS itself.',
    )
    .argument('<source>', 's3://BUCKET, or s3://BUCKET/PREFIX for one folder', parseLocation)
    .argument('<destination>', 's3://BUCKET on Lockholm', parseLocation);
  addObjectOptions(command).action(async (source, destination, options) =>
    (await import('./run.ts')).migrateObjects(source, destination, options),
  );
}
