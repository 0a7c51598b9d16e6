/**
 * `lockholm custody verify`: checks a saved custody report offline. It verifies the server's signature, and
 * the report's checkpoint, which is the signed state of the audit log when the report was made.
 */

import { requireCosignatures } from '@lockholm/audit-verifier/log/witnesses';
import { LARGE_FILE, readTextFile } from '@lockholm/base/files/text-file';
import { countedEntries } from '@lockholm/base/text/counted';
import { parseVerifierKey } from '@lockholm/base/tlog/note';
import { checkpointAge, withDistinctAliases } from '@lockholm/custody-report/present/terminal';
import {
  mergePages,
  packReport,
  parseSignedReport,
  verifySignedReport,
} from '@lockholm/custody-report/report-format';
import type { Command } from 'commander';
import type { OptionsOf } from '../../terminal/options.ts';
import { print, printFacts, printJson } from '../../terminal/output.ts';
import { addTrustOptions, failCheck, parseTrust, UNPINNED } from '../audit/trust.ts';
import { reportText } from './text.ts';

/** The line width if the output is not a terminal. */
const PIPE_WIDTH = 120;

const defineCommand = (custody: Command) =>
  addTrustOptions(
    custody
      .command('verify')
      .argument('<file>', 'a file from lockholm custody report --signed')
      .summary('Verify the signature and checkpoint of a saved report')
      .description('Verify the signature and checkpoint of a saved report. This needs no server.')
      .option('--show', 'also print the report')
      .option('--json', 'print only the verified report, as JSON'),
  );

type Options = OptionsOf<typeof defineCommand>;

export function registerVerify(custody: Command): void {
  defineCommand(custody).action((file, options) => verify(file, options).catch(failCheck));
}

async function verify(file: string, options: Options): Promise<void> {
  const trust = parseTrust(options);
  const signed = parseSignedReport(await readTextFile(file, LARGE_FILE));
  const key = trust.key ?? parseVerifierKey('log', signed.key);
  const { scope, pages } = verifySignedReport(signed.pages, key);
  const cosigned = pages.map(({ checkpoint }) => requireCosignatures(checkpoint.note, trust.witnesses));
  const report = mergePages(pages.map((page) => page.report));
  if (options.json) return printJson(packReport(report), 0);
  if (options.show)
    print(`${reportText(withDistinctAliases(report), process.stdout.columns ?? PIPE_WIDTH)}\n`);
  else for (const warning of report.warnings) print(`WARNING: ${warning}`);
  const distinct = (word: (page: (typeof pages)[number]) => string) => new Set(pages.map(word));
  const times = pages.map((page) => page.report.validAt.time).sort();
  print('The report is complete and unchanged. Its signature shows who made it, not that it is true.');
  printFacts([
    [
      'About',
      `${scope.subject ?? 'everything'}, for ${scope.account ? `account ${scope.account}` : 'the operator'}`,
    ],
    ['Made', [...new Set([times[0], times.at(-1)])].join(' to ')],
    [
      'Checkpoint',
      ...distinct(({ checkpoint: { origin, size } }) => `${origin}, ${countedEntries(size)}`),
      `It is ${checkpointAge(report.validAt)}.`,
    ],
    ['Signed by', key.text, ...(trust.key ? [] : [UNPINNED])],
    ['Cosigned by', ...(cosigned.at(-1) ?? []).map(({ Name, Cosigned }) => `${Name}, at ${Cosigned}`)],
  ]);
}
