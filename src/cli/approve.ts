import { stat } from 'node:fs/promises';
import type { Command } from 'commander';
import { parseSignedFile } from '../operator/custodians/documents.ts';
import { replaceFileDurably } from '../platform/files/durable-file.ts';
import { formatFile, readText } from './custodians/files.ts';
import { signFile } from './custodians/sign.ts';
import { print, printJson } from './output.ts';
import { parsePath } from './path-argument.ts';

export function registerApprove(program: Command): void {
  program
    .command('approve')
    .description('read a request or a finding and add your signature to it; needs no server')
    .argument('<file>', 'the file, or - for standard input and output', parsePath)
    .requiredOption('--key <file>', 'your SSH key; its .pub file if ssh-agent has the key', parsePath)
    .option('--yes', 'do not ask')
    .action(async (path: string, { key, yes }: { readonly key: string; readonly yes?: boolean }) => {
      const signed = await signFile(parseSignedFile(await readText(path)), key, yes);
      if (path === '-') return printJson(signed);
      await replaceFileDurably(path, formatFile(signed), (await stat(path)).mode & 0o777);
      print(`Yours is signature ${signed.signatures.length} in ${path}.`);
    });
}
