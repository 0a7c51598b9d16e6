/** Compares how botocore and each kind of command resolve the same files and variables. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { basename, dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { after, test } from 'node:test';
import { rootCertificates } from 'node:tls';
import { promisify } from 'node:util';
import { type AwsProfile, connectProfile, openProfile } from '../../src/aws-clients/profile.ts';
import { ProfileError } from '../../src/aws-profiles/errors.ts';
import { loadProfile } from '../../src/cli/client/api-profile.ts';
import { Failure } from '../../src/cli/terminal/failure.ts';
import { clients, serviceIdOf } from '../../src/custody-aws/collect/commands.ts';
import { resolveSource } from '../../src/migration/source-profile.ts';
import { requirePrograms } from '../support/programs.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { aws } from '../system/clients/environment.ts';
import { CASES, type Case, CONFIG, type Reader, WORK } from './profile-cases.ts';

// Subjects: src/aws-profiles/ src/cli/client/profile-credentials.ts
await requirePrograms('python-clients');

/** This STS names each session after its role and its caller. */
const sts = createServer(async (request, response) => {
  const form = new URLSearchParams(await text(request));
  const caller =
    form.get('WebIdentityToken') ?? /Credential=([\w-]+)/.exec(request.headers.authorization ?? '')?.[1];
  const id = `${basename(form.get('RoleArn') ?? '')}-by-${caller}`;
  const end = new Date(Date.now() + 3_600_000).toISOString();
  const session = `<AccessKeyId>${id}</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>${end}</Expiration>`;
  const action = form.get('Action');
  response.end(
    `<${action}Response><${action}Result><Credentials>${session}</Credentials></${action}Result></${action}Response>`,
  );
});
await once(sts.listen(0, '127.0.0.1'), 'listening');
const folder = await temporaryFolder();
after(async () => {
  sts.close().closeAllConnections();
  await folder.remove();
});

const fill = (template: string): string =>
  template
    .replaceAll('URL/', `http://127.0.0.1:${(sts.address() as AddressInfo).port}/`)
    .replaceAll('HOME/', `${folder.path}/`);
function write(name: string, content: string): string {
  writeFileSync(join(folder.path, name), content);
  return join(folder.path, name);
}
const bundles = new Map(['a.pem', 'b.pem'].map((name, index) => [rootCertificates[index], name]));
for (const [pem = '', name] of bundles) write(name, pem);
write('token', 'TOKEN');
write('process.json', JSON.stringify({ Version: 1, AccessKeyId: 'PROCESS', SecretAccessKey: 's' }));

const inputs = CASES.map(({ config = '', credentials = '', env = {}, profile }, index) => ({
  profile,
  env: {
    PATH: process.env.PATH,
    HOME: folder.path,
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_CONFIG_FILE: write(`config-${index}`, fill(CONFIG + config)),
    AWS_SHARED_CREDENTIALS_FILE: write(`credentials-${index}`, fill(credentials)),
    ...Object.fromEntries(Object.entries(env).map(([name, value]) => [name, fill(value)])),
  },
}));
// The source of a migration also looks in the home folder.
process.env.HOME = folder.path;

interface Found {
  readonly url: string | null | undefined;
  readonly region: string;
  readonly accessKeyId: string;
  readonly sessionToken?: string | null;
  readonly ca: string | undefined;
}

const script = join(import.meta.dirname, 'resolve_profiles.py');
const { stdout } = await promisify(execFile)(join(dirname(aws), 'python'), [
  script,
  write('cases.json', JSON.stringify(inputs)),
]);
const ofBotocore: readonly ((Found & { readonly caBundle: string | null }) | null)[] = JSON.parse(stdout);

const data = join(folder.path, 'data');
const askCode = async () => '';
const ofAws = async ({ clientSettings, region, credentials, ca }: AwsProfile): Promise<Found> => ({
  url: clientSettings('KMS').endpoint,
  region,
  ca,
  ...(await credentials()),
});

/** Each resolves with undefined, or rejects with its own kind of error, if the profile cannot be used. */
const readers: Readonly<
  Record<Reader, (index: number, profile: string | undefined) => Promise<Found | undefined>>
> = {
  async botocore(index) {
    const found = ofBotocore[index];
    return found
      ? { ...found, ca: found.caBundle ? readFileSync(found.caBundle, 'utf8') : undefined }
      : undefined;
  },
  async lockholm(_, profile) {
    const { endpoint, region, ca, credentials } = await loadProfile({ data, profile });
    return { url: endpoint.href, region, ca, ...credentials };
  },
  custody: async (_, profile) => ofAws(await openProfile(profile, undefined, askCode, data)),
  async source(_, from = '') {
    const { profile, url } = await resolveSource({ from, data }, 'DESTINATION', process.env);
    return { ...(await ofAws(await connectProfile(profile, undefined, askCode))), url: url?.href };
  },
};

async function outcomeOf(reader: Reader, index: number, profile: string | undefined) {
  const found = await readers[reader](index, profile).catch((error: unknown) => {
    if (!(error instanceof Failure || error instanceof ProfileError)) throw error;
  });
  if (found === undefined) return 'fails';
  const { url, region, accessKeyId, sessionToken, ca } = found;
  const key = sessionToken ? `${accessKeyId} ${sessionToken}` : accessKeyId;
  return { endpoint: url ? basename(url) : 'aws', region, key, ...(ca && { ca: bundles.get(ca) }) };
}

function expectedOf({ expected, ...differences }: Case, reader: Reader) {
  const own = differences[reader] ?? expected;
  return own === 'fails' ? own : { ...WORK, ...(expected !== 'fails' && expected), ...own };
}

for (const [index, each] of CASES.entries())
  test(each.title, async () => {
    process.env = { ...inputs[index]?.env };
    const names = [
      'botocore',
      'lockholm',
      'custody',
      ...(each.profile ? (['source'] as const) : []),
    ] as const;
    for (const reader of names)
      assert.deepEqual(
        [reader, await outcomeOf(reader, index, each.profile)],
        [reader, expectedOf(each, reader)],
      );
  });

test('custody aws looks up the endpoint of each service under the ID that the SDK has for it', () => {
  for (const name of Object.keys(clients) as (keyof typeof clients)[]) {
    const { serviceId } = new clients[name]({ region: 'us-east-1' }).config;
    assert.equal(serviceIdOf(name).toLowerCase(), serviceId.toLowerCase());
  }
});
