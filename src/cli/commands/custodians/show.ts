/** `lockholm custodians show`: prints the server's rules for multi-party approval. */

import { isoTime } from '@lockholm/base/aws/operator-shapes';
import { rulesText, settingsText } from '@lockholm/operator/custodians/descriptions';
import { needsReview } from '@lockholm/platform/service/custodians/actions';
import type { Command } from 'commander';
import { fetchCustodians } from '../../client/approval-request.ts';
import { addServerOptions } from '../../program/program.ts';
import { print, printFacts, printJson } from '../../terminal/output.ts';

export function registerShow(custodians: Command): void {
  const command = custodians
    .command('show')
    .summary('Show the current approval rules')
    .description('Show the current approval rules. With --json, the output is a valid rules file.');
  addServerOptions(command).action(async ({ data, json }) => {
    const found = await fetchCustodians(data);
    if (json) return printJson(found?.rules ?? null);
    if (found === null) return print('This server has no custodians: each operator acts alone.');
    printFacts([
      ['Server', found.server],
      ['Log', found.log],
      ['Since', isoTime(found.established)],
      ['Rules', ...rulesText(found.rules)],
      ['Settings', ...settingsText(found.settings)],
      [
        'Actions',
        `${found.actions.length} approved, ${found.actions.filter(needsReview).length} awaiting review`,
      ],
    ]);
  });
}
