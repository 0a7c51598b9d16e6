import type { Command } from 'commander';
import { printable } from '../../core/printable.ts';
import type { Ability } from '../../custody/report/read-access.ts';
import { withTarget } from '../command-line.ts';
import { printJson, printLines, printNotice } from '../output.ts';
import { addCustodyOptions, type CustodyOptions, callCustody } from './connection.ts';

/** Exit code 0 means that the actor certainly cannot read the data alone, so scripts fail safe. 1 and 2 are errors. */
const exitCodes: Readonly<Record<Ability, number>> = {
  no: 0,
  'with others': 0,
  yes: 3,
  'after restart': 3,
  'not known': 4,
};

export function registerAsk(custody: Command): void {
  const command = custody
    .command('ask')
    .argument(
      '<who>',
      'a party, account, user/NAME, role/NAME, anybody, or such as "hosting company", "thief of the disk", "US authority"',
    )
    .argument('<what>', 'a key, a bucket, an object or an HSM cluster, as for the report')
    .description('could they read it? yes or no, why, who would notice, what would stop it')
    .addHelpText(
      'after',
      '\nExit codes: 0 no, not alone; 3 yes; 4 not known; 1 and 2 the question could not be answered.',
    );
  addCustodyOptions(command).action(async (who: string, what: string, options: CustodyOptions) => {
    const found = await callCustody(options, 'AskCustody', { Who: who, Subject: what });
    if (options.json) printJson(found);
    else {
      printLines([
        found.Answer,
        found.Because,
        found.Noticed,
        found.Stops,
        ...found.Steps.map((step, index) => `  ${index + 1}. ${withTarget(step, options)}`),
      ]);
      for (const note of found.Notes) printNotice(`(${printable(note)})`);
    }
    process.exitCode = exitCodes[found.Ability];
  });
}
