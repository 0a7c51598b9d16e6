/** Finishes `lockholm key rekey --key`: it offers the last policy change, and prints what remains to do. */

import { SSE_S3 } from '@lockholm/base/aws/rekey';
import type { ChangedAnswer, OldCopies } from '@lockholm/base/aws/shapes/lockholm';
import { parseStep } from '@lockholm/base/text/next-step';
import { abilityTexts } from '@lockholm/custody-rules/levels';
import { commandLine, withTarget } from '../../client/command-line.ts';
import { isFolderOfFlag } from '../../program/program.ts';
import { printLines, printNotice } from '../../terminal/output.ts';
import { offerChanges } from './rekey-policies.ts';
import { isInteractive, type Options, type Preview } from './rekey-preview.ts';

const REPEAT = 'Then repeat this command, for the objects that were uploaded under the old key meanwhile.';

const ALREADY_COPIED =
  'Anyone who has already copied the data, or the old key and its ciphertext, keeps it. No report can see that.';

/** Offers to remove the old key from the bucket policy, or prints the command for that. */
export async function narrowPolicy({ LaterChanges, LaterSteps }: Preview, options: Options): Promise<void> {
  if (LaterChanges.length === 0) return;
  const heading =
    'The bucket policy still allows the old key. Once no application names that key in its uploads, remove it:';
  if (!isInteractive(options))
    return printLines([heading, ...LaterSteps.map((step) => `  ${withTarget(step, options)}`), REPEAT]);
  printNotice(heading);
  printNotice(
    (await offerChanges(LaterChanges, options)) ? REPEAT : 'To remove it later, repeat this command.',
  );
}

/** Warns that a tool which manages the bucket would undo the move. */
export function terraformLine({ KeyArn }: Preview): string {
  const setting = KeyArn === SSE_S3 ? 'sse_algorithm to AES256' : `kms_master_key_id to ${KeyArn}`;
  return `If Terraform manages this bucket, its next apply sets the old key and policies again. Set ${setting} there.`;
}

/** Returns what still exposes the data, what the operator must run, and when the custody answers change. */
export function oldCopiesLines(copies: OldCopies, bucket: string, options: Options): readonly string[] {
  const { Exposures, Steps, Better } = copies;
  const ask = commandLine(options, 'custody', 'ask', 'provider', `s3://${bucket}`, '--question', 'material');
  // A data folder that the command has only found may be that of an HSM host, and not the server's.
  const server = isFolderOfFlag(options.data) ? { data: options.data } : {};
  const steps = Steps.map((step) => (parseStep(step).instruction ? step : withTarget(step, server)));
  return [
    '',
    'What still exposes the data:',
    ...indent([...Exposures, ALREADY_COPIED]),
    ...(Steps.length === 0 ? [] : ['On the server, the operator must run:', ...indent(steps)]),
    ...(Better.length === 0
      ? ['That alone changes no answer of the custody report.']
      : [`${whenGone(copies)}, the custody report’s answers change:`, ...indent(Better.map(answerLine))]),
    'To check:',
    ...indent([ask]),
  ];
}

function whenGone({ Steps, Date: date }: OldCopies): string {
  if (date === undefined) return 'Once that is done';
  return Steps.length === 0 ? `On ${date} (UTC)` : `On ${date} (UTC), if that is done today`;
}

const indent = (lines: readonly string[]): readonly string[] => lines.map((line) => `  ${line}`);

function answerLine({ Name, Before, After }: ChangedAnswer): string {
  const [obtain] = abilityTexts(After);
  return `${Name}: from “${Before.Answer}” to “${After.Answer}”. Can obtain the key: ${obtain}.`;
}
