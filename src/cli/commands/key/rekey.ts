/**
 * `lockholm key rekey`: re-encrypts the objects of a bucket under another key, or under newer key material.
 * The server does the work, one page of objects per request. See docs/storage/re-encrypting-a-bucket.md.
 */

import { retryWhilePaused } from '@lockholm/base/aws/backup-pause';
import {
  isComplete,
  type RequestPage,
  rekeyLines,
  rekeyRequest,
  runRekey,
  SSE_S3,
} from '@lockholm/base/aws/rekey';
import { exponentialBackoff, retry } from '@lockholm/base/scheduling/retry';
import { parseLongXml, type XmlNode } from '@lockholm/platform/api/rest-xml/xml';
import { type Command, Option } from 'commander';
import { ApiClient, ApiFailure } from '../../client/api-client.ts';
import { addProfileOptions } from '../../client/api-profile.ts';
import { commandLine } from '../../client/command-line.ts';
import { KEY_HELP, parseKeyArgument } from '../../client/key-alias.ts';
import { addServerOptions } from '../../program/program.ts';
import { announcePause } from '../../terminal/backup-pause.ts';
import { EXIT_INCOMPLETE, Failure } from '../../terminal/failure.ts';
import type { OptionsOf } from '../../terminal/options.ts';
import { printJson, printLines, printNotice } from '../../terminal/output.ts';
import { recordChange } from '../../terminal/partial-changes.ts';
import { progressLine, readableSize } from '../../terminal/progress.ts';
import { narrowPolicy, oldCopiesLines, terraformLine } from './rekey-closing.ts';
import { confirmRekey, fetchPreview } from './rekey-preview.ts';

/**
 * The number of attempts for a page. They take about half a minute, which outlasts a restart or a failover.
 */
const ATTEMPTS = 12;

const defineCommand = (program: Command) =>
  addProfileOptions(
    addServerOptions(
      program
        .command('rekey')
        .argument('<bucket>', 'BUCKET, or part of one: s3://BUCKET/FOLDER/ or s3://BUCKET/OBJECT')
        .summary('Re-encrypt the objects of a bucket under another key')
        .description(
          'Re-encrypt the objects of a bucket under another key. Every version is re-encrypted in place. If the command is interrupted, run it again.',
        )
        .option(
          '--key <key>',
          `${KEY_HELP} to re-encrypt under (default: the newest material of each version’s current key)`,
          parseKeyArgument,
        )
        .addOption(new Option('--sse-s3', 're-encrypt under SSE-S3, without a KMS key').conflicts('key'))
        .option(
          '--yes',
          'do not ask for confirmation, even if a principal loses or gains access, or the custody report gets worse; no policy is changed',
        )
        .option(
          '--despite-backup',
          'do not wait for the backup to catch up; new objects of any account may then be missing from it',
        )
        .addHelpText('after', '\nExit code 3 means that some versions were not re-encrypted.'),
    ),
  );

type Options = OptionsOf<typeof defineCommand>;

export function registerRekey(program: Command): void {
  defineCommand(program).action(rekey);
}

async function rekey(name: string, options: Options): Promise<void> {
  const key = options.sseS3 ? SSE_S3 : options.key;
  const request = rekeyRequest(name, key);
  const preview = key === undefined ? undefined : await confirmRekey(name, key, options);
  const api = await ApiClient.open(options, 's3');
  if (!options.despiteBackup) await printBackupSpace(pagesOf(api, request, { estimate: '' }));
  const rekeyPage = pagesOf(api, request, options.despiteBackup ? { 'despite-backup': '' } : {});
  const requestPage: RequestPage = async (marker) => {
    const page = await rekeyPage(marker);
    if (Number(page.text('Rekeyed')) > 0)
      recordChange(`Some objects of ${name}`, 'are re-encrypted. Run the command again to continue.');
    return page;
  };
  const progress = progressLine();
  const result = await runRekey(requestPage, progress.show).finally(progress.end);
  const { Rekeyed, Unchanged, Left } = result;
  if (Rekeyed + Unchanged + Left.length === 0 && request.query.prefix !== '')
    throw new Failure(`No object matches ${name}. Check the name, and end that of a folder with a slash.`);
  if (!isComplete(result)) process.exitCode = EXIT_INCOMPLETE;
  // After the move, the preview reports what remains to do.
  const isMoved = key !== undefined && isComplete(result);
  const after = isMoved ? await fetchPreview(name, key, options).catch(ignoreOutage) : undefined;
  if (options.json) return printJson({ ...result, Preview: preview, OldCopies: after?.OldCopies });
  printLines([
    ...rekeyLines(result),
    ...(preview && request.query.prefix === '' ? [terraformLine(preview)] : []),
  ]);
  // Only the first preview knows a former default key under which no object was stored.
  if (isMoved && preview) await narrowPolicy(after?.LaterChanges.length ? after : preview, options);
  if (after?.OldCopies) printLines(oldCopiesLines(after.OldCopies, request.bucket, options));
  else if (Rekeyed > 0)
    printLines([
      'The database and backups still have copies under the old material. To see what they expose:',
      `  ${commandLine(options, 'custody', 'report', `s3://${request.bucket}`)}`,
    ]);
}

/** The move is finished, so its result is printed even if the server has stopped answering. */
function ignoreOutage(error: unknown): undefined {
  if (!(error instanceof Failure)) throw error;
}

/** Prints the space that the server's backup will need, if the server has a backup. */
async function printBackupSpace(requestPage: RequestPage): Promise<void> {
  const progress = progressLine();
  let bytes = 0;
  let marker: string | undefined;
  try {
    do {
      const { text } = await requestPage(marker);
      bytes += Number(text('BackupBytes') ?? 0);
      marker = text('NextMarker');
      progress.show(`Counting: ${readableSize(bytes)}`);
    } while (marker !== undefined);
  } finally {
    progress.end();
  }
  if (bytes === 0) return;
  printNotice(
    `The server’s backup needs up to about ${readableSize(bytes)} more, because it also keeps the old ciphertext until that expires.`,
  );
}

const onPause = (reason: string): void =>
  announcePause(reason, 'If the old key is in other hands and you cannot wait, add --despite-backup.');

/**
 * Returns a function that re-encrypts one page of objects, with retries. Repeating a page is harmless. A
 * first request without a response is not retried, because the address is probably wrong.
 */
function pagesOf(
  api: ApiClient,
  { bucket, query }: ReturnType<typeof rekeyRequest>,
  more: Readonly<Record<string, string>>,
): RequestPage {
  const textOf = (node: XmlNode) => (child: string) => node.one(child)?.text;
  let hasResponded = false;
  const request = (marker: string | undefined) =>
    retry(() => api.s3({ method: 'POST', bucket, query: { ...query, ...more, marker } }), {
      isTransient: (error) => (error instanceof ApiFailure ? isServerFault(error) : hasResponded),
      attempts: ATTEMPTS,
      pauseMs: exponentialBackoff(100, 5000),
    });
  return async (marker) => {
    const { body } = await retryWhilePaused(() => request(marker), { onPause });
    hasResponded = true;
    const page = await parseLongXml(body, 'RekeyObjectsResult');
    return { text: textOf(page), left: page.all('Left').map(textOf) };
  };
}

/**
 * Whether an error is worth retrying. The code is checked too, because a slow page can fail with status 200.
 */
const isServerFault = ({ code, status }: ApiFailure): boolean =>
  ['InternalError', 'ServiceUnavailable', 'SlowDown'].includes(code) || (status >= 502 && status <= 504);
