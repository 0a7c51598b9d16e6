import { identityFingerprint } from '@lockholm/keys/hsm/protocol/chain';
import type { Command } from 'commander';
import { setAnswerAction } from '../../../hsm-client/answer.ts';
import { addLoginOptions, withUserSession } from '../../../hsm-client/login.ts';
import { printTable } from '../../../terminal/output.ts';

/** Registers `lockholm hsm member list`. */
export function registerList(member: Command): void {
  const command = member
    .command('list')
    .summary('List the HSMs of the cluster')
    .description(
      'List the HSMs of the cluster. The output shows who approved each HSM, when, and whether it is reachable.',
    );
  setAnswerAction(addLoginOptions(command), async (options) => {
    const { members } = await withUserSession(options, ({ connection }) =>
      connection.call('listMembers', {}),
    );
    const listed = members.map((each) => ({
      'hsm-id': each.hsmId,
      online: each.online,
      'approved-by': each.approvedBy,
      approved: new Date(each.approved).toISOString(),
      identity: identityFingerprint(each.identity),
      position: each.position,
    }));
    return {
      data: { members: listed },
      text: () =>
        printTable(
          ['HSM', 'ONLINE', 'APPROVED BY', 'APPROVED', 'IDENTITY'],
          listed.map((each) => [
            each['hsm-id'],
            each.online ? 'yes' : 'NO',
            each['approved-by'] || '-',
            each.approved,
            each.identity,
          ]),
        ),
    };
  });
}
