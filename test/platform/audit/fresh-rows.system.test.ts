/** An attacker who can write to the database puts back, removes and revives rows, on both stores. */
import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { after, describe, test } from 'node:test';
import * as kms from '@aws-sdk/client-kms';
import { GetSessionTokenCommand, STSClient } from '@aws-sdk/client-sts';
import { databasePath } from '../../../src/base/files/data-files.ts';
import { OPERATOR_ACCOUNT } from '../../../src/base/ids.ts';
import { callOperator, OperatorFailure } from '../../../src/cli/client/operator-client.ts';
import { credentialsSection, type ProfileKey } from '../../../src/operator/accounts/aws-files.ts';
import { eventsOf, kmsClient } from '../../operator/custodians/tenant.ts';
import { lockholm } from '../../support/command-line.ts';
import { establishCustodians, runApproved } from '../../support/custodians.ts';
import { createRootKey, startNodes } from '../../support/nodes.ts';
import { waitFor } from '../../support/polling.ts';
import { sql, startPostgres } from '../../support/postgres.ts';
import { requirePrograms } from '../../support/programs.ts';
import { startServer, type TestServer } from '../../support/server.ts';

await requirePrograms('postgres');
const postgres = await startPostgres();
const folder = await mkdtemp(join(tmpdir(), 'lockholm-fresh-'));
after(async () => {
  await postgres.destroy();
  await rm(folder, { recursive: true, force: true });
});

const args = ['--admin-listen', '127.0.0.1:0'];

interface Target {
  start(): Promise<TestServer>;
  /** `ROWS` stands for the table of rows. */
  edit(statement: string): Promise<unknown>;
  stop(): Promise<unknown>;
}

async function onSqlite(): Promise<Target> {
  const data = join(folder, 'data');
  return {
    start: () => startServer({ data, args, refusesRows: true }),
    async edit(statement) {
      using database = new DatabaseSync(databasePath(data), { timeout: 10_000 });
      database.exec(statement.replaceAll('ROWS', 'row'));
    },
    stop: async () => undefined,
  };
}

async function onPostgres(): Promise<Target> {
  const url = await postgres.createDatabase();
  const cluster = await startNodes(url, 1, { args, refusesRows: true });
  const started = [...cluster.nodes];
  return {
    start: async () => started.pop() ?? cluster.add(),
    edit: (statement) => sql(url, statement.replaceAll('ROWS', 'lockholm.stored_row')),
    stop: cluster.stop,
  };
}

const putBack = (where: string) =>
  `DELETE FROM ROWS WHERE ${where}; INSERT INTO ROWS SELECT * FROM earlier WHERE ${where}`;
const check = (server: TestServer) => callOperator(server.data, 'CheckRows', {});
const kinds = async (server: TestServer) =>
  (await check(server)).Rows.map(({ Kind, Table }) => `${Kind} ${Table}`);
const run = (server: TestServer, ...args: string[]) => lockholm([...args, '--data', server.data]);
const isRefused = (error: { $metadata?: { httpStatusCode?: number } }) =>
  (error.$metadata?.httpStatusCode ?? 0) >= 500;

test('a single server rebuilds a removed last use when it starts', async (t) => {
  const options = { data: join(folder, 'last-use'), refusesRows: true };
  let server = await startServer(options);
  t.after(() => server.stop());
  const credentials = await createRootKey(server.data);
  const client = () => kmsClient(server, credentials);
  const KeyId = (await client().send(new kms.CreateKeyCommand())).KeyMetadata?.KeyId;
  await client().send(new kms.EncryptCommand({ KeyId, Plaintext: Buffer.from('x') }));
  const lastUse = () => client().send(new kms.GetKeyLastUsageCommand({ KeyId }));
  await server.stop();
  {
    using database = new DatabaseSync(databasePath(server.data), { timeout: 10_000 });
    database.exec("DELETE FROM row WHERE tbl = 'derived' AND id LIKE 'views/page/%'");
  }
  server = await startServer(options);
  assert.equal((await lastUse()).KeyLastUsage?.Operation, 'Encrypt');
  assert.match(server.logged(), /derived page \S+ is missing or not authentic, and will be rebuilt/);
});

for (const open of [onSqlite, onPostgres])
  describe(open === onSqlite ? 'on SQLite' : 'on PostgreSQL', async () => {
    const target = await open();
    let server = await target.start();
    after(async () => {
      await server.stop();
      await target.stop();
    });
    const credentials = await createRootKey(server.data);
    const revoked = await createRootKey(server.data);
    const client = (as = credentials) => kmsClient(server, as);
    const createKey = async () => (await client().send(new kms.CreateKeyCommand())).KeyMetadata?.KeyId;
    const encrypt = (KeyId: string | undefined, as = credentials) =>
      client(as).send(new kms.EncryptCommand({ KeyId, Plaintext: Buffer.from('x') }));
    const denied = await createKey();
    const untouched = await createKey();
    for (const AliasName of ['alias/deleted', 'alias/hidden'])
      await client().send(new kms.CreateAliasCommand({ AliasName, TargetKeyId: untouched }));

    async function verifyAs(key: typeof credentials, ...flags: string[]) {
      const env = {
        AWS_SHARED_CREDENTIALS_FILE: join(folder, 'credentials'),
        XDG_STATE_HOME: await mkdtemp(join(folder, 'state')),
      };
      await writeFile(env.AWS_SHARED_CREDENTIALS_FILE, credentialsSection('tenant', key));
      const verify = `audit verify --quiet --profile tenant --region us-east-1 --endpoint-url ${server.endpoint}`;
      return lockholm([...verify.split(' '), ...flags], { env });
    }

    test('a revoked access key, an old policy, a revived alias and a removed one are refused', async () => {
      await target.edit('CREATE TABLE earlier AS SELECT * FROM ROWS');
      const AccessKeyId = revoked.accessKeyId;
      await callOperator(server.data, 'UpdateAccessKey', { AccessKeyId, Status: 'Inactive' });
      const Statement = [
        { Effect: 'Allow', Principal: { AWS: '000000000000' }, Action: 'kms:*', Resource: '*' },
        { Effect: 'Deny', Principal: '*', Action: 'kms:Encrypt', Resource: '*' },
      ];
      const Policy = JSON.stringify({ Version: '2012-10-17', Statement });
      await client().send(new kms.PutKeyPolicyCommand({ KeyId: denied, Policy }));
      await client().send(new kms.DeleteAliasCommand({ AliasName: 'alias/deleted' }));
      assert.equal((await run(server, 'admin', 'scrub')).code, 0);
      await server.kill();
      await target.edit(putBack("tbl IN ('access-key', 'key', 'alias')"));
      await target.edit("DELETE FROM ROWS WHERE tbl = 'alias' AND id LIKE '%hidden'");
      server = await target.start();

      await assert.rejects(encrypt(untouched, revoked), isRefused);
      await assert.rejects(encrypt(denied), {
        message: /^[^/]*The operator of this server must act: see \S+$/,
      });
      await assert.rejects(encrypt('alias/deleted'), isRefused);
      await assert.rejects(encrypt('alias/hidden'), isRefused);
      const again = new kms.CreateAliasCommand({ AliasName: 'alias/hidden', TargetKeyId: untouched });
      await assert.rejects(client().send(again), isRefused);
      await encrypt(untouched);
      const expected = ['missing alias', 'old access-key', 'old key', 'revived alias'];
      assert.deepEqual((await kinds(server)).sort(), expected);
    });

    test('the log, the journal, the status and the metrics show the refusal', async () => {
      assert.match(server.logged(), /contradict the audit log/);
      assert.match((await run(server, 'audit', 'tail', '--event', 'RowsRefused')).stdout, /RowsRefused/);
      assert.match((await run(server, 'status', '--check')).stdout, /rolled back or removed/);
      const { AdminEndpoint } = await callOperator(server.data, 'GetStatus', {});
      const metrics = await (await fetch(`${AdminEndpoint}/metrics`)).text();
      assert.match(metrics, /^lockholm_problem\{kind="RowsRefused"[^}]*\} 1$/m);
      const { code, stderr } = await run(server, 'admin', 'scrub');
      assert.equal(code, 1);
      assert.match(stderr, /contradict the audit log.*lockholm recover/);
      const verified = await verifyAs(credentials, '--events');
      assert.match(verified.stdout, /^(?=.*"nonce").*"hasRefusedRows":true/m);
      assert.match(verified.stderr, /refuses rows of your account/);
      assert.equal(verified.code, 3);
    });

    test('deleting the snapshot does not make a start trust the rows', async () => {
      await server.stop();
      await target.edit("DELETE FROM ROWS WHERE tbl = 'derived' AND id LIKE 'states/%'");
      server = await target.start();
      await assert.rejects(encrypt(untouched, revoked), isRefused);
      await encrypt(untouched);
      assert.equal((await check(server)).Count, 4);
    });

    test('a server without a declaration serves only its operator, until custodians accept the rows', async () => {
      await establishCustodians(server.data);
      await server.stop();
      await target.edit("DELETE FROM ROWS WHERE tbl = 'declaration'");
      server = await target.start();
      await assert.rejects(encrypt(untouched), isRefused);
      await assert.rejects(callOperator(server.data, 'RevokeSessions', {}), OperatorFailure);
      assert.equal((await fetch(`${server.endpoint}/healthz`)).status, 503);
      assert.match((await run(server, 'custody', 'report')).stdout, /contradict the audit log/);

      const { Digest, Rows } = await check(server);
      assert(Rows.some(({ Kind, Table }) => Kind === 'missing' && Table === 'declaration'));
      for (const rows of [[], ['--rows', 'other']])
        assert.match((await run(server, 'recover', '--yes', ...rows)).stderr, /No row was accepted/);
      assert.match((await run(server, 'recover', '--yes', '--rows', Digest)).stderr, /cannot do this alone/);
      await assert.rejects(runApproved(server.data, 'AcceptRows', { Digest: 'other' }), /not the rows/);
      await runApproved(server.data, 'AcceptRows', { Digest });
      await server.kill();
      server = await target.start();
      await encrypt(denied, revoked);
      assert.equal((await check(server)).Count, 0);
      assert.match((await run(server, 'custody', 'report')).stdout, /were accepted/);
      const verified = await verifyAs(revoked);
      assert.match(verified.stderr, /^WARNING: .* the operator accepted rows/);
      assert.equal(verified.code, 0);
    });

    test("the operator's check warns once of accepted rows, always lists them, and shows its progress", async () => {
      const verify = ['audit', 'verify', '--data', server.data, '--state', join(folder, open.name)];
      const NODE_OPTIONS =
        '--import=data:text/javascript,Object.assign(process.stderr,{isTTY:true,columns:80})';
      const first = await lockholm([...verify, '--quiet'], { env: { NODE_OPTIONS } });
      const lines = first.stderr.split('\r\u001b[K');
      assert.match(String(lines[1]), /^checking entry 0 of \d+ \(0%\)$/);
      assert.match(String(lines.at(-1)), /^WARNING: .* were accepted/);
      const { stdout, stderr, code } = await lockholm(verify);
      assert.match(stdout, /rows accepted +at \S+\n(?! {3})/);
      assert.deepEqual([stderr, code], ['', 0]);
    });

    test('after the acceptance, the revived alias can be deleted and the removed one created', async () => {
      const ofKey = async () =>
        (await client().send(new kms.ListAliasesCommand({ KeyId: untouched }))).Aliases;
      await waitFor('an alias of the key', async () => (await ofKey())?.length !== 0);
      await client().send(new kms.DeleteAliasCommand({ AliasName: 'alias/deleted' }));
      await client().send(new kms.CreateAliasCommand({ AliasName: 'alias/hidden', TargetKeyId: untouched }));
    });

    test("custodians can accept the removal of the server's ids, which the tree still has", async () => {
      const origin = async () => (await callOperator(server.data, 'CreateCheckpoint', {})).Origin;
      const before = await origin();
      await server.stop();
      await target.edit("DELETE FROM ROWS WHERE id = 'identity'");
      server = await target.start();
      await runApproved(server.data, 'AcceptRows', { Digest: (await check(server)).Digest });
      assert.equal(await origin(), before);
      await assert.rejects(encrypt(untouched), isRefused);
      assert.equal((await check(server)).Count, 0);
    });
  });

test('a node refuses the row that it knew last, once another node has replaced it', async (t) => {
  const url = await postgres.createDatabase();
  const cluster = await startNodes(url, 2, { refusesRows: true });
  t.after(cluster.stop);
  const [a, b] = cluster.nodes as [TestServer, TestServer];
  const list = () => kmsClient(b, cluster.credentials).send(new kms.ListKeysCommand());
  await list();
  await sql(url, 'CREATE TABLE earlier AS SELECT * FROM lockholm.stored_row');
  await callOperator(a.data, 'UpdateAccessKey', {
    AccessKeyId: cluster.credentials.accessKeyId,
    Status: 'Inactive',
  });
  await sql(url, putBack("tbl = 'access-key'").replaceAll('ROWS', 'lockholm.stored_row'));
  await assert.rejects(list(), isRefused);
});

test('a revoked access key and revoked sessions end on a node whose feed hides the changes', async (t) => {
  const url = await postgres.createDatabase();
  const cluster = await startNodes(url, 2);
  t.after(cluster.stop);
  const [a, b] = cluster.nodes as [TestServer, TestServer];
  const list = (key: ProfileKey) => kmsClient(b, key).send(new kms.ListKeysCommand());
  const sts = new STSClient({
    endpoint: b.endpoint,
    region: 'us-east-1',
    credentials: { ...(await createRootKey(a.data)) },
  });
  const {
    AccessKeyId = '',
    SecretAccessKey = '',
    SessionToken,
  } = (await sts.send(new GetSessionTokenCommand({}))).Credentials ?? {};
  const session = { accessKeyId: AccessKeyId, secretAccessKey: SecretAccessKey, sessionToken: SessionToken };
  for (const key of [cluster.credentials, session]) await list(key);
  await sql(
    url,
    "CREATE RULE hide AS ON INSERT TO lockholm.change WHERE NEW.tbl IN ('access-key', 'domain', 'setting') DO INSTEAD NOTHING",
  );

  // Other nodes would never learn of a revocation without this row.
  await sql(
    url,
    "ALTER TABLE lockholm.stored_row ADD CONSTRAINT stop CHECK (id <> 'domain-epoch') NOT VALID",
  );
  await assert.rejects(callOperator(a.data, 'RevokeSessions', {}), OperatorFailure);
  await sql(url, 'ALTER TABLE lockholm.stored_row DROP CONSTRAINT stop');
  await callOperator(a.data, 'RevokeSessions', {});
  await callOperator(a.data, 'UpdateAccessKey', {
    AccessKeyId: cluster.credentials.accessKeyId,
    Status: 'Inactive',
  });
  for (const key of [cluster.credentials, session]) {
    await waitFor('the listing to fail', async () => !(await list(key).catch(() => undefined)));
    await assert.rejects(list(key), (error: object) => !isRefused(error));
  }
});

test('no tenant has the entries of rows, and a start without their snapshot does not trust them', async (t) => {
  const data = join(folder, 'no-snapshot');
  await (await startServer({ data })).stop();
  const accounts = (await eventsOf(data))
    .filter(({ name }) => name === 'RowsChanged')
    .map(({ account }) => account);
  assert.deepEqual([...new Set(accounts)], [OPERATOR_ACCOUNT]);
  {
    using database = new DatabaseSync(databasePath(data));
    database.exec("DELETE FROM row WHERE tbl IN ('derived', 'access-key')");
  }
  const second = await startServer({ data, refusesRows: true });
  t.after(() => second.stop());
  assert((await kinds(second)).includes('missing access-key'));
});
