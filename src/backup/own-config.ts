import { lstatSync } from 'node:fs';

/**
 * Returns the configuration file of this API process, if it has one. Without a file, the supervisor passes
 * the default path, where a file is either missing or was ignored because it belongs to another user.
 */
export function findOwnConfig(): string | undefined {
  const file = process.env.LOCKHOLM_CONFIG ?? '';
  try {
    return [0, process.getuid?.()].includes(lstatSync(file).uid) ? file : undefined;
  } catch {
    return undefined;
  }
}
