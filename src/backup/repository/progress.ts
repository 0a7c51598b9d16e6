import type { Repository } from './repository.ts';

/** Returns a repository that reports the number of bytes read so far. */
export function withProgress(repository: Repository, progress?: (bytes: number) => void): Repository {
  let bytes = 0;
  return {
    ...repository,
    read(name, at, size) {
      bytes += size;
      progress?.(bytes);
      return repository.read(name, at, size);
    },
  };
}
