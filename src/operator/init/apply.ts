/**
 * Brings a server to the state that init files (lists of accounts and resources) describe: creates what is
 * missing, updates what differs, deletes nothing. Identities come first, because key and bucket policies may
 * refer to identities in other documents.
 */

import { hash } from 'node:crypto';
import { ServiceError } from '@lockholm/base/errors';
import {
  type AccountId,
  assertDefined,
  FIRST_ACCOUNT,
  parseAccountId,
  parseRegion,
  type Region,
} from '@lockholm/base/ids';
import { InitCalls, type InitCallsParts } from '@lockholm/platform/service/init/calls';
import type { InitHistory } from '@lockholm/platform/service/init/history';
import { Pointer } from 'typebox/value';
import { InitError } from './error.ts';
import type { InitPart, InitPath } from './file.ts';
import { findMisreadValues } from './misread.ts';
import { type InitDocument, itemsOf, sections } from './schema.ts';

export interface InitParts extends InitCallsParts {
  /** Whether the server runs with `--dev`, which lets a file choose the ids of keys and access keys. */
  readonly dev: boolean;
  /** The default Region. */
  readonly region: Region;
  /** Creates the account if it does not exist. */
  readonly ensureAccount: (id: AccountId, name?: string) => Promise<void>;
  /** The record of the steps that earlier starts have applied. */
  readonly history: InitHistory;
  /** Reports an item that was skipped, with its line and the reason. */
  readonly warn: (problem: string) => void;
}

interface Applying extends InitPart, Pick<InitParts, 'warn'> {
  /**
   * Whether a server has started with this document before. If so, a refused call does not indicate a mistake
   * in the document.
   */
  readonly wasApplied: boolean;
}

/** Errors that result from what tenants did with their resources. */
const TENANT_ERRORS: ReadonlySet<string> = new Set([
  'AccessDenied',
  'AccessDeniedException',
  'BucketAlreadyExists',
  'BucketAlreadyOwnedByYou',
  'DisabledException',
  'KMSInvalidStateException',
  'KMS.DisabledException',
  'KMS.KMSInvalidStateException',
]);

/**
 * Applies the documents. A tenant must not be able to keep the server from starting, so an item that a
 * tenant's changes block is skipped with a warning. At any other failure, this rejects with an InitError that
 * names the line.
 */
export async function applyInit(documents: readonly InitPart[], parts: InitParts): Promise<void> {
  const { history, warn } = parts;
  const all = await Array.fromAsync(documents, async (part) => ({
    part: { ...part, warn, wasApplied: await wasApplied(part, history) },
    calls: callsOf(part, parts),
  }));
  for (const { part } of all)
    if (part.encodingProblem !== undefined && !part.wasApplied) throw new InitError([part.encodingProblem]);
  if (!parts.dev) for (const part of documents) refuseChosenIds(part);
  for (const { part, calls } of all) await parts.ensureAccount(calls.account, part.document['account-name']);
  for (const section of sections)
    for (const { part, calls } of all)
      await applyEach(part, section.name, itemsOf(part.document, section), (item, path) =>
        section.apply(item, inRegion(calls, item.region), {
          history,
          wasApplied: part.wasApplied,
          folder: part.folder,
          each: (list, items, apply) => applyEach(part, [...path, list], items, apply),
        }),
      );
  for (const part of documents) await history.add(appliedStep(part.document));
}

const wasApplied = async ({ document, earlier }: InitPart, history: InitHistory): Promise<boolean> =>
  (await history.has(appliedStep(document))) || history.has(appliedStep(earlier));

/**
 * Describes what an earlier start has misread in the documents, for the problem InitFileMisread.
 * `isCorrected` means that this start has applied every item.
 */
export async function describeMisreadings(
  documents: readonly InitPart[],
  history: InitHistory,
  isCorrected: boolean,
): Promise<readonly string[]> {
  const found = new Set<string>();
  for (const { document, earlier, encodingProblem, place } of documents) {
    const values = [...findMisreadValues(document, earlier)];
    if (encodingProblem !== undefined) found.add(encodingProblem);
    if (values.length === 0 || !(await history.has(appliedStep(earlier)))) continue;
    for (const { path, written, applied } of values) {
      const outcome = isCorrected && applied !== undefined ? 'is corrected now' : 'may still be in force';
      found.add(
        `${place(path)}: in account ${document.account ?? FIRST_ACCOUNT}, ${written} was applied ` +
          `${applied === undefined ? 'under another name' : `as ${applied}`}, which ${outcome}`,
      );
    }
  }
  return [...found];
}

/**
 * Returns the id under which a document is recorded as applied. Secrets are left out of the hash, so that the
 * database cannot be used to test guesses of them.
 */
function appliedStep(document: InitDocument): string {
  const shown: Record<string, unknown> = { ...document };
  for (const section of sections.filter(({ name }) => name in document)) {
    const hidden = Object.fromEntries(section.secrets.map((member) => [member, undefined]));
    shown[section.name] = itemsOf(document, section).map((item) => ({ ...item, ...hidden }));
  }
  return `applied/${hash('sha256', JSON.stringify(shown), 'hex')}`;
}

function callsOf({ document }: InitPart, parts: InitParts): InitCalls {
  const account = document.account === undefined ? FIRST_ACCOUNT : parseAccountId(document.account);
  const region = document.region === undefined ? parts.region : parseRegion(document.region);
  return new InitCalls(parts, assertDefined(account, 'account id'), assertDefined(region, 'Region'));
}

const inRegion = (calls: InitCalls, region: string | undefined): InitCalls =>
  region === undefined ? calls : calls.in(assertDefined(parseRegion(region), 'Region'));

/** Applies items one after the other, and adds the item's file and line to the error of a failed call. */
async function applyEach<Item>(
  { place, wasApplied, warn }: Applying,
  list: string | InitPath,
  items: readonly Item[] = [],
  apply: (item: Item, path: InitPath) => Promise<void>,
): Promise<void> {
  for (const [i, item] of items.entries()) {
    const path = [list, i].flat();
    try {
      await apply(item, path);
    } catch (error) {
      if (!(error instanceof ServiceError)) throw error;
      const problem = `${place(path)}: ${path.join('.')}: ${error.code}: ${error.message}`;
      const isBlocked = TENANT_ERRORS.has(error.code) || (wasApplied && error.fault === 'client');
      if (!isBlocked) throw new InitError([problem], error);
      warn(problem);
    }
  }
}

function refuseChosenIds({ document, place }: InitPart): void {
  const problems = sections.flatMap((section) =>
    itemsOf(document, section).flatMap((item, i) =>
      Object.entries(section.devOnly)
        .filter(([member]) => Pointer.Has(item, `/${member}`))
        .map(([member, what]) => `${place([section.name, i, ...member.split('/')])}: ${what}`),
    ),
  );
  if (problems.length > 0)
    throw new InitError(problems.map((problem) => `${problem} can be chosen only with --dev`));
}
