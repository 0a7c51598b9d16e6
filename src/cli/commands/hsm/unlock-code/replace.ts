/**
 * `lockholm hsm unlock-code replace`: replaces the code that unlocks a cluster's HSMs, and creates a backup
 * under the new code.
 */

import { resolve } from 'node:path';
import { publicKeyOfCode } from '@lockholm/keys/hsm/client/unlock';
import type { Command } from 'commander';
import { type Answer, setAnswerAction } from '../../../hsm-client/answer.ts';
import { updateClusterProfile } from '../../../hsm-client/cluster-profile.ts';
import { addLoginOptions, withUserSession } from '../../../hsm-client/login.ts';
import { hasQuorum } from '../../../hsm-client/quorum-state.ts';
import { Failure } from '../../../terminal/failure.ts';
import { writeNewFile } from '../../../terminal/file-arguments.ts';
import { print } from '../../../terminal/output.ts';
import { recordChange } from '../../../terminal/partial-changes.ts';
import { parsePath } from '../../../terminal/path-argument.ts';
import { stepsAfterReplacement } from '../quorum/unlock-code-holder.ts';
import { describeSaving, findSavedSecret } from '../saved-secrets.ts';
import { backUpUnderNewCode, type NewBackup } from './back-up.ts';
import { KEEP_CODE } from './keep.ts';
import { recordOutdatedSecrets, recordSavedCode } from './record-saved.ts';

const NOT_CONFIRMED = 'Keep both unlock codes: it is not known whether the old one is still valid';
const UPDATE_FILE =
  'If a key store’s secrets file has the old code, change every copy:\n' +
  'rename its line unlock-code to former-unlock-code, because only that code opens the earlier backups,\n' +
  'and add the line "unlock-code: NEW-CODE".';

export function registerReplace(unlockCode: Command): void {
  const command = unlockCode
    .command('replace')
    .summary('Replace the unlock code')
    .description(
      'Replace the unlock code on all HSMs of the cluster, and create a backup under the new code. Earlier backups still need ' +
        'the old code, so keep it for as long as you keep them. If the old code has leaked, delete those backups.',
    )
    .option(
      '--unlock-code-file <file>',
      'write the unlock code to this new file, instead of printing it',
      parsePath,
    );
  setAnswerAction(addLoginOptions(command), async (options) => {
    const file = options.unlockCodeFile;
    /**
     * Replaces the code in two steps. `keep` stores the new code before the second step invalidates the old
     * code.
     */
    const run = (keep: (code: string) => unknown = () => undefined) =>
      withUserSession(options, async ({ connection, user }) => {
        const { clusterId } = connection.peer;
        // Whether the cluster requires several administrators to approve key exports.
        const isGuarded = await hasQuorum(connection);
        // With a quorum, the code is meant for a separate holder.
        const other = { option: '--unlock-code-file', isGiven: file !== undefined };
        const saved = isGuarded
          ? undefined
          : await findSavedSecret(options.data, clusterId, 'unlock-code', other);
        const { unlockCode: code } = await connection.call('replaceUnlockCode', {});
        await keep(code);
        await (saved ? saved.replace(code) : recordOutdatedSecrets(options.data, clusterId));
        await connection
          .call('confirmUnlockCode', { unlockKey: publicKeyOfCode(code) })
          .catch((error: Error) => {
            throw new Failure(`${NOT_CONFIRMED} (${error.message}). The new code: ${code}`, undefined, error);
          });
        recordChange(
          `The unlock code of ${clusterId}`,
          'was replaced. If you did not get the new code, run the command again before any restart.',
        );
        await updateClusterProfile(clusterId, { unlockCodeFile: file ? resolve(file) : saved?.file });
        const manual = isGuarded ? stepsAfterReplacement(clusterId, user) : UPDATE_FILE;
        const steps = saved ? [describeSaving(saved)] : [KEEP_CODE, manual];
        return { code, clusterId, steps };
      });
    if (file !== undefined) {
      const { clusterId, steps } = await writeNewFile(file, (write) => run((code) => write(`${code}\n`)));
      const advice = await recordSavedCode(options.data, clusterId);
      if (!options.json) print(`${newCode(file)}\n${advice}\n`);
      return answer({ 'unlock-code-file': file }, await backUpUnderNewCode(options.data, clusterId), steps);
    }
    // Print the code at once, so that it is not lost if the command is interrupted during the backup.
    const { code, clusterId, steps } = await run((made) => options.json || print(newCode(made)));
    return answer({ 'unlock-code': code }, await backUpUnderNewCode(options.data, clusterId), steps);
  });
}

const newCode = (codeOrFile: string): string => `New unlock code: ${codeOrFile}\n`;

const answer = (data: object, { text, ...backup }: NewBackup, steps: readonly string[]): Answer => ({
  data: { ...data, ...backup },
  text: [text, ...steps].join('\n\n'),
});
