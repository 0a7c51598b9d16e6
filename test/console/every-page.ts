/** Visits every page and tab of the console, to find the requests that a user is denied. */
import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Page, Request } from 'playwright-core';
import { element, policyOf } from '../support/any-service.ts';
import { type apiOf, goTo, REGION } from '../support/console.ts';
import { loaded } from '../support/console-forms.ts';
import { waitFor } from '../support/polling.ts';

const SOURCES = join(import.meta.dirname, '../../console/src');
const matches = (file: string, pattern: RegExp): readonly string[] =>
  Array.from(readFileSync(join(SOURCES, file), 'utf8').matchAll(pattern), ([, path = '']) => path);

/** Returns the console's routes, such as `/keys/:id`, from its sources, so that no new page is missed. */
const routes = (): ReadonlySet<string> =>
  new Set([
    ...matches('routes.ts', /text: '[^']*', path: '([^']*)'/g),
    ...globSync('*/routes.tsx', { cwd: SOURCES }).flatMap((file) =>
      matches(file, /<Route\s+path="([^"*]+)"/g).map((path) => `/${file.replace('routes.tsx', path)}`),
    ),
  ]);

/**
 * Returns the paths of all pages, and creates the resources that they show. The account must have a key store
 * with the key `in-hsms`, the imported key `ledger`, and the bucket `payroll`.
 */
export async function preparePages({
  json,
  query,
}: Pick<ReturnType<typeof apiOf>, 'json' | 'query'>): Promise<readonly string[]> {
  const key = (operation: string, input: object) =>
    json<{ KeyMetadata: Record<string, string> }>('kms', `TrentService.${operation}`, input).then(
      ({ KeyMetadata }) => KeyMetadata,
    );
  const inHsms = await key('DescribeKey', { KeyId: 'alias/in-hsms' });
  const keys = [
    inHsms,
    await key('DescribeKey', { KeyId: 'alias/ledger' }),
    await key('CreateKey', { MultiRegion: true }),
    await key('CreateKey', { KeySpec: 'ECC_NIST_P256', KeyUsage: 'SIGN_VERIFY' }),
  ];
  const ec2 = (action: string, input: object) => query('ec2', action, { Version: '2016-11-15', ...input });
  const volume = await ec2('CreateVolume', { AvailabilityZone: `${REGION}a`, Size: '1' });
  const VolumeId = element(volume, 'volumeId');
  const AssumeRolePolicyDocument = policyOf({
    Effect: 'Allow',
    Action: 'sts:AssumeRole',
    Principal: { AWS: '000000000000' },
  });
  await query('iam', 'CreateRole', { RoleName: 'shown', AssumeRolePolicyDocument });
  await query('iam', 'CreateGroup', { GroupName: 'shown' });
  await query('iam', 'CreateUser', { UserName: 'shown' });
  await query('iam', 'CreateAccessKey', { UserName: 'shown' });
  const names: Readonly<Record<string, readonly (string | undefined)[]>> = {
    '/keys/:id': keys.map(({ KeyId }) => KeyId),
    '/keys/stores/:id': [inHsms.CustomKeyStoreId],
    '/hsms/:id': [inHsms.CloudHsmClusterId],
    '/buckets/:bucket': ['payroll'],
    '/volumes/:id': [VolumeId],
    '/volumes/snapshots/:id': [element(await ec2('CreateSnapshot', { VolumeId }), 'snapshotId')],
    '/access/users/:name': ['shown'],
    '/access/groups/:name': ['shown'],
    '/access/roles/:name': ['shown'],
    '/access/policies/:arn': [encodeURIComponent('arn:aws:iam::aws:policy/LockholmAuditAccess')],
  };
  const pathsOf = (route: string) =>
    route.includes(':')
      ? (names[route] ?? assert.fail(`${route} needs a resource`)).map((name) =>
          route.replace(/:\w+/, `${name}`),
        )
      : [route];
  return [...routes().values().flatMap(pathsOf), '/custody?subject=payroll'];
}

/** Returns the operations or URLs that the server denied. Fails if a page itself shows a denial. */
export async function findDenials(page: Page, paths: readonly string[]): Promise<readonly string[]> {
  const denials = new Set<string>();
  const open = new Set<Request>();
  await page.getByRole('heading', { level: 1 }).first().waitFor();
  page.on('request', (request) => open.add(request));
  page.on('requestfailed', (request) => open.delete(request));
  page.on('requestfinished', async (request) => {
    const response = await request.response().catch(() => null);
    const body = response?.status() === 400 ? await response.text().catch(() => '') : '';
    if (response?.status() === 403 || body.includes('AccessDenied'))
      denials.add(
        `${request.method()} ${request.headers()['x-amz-target'] ?? new URL(request.url()).pathname}`,
      );
    open.delete(request);
  });

  async function check(path: string): Promise<void> {
    await waitFor(path, async () => {
      await loaded(page);
      return open.size === 0;
    });
    const text = await page.locator('#content').innerText();
    assert.doesNotMatch(text, /Access denied|You lack the permission|Usability unknown/, path);
  }

  const notFound = page.getByRole('heading', { name: 'Page not found' });
  for (const path of paths) {
    // Otherwise the previous page could be mistaken for this one.
    await goTo(page, '/nowhere');
    await notFound.waitFor();
    await goTo(page, path);
    await notFound.waitFor({ state: 'detached' });
    await page.getByRole('heading', { level: 1 }).first().waitFor();
    await check(path);
    for (const tab of (await page.getByRole('tab').all()).slice(1)) {
      await tab.click();
      await tab.and(page.getByRole('tab', { selected: true })).waitFor();
      await check(path);
    }
  }
  return [...denials];
}
