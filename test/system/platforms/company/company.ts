/** The machines and people of the company, before it has heard of Lockholm. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after } from 'node:test';
import { createNetwork, type Machine } from '../../../support/machines.ts';
import { ACCOUNT, Application, type Credentials, startAws, startProvider } from './outside.ts';
import { Shell } from './shell.ts';

const network = await createNetwork();
after(() => network[Symbol.asyncDispose]());

const addProgram = (machine: Machine, name: string, input: string) =>
  machine.run(`cd /usr/local/bin; cat > ${name}; chmod +x ${name}`, { input });

export const aws = await startAws(network);
export const provider = await startProvider(network, 'ana', 'ben');
export const application = new Application(network, aws.endpoint);
application.configure(aws.endpoint, await application.build());

/** The colleagues work on this machine. The leaver and the attacker also make their attempts from it. */
export const office = await network.startMachine('office');
await office.run('cat > /etc/provider.pem', { input: provider.ca });
await addProgram(office, 'xdg-open', readFileSync(join(import.meta.dirname, 'browser.sh'), 'utf8'));
await office.run('useradd --create-home ana; useradd --create-home ben');
export const [ana, ben] = [new Shell(office, 'ana'), new Shell(office, 'ben')];
await ana.check(`mkdir .aws
  printf '%s\\n' '[profile old]' 'region = us-east-1' 'endpoint_url = ${aws.endpoint}' > .aws/config
  printf '%s\\n' '[old]' 'aws_access_key_id = ana' 'aws_secret_access_key = any' > .aws/credentials
  echo 'attack at dawn' > plan.pdf`);

/** This machine pulls the backup. */
export const vault = await network.startMachine('vault');
await vault.mount(network.createDisk(), '/mnt/copies');

/** This is the removable disk for the recovery folder. */
export const safe = network.createDisk(64);

/** Boots a machine with the empty disks that the production guide asks for. */
export async function startServerMachine(): Promise<Machine> {
  const machine = await network.startMachine('keys');
  await machine.mount(network.createDisk(), '/mnt/backups');
  await machine.mount(network.createDisk(64), '/mnt/seal');
  await machine.mount(safe, '/media/safe');
  // The machines share the clock of the host, which may not be synchronised, and a test must not set it.
  await addProgram(machine, 'timedatectl', '#!/bin/sh\necho yes\n');
  await machine.run('systemctl start ssh');
  return machine;
}

/** Flips one bit in the file of the only large object, and one in the row of an adopted ciphertext. */
export async function flipBits(server: Machine): Promise<void> {
  const input = `import glob, pathlib, sqlite3
def flipped(content):
    middle = len(content) // 2
    return content[:middle] + bytes([content[middle] ^ 1]) + content[middle + 1:]
[file] = map(pathlib.Path, glob.glob('objects/??/*'))
file.write_bytes(flipped(file.read_bytes()))
with sqlite3.connect('lockholm.db', timeout=30) as database:
    name, content = database.execute("SELECT id, content FROM row WHERE tbl = 'adopted-ciphertext'").fetchone()
    database.execute("UPDATE row SET content = ? WHERE tbl = 'adopted-ciphertext' AND id = ?", (flipped(content), name))`;
  await server.run('cd /var/lib/lockholm/data; python3', { user: 'lockholm', input });
}

/** The secrets that a person has kept, by name. A string is an ID token. */
export type Secrets = Readonly<Record<string, Credentials | string>>;

/** Returns the session and the ID token of a colleague who has signed in. */
export async function secretsOf(colleague: Shell): Promise<Secrets> {
  const session = await colleague.check('aws configure export-credentials --profile keys-administrators');
  const login = await colleague.check('cat .local/state/lockholm/logins/*.json');
  return { session: JSON.parse(session), token: JSON.parse(login).tokens.idToken };
}

/**
 * Returns the names of the secrets that read an invoice, or that get a session. The client accepts any
 * certificate, and fails if the server does not answer.
 */
export async function findWorking(secrets: Secrets): Promise<readonly string[]> {
  const working: string[] = [];
  for (const [name, secret] of Object.entries(secrets)) {
    const request = typeof secret === 'string' ? assumeRole(secret) : getInvoice(secret);
    const status = await office.run(`curl --silent --insecure -o /dev/null -w '%{http_code}' ${request}`);
    if (status === '200') working.push(name);
    else if (!['400', '403'].includes(status)) throw new Error(`${name} got the status ${status}`);
  }
  return working;
}

export const SERVER = 'https://keys.example.com:4566';

const assumeRole = (token: string): string =>
  `${SERVER} -d Action=AssumeRoleWithWebIdentity -d Version=2011-06-15 -d RoleSessionName=any ` +
  `-d RoleArn=arn:aws:iam::${ACCOUNT}:role/administrators -d WebIdentityToken=${token}`;

const getInvoice = ({ AccessKeyId, SecretAccessKey, SessionToken }: Credentials): string =>
  `${SERVER}/invoices/ledger --aws-sigv4 aws:amz:us-east-1:s3 --user ${AccessKeyId}:${SecretAccessKey}` +
  (SessionToken === undefined ? '' : ` --header 'x-amz-security-token: ${SessionToken}'`);
