/**
 * The entry point of the child process that performs the server's I/O on a backup repository (access.ts is
 * its client). A hung mount then blocks only this process.
 */

import { authoritiesFile, followExtraAuthorities, TrustMaterial } from '@lockholm/base/files/trust/material';
import { serveCalls } from '@lockholm/base/processes/call-process';
import { TaskQueue } from '@lockholm/base/scheduling/task-queue';
import { BucketClient } from '@lockholm/platform/bucket/client';
import type { ProcessPlace, RepositoryCalls } from './access.ts';
import { bucketRepository } from './bucket.ts';
import { RepositoryCipher } from './cipher.ts';
import { writeCopy } from './copies.ts';
import { folderRepository, removeFolder } from './folder.ts';

const { NODE_EXTRA_CA_CERTS: extra } = process.env;
if (extra) followExtraAuthorities(new TrustMaterial(authoritiesFile('NODE_EXTRA_CA_CERTS', extra)));

serveCalls(({ path, bucket }: ProcessPlace, progress): RepositoryCalls => {
  const repository = bucket
    ? bucketRepository(
        new BucketClient(bucket.settings, { progress }),
        new RepositoryCipher(bucket.key),
        progress,
      )
    : folderRepository(path);
  const copies = new TaskQueue();
  return {
    ...repository,
    // Two recovery points can name the same file. Run the calls for one name in order, so that the second
    // call does not rely on a copy that is not durable yet.
    copy: (name, source, replaces) =>
      copies.run(() => writeCopy(repository, name, source, progress, replaces), name),
    removeFolder: () => removeFolder(path, progress),
  };
});
