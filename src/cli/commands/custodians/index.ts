/**
 * `lockholm custodians`: sets and shows the rules for multi-party approval. Custodians are the people who
 * approve sensitive operator actions by signing requests with their SSH keys.
 */

import { parseYamlDocument } from '@lockholm/base/text/yaml';
import type { Command } from 'commander';
import { readText } from '../../client/approval-files.ts';
import { fetchCustodians, requireRequest, withRequestOptions } from '../../client/approval-request.ts';
import { addServerOptions } from '../../program/program.ts';
import { Failure } from '../../terminal/failure.ts';
import { parsePath } from '../../terminal/path-argument.ts';
import { registerShow } from './show.ts';

export function registerCustodians(program: Command): void {
  const custodians = program
    .command('custodians')
    .description(
      'Require multi-party approval for operator actions. Custodians are the people who approve sensitive actions by signing requests with their SSH keys. See docs/audit/multi-party-approval.md.',
    );
  const set = custodians
    .command('set')
    .summary('Request new approval rules')
    .description(
      'Request new approval rules. The first set of rules must be signed by everyone that it names.',
    )
    .argument(
      '<rules>',
      'a YAML file with the rules, or - for standard input; see docs/audit/multi-party-approval.md',
      parsePath,
    );
  addServerOptions(withRequestOptions(set)).action(async (path, options) => {
    const Rules = await readRules(path);
    // `First` is true if the server has no rules yet. The server checks this again when the request is run.
    const First = (await fetchCustodians(options.data)) === null;
    await requireRequest(options.data, 'PutRules', { Rules, First }, options);
  });
  registerShow(custodians);
}

/** Reads the YAML file, and returns its content as JSON. The server validates the rules. */
export async function readRules(path: string): Promise<string> {
  const document = parseYamlDocument(await readText(path));
  const [error] = document.errors;
  if (error !== undefined) throw new Failure(`${path} is not YAML: ${error.message.split(':\n')[0]}`);
  return JSON.stringify(document.toJS());
}
