/**
 * Encrypts and reads the files of the audit log in a repository
 * (docs/internals/formats/backups.md#the-audit-log-in-a-repository). Each chunk of such a copy is one
 * encrypted batch. Releases up to 0.10.0 wrote the frames unencrypted.
 */

import { type LogFile, logFilePath } from '@lockholm/platform/audit/journal/backup-frames';
import { BATCH_OVERHEAD } from './cipher.ts';
import { COPY_CHUNK, checked, type ReadChunk } from './copies.ts';
import { decryptBatch } from './encrypted-records.ts';
import type { Repository } from './repository.ts';

/**
 * Returns the content of a log file with these frames. The content counts as lost unless the frames match the
 * file's hash. The chunks MUST be read once, in order.
 */
export function encodeLogFile(
  { cipher }: Pick<Repository, 'cipher'>,
  file: LogFile,
  frames: AsyncIterator<Buffer>,
): ReadChunk {
  const size = cipher ? COPY_CHUNK - BATCH_OVERHEAD : COPY_CHUNK;
  const read = checked(chunksOf(frames, size), { sha256: file.sha256 }, size);
  return async (at) => {
    const chunk = await read(at);
    return chunk && cipher ? cipher.encryptBatch(logFilePath(file), chunk) : chunk;
  };
}

/** Returns the bytes of the frames in one chunk of a log file. Throws BackupError `damaged`. */
export const decodeLogChunk = (repository: Repository, file: LogFile, chunk: Buffer): Buffer =>
  file.keyId === undefined ? chunk : decryptBatch(repository, logFilePath(file), chunk);

/** Returns a function that reads the frames in chunks of `chunkSize` bytes, in order. */
function chunksOf(frames: AsyncIterator<Buffer>, chunkSize: number): ReadChunk {
  let rest = Buffer.alloc(0);
  return async () => {
    const parts: Buffer[] = [rest];
    for (let size = rest.length; size < chunkSize; ) {
      const { done, value } = await frames.next();
      if (done) break;
      parts.push(value);
      size += value.length;
    }
    const bytes = Buffer.concat(parts);
    rest = bytes.subarray(chunkSize);
    return bytes.subarray(0, chunkSize);
  };
}
