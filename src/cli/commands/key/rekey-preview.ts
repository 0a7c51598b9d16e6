/**
 * Previews `lockholm key rekey --key`, which re-encrypts a bucket under another key. It shows who would lose
 * access and which answers of the custody report would get worse, and asks for confirmation.
 */

import { needsConsent, previewLines, previewRequest } from '@lockholm/base/aws/rekey';
import * as lockholm from '@lockholm/base/aws/shapes/lockholm';
import { ApiClient, ApiFailure } from '../../client/api-client.ts';
import { commandLine, withTarget } from '../../client/command-line.ts';
import type { TaskOptions } from '../../client/task.ts';
import { Failure } from '../../terminal/failure.ts';
import { printJson, printNotice } from '../../terminal/output.ts';
import { askYesOrNo } from '../../terminal/prompt.ts';

type Preview = lockholm.PreviewRekeyResponse;
type Options = TaskOptions & { readonly yes?: true | undefined };

/**
 * Resolves with the preview if nothing gets worse, or the user agrees. Otherwise it rejects with a Failure.
 * `name` is the command's argument.
 */
export async function confirmRekey(name: string, KeyId: string, options: Options): Promise<Preview> {
  const input = previewRequest(name, KeyId);
  const api = await ApiClient.open(options);
  const preview = await api.call(lockholm, 'PreviewRekey', input).catch((error) => unchecked(KeyId, error));
  if (!needsConsent(preview)) return preview;
  printNotice([...previewLines(preview), ...stepLines(preview, name, KeyId, options)].join('\n'));
  if (options.yes) return preview;
  if (options.json && process.stdin.isTTY !== true) printJson({ Preview: preview });
  const instead = 'Nothing was changed. To move the data as things are, add --yes.';
  if (!(await askYesOrNo('To move the data as things are, type yes: ', instead)))
    throw new Failure('Nothing was changed.');
  return preview;
}

/**
 * Converts a refused preview to a preview that says that nothing was checked. A caller may be allowed to
 * re-encrypt, but not to read policies.
 */
function unchecked(KeyArn: string, error: unknown): Preview {
  if (!(error instanceof ApiFailure)) throw error;
  const Unchecked = [`Who would lose or gain access could not be checked. ${error.message}`];
  return { KeyArn, Losses: [], Worse: [], Unchecked, Steps: [], LaterSteps: [] };
}

function stepLines(preview: Preview, name: string, key: string, options: Options): readonly string[] {
  if (preview.Steps.length === 0) return [];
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
    'To keep the access of all, run these in order:',
    ...[...preview.Steps.map((step) => withTarget(step, options)), again].map((step) => `  ${step}`),
  ];
}

/** Returns the steps that remain after the re-encryption. */
export const laterLines = ({ LaterSteps }: Preview, options: Options): readonly string[] =>
  LaterSteps.length === 0
    ? []
    : [
        'The bucket policy still allows the old key. Once no application names that key in its uploads, remove it:',
        ...LaterSteps.map((step) => `  ${withTarget(step, options)}`),
        'Then repeat this command, for the objects that were uploaded under the old key meanwhile.',
      ];
