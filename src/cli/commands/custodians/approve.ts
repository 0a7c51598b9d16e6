/**
 * `lockholm custodians approve`: a custodian (an approver of sensitive operator actions) reads a request, or
 * a reviewer's finding on a completed action, and signs it with an SSH key.
 */

import { stat } from 'node:fs/promises';
import { parseSignedFile } from '@lockholm/audit-verifier/approvals/signed-file';
import { replaceFileDurably } from '@lockholm/base/files/durable-file';
import type { Command } from 'commander';
import { formatFile, readText } from '../../client/approval-files.ts';
import { signFile } from '../../client/approval-signing.ts';
import { addServerOptions } from '../../program/program.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { print, printJson, printNotice, quoteForShell } from '../../terminal/output.ts';
import { parsePath } from '../../terminal/path-argument.ts';
import { withSaveOption } from '../seal/destination.ts';
import { runSigned } from './run.ts';

export function registerApprove(program: Command): void {
  const command = program
    .command('approve')
    .summary('Review and sign a request or a finding')
    .description('Review and sign a request or a finding. This needs no server, unless you add --run.')
    .argument('<file>', 'the request or finding, or - to use standard input and output', parsePath)
    .requiredOption(
      '--key <file>',
      'your SSH private key, or its .pub file if the key is in ssh-agent',
      parsePath,
    )
    .option('--run', 'also run the request on the server, if yours is the last required signature')
    .option('--yes', 'do not ask for confirmation');
  addServerOptions(withSaveOption(command)).action(async (path, options) => {
    const { key, yes, run, json } = options;
    if (run && path === '-')
      throw new Failure('--run needs a file, which keeps your signature if the server refuses.', EXIT_USAGE);
    const signed = await signFile(parseSignedFile(await readText(path)), key, yes);
    if (path === '-') return printJson(signed);
    await replaceFileDurably(path, formatFile(signed), (await stat(path)).mode & 0o777);
    const saved = `Yours is signature ${signed.signatures.length} in ${path}.`;
    if (!run) return json ? printJson(signed) : print(saved);
    printNotice(`${saved} Running: lockholm custodians run ${quoteForShell(path)}`);
    await runSigned(signed, path, options);
  });
}
