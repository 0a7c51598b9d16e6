import type { Command } from 'commander';
import { parseDocument } from 'yaml';
import { readText } from './custodians/files.ts';
import { requireRequest, withRequestOptions } from './custodians/request.ts';
import { registerShow } from './custodians/show.ts';
import { Failure } from './failure.ts';
import { parsePath } from './path-argument.ts';
import { addServerOptions } from './program.ts';

export function registerCustodians(program: Command): void {
  const custodians = program
    .command('custodians')
    .description('require several people for what operators do');
  const requesting = (name: string, description: string) =>
    addServerOptions(withRequestOptions(custodians.command(name).description(description)));
  const putRules = (command: ReturnType<typeof requesting>, First: boolean) =>
    command
      .argument('<rules>', 'a YAML file, or - for standard input: docs/operate/custodians.md', parsePath)
      .action(async (path, options) =>
        requireRequest(options.data, 'PutRules', { Rules: await readRules(path), First }, options),
      );
  putRules(requesting('init', 'request the first rules, which everyone in them must sign'), true);
  registerShow(custodians);
  putRules(requesting('change', 'request new rules'), false);
  requesting('settings', 'request the changed settings that the server holds back').action((options) =>
    requireRequest(options.data, 'ApproveSettings', {}, options),
  );
}

/** Returns the file as JSON. The server validates it. */
async function readRules(path: string): Promise<string> {
  const document = parseDocument(await readText(path));
  const [error] = document.errors;
  if (error !== undefined) throw new Failure(`${path} is not YAML: ${error.message.split(':\n')[0]}`);
  return JSON.stringify(document.toJS());
}
