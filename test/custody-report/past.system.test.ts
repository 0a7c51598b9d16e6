/** Draws buckets with a past, in which a partner had access, and measures how often a true "No" is given. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { isSafe, type Level } from '../../src/custody-rules/levels.ts';
import type { S3Options } from '../s3/s3-raw.ts';
import { credentialsIn, policyOf, succeeded } from '../support/any-service.ts';
import { waitFor } from '../support/polling.ts';
import { rounds, seeded } from '../support/random.ts';
import { allow, IAM, startPartners, trust } from './partners.ts';

const firm = await startPartners();
after(() => firm.stop());

const { pick } = seeded('past');
const SSE = 'x-amz-server-side-encryption';
const OWNER = allow('kms:*', '*', { Principal: { AWS: `${IAM}:root` } });
const partner = { Principal: { AWS: `arn:aws:iam::${firm.partner}:root` } };
const s3 = async (method: string, path: string, options?: S3Options) =>
  succeeded(await firm.s3(method, path, options));

/** Every credential that the partner has ever had. It tries all of them on all buckets. */
const held: S3Options[] = [firm.eve];

interface Bucket {
  readonly name: string;
  readonly key: string | undefined;
  readonly headers: Readonly<Record<string, string>>;
  /** The objects whose content the partner has seen. */
  readonly seen: Set<string>;
}

async function reads({ name }: Bucket, object: string, as: S3Options): Promise<boolean> {
  return (await firm.s3('GET', `/${name}/${object}`, as)).status === 200;
}

const setKeyPolicy = (KeyId: string | undefined, ...statements: readonly object[]) =>
  KeyId && firm.must('kms:PutKeyPolicy', { KeyId, Policy: policyOf(OWNER, ...statements) });
const readAll = ({ name }: Bucket) =>
  allow(['s3:GetObject', 'kms:Decrypt'], '*', { Resource: [`arn:aws:s3:::${name}/*`, ...keyOf(name)] });
const keys = new Map<string, string>();
const keyOf = (name: string): readonly string[] => (keys.has(name) ? [keys.get(name) ?? ''] : []);

/** Lets the partner create an access key for a user, which then creates a federated user. */
async function federate(bucket: Bucket, ...statements: readonly object[]): Promise<S3Options> {
  const UserName = bucket.name;
  await firm.must('iam:CreateUser', { UserName });
  const PolicyDocument = policyOf(allow('sts:GetFederationToken'), ...statements);
  await firm.must('iam:PutUserPolicy', { UserName, PolicyName: 'own', PolicyDocument });
  const role = await firm.role(
    bucket.name,
    trust(firm.partner),
    allow('iam:CreateAccessKey', `${IAM}:user/${UserName}`),
  );
  const session = (await firm.assume(role, firm.eve)) ?? assert.fail();
  const user = { credentials: credentialsIn(await firm.must('iam:CreateAccessKey', { UserName }, session)) };
  const input = { Name: bucket.name, Policy: policyOf(allow('*')) };
  const federated = { credentials: credentialsIn(await firm.must('sts:GetFederationToken', input, user)) };
  held.push(session, user, federated);
  return federated;
}

/**
 * Each past returns the credentials with which the partner then tries to read, and the step that ends its
 * access.
 */
const pasts: Readonly<
  Record<string, (bucket: Bucket) => Promise<readonly [S3Options, () => Promise<unknown>]>>
> = {
  nothing: async () => [firm.eve, async () => {}],
  async 'a bucket policy'({ name, key }) {
    await s3('PUT', `/${name}?policy`, {
      body: policyOf(allow('s3:GetObject', `arn:aws:s3:::${name}/*`, partner)),
    });
    await setKeyPolicy(key, allow('kms:Decrypt', '*', partner));
    return [firm.eve, async () => [await s3('DELETE', `/${name}?policy`), await setKeyPolicy(key)]];
  },
  async 'a role'(bucket) {
    const session = await firm.assume(
      await firm.role(bucket.name, trust(firm.partner), readAll(bucket)),
      firm.eve,
    );
    held.push(session ?? assert.fail());
    return [session ?? assert.fail(), () => firm.setPolicy(bucket.name, allow('sts:GetCallerIdentity'))];
  },
  async 'a data key of its own'({ key: KeyId }) {
    await setKeyPolicy(KeyId, allow('kms:GenerateDataKey', '*', partner));
    if (KeyId) await firm.must('kms:GenerateDataKey', { KeyId, NumberOfBytes: 32 }, firm.eve);
    return [firm.eve, async () => setKeyPolicy(KeyId)];
  },
  'a federated user without access': async (bucket) => [await federate(bucket), async () => {}],
  'a federated user with the access of its creator': async (bucket) => [
    await federate(bucket, readAll(bucket)),
    () => firm.must('iam:DeleteUserPolicy', { UserName: bucket.name, PolicyName: 'own' }),
  ],
  async 'a federated user that the policies name'(bucket) {
    const { name, key } = bucket;
    const named = { Principal: { AWS: `arn:aws:sts::000000000000:federated-user/${name}` } };
    await s3('PUT', `/${name}?policy`, {
      body: policyOf(allow('s3:GetObject', `arn:aws:s3:::${name}/*`, named)),
    });
    await setKeyPolicy(key, allow('kms:Decrypt', '*', named));
    // Its session outlives the permission to create one.
    const federated = await federate(bucket);
    await firm.must('iam:DeleteUserPolicy', { UserName: name, PolicyName: 'own' });
    return [federated, async () => [await s3('DELETE', `/${name}?policy`), await setKeyPolicy(key)]];
  },
};

async function arrange(round: number) {
  const name = `past-${round}`;
  const key = pick([true, false]) ? (await firm.key()).arn : undefined;
  if (key) keys.set(name, key);
  const headers = key ? { [SSE]: 'aws:kms', [`${SSE}-aws-kms-key-id`]: key } : {};
  const bucket: Bucket = { name, key, headers, seen: new Set() };
  await s3('PUT', `/${name}`);
  await s3('PUT', `/${name}/old`, { body: 'old', headers });
  const [past, begin] = Object.entries(pasts)[round % Object.keys(pasts).length] ?? assert.fail();
  const [as, end] = await begin(bucket);
  if (await reads(bucket, 'old', as)) bucket.seen.add('old');
  if (pick([true, true, true, false])) await end();
  return { past, bucket };
}

/**
 * Writes a later object, and perhaps copies or deletes the old one. Returns the objects that the bucket then
 * has.
 */
async function continueLife({ name, headers, seen }: Bucket): Promise<readonly string[]> {
  await s3('PUT', `/${name}/new`, { body: 'new', headers });
  const fate = pick(['kept', 'deleted', 'moved'] as const);
  if (fate === 'moved')
    await s3('PUT', `/${name}/moved`, { headers: { ...headers, 'x-amz-copy-source': `${name}/old` } });
  if (fate === 'moved' && seen.has('old')) seen.add('moved');
  if (fate !== 'kept') await s3('DELETE', `/${name}/old`);
  return ['new', ...{ kept: ['old'], deleted: [], moved: ['moved'] }[fate]];
}

async function levelsOf(Subject: string): Promise<Record<'operator' | 'tenant', Level>> {
  const input = { Who: firm.partner, Subject };
  const operator = await callOperator(firm.server.data, 'AskCustody', input);
  const tenant = JSON.parse(await firm.must('lockholm:AskCustody', input));
  return { operator: operator.Level, tenant: tenant.Level };
}

test('the partner never reads data after a "No", and most data that it cannot read gets a "No"', async (t) => {
  const worlds = await Array.fromAsync({ length: rounds(21) }, (_, round) => arrange(round));
  // A read counts for objects that are written up to a second after it.
  const end = Date.now() + 1100;
  await waitFor('the second after the reads to pass', () => Date.now() >= end, { pauseMs: 100 });
  const counts = { readable: 0, unreadable: 0, operator: 0, tenant: 0 };
  for (const { past, bucket } of worlds) {
    const objects = await continueLife(bucket);
    const subjects = [objects, ...objects.map((object) => [object])].map((within, index) => ({
      name: `s3://${bucket.name}${index === 0 ? '' : `/${within.join()}`}`,
      within,
    }));
    const asked = await Array.fromAsync(subjects, async (each) => ({
      ...each,
      levels: await levelsOf(each.name),
    }));
    for (const object of objects)
      for (const as of held) if (await reads(bucket, object, as)) bucket.seen.add(object);
    for (const { name, within, levels } of asked) {
      const isRead = within.some((object) => bucket.seen.has(object));
      counts[isRead ? 'readable' : 'unreadable']++;
      for (const view of ['operator', 'tenant'] as const) {
        assert.ok(
          !isRead || !isSafe(levels[view]),
          `the ${view} got "${levels[view]}" for ${name}, after ${past}`,
        );
        if (isSafe(levels[view])) counts[view]++;
      }
    }
  }
  t.diagnostic(JSON.stringify(counts));
  assert.ok(Math.min(counts.readable, counts.unreadable) >= 10, JSON.stringify(counts));
  assert.ok(
    counts.operator >= 0.85 * counts.unreadable && counts.tenant >= 0.6 * counts.unreadable,
    JSON.stringify(counts),
  );
});
