/** Follows docs/operations/off-site-backups.md. */
import assert from 'node:assert/strict';
import { block, type Shell } from './shell.ts';

const command = (words: string): string => block('operations/off-site-backups', words).trimEnd();
const codeIn = (output: string): string => /^ {2}([a-z-]+:\S+)$/m.exec(output)?.[1] ?? assert.fail(output);

/** Types the three commands that enroll a backup machine, and returns the folder of its runs. */
export async function enrollBackupMachine(backup: Shell, server: Shell): Promise<string> {
  const prepared = await backup.type(command('init --as off-site-backup'));
  const authorized = await server.type(
    `${command('machine add off-site-backup')} --holder us --provider nobody <<< ${codeIn(prepared)}`,
  );
  const pulled = await backup.type(`${command('machine add server')} <<< ${codeIn(authorized)}`);
  assert.match(await backup.check('lockholm doctor'), /^Passed: last-pull, pull-service\./);
  return /^Pulled and verified (\S+)\/\w+Z\.$/m.exec(pulled)?.[1] ?? assert.fail(pulled);
}
