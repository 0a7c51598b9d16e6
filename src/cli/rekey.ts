/**
 * `lockholm key rekey` (docs/reference/custody.md, "Moving data to another key"). The server does the work, a
 * page for each call. The versions' own key material records the progress, so a second run resumes the first.
 */

import type { Command } from 'commander';
import { exponentialBackoff, retry } from '../base/scheduling/retry.ts';
import { parseLongXml, type XmlNode } from '../server/platform/api/rest-xml/xml.ts';
import { ApiClient, ApiFailure } from './api-client.ts';
import { addProfileOptions } from './api-profile.ts';
import { commandLine } from './command-line.ts';
import { EXIT_INCOMPLETE, Failure } from './failure.ts';
import { KEY_HELP, parseKeyArgument } from './key/alias.ts';
import type { OptionsOf } from './options.ts';
import { printJson, printLines } from './output.ts';
import { addServerOptions } from './program.ts';
import { progressLine } from './progress.ts';

/** Clients can write under the old material during a pass, so passes repeat until one finds nothing to do. */
const MAX_PASSES = 4;
/** How many versions are named for each reason, in text and in JSON. */
const SHOWN = 10;
const KEPT = 1000;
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
        .addHelpText('after', '\nExit code 3 means that some versions were not re-encrypted.'),
    ),
  );

type Options = OptionsOf<typeof defineCommand>;

export function registerRekey(program: Command): void {
  defineCommand(program).action(rekey);
}

interface Scope {
  readonly bucket: string;
  readonly prefix: string;
  readonly keyId: string | undefined;
}

interface LeftVersion {
  readonly Key: string;
  readonly VersionId: string | undefined;
  readonly UploadId: string | undefined;
  /** When it can move, in ISO 8601. */
  readonly Until: string | undefined;
}

/** The versions that were left behind for one reason. */
interface Left {
  readonly Reason: string;
  Count: number;
  /** When the last of them can move. */
  Until?: string;
  readonly Versions: LeftVersion[];
}

/** What one pass over the bucket found. Uploads in progress count as versions. */
interface Pass {
  rekeyed: number;
  unchanged: number;
  /** The versions that a client wrote while they were re-encrypted. */
  changed: number;
  defaultKey: string | undefined;
  readonly left: Map<string, Left>;
}

async function rekey(name: string, options: Options): Promise<void> {
  const [bucket = '', ...path] = name.replace(/^s3:\/\//, '').split('/');
  const scope = { bucket, prefix: path.join('/'), keyId: options.key };
  const progress = progressLine();
  const result = await runPasses(await ApiClient.open(options), scope, progress.show).finally(progress.end);
  const { Rekeyed, Unchanged, DefaultKey, Left, IsSettled } = result;
  const isEmpty = Rekeyed + Unchanged + Left.length === 0;
  if (isEmpty && scope.prefix !== '')
    throw new Failure(`No object matches ${name}. Check the name, and end that of a folder with a slash.`);
  if (Left.length > 0 || !IsSettled) process.exitCode = EXIT_INCOMPLETE;
  if (options.json) return printJson(result);
  printLines([
    `Versions re-encrypted: ${Rekeyed}. Already under the newest material: ${Unchanged}.`,
    ...(DefaultKey === undefined ? [] : [`The bucket’s default key is now ${DefaultKey}.`]),
    ...Left.flatMap(leftLines),
    ...(IsSettled
      ? []
      : ['Clients keep writing under another key. Change the key that they ask for, and run this again.']),
    ...(Rekeyed === 0
      ? []
      : [
          'The database and backups still have copies under the old material. To see until when:',
          `  ${commandLine(options, 'custody', 'report', `s3://${bucket}`)}`,
        ]),
  ]);
}

async function runPasses(api: ApiClient, scope: Scope, show: (text: string) => void) {
  let Rekeyed = 0;
  let DefaultKey: string | undefined;
  for (let number = 1; ; number++) {
    const step = number === 1 ? '' : 'Checking again: ';
    const pass = await runPass(api, scope, ({ rekeyed, unchanged }) =>
      show(`${step}${Rekeyed + rekeyed} re-encrypted, ${unchanged} already done`),
    );
    const Unchanged = Math.max(0, pass.unchanged - Rekeyed);
    Rekeyed += pass.rekeyed;
    DefaultKey ??= pass.defaultKey;
    const IsSettled = pass.rekeyed + pass.changed === 0;
    if (IsSettled || number === MAX_PASSES)
      return { Rekeyed, Unchanged, DefaultKey, Left: [...pass.left.values()], IsSettled };
  }
}

async function runPass(api: ApiClient, scope: Scope, onPage: (pass: Pass) => void): Promise<Pass> {
  const pass: Pass = { rekeyed: 0, unchanged: 0, changed: 0, defaultKey: undefined, left: new Map() };
  let marker: string | undefined;
  do {
    const page = await requestPage(api, scope, marker);
    pass.rekeyed += Number(page.one('Rekeyed')?.text);
    pass.unchanged += Number(page.one('Unchanged')?.text);
    pass.changed += Number(page.one('Changed')?.text);
    pass.defaultKey ??= page.one('DefaultKey')?.text;
    for (const version of page.all('Left')) addLeft(pass.left, version);
    onPage(pass);
    marker = page.one('NextMarker')?.text;
  } while (marker !== undefined);
  return pass;
}

/** Repeating a page is harmless. If the first one gets no response, the address is probably wrong. */
async function requestPage(api: ApiClient, { bucket, prefix, keyId }: Scope, marker: string | undefined) {
  const exact = prefix === '' || prefix.endsWith('/') ? undefined : '';
  const query = { rekey: '', 'key-id': keyId, prefix, exact, marker };
  const isTransient = (error: unknown): boolean =>
    error instanceof ApiFailure ? isServerFault(error) : marker !== undefined;
  const { body } = await retry(() => api.s3({ method: 'POST', bucket, query }), {
    isTransient,
    attempts: ATTEMPTS,
    pauseMs: exponentialBackoff(100, 5000),
  });
  return parseLongXml(body, 'RekeyObjectsResult');
}

/** A long page has the status 200 even if it fails, so the code counts too. */
const isServerFault = ({ code, status }: ApiFailure): boolean =>
  ['InternalError', 'ServiceUnavailable', 'SlowDown'].includes(code) || (status >= 502 && status <= 504);

function addLeft(groups: Map<string, Left>, version: XmlNode): void {
  const text = (name: string) => version.one(name)?.text;
  const [Reason = '', Until] = [text('Reason'), text('Until')];
  const group = groups.getOrInsert(Reason, { Reason, Count: 0, Versions: [] });
  group.Count += 1;
  if (Until !== undefined && Until > (group.Until ?? '')) group.Until = Until;
  const Key = decodeURIComponent(text('Key') ?? '');
  if (group.Count <= KEPT)
    group.Versions.push({ Key, VersionId: text('VersionId'), UploadId: text('UploadId'), Until });
}

function leftLines({ Reason, Count, Until, Versions }: Left): readonly string[] {
  const more = `  and ${Count - SHOWN} more${Until === undefined ? '' : `, the last until ${Until}`}`;
  return [
    `Not re-encrypted: ${Count}. ${Reason}`,
    ...Versions.slice(0, SHOWN).map(versionLine),
    ...(Count > SHOWN ? [`${more}. --json lists up to ${KEPT}.`] : []),
  ];
}

function versionLine({ Key, VersionId = 'null', UploadId, Until }: LeftVersion): string {
  const version = VersionId === 'null' ? '' : `, version ${VersionId}`;
  const upload = UploadId === undefined ? '' : `, upload ${UploadId}`;
  return `  ${Key}${version}${upload}${Until === undefined ? '' : `, until ${Until}`}`;
}
