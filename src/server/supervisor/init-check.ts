/**
 * Checks init files (the lists of resources to create at startup) in a process of their own. Each service
 * validates its own section, so the check loads all services, and that code must stay out of the process that
 * has the root key.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { childEnvironment } from '@lockholm/base/processes/environment';
import { hardened } from '@lockholm/base/processes/hardening';
import { programFile } from '@lockholm/base/program-file';
import { InitError } from '@lockholm/operator/init/error';

/**
 * Returns the paths of the init files, and of the files that they name. Rejects with InitError if the file,
 * or a file of the folder, is wrong or could not be checked. For a `start`, the API process judges a file
 * that is not UTF-8.
 */
export async function checkInit(path: string, purpose: 'start' | 'check'): Promise<readonly string[]> {
  const program = programFile('operator/init/check-main');
  const child = spawn(process.execPath, hardened([program, path, purpose]), {
    env: childEnvironment(),
    stdio: ['inherit', 'pipe', 'inherit'],
  });
  const [output, [code, signal]] = await Promise.all([text(child.stdout), once(child, 'close')]);
  if (code !== 0) throw new InitError([output || `${path}: its check ended with ${signal ?? code}`]);
  return JSON.parse(output) as readonly string[];
}
