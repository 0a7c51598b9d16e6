/** `lockholm backup mark-lost`: gives up last copies in a former repository, or under an earlier seal. */

import type { Command } from 'commander';
import { withRequestOptions, writeRequest } from '../../client/approval-request.ts';
import { callOperator } from '../../client/operator-client.ts';
import { addServerOptions } from '../../program/program.ts';
import { confirm } from '../../terminal/confirm.ts';
import { print, printJson } from '../../terminal/output.ts';

export function registerMarkLost(backup: Command): void {
  const command = backup
    .command('mark-lost')
    .argument('<ids...>', 'the IDs that `lockholm status` prints')
    .summary('Give up last copies that the current repository lacks')
    .description(
      'Give up last copies that the current repository lacks. The server stops reporting them, and pruning or `lockholm backup delete` can then erase them permanently.',
    )
    .option('--yes', 'do not ask for confirmation');
  addServerOptions(withRequestOptions(command)).action(async (Ids, { data, json, yes, ...options }) => {
    // With `--request`, only write a request for multi-party approval.
    if (await writeRequest(data, 'MarkLastCopiesLost', { Ids }, options)) return;
    const effects = [
      `This gives up the last copy of ${Ids.join(', ')}.`,
      'Pruning or the deletion of a former repository then erases it, and all data that needs it is lost permanently.',
    ];
    await confirm(effects, 'Give it up?', yes);
    const marked = await callOperator(data, 'MarkLastCopiesLost', { Ids });
    if (json) printJson(marked);
    else print(`Marked as lost: ${Ids.join(', ')}.`);
  });
}
