/**
 * The `--request` option of commands that can require multi-party approval. With it, a command changes
 * nothing, and writes a request file for the custodians (the approvers) to sign. This file also fetches the
 * server's approval rules.
 */

import { isDeepStrictEqual } from 'node:util';
import type { SignedFile } from '@lockholm/audit-verifier/approvals/signed-file';
import { unpadded } from '@lockholm/base/text/printable';
import type { DraftedRequest } from '@lockholm/operator/custodians/gate';
import type { Custodians } from '@lockholm/operator/custodians/operations/describe-custodians';
import type { ExactInput, OperatorName } from '@lockholm/platform/service/operator/api';
import { EXIT_USAGE, Failure } from '../terminal/failure.ts';
import { FOR_PROVIDERS } from '../terminal/help-layout.ts';
import { type OptionsOf, optionGroup } from '../terminal/options.ts';
import { printNotice, quoteForShell } from '../terminal/output.ts';
import { createFile } from './approval-files.ts';
import { commandLine } from './command-line.ts';
import { callOperator, callUnchecked } from './operator-client.ts';
import { sealChangeOf } from './seal-permit.ts';

export const withRequestOptions = optionGroup((command) =>
  command
    .optionsGroup(FOR_PROVIDERS)
    .option(
      '--request <file>',
      'make no change, but write an approval request for the custodians to this file (- for standard output)',
    )
    .option('--by <name>', 'with --request: your name in the approval rules')
    .option(
      '--reason <text>',
      'with --request: the reason, which approvers, reviewers and affected tenants can read',
    )
    .optionsGroup('Options:'),
);

export type RequestOptions = OptionsOf<typeof withRequestOptions>;

/**
 * Writes the approval request for a call, and returns true. Returns false if the options do not ask for a
 * request.
 */
export async function writeRequest<Name extends OperatorName, const Given>(
  data: string,
  operation: Name,
  input: ExactInput<Name, Given>,
  { request, by, reason }: RequestOptions,
): Promise<boolean> {
  if ((request ?? by ?? reason) === undefined) return false;
  if (!request || !by || !reason)
    throw new Failure('A request needs all of --request, --by and --reason.', EXIT_USAGE);
  const { file, needs } = await draftRequest<Name, Given>(data, operation, input, { by, reason });
  await createFile(request, file);
  const name = request === '-' ? 'FILE' : quoteForShell(request);
  showFile(file);
  printNotice(
    `Nothing has changed yet. This needs your signature, and the approval of ${needs}.\n` +
      `Each signs with: lockholm custodians approve ${name} --key SSH-KEY\nThen:            ${howToRun(operation, request === '-' ? 'FILE' : request, data)}`,
  );
  return true;
}

/**
 * Returns how to run a signed request. A request of `backup retrieve` is run by that command itself, because
 * it needs the server's seal and an AWS profile.
 */
export const howToRun = (operation: string, path: string, data: string): string =>
  operation === 'RetrieveObjects'
    ? `repeat lockholm backup retrieve, with --approval ${quoteForShell(path)} in place of --request, --by and --reason`
    : commandLine({ data }, 'custodians', 'run', path);

/** Returns the server's unsigned request for a call, and the approvals that it needs, in words. */
export async function draftRequest<Name extends OperatorName, const Given>(
  data: string,
  operation: Name,
  input: ExactInput<Name, Given>,
  { by, reason }: Readonly<Record<'by' | 'reason', string>>,
): Promise<{ file: SignedFile; needs: string }> {
  const { Request, Needs } = await callUnchecked<DraftedRequest>(data, `Request${operation}`, {
    Input: input,
    Requester: by,
    Reason: reason,
  });
  const file: SignedFile = JSON.parse(Request);
  const drafted = file.statement;
  // Check that the draft changes the seal only as the operator asked. Running a request also authorizes any
  // change of the seal that it contains, so a compromised API process must not be able to add such a change.
  if (!isDeepStrictEqual(sealChangeOf(drafted.operation, drafted.input), sealChangeOf(operation, input)))
    throw new Failure(
      'The server drafted a change of the seal that you did not ask for. Treat it as compromised: SECURITY.md',
    );
  return { file, needs: Needs };
}

/**
 * Shows a request, or a finding (a reviewer's verdict on a request that was run), on standard error. The file
 * may be hostile, so line breaks in its fields are escaped.
 */
export function showFile({ statement, finding }: SignedFile, isDone = finding !== undefined): void {
  const { id, server, requester, reason, effects, input, notAfter } = statement;
  const lines = [
    `Request ${id} to server ${server}`,
    // Tenants verify an approval by its `AccountId`, so the signer must see that as well as the described
    // effects.
    ...(typeof input.AccountId === 'string' ? [`Account: ${unpadded(input.AccountId)}`] : []),
    unpadded(`${requester} gives this reason: ${JSON.stringify(reason)}`),
    isDone ? 'This was done:' : `If it is run by ${unpadded(notAfter)}, the server does this, once:`,
    ...effects.map((effect) => `  - ${unpadded(effect)}`),
    ...(finding
      ? [`The finding is that it was ${finding.verdict}: ${unpadded(JSON.stringify(finding.note))}`]
      : []),
  ];
  printNotice(`${lines.join('\n')}\n`);
}

/** Like `writeRequest`, for an operation that never runs without approval. */
export const requireRequest = async <Name extends OperatorName, const Given>(
  data: string,
  operation: Name,
  input: ExactInput<Name, Given>,
  options: RequestOptions,
): Promise<void> =>
  void (await writeRequest<Name, Given>(data, operation, input, { request: '', ...options }));

/** Returns the approval rules and the approved actions, or null for a server without custodians. */
export const fetchCustodians = async (data: string): Promise<Custodians | null> =>
  JSON.parse((await callOperator(data, 'DescribeCustodians', {})).Custodians);
