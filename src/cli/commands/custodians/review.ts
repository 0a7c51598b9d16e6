/**
 * `lockholm custodians review`: lists the operator actions that ran with multi-party approval, and records a
 * reviewer's signed finding on whether an action was justified. In an action's record, `statement` is the
 * signed request.
 */

import type { ApprovedAction } from '@lockholm/audit-verifier/approvals/actions';
import type { SignedFile } from '@lockholm/audit-verifier/approvals/signed-file';
import { isoTime } from '@lockholm/base/aws/operator-shapes';
import { isReviewOverdue, needsReview } from '@lockholm/platform/service/custodians/actions';
import { type Command, Option } from 'commander';
import { createFile } from '../../client/approval-files.ts';
import { fetchCustodians, showFile } from '../../client/approval-request.ts';
import { signFile } from '../../client/approval-signing.ts';
import { callOperator } from '../../client/operator-client.ts';
import { addServerOptions } from '../../program/program.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import type { OptionsOf } from '../../terminal/options.ts';
import { print, printJson, printNotice, printTable } from '../../terminal/output.ts';

const defineCommand = (program: Command) =>
  addServerOptions(
    program
      .command('review')
      .summary('Review approved actions')
      .description(
        'Review approved actions. Without arguments, list the actions that await review. With an action ID, show the action or sign a finding on it.',
      )
      .argument('[action]', 'the action ID')
      .option('--all', 'also list the actions that have been reviewed')
      .addOption(
        new Option('--verdict <verdict>', 'the result of your review').choices(['justified', 'unjustified']),
      )
      .option('--note <text>', 'what you checked; the affected tenants can read this text')
      .option('--key <file>', 'sign the finding with this SSH key, and record it')
      .addOption(
        new Option(
          '--finding <file>',
          'write the finding to this file (- for standard output), to sign it elsewhere',
        ).conflicts('key'),
      )
      .option('--yes', 'do not ask for confirmation'),
  );

type Options = OptionsOf<typeof defineCommand>;

export function registerReview(program: Command): void {
  defineCommand(program).action(async (id, options) => {
    const { data, json, all, verdict, note, key, finding } = options;
    const actions = (await fetchCustodians(data))?.actions ?? [];
    const isReading = (verdict ?? note ?? key ?? finding) === undefined;
    if (id === undefined && isReading) return list(all ? actions : actions.filter(needsReview), json);
    const action = actions.find(({ statement }) => statement.id === id);
    if (action === undefined)
      throw new Failure('Name an action by its id. To see all: lockholm custodians review --all');
    if (!isReading) return review(action, options);
    if (json) return printJson(action);
    showFile(
      {
        statement: action.statement,
        signatures: [],
        ...(action.review && { finding: action.review }),
      },
      true,
    );
    list([action]);
    if (needsReview(action))
      printNotice(
        'To close it, a reviewer who took no part adds: --verdict justified|unjustified --note TEXT --key SSH-KEY',
      );
  });
}

async function review(
  { statement }: ApprovedAction,
  { data, json, verdict, note, key, finding, yes }: Options,
): Promise<void> {
  const incomplete = () =>
    new Failure('A finding needs --verdict, --note, and --key or --finding.', EXIT_USAGE);
  if (!verdict || !note) throw incomplete();
  const file = { statement, finding: { verdict, note }, signatures: [] };
  if (key) return submitFinding(data, await signFile(file, key, yes), json);
  if (!finding) throw incomplete();
  await createFile(finding, file);
  printNotice(
    'Sign the finding with lockholm custodians approve, and record it with lockholm custodians run.',
  );
}

export async function submitFinding(data: string, file: SignedFile, json = false): Promise<void> {
  const output = await callOperator(data, 'ReviewAction', {
    Finding: JSON.stringify(file),
  });
  if (json) printJson(output);
  else print(`${output.Reviewer} has reviewed action ${file.statement.id}.`);
}

function list(actions: readonly ApprovedAction[], json = false): void {
  if (json) printJson(actions);
  else if (actions.length === 0) print('No action awaits review.');
  else printTable(['ACTION', 'TIME', 'OPERATION', 'REQUESTER', 'APPROVERS', 'REVIEW'], actions.map(cellsOf));
}

function cellsOf(action: ApprovedAction): readonly string[] {
  const { id, operation, requester } = action.statement;
  return [id, isoTime(action.time), operation, requester, action.approvers.join(', '), reviewState(action)];
}

function reviewState(action: ApprovedAction): string {
  if (action.review !== undefined) return `${action.review.verdict} (${action.review.name})`;
  if (!needsReview(action)) return 'not needed';
  return isReviewOverdue(action, Date.now()) ? 'OVERDUE' : 'open';
}
