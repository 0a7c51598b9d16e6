/**
 * `lockholm custodians run`: submits a request that the custodians (the approvers of sensitive operator
 * actions) have signed, or a reviewer's signed finding on a completed action, and shows the result.
 */

import { parseSignedFile, type SignedFile } from '@lockholm/audit-verifier/approvals/signed-file';
import { needsReview } from '@lockholm/platform/service/custodians/actions';
import type { OperatorName, OperatorOutput } from '@lockholm/platform/service/operator/api';
import type { Command } from 'commander';
import { readText } from '../../client/approval-files.ts';
import { howToRun } from '../../client/approval-request.ts';
import { commandLine } from '../../client/command-line.ts';
import { callUnchecked } from '../../client/operator-client.ts';
import { sealChangeOf } from '../../client/seal-permit.ts';
import { addServerOptions, type ServerOptions } from '../../program/program.ts';
import { Failure } from '../../terminal/failure.ts';
import { print, printFacts, printJson, printNotice } from '../../terminal/output.ts';
import { parsePath } from '../../terminal/path-argument.ts';
import { fetchJoinCode } from '../account/join-code.ts';
import { showResumed } from '../account/resume.ts';
import { showSuspended } from '../account/suspend.ts';
import { showPromoted } from '../backup/promote.ts';
import { HSM_HOST_MARKED_LOST, VOLUME_HOST_MARKED_LOST } from '../machine/mark-lost.ts';
import { collectArchive } from '../orders/archive.ts';
import { type SaveOptions, withSaveOption } from '../seal/destination.ts';
import { followRotation } from '../seal/rotate.ts';
import { prepareSaving, type SaveSeal } from '../seal/save.ts';
import { finishChange } from '../seal/show.ts';
import { submitFinding } from './review.ts';

/** Shows an operation's result. `path` is the request's file or `-`, and `input` is the operation's input. */
type FollowUp<Output> = (output: Output, data: string, path: string, input: object) => Promise<void> | void;

type FollowUps = { readonly [Name in OperatorName]?: FollowUp<OperatorOutput<Name>> };

const showCredentials: FollowUp<OperatorOutput<'CreateAccount' | 'CreateAccessKey'>> = async (
  { AccountId = '', EncryptedCredentials },
  data,
) => {
  print(String(EncryptedCredentials).trimEnd());
  const { Code } = await fetchJoinCode(data, AccountId);
  printNotice(
    `Give the output as a file to the owner, who runs: lockholm login FILE --code CODE\n` +
      `The code is ${Code}. The owner must get it from a custodian other than the requester.\n` +
      `Each custodian can look it up: lockholm account join-code ${AccountId}`,
  );
};

/** Prints each field of the result. */
const showMembers: FollowUp<object> = (output) =>
  printFacts(
    Object.entries(output).map(([name, value]) => [
      name,
      typeof value === 'string' ? value : JSON.stringify(value),
    ]),
  );

/** The operations whose results need more than a plain list of fields. */
const followUps: FollowUps = {
  CreateAccount: showCredentials,
  CreateAccessKey: showCredentials,
  ApproveSettings: () =>
    print('Settings that can be reloaded are in force. Restart the server for the others.'),
  ProduceOrder: ({ OrderId }, data, path) => collectArchive(data, OrderId, path),
  MarkHsmHostLost: () => print(HSM_HOST_MARKED_LOST),
  MarkVolumeHostLost: () => print(VOLUME_HOST_MARKED_LOST),
  PromoteServer: (promoted, data) => showPromoted(promoted, data),
  SuspendAccount: (result, data) => showSuspended(result, data),
  ResumeAccount: (facts, data) => showResumed(facts, data),
  PutRules: () => print('The rules are in force.'),
};

/** The follow-ups for `--json`. Only operations that set an exit code need one. */
const jsonFollowUps: FollowUps = {
  PromoteServer: (promoted, data) => showPromoted(promoted, data, true),
  SuspendAccount: (result, data) => showSuspended(result, data, true),
  ResumeAccount: (facts, data) => showResumed(facts, data, true),
};

/** The follow-ups of the changes of the seal, with or without `--json`. */
const sealFollowUps = (save: SaveSeal, json: boolean | undefined): FollowUps => ({
  AddSealSlot: (state, data) => finishChange(state, data, save, json),
  RemoveSealSlot: (state, data) => finishChange(state, data, save, json),
  RotateSeal: (state, data, _path, input) => followRotation(state, data, input, save, json),
});

const rotateNext = (data: string): string =>
  'With the present seal, a backup from before today starts without custodians. Replace the seal next, which needs the ' +
  `action "seal" in the rules:\n  ${commandLine({ data }, 'seal', 'rotate')} --request FILE --by YOUR-NAME --reason TEXT`;

export function registerRun(program: Command): void {
  const command = program
    .command('run')
    .description('Run an approved request, or record a signed finding')
    .argument('<file>', 'the signed request or finding, or - for standard input', parsePath);
  addServerOptions(withSaveOption(command)).action(async (path, options) =>
    runSigned(parseSignedFile(await readText(path)), path, options),
  );
}

/** Sends the request or finding from the file `path` to the server, and shows the result. */
export async function runSigned(
  file: SignedFile,
  path: string,
  options: ServerOptions & SaveOptions,
): Promise<void> {
  const { data, json } = options;
  if (file.finding !== undefined) return submitFinding(data, file, json);
  const { id, operation, input } = file.statement;
  if (operation === 'RetrieveObjects')
    throw new Failure(`Nothing was done. To run this request, ${howToRun(operation, path, data)}.`);
  const save = sealChangeOf(operation, input) && (await prepareSaving(options, input.Stolen === true));
  const usual = json ? jsonFollowUps : followUps;
  const known = save ? sealFollowUps(save, json) : usual;
  // The cast is needed because the operation's name comes from the file, so its output type is unknown.
  const followUp = (known as Readonly<Record<string, FollowUp<object>>>)[operation];
  const output = await callUnchecked<object>(data, operation, { ...input, Approval: JSON.stringify(file) });
  try {
    if (followUp !== undefined) await followUp(output, data, path, input);
    else if (json) printJson(output);
    else await showMembers(output, data, path, input);
    if (operation === 'PutRules' && input.First) printNotice(rotateNext(data));
  } finally {
    if (needsReview(file))
      printNotice(
        `The action stays open until it is reviewed: ${commandLine({ data }, 'custodians', 'review', id)}`,
      );
  }
}
