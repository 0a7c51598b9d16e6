/** Examines real accounts. Only this file leads to AWS's SDK. */

import { type AwsConnection, connectToAws } from '../../../custody/aws/collect/connection.ts';
import { Recording, type SendToAws } from '../../../custody/aws/collect/recording.ts';
import { type AccountSurvey, checkRegions, surveyAccount } from '../../../custody/aws/collect/survey.ts';
import { EXIT_USAGE, Failure } from '../../failure.ts';
import { progressLine } from '../../progress.ts';
import type { LiveOptions } from './options.ts';

/** Examines one account after the other, which bounds the number of open connections. */
export async function examineLive(
  options: LiveOptions,
): Promise<{ recording: Recording; surveys: readonly AccountSurvey[] }> {
  const connections = await signInToAll(options);
  const progress = progressLine();
  let sent = 0;
  let answered = 0;
  const send: SendToAws = async (request) => {
    sent++;
    try {
      return await connections.get(request.account)?.send(request);
    } finally {
      progress.show(`Reading account ${request.account}: ${++answered} of ${sent} calls so far`);
    }
  };
  const accounts = [...connections.values()].map(({ account }) => account);
  const recording = new Recording({ at: new Date().toISOString(), isDemo: false, accounts }, send);
  await Promise.all(accounts.map((account) => checkRegions(recording, account))).finally(progress.end);
  const surveys: AccountSurvey[] = [];
  for (const { account, close } of connections.values())
    surveys.push(await surveyAccount(recording, account).finally(close).finally(progress.end));
  return { recording, surveys };
}

/**
 * Signs in everywhere first, so that a wrong profile fails at once. An account that is named twice is
 * examined once.
 */
async function signInToAll({
  profile: profiles,
  role: roles,
  region = [],
}: LiveOptions): Promise<ReadonlyMap<string, AwsConnection>> {
  const wrong = region.find((name) => !/^[a-z][a-z0-9-]*\d$/.test(name));
  if (wrong !== undefined)
    throw new Failure(`"${wrong}" is not the name of a Region, such as eu-central-1.`, EXIT_USAGE);
  if (roles && profiles && profiles.length > 1)
    throw new Failure('With --role, name only the one profile that assumes the roles.', EXIT_USAGE);
  const connections = new Map<string, AwsConnection>();
  for (const profile of profiles ?? [undefined])
    for (const role of roles ?? [undefined]) {
      const connection = await connectToAws({ profile, role, regions: [...new Set(region)] });
      connections.getOrInsert(connection.account.id, connection);
    }
  return connections;
}
