/**
 * The company's identity provider, as a program: provider.ts FOLDER ADDRESS. It keeps its CA in FOLDER. Each
 * line of its input is `enable NAME` or `disable NAME`, which it repeats when that is done.
 */
import { createInterface } from 'node:readline';
import { startOidcProvider } from '../../../support/oidc-provider.ts';
import { openTestAuthority } from '../../../support/test-authority.ts';

const [folder = '', host = ''] = process.argv.slice(2);
const name = 'id.example.com';
const provider = await startOidcProvider(
  (await openTestAuthority(folder)).issue([name]),
  'http://localhost:4568/keys.example.com:4566/callback',
  { name, host, port: 443 },
);
for await (const line of createInterface(process.stdin)) {
  const [verb, person = ''] = line.split(' ');
  const claims = { email: `${person}@example.com`, email_verified: true, groups: ['admins'] };
  if (verb === 'enable') provider.people.set(person, claims);
  else provider.people.delete(person);
  process.stdout.write(`${line}\n`);
}
provider.stop();
