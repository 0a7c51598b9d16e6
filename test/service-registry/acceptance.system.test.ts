/**
 * What must hold for every service in src/service-registry/index.ts. The tests share one server, and run in
 * order.
 */

import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { copyFile, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { after, before, test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { indexesOf } from '../../src/audit-tree/rebuild-indexes.ts';
import { databasePath } from '../../src/base/files/data-files.ts';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { domainKeyOf } from '../../src/keys/engine/protocol/token-header.ts';
import { allTables, tables } from '../../src/operator/subsystems.ts';
import { principalOf } from '../../src/platform/service/definition.ts';
import type { TokenRow } from '../../src/seal-rotation/domain-keys/token-rows.ts';
import { tokenOf, tokenTables } from '../../src/seal-rotation/domain-keys/token-rows.ts';
import { services } from '../../src/service-registry/index.ts';
import { ALLOW_ALL, IAM, type Sample, SECRET } from '../platform/auth/sample-requests.ts';
import type { S3Options } from '../s3/s3-raw.ts';
import {
  type AnyCall,
  anyCaller,
  credentialsIn,
  element,
  policyOf,
  succeeded,
} from '../support/any-service.ts';
import { startHypervisor } from '../support/attestation.ts';
import { lockholm } from '../support/command-line.ts';
import { allowUnencrypted } from '../support/ebs.ts';
import { NODES_DATABASE, needsOneServer } from '../support/one-server.ts';
import { waitFor } from '../support/polling.ts';
import { sql } from '../support/postgres.ts';
import { allowOnDemandBackups, startServer, type TestServer } from '../support/server.ts';
import { eventBytes } from '../system/chaos/files.ts';
import { hasDerivedSamples, samplesFor, taggedArns } from './samples.ts';

allowOnDemandBackups();

/** The operations that are not tried with a user without policies, and why. */
const NOT_REFUSED: Readonly<Record<string, string>> = {
  'lockholm:EndConsoleSession': 'no policy may keep a session alive',
  'lockholm:ReportHsmMachine':
    'it accepts no signature; test/cloudhsm/machine-credential.system.test.ts calls it',
  'sts:GetCallerIdentity': 'AWS requires no permission',
  'sts:GetSessionToken': 'AWS requires no permission, and the session has only that of the user',
  'sts:AssumeRoleWithWebIdentity': 'the caller is the bearer of a token, not a user',
  's3:PostObject': 'the signature is in the form; test/s3/post-form.system.test.ts has such requests',
  's3:UnwrapDataKey': 'it needs a token from the operator; permissions/rows/s3-keys.ts has such a request',
  's3:PutBucketReplication': 'every request fails as unsupported',
  's3:PutBucketWebsite': 'every request fails as unsupported',
};
/** The services in which a Deny by the tags of a resource has no effect, and why. */
const NO_RESOURCE_TAGS: Readonly<Record<string, string>> = {
  s3: 'on AWS the tags of a bucket count only after PutBucketAbac, which is refused',
};

const folder = await mkdtemp(join(tmpdir(), 'lockholm-acceptance-'));
const samples = new Map<string, readonly Sample[]>();
const taggable = services.flatMap(({ resources }) => resources).filter(({ tags }) => tags !== 'none');
let server: TestServer;
let call: AnyCall;
let user: S3Options;

before(async () => {
  const hypervisor = startHypervisor(Date.now() - 60_000);
  await writeFile(join(folder, 'roots.pem'), hypervisor.root);
  server = await startServer({
    args: [
      ...(NODES_DATABASE ? ['--s3-customer-keys=http'] : ['--dev']),
      '--console-listen=127.0.0.1:0',
      `--attestation-roots=${join(folder, 'roots.pem')}`,
    ],
  });
  call = anyCaller(server);
  for (const service of services)
    samples.set(service.name, await samplesFor(service, { call, server, hypervisor }));
  succeeded(await call('iam:CreateUser', { UserName: 'probe' }));
  user = { credentials: credentialsIn(succeeded(await call('iam:CreateAccessKey', { UserName: 'probe' }))) };
});
after(async () => {
  await server.stop();
  await rm(folder, { recursive: true });
});

const requestsOf = (service: string, name?: string) =>
  (samples.get(service) ?? []).filter(({ operation }) => name === undefined || operation === name);
const setPolicy = async (statement: object) =>
  succeeded(
    await call('iam:PutUserPolicy', {
      UserName: 'probe',
      PolicyName: 'probe',
      PolicyDocument: policyOf(statement),
    }),
  );
/** The user is allowed nothing, so no request changes anything. The refusal says whether the Deny applied. */
const denyIf = (key: string) =>
  setPolicy({ ...ALLOW_ALL, Effect: 'Deny', Condition: { StringEquals: { [key]: 'prod' } } });

async function storedRows(table: string, data = server.data) {
  const inFile = () => {
    using db = new DatabaseSync(databasePath(data), { readOnly: true, timeout: 30_000 });
    return db.prepare('SELECT id, CAST(content AS TEXT) AS json FROM row WHERE tbl = ?').all(table);
  };
  const query = "SELECT id, convert_from(content, 'UTF8') AS json FROM lockholm.stored_row WHERE tbl = $1";
  const rows = server.database ? await sql(server.database, query, [table]) : inFile();
  return rows.map(({ id, json }) => ({ id: String(id), value: JSON.parse(String(json)) as object }));
}

for (const { name: service, operations } of services)
  test(`${service}: every operation refuses a user without policies`, async () => {
    for (const { name } of operations.filter(({ name }) => !(`${service}:${name}` in NOT_REFUSED))) {
      assert.notEqual(requestsOf(service, name).length, 0, `${name} has no sample request`);
      for (const { send } of requestsOf(service, name)) {
        const { status, text } = await send(user);
        assert.ok(
          text === '' ? status === 403 : /AccessDenied|UnauthorizedOperation/.test(text),
          `${name}: ${status} ${text}`,
        );
      }
    }
  });

for (const { name: service, resources } of services) {
  if (!(service in NO_RESOURCE_TAGS))
    test(`${service}: a Deny by the tag of a resource applies`, async () => {
      await denyIf('aws:ResourceTag/env');
      const own = await taggedArns(call, service);
      const tagged = [
        ...own,
        ...['user', 'role', 'policy', 'instance-profile'].map((kind) => `${IAM}:${kind}/sample`),
      ];
      const denied = new Set<string>();
      for (const { action, send } of requestsOf(service)) {
        const { text } = await send(user);
        const arn = tagged.find((each) => text.includes(`resource: ${each} `));
        if (arn === undefined) continue;
        assert.match(text, /explicit deny/, action);
        denied.add(arn);
      }
      for (const { type } of resources.filter(({ tags }) => tags !== 'none'))
        assert.ok(
          (await taggedArns(call, type)).some((arn) => denied.has(arn)),
          `no operation is authorized against a ${type}`,
        );
    });

  test(`${service}: a Deny by a tag in the request applies`, async () => {
    await denyIf('aws:RequestTag/env');
    for (const { action, input, send } of requestsOf(service))
      if (input?.Tags ?? input?.TagList ?? action === 's3:TagResource')
        assert.match((await send(user)).text, /explicit deny/, action);
  });
}

// Written samples also name resources that AWS does not authorize against, such as the key of ListAliases.
for (const { name: service } of services.filter(hasDerivedSamples))
  test(`${service}: an operation that names a resource is authorized against it`, async () => {
    await denyIf('aws:ResourceTag/env');
    const names: unknown[] = (await taggedArns(call, service)).flatMap((arn) => [
      arn,
      arn.split(/[:/]/).at(-1),
    ]);
    for (const { action, input = {}, send } of requestsOf(service))
      if (Object.values(input).some((value) => names.includes(value)))
        assert.match((await send(user)).text, /explicit deny/, `${action} needs "on: existing(...)"`);
  });

// S3 has its own conditions and custody facts for objects, which are not a resource type.
for (const { name: service, tables, resources } of services.filter(({ name }) => name !== 's3'))
  test(`${service}: stored tags and encrypted values are declared by a resource type`, async () => {
    for (const table of tables) {
      const stored = JSON.stringify(await storedRows(table.name));
      const { tags = 'none', encryptedUnder = 'none' } =
        resources.find((type) => type.table.name === table.name) ?? {};
      if (stored.includes('"wrapped":'))
        assert.notEqual(encryptedUnder, 'none', `the custody report would omit table ${table.name}`);
      if (/"tag(?:s|List)":[[{]{1,2}"/i.test(stored))
        assert.notEqual(tags, 'none', `policies would not see the tags in table ${table.name}`);
    }
  });

for (const { type } of taggable)
  test(`${type}: the tagging API changes tags, but only with permission on the resource`, async () => {
    const ResourceARNList = await taggedArns(call, type);
    assert.notEqual(ResourceARNList.length, 0);
    const tagging = { ResourceARNList, Tags: { team: 'a' } };
    await setPolicy({ ...ALLOW_ALL, Action: 'tag:*' });
    assert.match(succeeded(await call('tagging:TagResources', tagging, user)), /AccessDenied/);
    const foreign = ResourceARNList.map((arn) => arn.replace(/:(?:\d{12})?:/, ':111122223333:'));
    succeeded(await call('tagging:TagResources', { ...tagging, ResourceARNList: foreign }));
    assert.deepEqual(await taggedArns(call, type, 'team'), []);
    succeeded(await call('tagging:TagResources', tagging));
    assert.deepEqual(await taggedArns(call, type, 'team'), ResourceARNList);
    succeeded(await call('tagging:UntagResources', { ResourceARNList, TagKeys: ['team'] }));
    assert.deepEqual(await taggedArns(call, type, 'team'), []);
  });

test('the custody report includes every resource that is encrypted under a KMS key', async () => {
  let reports = '';
  let After: string | undefined;
  do {
    const page = await callOperator(server.data, 'ReportCustody', {
      After,
    });
    reports += page.Report;
    After = page.Next;
  } while (After !== undefined);
  assert.match(reports, /s3:\/\/sample/);
  for (const type of services.flatMap(({ resources }) => resources))
    for (const row of await storedRows(type.table.name)) {
      if (type.encryptedUnder === 'none' && !JSON.stringify(row.value).includes('"keyArn"')) continue;
      const at = type.nameOf({ ...row, version: 1, mac: '' });
      assert.ok(reports.includes(`"${type.arn(at, at.name)}"`), `the report lacks ${type.type} ${at.name}`);
    }
});

test(
  'the files that rows name exist, and every token is declared',
  needsOneServer('looks for files in the data folder'),
  async () => {
    for (const { name, files, token } of services.flatMap(({ tables }) => tables))
      for (const { value } of await storedRows(name)) {
        assert.equal('token' in value, token !== 'none', name);
        for (const { path } of files === 'none' ? [] : files.of(value))
          assert.ok(existsSync(join(server.data, path)), path);
      }
  },
);

test('every read has the same outcome after the domain key has been rotated and the old one dropped', async () => {
  const reads = services.flatMap(({ name: service, operations }) =>
    operations.filter(({ readOnly }) => readOnly).flatMap(({ name }) => requestsOf(service, name)),
  );
  const outcomes = () =>
    Array.fromAsync(reads, async ({ action, send }) => `${action} ${(await send({})).status}`);
  const earlier = await outcomes();
  assert.deepEqual(
    earlier.filter((outcome) => outcome.endsWith(' 500')),
    [],
  );
  await callOperator(server.data, 'RotateDomainKey', {});
  const domain = await waitFor('the rotation to end', async () => {
    const described = await callOperator(server.data, 'DescribeDomain', {});
    assert.equal(described.Rotation?.FailedRuns ?? 0, 0, server.logged());
    return described.Rotation === undefined && described;
  });
  for (const { name: table } of tokenTables(tables))
    for (const { value } of await storedRows(table))
      assert.equal(domainKeyOf(tokenOf(value as TokenRow)), domain.CurrentKey, table);
  assert.deepEqual(await outcomes(), earlier);
});

test(
  'no sensitive value is in the journal, the log or a row',
  needsOneServer('reads the rows from the data folder'),
  async () => {
    // So far, most changes were only sent by a user who is refused.
    for (const { name } of services.filter(hasDerivedSamples))
      for (const { input, send } of requestsOf(name))
        if ([SECRET, btoa(SECRET)].some((secret) => JSON.stringify(input).includes(secret))) await send({});
    const bytes = Buffer.from(SECRET);
    const journal = (await eventBytes(server.data)).toString('latin1');
    for (const service of services) assert.ok(journal.includes(principalOf(service)), service.name);
    const rows = JSON.stringify(
      await Array.fromAsync(
        services.flatMap(({ tables }) => tables),
        ({ name }) => storedRows(name),
      ),
    );
    for (const [place, text] of Object.entries({ journal, rows, log: server.logged() }))
      for (const secret of [
        SECRET,
        btoa(SECRET),
        bytes.toString('hex'),
        bytes.join(),
        user.credentials?.secretAccessKey ?? '',
      ])
        assert.ok(!text.includes(secret), place);
  },
);

test(
  'a restore has every row and file, and refuses every operation until the account is resumed',
  needsOneServer('restores a data folder'),
  async () => {
    const backup = join(folder, 'backup');
    const data = join(folder, 'restored');
    for (const args of [
      ['create', backup, '--data', server.data],
      ['restore', backup, '--data', data, '--seal', join(server.data, 'seal')],
    ]) {
      const { code, stderr } = await lockholm(['backup', ...args]);
      assert.equal(code, 0, stderr);
    }
    for (const { name, files, backup: kind } of services.flatMap(({ tables }) => tables)) {
      assert.deepEqual(await storedRows(name, data), kind === 'never' ? [] : await storedRows(name), name);
      for (const { value } of await storedRows(name, data))
        for (const { path } of files === 'none' ? [] : files.of(value))
          assert.ok(existsSync(join(data, path)), path);
    }
    for (const name of ['seal', 'credentials']) await copyFile(join(server.data, name), join(data, name));
    // The sample requests go to this address, with the credentials in the old folder.
    const old = server;
    await old.kill();
    await waitFor(
      'the old server to stop',
      async () =>
        !(await fetch(old.endpoint).then(
          () => true,
          () => false,
        )),
    );
    const restored = await startServer({ data, listen: new URL(old.endpoint).host, args: ['--dev'] });
    server = { ...restored, stop: () => restored.stop().finally(old.stop) };
    for (const { name: service, operations } of services)
      for (const { name } of operations.filter(
        ({ name }) => service !== 's3' || !(`s3:${name}` in NOT_REFUSED),
      ))
        for (const { send } of ['AssumeRoleWithWebIdentity', 'ReportHsmMachine'].includes(name)
          ? []
          : requestsOf(service, name)) {
          const { status, text } = await send({});
          assert.ok(text === '' ? status === 403 : text.includes('suspended'), `${name}: ${status} ${text}`);
        }
    await callOperator(data, 'PromoteServer', { UpToDate: false });
    await callOperator(data, 'ResumeAccount', { AccountId: '000000000000' });
  },
);

test('a rebuild would give each index the entries that the calls gave it', async () => {
  const idOf = async (type: string) => (await taggedArns(call, type))[0]?.split('/').at(-1);
  const attachment = { VolumeId: await idOf('ec2:volume'), InstanceId: 'i-00000001', Device: 'sdf' };
  succeeded(await call('ec2:AttachVolume', attachment));
  await allowUnencrypted(call);
  const volume = await call('ec2:CreateVolume', { AvailabilityZone: 'us-east-1a', Size: 1 });
  const snapshot = await call('ec2:CreateSnapshot', { VolumeId: element(succeeded(volume), 'volumeId') });
  const SnapshotId = element(succeeded(snapshot), 'snapshotId');
  succeeded(
    await call('ec2:ModifySnapshotAttribute', {
      SnapshotId,
      CreateVolumePermission: { Add: [{ UserId: '111122223333' }] },
    }),
  );
  succeeded(await call('iam:CreateAccountAlias', { AccountAlias: 'indexed' }));
  const empty = [];
  for (const { name, sources, vacant } of indexesOf(tables)) {
    const derived = [];
    for (const { table, entries } of sources)
      for (const row of await storedRows(table.name))
        derived.push(...entries({ ...row, version: 1, mac: '' }));
    const stored = (await storedRows(name)).filter(({ value }) => !isDeepStrictEqual(value, vacant));
    assert.deepEqual(new Map(derived), new Map(stored.map(({ id, value }) => [id, value])), name);
    if (stored.length === 0) empty.push(name);
  }
  // These are in test/audit-tree/operations.test.ts and
  // test/cloudhsm/members.system.test.ts.
  assert.deepEqual(empty.sort(), ['external-key', 'hsm-address']);
});

test('the ledger equals a recount, and every resource is charged to its account', async () => {
  assert.deepEqual(await callOperator(server.data, 'RecountStorage', {}), { Corrected: 0 });
  for (const { type, table, nameOf } of services.flatMap(({ resources }) => resources))
    for (const row of await storedRows(table.name)) {
      const charged = table.charges === 'none' ? undefined : table.charges.of(row)?.account;
      assert.equal(charged, nameOf({ ...row, version: 1, mac: '' }).account, type);
    }
});

test(
  'a reset empties the tables that say so, and keeps the other resources',
  needsOneServer('uses --dev'),
  async () => {
    assert.equal((await fetch(`${server.endpoint}/_lockholm/reset`, { method: 'POST' })).status, 200);
    for (const { name, onReset } of allTables)
      if (onReset === 'clear') assert.deepEqual(await storedRows(name), [], name);
    for (const { type, table } of taggable)
      assert.equal((await taggedArns(call, type)).length > 0, table.onReset === 'keep', type);
    assert.deepEqual(await callOperator(server.data, 'RecountStorage', {}), { Corrected: 0 });
  },
);
