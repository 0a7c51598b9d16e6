/**
 * Previews `lockholm key rekey --key`, which re-encrypts a bucket under another key. It shows who would lose
 * or gain access and which answers of the custody report would get worse, and asks for confirmation.
 */

import { needsConsent, previewLines, previewRequest } from '@lockholm/base/aws/rekey';
import * as lockholm from '@lockholm/base/aws/shapes/lockholm';
import { ApiClient, ApiFailure } from '../../client/api-client.ts';
import { commandLine, withTarget } from '../../client/command-line.ts';
import type { TaskOptions } from '../../client/task.ts';
import { Failure } from '../../terminal/failure.ts';
import { printJson, printNotice } from '../../terminal/output.ts';
import { askYesOrNo } from '../../terminal/prompt.ts';
import { offerChanges } from './rekey-policies.ts';

export type Preview = lockholm.PreviewRekeyResponse;
export type Options = TaskOptions & { readonly yes?: true | undefined };

/** Whether to offer policy changes. `--yes` never changes a policy. */
export const isInteractive = ({ yes }: Options): boolean => !yes && process.stdin.isTTY === true;

/**
 * Resolves with the preview if no access changes, or the user agrees. Otherwise it rejects with a Failure.
 * `name` is the command's argument.
 */
export async function confirmRekey(name: string, key: string, options: Options): Promise<Preview> {
  const show = async () => {
    const preview = await fetchPreview(name, key, options);
    if (needsConsent(preview)) printNotice(previewLines(preview).join('\n'));
    return preview;
  };
  let preview = await show();
  if (needsConsent(preview) && preview.Changes.length > 0) {
    if (!isInteractive(options)) printNotice(stepLines(preview, name, key, options).join('\n'));
    else if (await offerChanges(preview.Changes, options)) preview = await show();
  }
  if (!needsConsent(preview) || options.yes) return preview;
  if (options.json && !isInteractive(options)) printJson({ Preview: preview });
  const instead = 'Nothing was changed. To move the data as things are, add --yes.';
  if (!(await askYesOrNo('To move the data as things are, type yes: ', instead)))
    throw new Failure('No object was moved.');
  return preview;
}

/**
 * Returns the preview. If the server refuses it, the result says that nothing was checked, because a caller
 * may be allowed to re-encrypt, but not to read policies.
 */
export async function fetchPreview(name: string, key: string, options: Options): Promise<Preview> {
  const api = await ApiClient.open(options);
  try {
    return await api.call(lockholm, 'PreviewRekey', previewRequest(name, key));
  } catch (error) {
    if (!(error instanceof ApiFailure)) throw error;
    const Unchecked = [`Who would lose or gain access could not be checked. ${error.message}`];
    const changes = { Changes: [], Steps: [], LaterChanges: [], LaterSteps: [] };
    return { KeyArn: key, Losses: [], Gains: [], Worse: [], Unchecked, ...changes };
  }
}

/** Returns the commands that make the policy changes, for a caller without a terminal. */
function stepLines(preview: Preview, name: string, key: string, options: Options): readonly string[] {
  // Add `--yes` to the suggested command if some principals lose access even after the steps. The user has
  // already seen that warning.
  const rest = { ...preview, Losses: preview.Losses.filter(({ Note }) => Note !== undefined) };
  const again = commandLine(
    options,
    'key',
    'rekey',
    name,
    '--key',
    key,
    ...(needsConsent(rest) ? ['--yes'] : []),
  );
  return [
    'One step can give the new key to several of them. To shut one out, first attach a policy that denies it',
    'everything, or remove its account from your policies. Then run this command again, for new steps.',
    'On a terminal and without --yes, this command offers each change. Or, to keep the access of all, run:',
    ...[...preview.Steps.map((step) => withTarget(step, options)), again].map((step) => `  ${step}`),
  ];
}
