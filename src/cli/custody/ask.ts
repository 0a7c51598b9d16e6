import { type Command, Option } from 'commander';
import { printable } from '../../core/printable.ts';
import type { WhatIf } from '../../core/shapes/lockholm.ts';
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

const whatIfs: readonly WhatIf[] = ['own-hsms', 'disconnected', 'exported'];

interface AskOptions extends CustodyOptions {
  readonly whatIf?: readonly WhatIf[];
}

export function registerAsk(custody: Command): void {
  const command = custody
    .command('ask')
    .argument(
      '<who>',
      'a party, account, user/NAME, role/NAME, anybody, or such as "hosting company", "thief of the disk", "US authority"',
    )
    .argument('<what>', 'a key, a bucket, an object or an HSM cluster, as for the report')
    .description('could they read it? yes or no, why, who would notice, what would stop it')
    .addOption(
      new Option(
        '--what-if <change...>',
        'suppose a new key in HSMs on your machine, a disconnected key store, or an export to KMS',
      ).choices(whatIfs),
    )
    .addHelpText(
      'after',
      '\nExit codes: 0 no, not alone; 3 yes; 4 not known; 1 and 2 the question could not be answered.',
    );
  addCustodyOptions(command).action(async (who: string, what: string, options: AskOptions) => {
    const found = await callCustody(options, 'AskCustody', {
      Who: who,
      Subject: what,
      WhatIf: options.whatIf,
    });
    if (options.json) printJson(found);
    else {
      printLines([
        ...(found.Supposed ?? []).map((sentence) => `What if: ${sentence}`),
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
