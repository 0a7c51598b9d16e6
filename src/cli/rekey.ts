/** `lockholm key rekey` (docs/reference/custody.md, "Moving data to another key"). */

import type { Command } from 'commander';
import { isComplete, type RequestPage, rekeyLines, rekeyRequest, runRekey } from '../base/aws/rekey.ts';
import { exponentialBackoff, retry } from '../base/scheduling/retry.ts';
import { parseLongXml, type XmlNode } from '../server/platform/api/rest-xml/xml.ts';
import { ApiClient, ApiFailure } from './api-client.ts';
import { addProfileOptions } from './api-profile.ts';
import { commandLine } from './command-line.ts';
import { EXIT_INCOMPLETE, Failure } from './failure.ts';
import { KEY_HELP, parseKeyArgument } from './key/alias.ts';
import { confirmRekey, laterLines } from './key/rekey-preview.ts';
import type { OptionsOf } from './options.ts';
import { printJson, printLines } from './output.ts';
import { addServerOptions } from './program.ts';
import { progressLine } from './progress.ts';

/** A page is retried for about half a minute, which outlasts a restart or a failover. */
const ATTEMPTS = 12;

const defineCommand = (program: Command) =>
  addProfileOptions(
    addServerOptions(
      program
        .command('rekey')
        .argument('<bucket>', 'BUCKET, or part of one: s3://BUCKET/FOLDER/ or s3://BUCKET/OBJECT')
        .description('re-encrypt every version in a bucket, in place; if interrupted, run it again')
        .option(
          '--key <key>',
          `${KEY_HELP} to move to (default: the newest material of each version’s key)`,
          parseKeyArgument,
        )
        .option('--yes', 'do not ask if a principal loses access, or a custody answer gets worse')
        .addHelpText('after', '\nExit code 3 means that some versions were not re-encrypted.'),
    ),
  );

type Options = OptionsOf<typeof defineCommand>;

export function registerRekey(program: Command): void {
  defineCommand(program).action(rekey);
}

async function rekey(name: string, options: Options): Promise<void> {
  const request = rekeyRequest(name, options.key);
  const preview = options.key === undefined ? undefined : await confirmRekey(name, options.key, options);
  const requestPage = pagesOf(await ApiClient.open(options, 's3'), request);
  const progress = progressLine();
  const result = await runRekey(requestPage, progress.show).finally(progress.end);
  const { Rekeyed, Unchanged, Left } = result;
  if (Rekeyed + Unchanged + Left.length === 0 && request.query.prefix !== '')
    throw new Failure(`No object matches ${name}. Check the name, and end that of a folder with a slash.`);
  if (!isComplete(result)) process.exitCode = EXIT_INCOMPLETE;
  if (options.json) return printJson({ ...result, Preview: preview });
  const copies = [
    'The database and backups still have copies under the old material. To see what they expose:',
    `  ${commandLine(options, 'custody', 'report', `s3://${request.bucket}`)}`,
  ];
  const later = preview && isComplete(result) ? laterLines(preview, options) : [];
  printLines([...rekeyLines(result), ...later, ...(Rekeyed === 0 ? [] : copies)]);
}

/** Repeating a page is harmless. If the very first gets no response, the address is probably wrong. */
function pagesOf(api: ApiClient, { bucket, query }: ReturnType<typeof rekeyRequest>): RequestPage {
  const textOf = (node: XmlNode) => (child: string) => node.one(child)?.text;
  let hasResponded = false;
  return async (marker) => {
    const { body } = await retry(() => api.s3({ method: 'POST', bucket, query: { ...query, marker } }), {
      isTransient: (error) => (error instanceof ApiFailure ? isServerFault(error) : hasResponded),
      attempts: ATTEMPTS,
      pauseMs: exponentialBackoff(100, 5000),
    });
    hasResponded = true;
    const page = await parseLongXml(body, 'RekeyObjectsResult');
    return { text: textOf(page), left: page.all('Left').map(textOf) };
  };
}

/** A long page has the status 200 even if it fails, so the code counts too. */
const isServerFault = ({ code, status }: ApiFailure): boolean =>
  ['InternalError', 'ServiceUnavailable', 'SlowDown'].includes(code) || (status >= 502 && status <= 504);
