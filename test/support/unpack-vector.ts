import { mkdir, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { TestContext } from 'node:test';
import { gunzipSync } from 'node:zlib';
import { temporaryFolder } from '../server/platform/audit/sample.ts';
import { readVectors } from './vectors.ts';

/** Writes the files of a test vector to a new folder. Returns a function that resolves names in it. */
export async function unpackVector(t: TestContext, vector: string) {
  const folder = await temporaryFolder(t);
  const path = (name: string) => join(folder, name);
  const { files } = readVectors<{ files: Record<string, string> }>(vector);
  for (const [name, content] of Object.entries(files)) {
    await mkdir(dirname(path(name)), { recursive: true, mode: 0o700 });
    await writeFile(path(name), gunzipSync(Buffer.from(content, 'base64')), { mode: 0o600 });
  }
  return path;
}
