/** Shows the keys at risk for `lockholm key list`, and implements `lockholm key acknowledge`. */

import { describeRisk, foreignKeyAdvice, UNCHECKED_RESOURCES } from '@lockholm/base/aws/keys-at-risk';
import * as lockholm from '@lockholm/base/aws/shapes/lockholm';
import { counted } from '@lockholm/base/text/counted';
import { wrapText } from '@lockholm/base/text/text-layout';
import type { Command } from 'commander';
import { ApiClient } from '../../client/api-client.ts';
import { type Target, withTarget } from '../../client/command-line.ts';
import { KEY_HELP, parseKeyArgument } from '../../client/key-alias.ts';
import { describeKey } from '../../client/named-key.ts';
import { addTaskOptions } from '../../client/task.ts';
import { Failure } from '../../terminal/failure.ts';
import { print, printJson, printNotice } from '../../terminal/output.ts';
import { askYesOrNo } from '../../terminal/prompt.ts';

const WIDTH = 100;

/** Returns a paragraph for each key, with its next steps. The commands name the key's own Region. */
export function riskParagraphs(
  { Keys, Omitted, Unreadable, IsIncomplete }: lockholm.ListKeysAtRiskResponse,
  { region: _, ...target }: Target,
): readonly string[] {
  const paragraphs = Keys.map((risk) => {
    const [, , , region, , , id] = risk.KeyArn.split(/[:/]/);
    const name = risk.Command === undefined ? risk.KeyArn : id;
    const acknowledge = withTarget(`lockholm key acknowledge ${name} --region ${region}`, target);
    return [
      ...wrapText(
        `${risk.IsAcknowledged ? 'Acknowledged' : 'WARNING'}: ${describeRisk(risk, Date.now())}`,
        WIDTH,
      ),
      ...(risk.Command === undefined
        ? wrapText(foreignKeyAdvice(risk), WIDTH)
        : [`To keep the key:\n  ${withTarget(risk.Command, target)}`]),
      ...(risk.IsAcknowledged ? [] : [`If the loss is intended:\n  ${acknowledge}`]),
    ].join('\n');
  });
  if (Omitted > 0) paragraphs.push(`The list of keys at risk omits ${counted(Omitted, 'key', 'keys')}.`);
  if (Unreadable > 0)
    paragraphs.push(
      `${counted(Unreadable, 'damaged key', 'damaged keys')} could not be checked. Tell the operator.`,
    );
  if (IsIncomplete) paragraphs.push(UNCHECKED_RESOURCES);
  return paragraphs;
}

export function registerAcknowledge(key: Command): void {
  const command = key
    .command('acknowledge')
    .argument('<key>', KEY_HELP, parseKeyArgument)
    .summary('End the warning about an intended deletion or expiry')
    .description(
      'End the warning about a key whose deletion or expiry is intended. The acknowledgement is recorded in the audit log, and applies only to your account, and to the current date of the loss.',
    )
    .option('--yes', 'do not ask for confirmation');
  addTaskOptions(command).action(async (name, options) => {
    const api = await ApiClient.open(options);
    // The caller may not be allowed to describe another account's key.
    const Arn = /^arn:.*:key\//.test(name) ? name : (await describeKey(api, name)).Arn;
    const risk = (await api.call(lockholm, 'ListKeysAtRisk', {})).Keys.find(({ KeyArn }) => KeyArn === Arn);
    if (risk === undefined)
      throw new Failure(`${name} is not in the list of keys at risk. Nothing was changed.`);
    printNotice(wrapText(describeRisk(risk, Date.now()), WIDTH).join('\n'));
    const warning = 'Your account will not be warned again that its data under this key becomes unreadable.';
    if (!options.yes && !(await askYesOrNo(`${warning} Type yes: `, `${warning} To confirm, add --yes.`)))
      throw new Failure('Nothing was changed.');
    const result = await api.call(lockholm, 'AcknowledgeKeyLoss', { KeyId: risk.KeyArn, Date: risk.Date });
    if (options.json) printJson(result);
    else print(`The ${risk.Cause} of ${name} is acknowledged.`);
  });
}
