/**
 * `lockholm hsm approve`: lists and approves the requests that wait for a cluster's quorum (M of N
 * administrators).
 */

import type { PendingRequest } from '@lockholm/keys/hsm/client/oversight';
import { pendingRequests } from '@lockholm/keys/hsm/client/oversight';
import { type Command, InvalidArgumentError } from 'commander';
import { addProfileOptions } from '../../../client/api-profile.ts';
import { type Answer, setAnswerAction } from '../../../hsm-client/answer.ts';
import { withEachUnlockedHsm, withHsmAt } from '../../../hsm-client/connect.ts';
import { addLoginOptions, type Credentials, credentials, login } from '../../../hsm-client/login.ts';
import type { Target } from '../../../hsm-client/selection.ts';
import { confirm } from '../../../terminal/confirm.ts';
import { Failure } from '../../../terminal/failure.ts';
import type { OptionsOf } from '../../../terminal/options.ts';
import { printNotice } from '../../../terminal/output.ts';
import { type ShownRequest, withRecipients } from './recipients.ts';
import { missingApprovals, requestText } from './request-text.ts';

const defineCommand = (hsm: Command) =>
  addProfileOptions(
    addLoginOptions(
      hsm
        .command('approve')
        .argument('[id]', 'the ID of the request to approve (default: list the pending requests)', parseId)
        .summary('List or approve requests that need quorum approval')
        .description(
          'List or approve requests that need quorum approval. See docs/kms/hsm-quorum-authentication.md.',
        )
        .option('--yes', 'do not ask for confirmation'),
    ),
  );

type Options = OptionsOf<typeof defineCommand>;

export function registerApprove(hsm: Command): void {
  setAnswerAction(defineCommand(hsm), async (options, id) => {
    const who = await credentials(options);
    const { held, gaps } = await collectRequests(options, who);
    const found = held.find(({ request }) => request.id === id);
    if (found === undefined && gaps.length > 0) printNotice(gaps.join('\n'));
    const requests = held.map(({ request }) => request);
    if (id === undefined) return listAnswer(await withRecipients(requests, options));
    if (found === undefined)
      throw new Failure(
        `No HSM that was asked has the request ${id}. A request ends when it is carried out, after a day, and when ` +
          'its HSM restarts. The requester gets a new one by running the command again.',
      );
    const shown = await withRecipients([found.request], options);
    await confirm(shown.map(requestText), 'Approve it?', options.yes);
    const { request } = await withHsmAt(found.target, options, async (hsm) =>
      (await login(hsm, who)).connection.call('approveRequest', { id }),
    );
    return { data: { request }, text: approvedText(request) };
  });
}

function parseId(given: string): string {
  if (!/^[0-9a-f]{12}$/.test(given)) throw new InvalidArgumentError('It must be 12 hexadecimal digits.');
  return given;
}

interface HeldRequest {
  readonly request: PendingRequest;
  /** The HSM that stores the request. */
  readonly target: Target;
}

/**
 * Collects the pending requests of all HSMs, because a request exists only in the HSM to which the requester
 * sent it. `gaps` has messages about the HSMs that could not be read.
 */
async function collectRequests(
  options: Options,
  who: Credentials,
): Promise<{ readonly held: readonly HeldRequest[]; readonly gaps: readonly string[] }> {
  const { done, failures } = await withEachUnlockedHsm(options, async (hsm) => {
    const { connection, target } = await login(hsm, who);
    const { members } = await connection.call('listMembers', {});
    const held = (await pendingRequests(connection)).map((request) => ({ request, target }));
    return { hsmId: connection.peer.hsmId, members, held };
  });
  const problems = failures.map(({ message }) => message);
  const [first] = done;
  if (first === undefined) throw new Failure(problems.join('\n'));
  const missed = first.members
    .map(({ hsmId }) => hsmId)
    .filter((id) => done.every(({ hsmId }) => hsmId !== id));
  const advice = `The requests of ${missed.join(', ')} were not read. Name each HSM with --hsm.`;
  return { held: done.flatMap(({ held }) => held), gaps: missed.length > 0 ? [...problems, advice] : [] };
}

const listAnswer = (requests: readonly ShownRequest[]): Answer => ({
  data: { requests },
  text:
    requests.length === 0
      ? 'No request is waiting.'
      : [...requests.map(requestText), 'To approve one: lockholm hsm approve ID'].join('\n\n'),
});

function approvedText(request: PendingRequest): string {
  const missing = missingApprovals(request);
  return missing === 0
    ? `Request ${request.id} is approved. ${request.user} can now run the same command again, once.`
    : `Your approval is recorded. Request ${request.id} needs ${missing} more.`;
}
