/**
 * `lockholm hsm audit save`: saves an HSM's signed audit log and its public key, for offline verification.
 */

import { pemOfSpki } from '@lockholm/base/crypto/public-key';
import { countedEntries } from '@lockholm/base/text/counted';
import type { Command } from 'commander';
import { type Answer, setAnswerAction } from '../../../hsm-client/answer.ts';
import { addLoginOptions, withUserSession } from '../../../hsm-client/login.ts';
import { writeNewFile } from '../../../terminal/file-arguments.ts';
import type { OptionsOf } from '../../../terminal/options.ts';
import { quoteForShell } from '../../../terminal/output.ts';
import { parsePath } from '../../../terminal/path-argument.ts';
import { sequence } from './list.ts';
import { auditLines, entryOf } from './read.ts';

const defineCommand = (audit: Command) =>
  addLoginOptions(
    audit
      .command('save')
      .description('Save the signed audit log and the public key of the first HSM that responds')
      .requiredOption('--path <file>', 'the file to create; the public key is written to FILE.pem', parsePath)
      .option('--first <sequence>', 'the number of the first entry to include', sequence, 1),
  );

type Options = OptionsOf<typeof defineCommand>;

export function registerSave(audit: Command): void {
  setAnswerAction(defineCommand(audit), save);
}

async function save(options: Options): Promise<Answer> {
  const { path, first } = options;
  const keyPath = `${path}.pem`;
  const saved = await writeNewFile(path, (writeLog) =>
    writeNewFile(keyPath, (writeKey) =>
      withUserSession(options, async ({ connection }) => {
        const lines = await Array.fromAsync(auditLines(connection, first));
        const { identity, hsmId } = await connection.call('info', {});
        await writeKey(pemOfSpki(identity));
        await writeLog(lines.map((line) => `${line}\n`).join(''));
        return {
          hsmId,
          entries: lines.length,
          last: lines.length === 0 ? 0 : entryOf(lines.at(-1) ?? '').sequence,
        };
      }),
    ),
  );
  return {
    data: { 'hsm-id': saved.hsmId, entries: saved.entries, last: saved.last, path, 'public-key': keyPath },
    text:
      `Saved ${countedEntries(saved.entries)} of ${saved.hsmId}, up to ${saved.last}, in ${path}. To check the file without any HSM:\n` +
      `  lockholm hsm audit verify ${quoteForShell(path)} --public-key ${quoteForShell(keyPath)}`,
  };
}
