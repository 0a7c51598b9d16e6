/** Checks that the server has done its own chores, and runs the checks that operators are told to repeat. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { DAY_MS } from '../../../src/base/clock.ts';
import { eventually } from './clock.ts';
import { periods } from './options.ts';
import type { Site } from './site.ts';
import type { Tenant } from './tenant.ts';

/** Checks the ages of the domain key, the certificate and the backups. */
export async function checkAges(site: Site): Promise<void> {
  const { Domain, Certificates } = await site.status();
  for (const { Created } of (Domain ?? assert.fail()).Keys)
    assert.ok(
      !site.isOverdue(Date.parse(Created) + periods.domainKey * DAY_MS),
      `a domain key is of ${Created}`,
    );
  for (const { Use, Expires } of Certificates)
    assert.ok(
      Date.parse(Expires) > Date.now() + 13 * DAY_MS,
      `the certificate for ${Use} ends on ${Expires}`,
    );

  const describe = (time: number) => `the oldest point of the backup is of ${new Date(time).toISOString()}`;
  // A node that has just become the leader may still be pruning.
  const oldest = await eventually('old backups to expire', async () => {
    const time = await site.findOldestBackup();
    const due = Math.max(time, site.backupsKeptFrom) + (periods.backup + 1) * DAY_MS;
    assert.ok(!site.isOverdue(due), describe(time));
    return time;
  });
  const promised = Math.max(site.logBeganAt + DAY_MS, Date.now() - periods.backup * DAY_MS);
  assert.ok(oldest <= promised, `${describe(oldest)}, so others have expired early`);
}

/** The tenant's events must be there until the retention ends, and no longer. */
export async function checkRetention(tenant: Tenant): Promise<void> {
  const { site } = tenant;
  const hasEventOlderThan = async (days: number): Promise<boolean> => {
    const input = { EndTime: Date.now() / 1000 - days * 86_400, MaxResults: 1 };
    let page = await tenant.json('cloudtrail:LookupEvents', input);
    // A page is limited in time, so a busy server can return an empty page that is not the last.
    while (page.Events.length === 0 && page.NextToken !== undefined)
      page = await tenant.json('cloudtrail:LookupEvents', { ...input, NextToken: page.NextToken });
    return page.Events.length > 0;
  };
  // A segment has a day of entries, and is removed whole. A leader may wait a minute before it does that,
  // and on nodes each skip of the clock ends its term sooner.
  if (site.isOverdue(0))
    await eventually('old audit events to expire', async () =>
      assert.equal(await hasEventOlderThan(periods.log + 3), false),
    );
  // The server may have been off for nine days.
  if (Date.now() - site.logBeganAt > periods.log * DAY_MS)
    assert.ok(await hasEventOlderThan(periods.log - 11), 'the audit log has expired early');
}

export async function runOperatorChecks({ operator }: Site): Promise<void> {
  for (const line of ['audit verify', 'admin scrub']) await operator.run(line);
}

export async function runDrills(site: Site, tenant: Tenant): Promise<void> {
  await site.operator.run(`backup drill --seal ${join(site.recovery, 'seal')}`);
  await site.operator.run('custody report');
  await tenant.run('custody report');
  await tenant.run('key-store drill vault');
}
