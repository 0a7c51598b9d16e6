/**
 * `seal rotate --stolen` against a real thief. After each printed step the owner writes every kind of data,
 * and the thief tries to read it: from the files, over the network, and through the APIs. The tests run in
 * order.
 */

import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { after, test } from 'node:test';
import { FIRST_ACCOUNT } from '../../src/base/ids.ts';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { isSafe } from '../../src/custody-rules/levels.ts';
import { OTHER, startVolumeSite } from '../ebs/direct/site.ts';
import { credentialsIn, policyOf, succeeded } from '../support/any-service.ts';
import { lockholmFunction, runShell } from '../support/documents.ts';
import { freeAddress } from '../support/free-address.ts';
import { NbdClient } from '../support/nbd-client.ts';
import { fileNeedsOneServer } from '../support/one-server.ts';
import { requirePrograms } from '../support/programs.ts';
import { clientEnvironment } from '../system/clients/environment.ts';
import { SECTOR_SIZE, secretsIn, secretText, Thief } from './thief.ts';

await fileNeedsOneServer('reads the files of one data folder');
await requirePrograms('bash', 'python-clients');
const site = await startVolumeSite(['--listen', await freeAddress()]);
after(() => site[Symbol.asyncDispose]());
const { s3, call, path } = site;
const data = path('data');
/** The thief's own account. */
const FENCE = '999988887777';

async function shell(line: string, expectedCode = 0): Promise<string> {
  const env = { ...clientEnvironment(site.server()), HOME: path('.'), LOCKHOLM_DATA: data };
  const { code, stdout, stderr } = await runShell(`${lockholmFunction}\n${line}`, { cwd: path('.'), env });
  assert.equal(code, expectedCode, `${line}\n${stdout}${stderr}`);
  return stdout + stderr;
}

/** Returns the groups of steps in printed text, each with the account whose owner is to follow it. */
function stepsIn(text: string) {
  return [...text.matchAll(/(?:^ {6}\S.*\n)+/gm)].map(({ 0: lines, index }) => ({
    account: [...text.slice(0, index).matchAll(/For the owner of account (\d+)/g)].at(-1)?.[1],
    steps: lines.trim().split(/\n +/),
  }));
}
const printedList = async (): Promise<string> =>
  /^THEFT OF SEAL AND DATA.*?\n\n(?! )/ms.exec(await shell('lockholm custody report'))?.[0] ?? assert.fail();
const ask = (Subject: string) => callOperator(data, 'AskCustody', { Who: 'past thief', Subject });

const KMS = { 'x-amz-server-side-encryption': 'aws:kms' };
const objectKinds = {
  'sse-s3': { 'x-amz-server-side-encryption': 'AES256' },
  'aws-s3': KMS,
  'customer-key': { ...KMS, 'x-amz-server-side-encryption-aws-kms-key-id': await site.newKey() },
};
const ALL_KINDS = [...Object.keys(objectKinds), 'existing-volume', 'new-volume'].sort();
let existing = await site.newVolume({ Encrypted: true });
let mounted = await site.attach(existing);
const connection = async () =>
  JSON.parse(succeeded(await call('lockholm:GetVolumeConnection', { VolumeId: existing })));

/** Connects to the existing volume again, with the connection key of the current access key. */
async function reconnect(): Promise<void> {
  mounted[Symbol.dispose]();
  const { Identity: identity, PreSharedKey, Port: port } = await connection();
  mounted = await NbdClient.open({ port, identity, psk: Buffer.from(PreSharedKey, 'hex') }, existing);
}

interface Written {
  readonly kind: string;
  readonly text: string;
  /** Its name in a custody question. */
  readonly subject: string;
}
let rounds = 0;

async function writeEveryKind(): Promise<readonly Written[]> {
  const round = rounds++;
  const written: Written[] = [];
  const add = (kind: string, subject: string): string => {
    const text = secretText(`${kind} ${round}`);
    written.push({ kind, subject, text });
    return text;
  };
  for (const [kind, headers] of Object.entries(objectKinds)) {
    const name = `files/${round}/${kind}`;
    succeeded(await s3('PUT', `/${name}`, { body: add(kind, `s3://${name}`), headers }));
  }
  await mounted.write(0, Buffer.alloc(SECTOR_SIZE, add('existing-volume', existing)));
  const volume = await site.newVolume({ Encrypted: true });
  using client = await site.attach(volume);
  await client.write(0, Buffer.alloc(SECTOR_SIZE, add('new-volume', volume)));
  return written;
}

/** Deletes the round's new volume, so that the list does not grow. */
async function deleteNewVolume(written: readonly Written[]): Promise<void> {
  const VolumeId = written.find(({ kind }) => kind === 'new-volume')?.subject;
  await site.ec2('DetachVolume', { VolumeId });
  await site.ec2('DeleteVolume', { VolumeId: await site.settled(VolumeId ?? '') });
}

const stolenData = await writeEveryKind();
await deleteNewVolume(stolenData);
await site.newUser('application');
await site.saved();
await site.restore('loot');
const thief = await Thief.steal(path('seal'), path('loot'));
thief.credentials.set('forged session', thief.forgeSession(FIRST_ACCOUNT));
const { Port } = await connection();

const readSector = async (client: NbdClient | undefined) =>
  secretsIn(String(await client?.read(0, SECTOR_SIZE)));

/** Writes every kind of data, and returns what the thief reads of it in each way. */
async function attack() {
  const written = await writeEveryKind();
  const among = (texts: readonly string[]) => written.filter(({ text }) => texts.includes(text));
  const fromFiles = among(await thief.readFiles(data));
  using client = await thief.connect(Port);
  const live = among(await readSector(client));
  const working = new Set<string>();
  const throughApi: Written[] = [];
  for (const [name, as] of thief.credentials)
    for (const each of written.filter(({ kind }) => kind in objectKinds))
      if ((await s3('GET', each.subject.slice('s3:/'.length), as)).text === each.text) {
        working.add(name.startsWith('AKIA') ? 'stolen access key' : name);
        throughApi.push(each);
      }
  const read = new Set([...fromFiles, ...live, ...throughApi]);
  const kinds = (all: readonly Written[]) => all.map(({ kind }) => kind).sort();
  return { written, read, ways: { files: kinds(fromFiles), live: kinds(live), api: [...working].sort() } };
}

/** Like `attack`, and checks that the report calls nothing safe that the thief has read. */
async function attackAndAsk() {
  const { written, read, ways } = await attack();
  const levels = new Map(
    await Array.fromAsync(written, async (each) => [each, (await ask(each.subject)).Level] as const),
  );
  for (const [each, level] of levels) assert.ok(!(read.has(each) && isSafe(level)), `${each.text} ${level}`);
  await deleteNewVolume(written);
  return {
    ...ways,
    unsafe: written.filter((each) => !isSafe(levels.get(each) ?? 'no')).map(({ kind }) => kind),
  };
}

test('before the rotation, the thief reads every kind of new data in every way', async () => {
  const { written, ways } = await attack();
  await deleteNewVolume(written);
  assert.deepEqual(ways, {
    files: ALL_KINDS,
    live: ['existing-volume'],
    api: ['forged session', 'stolen access key'],
  });
});

test('the rotation ends sessions and connection keys, and renews the default keys', async () => {
  using listening = (await thief.connect(Port)) ?? assert.fail();
  assert.match(
    await shell('lockholm seal rotate --stolen', 2),
    /Connections to volumes end.*repeat this command with --yes/s,
  );
  assert.match(
    await shell('lockholm seal rotate --stolen --yes', 3),
    /what remains.*lockholm custody report/,
  );
  await Promise.all([listening.closed, mounted.closed]);
  await reconnect();

  const { files, live, api } = await attackAndAsk();
  assert.deepEqual([files, live, api], [['customer-key', 'existing-volume'], [], ['stolen access key']]);
});

test('each tenant is told by its check and in the console', async () => {
  const { accessKeyId, secretAccessKey } = site.other.credentials;
  const asOther = `AWS_ACCESS_KEY_ID=${accessKeyId} AWS_SECRET_ACCESS_KEY=${secretAccessKey}`;
  const target = `--endpoint-url ${site.server().endpoint}`;
  await site.operator('CreateCheckpoint');
  const checked = await shell(`${asOther} lockholm audit verify ${target}`);
  assert.match(checked, /RotateSeal.*were stolen.*lockholm account secure/s);
  const warnings: string[] = [];
  let After: string | undefined;
  do {
    const page = JSON.parse(succeeded(await call('lockholm:ListCustodyFindings', { After }, site.other)));
    warnings.push(...page.Warnings);
    After = page.Next;
  } while (After !== undefined);
  assert.match(warnings.join(), /were stolen.*lockholm account secure.*exposed permanently/);
  const report = await shell(`${asOther} lockholm custody report ${target}`);
  assert.deepEqual(report.match(/owner of account \d+/g), [`owner of account ${OTHER}`]);
});

test('the list has the credentials and rights that the thief adds, and it cannot secure the account', async () => {
  const identities = await Array.fromAsync(thief.credentials.values(), async (as) => ({
    as,
    text: (await call('sts:GetCallerIdentity', {}, as)).text,
  }));
  const root = identities.find(({ text }) => text.includes(`${FIRST_ACCOUNT}:root`))?.as ?? assert.fail();
  const add = async (name: string, action: string, input: object, as = root) => {
    const credentials = credentialsIn(succeeded(await call(action, input, as)));
    thief.credentials.set(name, { credentials });
    return credentials.accessKeyId;
  };
  const added = await add('added access key', 'iam:CreateAccessKey', { UserName: 'application' });
  await add('later session', 'sts:GetSessionToken', {});
  const { AccessKey } = await callOperator(data, 'CreateAccount', { AccountId: FENCE });
  const fence = {
    credentials: {
      accessKeyId: `${AccessKey?.AccessKeyId}`,
      secretAccessKey: `${AccessKey?.SecretAccessKey}`,
    },
  };
  thief.credentials.set('its own account', fence);
  const Principal = { AWS: `arn:aws:iam::${FENCE}:root` };
  const body = policyOf({
    Effect: 'Allow',
    Principal,
    Action: 's3:GetObject',
    Resource: 'arn:aws:s3:::files/*',
  });
  succeeded(await s3('PUT', '/files?policy', { ...root, body }));

  assert.deepEqual((await attackAndAsk()).api, [
    'added access key',
    'its own account',
    'later session',
    'stolen access key',
  ]);
  const list = (await printedList()).replace(/\s+/g, ' ');
  assert.match(list, new RegExp(`${added}: The thief may have added this key`));
  assert.match(list, new RegExp(`files: Its policy admits \\S*${FENCE}`));
  for (const as of [root, thief.credentials.get('later session'), thief.credentials.get('added access key')])
    for (const name of ['SecureAccount', 'CreateRecoveryKey'])
      assert.match(
        (await call(`lockholm:${name}`, {}, as)).text,
        /StolenCredential|AccessDenied|no recipient/,
      );
});

/** Runs the steps as they are printed, with the words in capitals filled in. */
async function follow(steps: readonly string[]): Promise<void> {
  let [snapshot, volume] = ['', ''];
  for (const step of steps) {
    if (step === 'Unmount it.') mounted[Symbol.dispose]();
    else if (step.startsWith('Wait until the new volume')) {
      existing = await site.settled(volume);
      mounted = await site.attach(existing);
    } else {
      const line = step.includes('NEW_KEY') ? step.replace('NEW_KEY', await site.newKey()) : step;
      const printed = await shell(line.replace('SNAPSHOT', snapshot));
      snapshot = /"SnapshotId": "(.+?)"/.exec(printed)?.[1] ?? snapshot;
      volume = /"VolumeId": "(.+?)"/.exec(printed)?.[1] ?? volume;
    }
  }
}

test('the printed steps empty the list, and until then the thief reads nothing that is called safe', async (t) => {
  assert.match(await shell('lockholm account secure --yes', 1), /data folder.*mv DATA_FOLDER/s);
  const [move, secure] = stepsIn(await printedList()).filter(({ account }) => account === FIRST_ACCOUNT);
  await shell(move?.steps[0]?.replace('DATA_FOLDER', data).replace('REMOVABLE_DISK', '.') ?? assert.fail());
  assert.deepEqual(secure, { account: FIRST_ACCOUNT, steps: ['lockholm account secure'] });
  const review = await shell('lockholm account secure --yes', 3);
  // That deleted the access key, and so ends its connection key.
  await reconnect();
  assert.deepEqual((await attackAndAsk()).api, ['its own account']);
  for (const { steps } of stepsIn(review)) await follow(steps);
  assert.match(await shell('lockholm account secure --yes'), /The account is secured/);
  await reconnect();
  assert.ok(!existsSync(path('data/credentials')));

  for (;;) {
    t.diagnostic(JSON.stringify(await attackAndAsk()));
    const next = stepsIn(await printedList()).find(({ account }) => account === FIRST_ACCOUNT);
    if (next === undefined) break;
    t.diagnostic(next.steps.join('\n'));
    await follow(next.steps);
  }
});

test('a tenant without a confirmed recipient gets its new key from the operator', async () => {
  const { accessKeyId, secretAccessKey } = site.other.credentials;
  const { endpoint } = site.server();
  await shell(
    `printf '[shop]\\naws_access_key_id = ${accessKeyId}\\naws_secret_access_key = ${secretAccessKey}\\n' >> credentials`,
  );
  const flags = `--yes --endpoint-url ${endpoint} --region us-east-1`;
  const refusal = await shell(`lockholm account secure --profile shop ${flags}`, 1);
  const advised =
    /"(lockholm account create-access-key \d+) --out/.exec(refusal)?.[1] ?? assert.fail(refusal);
  const { AccessKey: key } = JSON.parse(await shell(`${advised} --json 2>/dev/null`));
  const asTenant = `AWS_ACCESS_KEY_ID=${key.AccessKeyId} AWS_SECRET_ACCESS_KEY=${key.SecretAccessKey}`;
  assert.match(
    await shell(`${asTenant} lockholm account secure ${flags}`),
    /administrator needs a new access key.*deleted: 2.*is secured/s,
  );
  assert.notEqual((await call('kms:ListKeys', {}, site.other)).status, 200);
});

test('once the list is empty the thief reads nothing new, and what it stole stays exposed', async () => {
  assert.match((await printedList()).replace(/\s+/g, ' '), /exposed permanently.*Nothing remains to be done/);
  // The copy of the existing volume still has content from before the theft.
  assert.deepEqual(await attackAndAsk(), { files: [], live: [], api: [], unsafe: ['existing-volume'] });

  const inCopy = await thief.readFiles(path('loot'));
  for (const { kind, text, subject } of stolenData.filter(({ kind }) => kind in objectKinds)) {
    assert.ok(inCopy.includes(text), kind);
    assert.equal(succeeded(await s3('GET', subject.slice('s3:/'.length))), text);
    const { Level, Next } = await ask(subject);
    assert.deepEqual(
      [Level, Next],
      ['permanently', 'Nothing is left to do. What was stolen stays exposed permanently.'],
    );
  }
  mounted[Symbol.dispose]();
});
