/**
 * Run with the folder of a small file system: HSMs on it, of a server that is not, run out of space, are
 * started again without space, and get space back. Prints one line of JSON.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { KMS } from '@aws-sdk/client-kms';
import { keyInStore } from '../../../custody-report/key-in-store.ts';
import { ADMIN, HsmUser } from '../../../support/cloudhsm.ts';
import { lockholm } from '../../../support/command-line.ts';
import { startHsmMachine, withHsmsAt } from '../../../support/hsm-machine.ts';
import { startServer } from '../../../support/server.ts';
import { readCredentials } from '../../clients/environment.ts';
import { fill, waitForReaction } from './disk.ts';

const disk = process.argv[2] ?? '';
const ballast = join(disk, 'ballast');
const elsewhere = mkdtempSync(join(tmpdir(), 'lockholm-chaos-'));
const Plaintext = Buffer.from('attack at dawn');

let machine = await startHsmMachine(join(disk, 'hsms'));
const server = await startServer({ data: join(elsewhere, 'data'), args: withHsmsAt(machine) });
const user = new HsmUser(server);
const credentials = readCredentials(server.credentialsFile);
const kms = new KMS({ endpoint: server.endpoint, region: 'us-east-1', credentials });

const { id, hsm } = await user.active();
const second = await user.join(id, hsm);
const { arn: KeyId, store: CustomKeyStoreId } = await keyInStore({ kms }, user, id, hsm);
const { CiphertextBlob } = await kms.encrypt({ KeyId, Plaintext });

const file = (name: string, content: string): string => {
  writeFileSync(join(elsewhere, name), content, { mode: 0o600 });
  return join(elsewhere, name);
};
const anchor = file('customerCA.crt', user.ca.certificate);
const password = file('password', `${ADMIN.password}\n`);
const code = file('unlock-code', `${user.unlockCode}\n`);
const makeKey = () =>
  kms.createKey({ Origin: 'AWS_CLOUDHSM', CustomKeyStoreId }).then(
    () => 'made',
    ({ name, message }: Error) => `${name}: ${message}`,
  );
const decrypts = () =>
  kms.decrypt({ KeyId, CiphertextBlob }).then(
    (opened) => Plaintext.equals(opened.Plaintext ?? Buffer.alloc(0)),
    () => false,
  );
/** Returns how describe-clusters shows both. */
const shown = async () =>
  (await user.cluster(id))?.Hsms?.map(({ State, StateMessage = '' }) => `${State} ${StateMessage}`) ?? [];
const say = async (member: string, ...args: readonly string[]) => {
  const address = (await user.hsm(id, member))?.EniIp ?? '';
  const { stdout, stderr } = await lockholm(['hsm', ...args, '--hsm', address, '--trust-anchor', anchor]);
  return (stdout + stderr).trim();
};
const all = (message: RegExp) =>
  waitForReaction(`every HSM to show ${message}`, async () =>
    (await shown()).every((each) => message.test(each)),
  );
const unlock = async () => {
  const given = ['unlock', '--unlock-code-file', code];
  return [await say(hsm, ...given), await say(second, ...given)];
};

try {
  fill(ballast);
  const asAdmin = ['--user', 'admin', '--password-file', password];
  const newUser = ['--username', 'bob', '--role', 'crypto-user', '--new-password-file', password];
  const refused = [
    await makeKey(),
    await makeKey(),
    await say(hsm, 'user', 'create', ...newUser, ...asAdmin),
  ];
  const full = {
    refused,
    told: await all(/^DEGRADED .*disk of the HSMs is full/),
    decrypts: await decrypts(),
  };
  const logged = machine.output();

  await machine.kill();
  machine = await startHsmMachine(join(disk, 'hsms'), machine.address);
  const startedFull = {
    waits: await all(/Halted: the disk of the HSMs is full\. .* automatically/),
    unlock: await unlock(),
  };

  rmSync(ballast);
  const room = {
    goesOn: await all(/Locked/),
    unlock: await unlock(),
    active: await all(/^ACTIVE $/),
    decrypts: await waitForReaction('a decryption', decrypts),
    makesKeys: await waitForReaction('a new key', async () => (await makeKey()) === 'made'),
  };
  console.log(JSON.stringify({ full, logged, startedFull, room }));
} finally {
  user.close();
  kms.destroy();
  await server.stop();
  if ((await machine.stop()) !== 0) process.exitCode = 3;
  rmSync(elsewhere, { recursive: true });
}
