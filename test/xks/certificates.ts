import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

/**
 * Returns a function that writes `FILE.pem` and `FILE.key` to the folder, with `openssl`. `ca.pem` is the
 * authority.
 */
export function certificateMaker(folder: string) {
  const read = (name: string) => readFileSync(join(folder, name), 'utf8');
  return (file: string, name: string, ...more: readonly string[]) => {
    const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-keyout', `${file}.key`];
    const args = ['req', '-x509', ...key, '-subj', `/CN=${name}`, '-out', `${file}.pem`, ...more];
    execFileSync('openssl', args, { cwd: folder, stdio: 'pipe' });
    return { cert: read(`${file}.pem`), key: read(`${file}.key`), ca: read('ca.pem') };
  };
}
