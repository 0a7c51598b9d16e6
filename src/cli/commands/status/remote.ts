/** `lockholm status --profile`: shows the problems that the server's API lists for the caller. */

import * as lockholm from '@lockholm/base/aws/shapes/lockholm';
import { counted } from '@lockholm/base/text/counted';
import { ApiClient } from '../../client/api-client.ts';
import type { ProfileOptions } from '../../client/api-profile.ts';
import { printFacts, printJson } from '../../terminal/output.ts';
import { applyExitCode, problemsText, verdictOf } from './problems.ts';

export async function showRemoteStatus(
  options: ProfileOptions & Partial<Record<'json' | 'check', boolean | undefined>>,
): Promise<void> {
  const listed = await (await ApiClient.open(options)).call(lockholm, 'ListProblems', {});
  const shown = listed.Problems.map(({ Detail, Count, Machine, Advice, ...problem }) => ({
    ...problem,
    Detail: Detail ?? `${counted(Count, 'finding', 'findings')}, which may concern other tenants`,
    Advice: Machine === undefined ? Advice : `${Advice} Act on the machine ${Machine}.`,
  }));
  const { Problems = [], Notices = [] } = Object.groupBy(shown, ({ IsNotice }) =>
    IsNotice ? 'Notices' : 'Problems',
  );
  if (options.json) printJson(listed);
  else
    printFacts([
      ['status', `${verdictOf(Problems)}${listed.CoversServer ? '' : ' in this account'}`],
      ['problems', ...problemsText({ Problems, Notices })],
      ['not checked', ...listed.Unchecked],
    ]);
  applyExitCode(Problems, options.check);
}
