import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { programFolder } from '../program-file.ts';

/** Reads the version from package.json. */
export function lockholmVersion(): string {
  const text = readFileSync(join(programFolder, '..', 'package.json'), 'utf8');
  return (JSON.parse(text) as { readonly version: string }).version;
}
