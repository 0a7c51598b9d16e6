/**
 * One company's story. It asks about its AWS account, sets up a server, signs in and migrates. Then a
 * colleague leaves, a disk flips bits, a bucket is deleted, and an attacker wipes server and backup.
 *
 * All that the company types is from a guide or a printed step, with its own names filled in.
 * Each part reports the number of those commands. The parts run in their order.
 */
import assert from 'node:assert/strict';
import { installScript, requireMachines } from '../../support/machines.ts';
import { requirePrograms } from '../../support/programs.ts';
import type { Secrets } from './company/company.ts';
import { enrollBackupMachine } from './company/off-site.ts';
import { ACCOUNT, type Credentials } from './company/outside.ts';
import { block, inText, part, Shell } from './company/shell.ts';

await requireMachines();
await requirePrograms('curl', 'moto', 'python-clients');
const company = await import('./company/company.ts');
const { ana, application, aws, ben, findWorking, office, provider, safe, secretsOf, SERVER, vault } = company;

const PROFILE = '--profile keys-administrators';
const MIGRATION = 'deployment/migrating-from-aws';
/** moto has some 35 Regions, and would take minutes to answer in all. */
const ONE_REGION = '--region us-east-1';
const puller = new Shell(vault);
let server = await company.startServerMachine();
let root = new Shell(server);
let loginLine = '';
let lastGoodRun = '';
let ofLeaver: Secrets = {};
let ofAttacker: Secrets = {};

const printed = (output: string, step: RegExp): string => step.exec(output)?.[0] ?? assert.fail(output);
const keyIn = (output: string): Credentials => JSON.parse(output.slice(output.indexOf('{'))).AccessKey;

/** Returns a custody answer, which a colleague gets through the API. */
const askAsAna = (party: string, subject: string) =>
  ana.check(`lockholm custody ask '${party}' ${subject} ${PROFILE} || true`);
const askAsOperator = (party: string, subject: string) =>
  root.check(`lockholm custody ask '${party}' ${subject} || true`);

/**
 * The source has had the migrated objects and the data keys of the migrated key, whatever happens to them
 * here. moto does not have a host name of AWS, so the answers name it by its own host.
 */
async function assertHonestAboutAws(ask = askAsAna): Promise<void> {
  const source = new URL(aws.endpoint).host;
  for (const [subject, reason] of [
    ['s3://invoices/ledger', 'had data that was migrated on DATE, and may have kept it'],
    ['alias/billing', 'issued the data keys from before the migration on DATE, and may have kept them'],
  ] as const) {
    const answer = (await ask('US government', subject))
      .replace(/\s+/g, ' ')
      .replace(/\d{4}-\d\d-\d\d/, 'DATE');
    const expected = `Not known. The US government can order ${source}, who ${reason}.`;
    assert.equal(answer.slice(0, expected.length), expected);
  }
  assert.match(await ask('US government', 's3://invoices/first-at-home'), /^No\./);
}

part('it asks about its AWS account, and gets "Yes, permanently"', async () => {
  await new Shell(office).type(installScript());
  const ask = block('audit/aws-account', '--save').replace(
    /--profile .* staging/,
    `--profile old ${ONE_REGION}`,
  );
  const answer = await ana.type(ask, 3);
  assert.match(answer, /^Yes, permanently\. For .* the key is in systems that AWS operates/m);
});

part('it sets up a server on its own machine, with its identity provider', async () => {
  await root.type(installScript());
  await server.run('cat > provider.pem', { input: provider.ca });
  const summary = await root.type(
    block('deployment/production-setup', '--public-url')
      .replace(/--provider .* --provider-jurisdiction \S+/, '--provider nobody --sign-in-ca provider.pem')
      .replace('111122223333', ACCOUNT),
  );
  loginLine = printed(summary, /lockholm login https:.*/);
  assert.match(await root.type(block('deployment/production-setup', 'backup drill')), /No problems\./);
});

part('it installs the package on the off-site backup machine', async () => {
  await puller.type(installScript());
});

part('it sets up the off-site backup, and the recovery folder goes into the safe', async () => {
  assert.equal(await enrollBackupMachine(puller, root), '/mnt/copies/lockholm');
  assert.match(
    await root.check('lockholm doctor'),
    /^Passed: .*recovery, [\s\S]*off-site-backup: .* is declared/,
  );
  await server.unmount('/media/safe');
});

part('two colleagues sign in', async () => {
  assert.match(await ana.confirm(loginLine), /signed in .* as ana@example.com/);
  assert.match(await ben.confirm(loginLine), /signed in .* as ben@example.com/);
});

part(
  'it migrates, the old account is switched off, and the unchanged application keeps working',
  async () => {
    const arn = (await ana.type(block(MIGRATION, 'describe-key'))).trim();
    const own = (commands: string) =>
      commands.replaceAll('--profile new', PROFILE).replaceAll(/arn:aws:kms:[^"]*/g, arn);
    const step = (words: string) => own(block(MIGRATION, words));
    const forRecords = (commands: string) => commands.replaceAll('invoices', 'records');
    await application.assertReadsAll();
    await ana.type(step('create-key').replaceAll(/1234abcd[\w-]+/g, arn.split('/')[1] ?? ''));
    await ana.type(forRecords(step('create-bucket')));
    await ana.type(
      `${step('create-bucket').replace(' --object-lock-enabled-for-bucket', '')}
      aws s3api put-bucket-versioning ${PROFILE} --bucket invoices --versioning-configuration Status=Enabled`,
    );
    // The company has reviewed its policies, and reuses them.
    await ana.type(
      own(`aws iam create-user --profile new --user-name billing
      aws iam get-user-policy --profile old --user-name billing --policy-name billing --query PolicyDocument > user.json
      aws iam put-user-policy --profile new --user-name billing --policy-name billing --policy-document file://user.json
      aws s3api get-bucket-policy --profile old --bucket invoices --output text > bucket.json
      aws s3api put-bucket-policy --profile new --bucket invoices --policy file://bucket.json`),
    );
    const copy = step('--dryrun').replace(' --dryrun', '');
    await ana.type(copy + forRecords(copy));
    const key = keyIn(await ana.type(step('create-access-key')));

    await application.write('last-on-aws');
    await office.run('cat > blobs.jsonl', { user: 'ana', input: application.file('database') });
    await office.run('mkdir deploy; cat > deploy/settings', {
      user: 'ana',
      input: application.file('settings'),
    });
    await ana.type(step('--delete'));
    await ana.type(step('s3 sync').replace('invoices/messages/', 'invoices/') + step('--stdin'));
    await aws.switchOff();
    await assert.rejects(application.assertReadsAll(), /Could not connect/);

    const caFile = await ana.type(own(inText(MIGRATION, 'aws configure get ca_bundle')));
    application.configure(SERVER, key, await ana.check(`cat ${caFile}`));
    await application.assertReadsAll();
  },
);

part('new data gets "No" for the US government, and migrated data does not', async () => {
  await ana.type(block('deployment/production-setup', 'lockholm login').replace(/.*\n/, ''));
  assert.match(
    await ana.type(`lockholm custody ask 'US government' s3://papers/plan.pdf ${PROFILE}`),
    /^No\./,
  );
  await application.write('first-at-home');
  await assertHonestAboutAws();
});

part('a colleague leaves, with his session, his token and an access key that he has made', async () => {
  const key = keyIn(await ben.check(`aws iam create-access-key --user-name billing ${PROFILE}`));
  ofLeaver = { ...(await secretsOf(ben)), key };
  assert.deepEqual(await findWorking(ofLeaver), ['session', 'token', 'key']);
  await provider.disable('ben');
  await ana.confirm(block('identity/single-sign-on', 'remove-person').replace('ana@', 'ben@'));
  assert.deepEqual(await findWorking(ofLeaver), []);
  await application.assertReadsAll();
});

part('a disk flips a bit in a migrated object and in an adopted ciphertext', async () => {
  await company.flipBits(server);
  const report = await root.type(inText('operations/monitoring', 'lockholm admin scrub'));
  assert.match(report, /adopted-ciphertext/);
  assert.match(report, /invoices\/scan/);
  await application.assertReadsAll();
});

part('a bucket is deleted, and comes back from the backup', async () => {
  const before = (await ana.check('date --utc +%FT%TZ')).trim();
  await ana.check(`export AWS_PROFILE=keys-administrators
    all=$(aws s3api list-object-versions --bucket invoices --query '{Objects: Versions[].{Key: Key, VersionId: VersionId}}')
    aws s3api delete-objects --bucket invoices --delete "$all"
    aws s3 rb s3://invoices`);
  await assert.rejects(application.assertReadsAll(), /NoSuchBucket/);

  await server.mount(safe, '/media/safe');
  root.export(inText('operations/recovery', 'export AWS_SHARED'));
  const retrieve = `${inText('operations/recovery', 'lockholm backup retrieve s3://ledger')} --profile company`;
  const output = await root.type(retrieve.replace('ledger', 'invoices').replace(/2026-\S+/, before));
  await assert.rejects(application.assertReadsAll(), /AccessDenied/);
  await root.type(printed(output, /aws s3api put-bucket-policy .*/));
  await server.unmount('/media/safe');
  await application.assertReadsAll();
  await assertHonestAboutAws();
});

part('an attacker takes every secret, and wipes server and backup', async () => {
  // The daily pull comes first. A new key is saved at once, and with it everything earlier.
  await ana.check(`lockholm key create spare ${PROFILE}`);
  await server.waitFor(`lockholm status --json | grep '"IncompletePoints": 0'`);
  lastGoodRun = (
    await puller.check('systemctl start lockholm-pull; ls /mnt/copies/lockholm | tail -n 1')
  ).trim();

  assert.doesNotMatch(await puller.check('journalctl --unit lockholm-pull'), /fail/i);

  // Root finds all of these in the server's memory, or in its database with the seal.
  await server.mount(safe, '/media/safe');
  const rootKey = await root.check('aws configure export-credentials --profile company');
  await server.unmount('/media/safe');
  ofAttacker = { ...(await secretsOf(ana)), root: JSON.parse(rootKey), application: application.key };
  assert.deepEqual(await findWorking(ofAttacker), ['session', 'token', 'root', 'application']);
  await root.check('mkdir stolen; cp /mnt/seal/seal /var/lib/lockholm/data/tls/ca.pem stolen');
  await server.copyTo(office, 'stolen');

  await root.check('systemctl stop lockholm; rm -r /var/lib/lockholm/data /mnt/seal/* /mnt/backups/*');
  await puller.check('systemctl start lockholm-pull', 1);
  await assert.rejects(application.assertReadsAll(), /Could not connect/);
});

const dayAfter = (words: string) => block('operations/incident-response', words).trimEnd();

part('the day after, a new machine gets the off-site backup, and new secrets', async () => {
  await server.destroy();
  await puller.type(dayAfter('disable --now'));
  server = await company.startServerMachine();
  root = new Shell(server);
  await root.type(installScript());
  // This is the administrator's own login, from the machine that pulls to the new server.
  const login = await vault.run(`mkdir -p .ssh; ssh-keyscan keys.example.com > .ssh/known_hosts
    ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519; cat .ssh/id_ed25519.pub`);
  await server.run('mkdir -p .ssh; cat > .ssh/authorized_keys', { input: login });
  await puller.type(dayAfter('rsync').replace('RUN', lastGoodRun));
  const restored = await root.type(`${dayAfter('--stolen')} --yes`);
  assert.match(restored, /passed a restore drill/);
  assert.deepEqual(await findWorking(ofAttacker), []);
  loginLine = printed(restored, /lockholm login https:.*/);
});

part('it secures and resumes its accounts, and the application gets a new key', async () => {
  const [useProfiles = '', secure = ''] = dayAfter('account secure').split('\n').slice(1);
  const resumeAfter = (output: string) => root.type(`${printed(output, /lockholm account resume .*/)} --yes`);
  root.export(useProfiles);
  await resumeAfter(await root.type(`${secure.replace('PROFILE', 'default')} --yes`));

  const review = await root.type(`${secure.replace('PROFILE', 'company')} --yes`, 3);
  assert.deepEqual(await findWorking(ofAttacker), []);
  await resumeAfter(await root.type(printed(review, /lockholm account secure --keep-permissions .*/)));

  const key = keyIn(await root.type((review.match(/aws iam \w+-access-key .*/g) ?? []).join('\n')));
  application.configure(SERVER, key, await root.check('cat /media/safe/lockholm/ca.pem'));
  await application.assertReadsAll();
});

part('it finishes the list of what remains, signs in again, and pulls from the new server', async () => {
  const report = await root.type(dayAfter('custody report'));
  const steps = report.match(/(?<=^ {6})lockholm key .*/gm) ?? assert.fail(report);
  await root.type(steps.join('\n').replaceAll('PROFILE', 'company'));
  assert.match(
    (await root.type('lockholm custody report')).replace(/\s+/g, ' '),
    /Nothing remains to be done/,
  );

  await ana.confirm(loginLine);
  assert.equal(await enrollBackupMachine(puller, root), '/mnt/copies/lockholm-2');
  assert.match(await root.type('lockholm doctor'), /^Passed: .*seal-copy, recovery, .*sign-in/);
  await server.unmount('/media/safe');
});

part('at the end, all that was promised can be read, and the answers are still honest', async () => {
  await application.write('after-the-intrusion');
  await application.assertReadsAll();
  assert.equal(await ana.check(`aws s3 cp s3://papers/plan.pdf - ${PROFILE}`), 'attack at dawn\n');
  assert.deepEqual(await findWorking(await secretsOf(ana)), ['session', 'token']);
  await assertHonestAboutAws(askAsOperator);
  assert.match(await askAsAna('past thief', 's3://papers/plan.pdf'), /^Yes, permanently\./);
  for (const party of ['past thief', 'US government'])
    assert.match(await askAsAna(party, 's3://invoices/after-the-intrusion'), /^No\./);
});

part('the offboarded user and the attacker cannot read', async () => {
  assert.deepEqual(await findWorking(ofLeaver), []);
  assert.deepEqual(await findWorking(ofAttacker), []);
  // The removal has survived the restore, so even a mistake at the provider does not let him back in.
  await provider.enable('ben');
  assert.match(await ben.checkInTerminal(loginLine, 1), /ben@example.com was removed/);

  await office.copyTo(server, 'stolen');
  assert.match(
    await root.check('lockholm backup drill --seal stolen/seal', 1),
    /cannot decrypt the recovery point/,
  );
  assert.match(
    await root.check(`curl --silent --show-error --cacert stolen/ca.pem ${SERVER}`, 60),
    /certificate/,
  );
});
