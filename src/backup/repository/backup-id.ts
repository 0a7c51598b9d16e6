import { randomUUID } from '@lockholm/base/crypto/random';

/** Returns a unique id that sorts by time, such as `20261124T154512Z-1a2b3c4d`. */
export function newBackupId(now: number): string {
  const time = new Date(now).toISOString().replace(/[-:]|\.\d+/g, '');
  return `${time}-${randomUUID().slice(0, 8)}`;
}
