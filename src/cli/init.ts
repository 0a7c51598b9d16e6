import type { Command } from 'commander';
import { InitError } from '../operator/init/error.ts';
import { readInit } from '../operator/init/file.ts';
import { EXIT_USAGE, Failure } from './failure.ts';
import { print } from './output.ts';

export function registerInit(program: Command): void {
  const init = program.command('init').description('check the files that `lockholm serve --init` applies');
  init
    .command('check')
    .argument('<path>', 'an init file, or a folder of them')
    .description('check an init file without a server: each problem is reported with its line')
    .addHelpText('after', '\nThe form of the file: schemas/init.json and docs/use/init.md.')
    .action((path: string) => {
      const documents = check(path);
      print(`${path} is valid: ${documents} ${documents === 1 ? 'document' : 'documents'}.`);
    });
}

function check(path: string): number {
  try {
    return readInit(path).length;
  } catch (error) {
    if (error instanceof InitError) throw new Failure(error.message, EXIT_USAGE, error);
    throw error;
  }
}
