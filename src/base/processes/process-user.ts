import { userInfo } from 'node:os';

/**
 * Returns the name of this process's user, or the numeric id if it has no name, as can happen in a container.
 */
export function processUser(): string {
  try {
    return userInfo().username;
  } catch {
    return String(process.getuid?.() ?? 'unknown');
  }
}
