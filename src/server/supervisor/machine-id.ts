import { randomUUID } from '@lockholm/base/crypto/random';
import { readFileIfExists, replaceFileDurably } from '@lockholm/base/files/durable-file';

/**
 * Returns the id by which a server recognizes the data of an HSM host or a volume host, creating its file if
 * needed. The id is not a secret.
 */
export async function ensureMachineId(path: string): Promise<string> {
  const known = await readFileIfExists(path);
  if (known !== undefined) return known.trim();
  const id = randomUUID();
  await replaceFileDurably(path, `${id}\n`, 0o600);
  return id;
}
