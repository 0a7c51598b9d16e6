/**
 * The client side of RekeyObjects, which re-encrypts the objects of a bucket
 * (docs/internals/design.md#re-encryption). The CLI and the console share this code. The server does the
 * work, one page of object versions for each call. Each version records which key material it is under, so a
 * second run resumes where the first stopped.
 */

import type { AccessLoss, PreviewRekeyRequest, PreviewRekeyResponse } from './shapes/lockholm.ts';

/** Stands for SSE-S3 wherever a re-encryption names a key. No KMS key can have this ID, ARN or alias. */
export const SSE_S3 = 'AES256';

export const keyText = (key: string): string => (key === SSE_S3 ? 'SSE-S3' : key);

/**
 * The limit on passes over the bucket. Clients can write under the old key material during a pass, so passes
 * repeat until a pass finds nothing to do.
 */
const MAX_PASSES = 4;
/** How many skipped versions are listed for each reason: SHOWN in text, and KEPT in JSON. */
const SHOWN = 10;
const KEPT = 1000;

/** Returns the text of an XML element's child. */
type TextOf = (child: string) => string | undefined;

/**
 * Calls RekeyObjects for one page. Returns readers for the response's root element and for each `Left`
 * element, which describes a version that was skipped.
 */
export type RequestPage = (
  marker: string | undefined,
) => Promise<{ readonly text: TextOf; readonly left: readonly TextOf[] }>;

export interface RekeyResult {
  readonly Rekeyed: number;
  readonly Unchanged: number;
  /** The ARN of the key that became the bucket's default, or SSE_S3. */
  readonly DefaultKey: string | undefined;
  /** The versions that were not re-encrypted, grouped by reason. */
  readonly Left: readonly Left[];
  /** False if even the last pass found versions that clients had written under other material. */
  readonly IsSettled: boolean;
}

interface SkippedVersion {
  readonly Key: string;
  readonly VersionId: string | undefined;
  readonly UploadId: string | undefined;
  /** When the version can be re-encrypted, in ISO 8601. */
  readonly Until: string | undefined;
}

/** The versions that were skipped for one reason. */
interface Left {
  readonly Reason: string;
  Count: number;
  /** When the last of these versions can be re-encrypted. */
  Until?: string;
  readonly Versions: SkippedVersion[];
}

/** What one pass over the bucket found. Uploads in progress count as versions. */
interface Pass {
  rekeyed: number;
  unchanged: number;
  /** The number of versions that a client wrote while they were being re-encrypted. */
  changed: number;
  defaultKey: string | undefined;
  readonly left: Map<string, Left>;
}

/** Returns the bucket and the query for `[s3://]BUCKET`, `BUCKET/FOLDER/` or `BUCKET/OBJECT`. */
export function rekeyRequest(name: string, keyId: string | undefined) {
  const [bucket = '', ...path] = name.replace(/^s3:\/\//, '').split('/');
  const prefix = path.join('/');
  // `exact` is a query parameter without a value. It selects one object instead of a prefix.
  const exact = prefix === '' || prefix.endsWith('/') ? undefined : '';
  return { bucket, query: { rekey: '', 'key-id': keyId, prefix, exact } };
}

export const isComplete = ({ Left, IsSettled }: RekeyResult): boolean => IsSettled && Left.length === 0;

/** Returns the summary that is shown at the end. */
export const rekeyLines = ({
  Rekeyed,
  Unchanged,
  DefaultKey,
  Left,
  IsSettled,
}: RekeyResult): readonly string[] => [
  `Versions re-encrypted: ${Rekeyed}. Already under the newest material: ${Unchanged}.`,
  ...(DefaultKey === undefined ? [] : [`The bucket’s default key is now ${keyText(DefaultKey)}.`]),
  ...Left.flatMap(leftLines),
  ...(IsSettled
    ? []
    : ['Clients keep writing under another key. Change the key that they ask for, and run this again.']),
];

/** Returns the input of PreviewRekey for the same arguments. */
export function previewRequest(name: string, KeyId: string): PreviewRekeyRequest {
  const { bucket, query } = rekeyRequest(name, KeyId);
  return { Bucket: bucket, KeyId, Prefix: query.prefix, IsExact: query.exact !== undefined };
}

/**
 * Whether the user must confirm a move to another key: it changes a principal's access, worsens an answer of
 * the custody report, or could not be checked.
 */
export const needsConsent = ({ Losses, Gains, Worse, Unchecked }: PreviewRekeyResponse): boolean =>
  Losses.length + Gains.length + Worse.length + Unchecked.length > 0;

/** Returns the warnings that are shown before a move to another key. */
export const previewLines = ({
  KeyArn,
  Losses,
  Gains,
  Worse,
  Unchecked,
}: PreviewRekeyResponse): readonly string[] => [
  ...(Losses.length === 0 ? [] : [`Under ${keyText(KeyArn)}, these lose access:`, ...Losses.map(lossLine)]),
  ...(Gains.length === 0 ? [] : [`Under ${keyText(KeyArn)}, these gain access to the objects:`]),
  ...Gains.map((principal) => `  ${principal}`),
  ...(Worse.length === 0 ? [] : ['Can they read it without you? The answer gets worse for:']),
  ...Worse.map(
    ({ Name, Before, After }) => `  ${Name}: from “${Before.Answer}” to “${After.Answer}” (${After.How})`,
  ),
  ...Unchecked,
];

function lossLine({ Principal, Uses, IsCertain, Note }: AccessLoss): string {
  const uses = Uses.filter((use) => use !== 'write-in-parts' || !Uses.includes('write'));
  const verbs = uses.join(' or ').replaceAll('-', ' ');
  return `  ${Principal} ${IsCertain ? 'can' : 'may'} no longer ${verbs}.${Note ? ` ${Note}` : ''}`;
}

/**
 * Re-encrypts until a pass finds nothing to do, or for MAX_PASSES. `show` gets a line of progress after each
 * page.
 */
export async function runRekey(requestPage: RequestPage, show: (text: string) => void): Promise<RekeyResult> {
  let Rekeyed = 0;
  let DefaultKey: string | undefined;
  for (let number = 1; ; number++) {
    const step = number === 1 ? '' : 'Checking again: ';
    const pass = await runPass(requestPage, ({ rekeyed, unchanged }) =>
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

async function runPass(requestPage: RequestPage, onPage: (pass: Pass) => void): Promise<Pass> {
  const pass: Pass = { rekeyed: 0, unchanged: 0, changed: 0, defaultKey: undefined, left: new Map() };
  let marker: string | undefined;
  do {
    const { text, left } = await requestPage(marker);
    pass.rekeyed += Number(text('Rekeyed'));
    pass.unchanged += Number(text('Unchanged'));
    pass.changed += Number(text('Changed'));
    pass.defaultKey ??= text('DefaultKey');
    for (const version of left) addLeft(pass.left, version);
    onPage(pass);
    marker = text('NextMarker');
  } while (marker !== undefined);
  return pass;
}

function addLeft(groups: Map<string, Left>, text: TextOf): void {
  const [Reason = '', Until] = [text('Reason'), text('Until')];
  const group = groups.get(Reason) ?? { Reason, Count: 0, Versions: [] };
  groups.set(Reason, group);
  group.Count += 1;
  if (Until !== undefined && Until > (group.Until ?? '')) group.Until = Until;
  const Key = decodeURIComponent(text('Key') ?? '');
  if (group.Count <= KEPT)
    group.Versions.push({ Key, VersionId: text('VersionId'), UploadId: text('UploadId'), Until });
}

/** Returns the reason why versions were skipped, followed by the first of those versions. */
export function leftLines({ Reason, Count, Until, Versions }: Left): readonly string[] {
  const more = `  and ${Count - SHOWN} more${Until === undefined ? '' : `, the last until ${Until}`}`;
  return [
    `Not re-encrypted: ${Count}. ${Reason}`,
    ...Versions.slice(0, SHOWN).map(versionLine),
    ...(Count > SHOWN ? [more] : []),
  ];
}

function versionLine({ Key, VersionId = 'null', UploadId, Until }: SkippedVersion): string {
  const version = VersionId === 'null' ? '' : `, version ${VersionId}`;
  const upload = UploadId === undefined ? '' : `, upload ${UploadId}`;
  return `  ${Key}${version}${upload}${Until === undefined ? '' : `, until ${Until}`}`;
}
