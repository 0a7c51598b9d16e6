/** The process through which a server reaches a repository, so that a hung mount blocks none of its own threads. */

import { stat } from 'node:fs/promises';
import { TaskQueue } from '../../../core/task-queue.ts';
import { serveCalls } from '../../../platform/processes/call-process.ts';
import type { RepositoryAccess } from './access.ts';
import { writeCopy } from './copies.ts';
import { folderRepository } from './folder.ts';

const root = process.argv[2] ?? '';
const folder = folderRepository(root);
const copies = new TaskQueue();

serveCalls(
  (progress): RepositoryAccess => ({
    ...folder,
    // Two points can name the same file. The second must not count on a copy that is not durable yet.
    copy: (name, source) => copies.run(() => writeCopy(folder, name, source, progress), name),
    isOnDiskOf: async (path) => (await stat(root)).dev === (await stat(path)).dev,
  }),
);
