import { stat } from 'node:fs/promises';
import type { Command } from 'commander';
import { replaceFileDurably } from '../base/files/durable-file.ts';
import { parseSignedFile } from '../verify/approvals/signed-file.ts';
import { formatFile, readText } from './custodians/files.ts';
import { signFile } from './custodians/sign.ts';
import { EXIT_USAGE, Failure } from './failure.ts';
import { print, printJson, printNotice, quoteForShell } from './output.ts';
import { parsePath } from './path-argument.ts';
import { addServerOptions } from './program.ts';
import { runSigned } from './run.ts';

export function registerApprove(program: Command): void {
  const command = program
    .command('approve')
    .description('read a request or a finding and add your signature to it; only --run needs a server')
    .argument('<file>', 'the file, or - for standard input and output', parsePath)
    .requiredOption('--key <file>', 'your SSH key; its .pub file if ssh-agent has the key', parsePath)
    .option('--run', 'then carry it out on the server, because yours is the last signature that it needs')
    .option('--yes', 'do not ask');
  addServerOptions(command).action(async (path, options) => {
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
